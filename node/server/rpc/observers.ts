/**
 * Declares what the handlers announce about the calls of clients, beyond the beginning and the end that the gRPC server reports.
 * No call depends on what the subscribers do.
 */
import type { EventEmitter } from "node:events";
import type { LeaseNews } from "../../../src/api/gen/holders.ts";
import type { ServerCall } from "../../../src/grpc/service.ts";
import type { LeaseView } from "../../../src/lease/lessor.ts";
import type { MemberId } from "../../../src/raft/types.ts";
import type { Write } from "../../../src/state-machine/command.ts";
import type { OpReply } from "../../../src/state-machine/reply.ts";

export type CallObservers = EventEmitter<{
  /** `write` borrows the received bytes. `user` is undefined while authentication is off. */
  writeAdmitted: [call: ServerCall, write: Write, user: string | undefined];
  writeOutOfSpace: [call: ServerCall, write: Write, user: string | undefined];
  writeApplied: [call: ServerCall, reply: OpReply];

  /** A watch has begun, or a lease was renewed. */
  streamRequestSucceeded: [call: ServerCall];
  /** A request has failed with the error `text`, but its stream stays open. */
  streamRequestFailed: [call: ServerCall, text: string];

  /** A grant has arrived, or a stream of renewals has begun. */
  leaseCallOpened: [call: ServerCall];
  leaseGranted: [call: ServerCall, id: bigint, user: string];
  revokeRequested: [call: ServerCall, id: bigint, user: string];
  renewedAtOnce: [call: ServerCall, lease: LeaseView, user: string, nowMs: number];
  /** A permitted renewal cannot be answered at once, for example because it must go to the leader. */
  renewalDelayed: [call: ServerCall, id: bigint, user: string];
  /** The client of a renewal has to wait until `answer` settles. */
  renewalAwaited: [answer: Promise<unknown>];
  renewedLater: [call: ServerCall, id: bigint, user: string];
  /** A renewal lacks the permission. */
  renewalRejected: [call: ServerCall, id: bigint];
  /** A peer tells what its own clients have done with leases. */
  leaseNews: [peer: MemberId, news: LeaseNews];
}>;
