/** The statuses of a call that is evicted to make room for others, or whose reply cannot be sent completely. */
import { type Failure, Status, type UnaryCall } from "../service.ts";

/**
 * The status may follow a part of a message. grpc-go reports INTERNAL in that case, after which etcd's client also resumes its
 * watchers. It would give them up after RESOURCE_EXHAUSTED.
 */
export const UNREAD: Failure = {
  status: Status.unavailable,
  text: "the client has stopped reading this call, and other work waits for what its responses hold",
};

/** Nothing was executed, so the client may repeat the call. */
export const UNFINISHED: Failure = {
  status: Status.unavailable,
  text: "the client has stopped sending this request, and other calls wait for its memory",
};

/** Returns `failure`, unless the request was applied. Clients must not repeat such a request, and none retries OUT_OF_RANGE. */
export function lostReply({ isApplied }: Pick<UnaryCall, "isApplied">, failure: Failure): Failure {
  if (isApplied !== true || failure.status === Status.outOfRange) return failure;
  return {
    status: Status.outOfRange,
    text: `the writes were applied, but their response is lost: ${failure.text}`,
  };
}
