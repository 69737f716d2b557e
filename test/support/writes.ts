/** Requests and replies as the count of writers gets them. */
import { putRequest, rangeRequest, type RequestOp } from "../../src/api/gen/kv.ts";
import type { ServerCall } from "../../src/grpc/service.ts";
import type { Revision } from "../../src/mvcc/revision.ts";
import type { Write } from "../../src/state-machine/command.ts";
import type { OpReply } from "../../src/state-machine/reply.ts";

const revision = 2 as Revision;

export const PUT_REPLY: OpReply = { kind: "put", revision, previous: null };
export const RANGE_OP: RequestOp = { request: { kind: "requestRange", value: rangeRequest() } };

export function callFrom(
  remoteAddress: string,
  userAgent: string = "grpc-go/1.71.0 (linux)",
): Pick<ServerCall, "header" | "remoteAddress"> {
  return { remoteAddress, header: () => userAgent };
}

export function putOf(key: string, valueBytes: number): Write & { kind: "put" } {
  const value = putRequest({ key: Buffer.from(key), value: Buffer.allocUnsafe(valueBytes) });
  return { kind: "put", value };
}

export function putOp(key: string, valueBytes: number): RequestOp {
  return { request: { kind: "requestPut", value: putOf(key, valueBytes).value } };
}

export function txnReply(succeeded: boolean, responses: readonly OpReply[]): OpReply {
  return { kind: "txn", revision, succeeded, responses };
}
