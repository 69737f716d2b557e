/** The way of a client's write from its arrival to its answer. */
import type { UnaryCall } from "../../../../src/grpc/service.ts";
import type { CommandField, Origin } from "../../../../src/state-machine/command.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";
import type { KvContext } from "../context.ts";
import { admitCommand, admitWrite, type ClientEntry } from "./admit.ts";
import { answerWrite } from "./answer.ts";
import { type Answer, proposeInTurn } from "./proposal.ts";
import type { DecodeWrite, Unary } from "../row.ts";

/**
 * Returns the handler of a put, a delete, or a transaction. Each step either passes the write on or ends the call, and each limit
 * belongs to one:
 * 1. Authorize: the caller's permissions, which the method's `Guard` checks before it calls the handler.
 * 2. Admit: the size of the request, the space that it needs, and whether this cluster takes writes.
 * 3. Wait for a turn: how much the log and the store can take at a time, and each client's share of that.
 * 4. Propose: the Raft loop puts the entry into the log.
 * 5. Answer: once the entry is committed and applied.
 *
 * Nearly all writes pass the first two steps at once. The steps take callbacks, because a promise would delay each write.
 */
export function serveWrite(decode: DecodeWrite): Unary<KvContext> {
  return (context, call, message, principal) => {
    const write = decode(context, call, message, principal);
    if (write !== null) admitWrite(context, call, { write, message, principal }, proposeWrite);
  };
}

function proposeWrite(context: KvContext, call: UnaryCall, entry: ClientEntry): void {
  proposeInTurn(context.replica, call, entry, answerWrite, context);
}

/**
 * Takes any other authorized command, such as a lease grant, through the same steps. `body` is its encoded request. The
 * permissions of `user` are checked again when it is applied. `user` is null if authentication was off when the request arrived.
 */
export function proposeCall(
  replica: Replica,
  call: UnaryCall,
  field: CommandField,
  body: Uint8Array,
  answer: Answer,
  user: Origin | null,
): void {
  admitCommand(replica, call, field, body, user, (entry) =>
    proposeInTurn(replica, call, entry, answer, replica),
  );
}
