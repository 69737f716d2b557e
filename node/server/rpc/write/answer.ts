import { encodePutResponseRaw } from "../../../../src/api/fast-encoders.ts";
import type { UnaryCall } from "../../../../src/grpc/service.ts";
import type { Reply } from "../../../../src/state-machine/reply.ts";
import type { KvContext } from "../context.ts";
import { replyOp } from "../range/txn-response.ts";

/** Sends the reply of an applied put, delete, or transaction. A put that returns no previous value has a faster encoder. */
export function answerWrite(context: KvContext, call: UnaryCall, reply: Reply): void {
  if (reply.kind !== "op") return;
  context.observers.emit("writeApplied", call, reply.op);
  if (reply.op.kind === "put" && reply.op.previous === null)
    call.reply(encodePutResponseRaw(context.replica.header(reply.revision), null));
  else replyOp(context, call, reply);
}
