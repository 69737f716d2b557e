/**
 * Bounds the age of the data that a standby or a read replica serves. Such a cluster follows another one, and may lag behind it.
 * A serializable read fails if the lag is too large, and a linearizable read waits until the cluster has caught up. In a cluster
 * that follows none, both proceed at once.
 */
import { Peer } from "../../../../src/api/gen/methods.ts";
import type { UnaryCall } from "../../../../src/grpc/service.ts";
import { fail, failWith } from "../../../replica/consensus/fail.ts";
import type { KvContext, FollowContext } from "../context.ts";
import type { LeaderCall } from "../row.ts";

/** Asks the leader to fetch everything that the followed cluster has acknowledged. */
export const catchUp: LeaderCall<FollowContext, typeof Peer.followCatchUp> = {
  via: Peer.followCatchUp,
  // This changes nothing, but is declared as a write so that it is not retried. The client then learns at once that the followed
  // cluster does not answer.
  kind: "write",
  async run(context) {
    await context.sourceReader.catchUp();
    return {};
  },
};

/** Tells clients of a cluster that follows another one how old the data are, in milliseconds. */
const AGE_HEADER = "quorate-stale-ms";

/** Calls `read` for a serializable read, or fails the call if the data are too old. */
export function whenNewEnough(context: KvContext, call: UnaryCall, read: () => void): void {
  const { error, ageMs } = context.freshness;
  if (error !== null) {
    fail(call, error);
    return;
  }
  if (ageMs !== null) call.sendHeader(AGE_HEADER, String(Math.ceil(ageMs)));
  read();
}

/**
 * Calls `read` for a linearizable read. In a cluster that follows another one, it first waits for everything that the followed
 * cluster has acknowledged.
 *
 * `isFresh` tells `read` whether that wait took place. A read that has not waited must check later that the cluster still follows
 * none, and fail otherwise.
 */
export function whenFresh(
  context: KvContext,
  call: UnaryCall,
  read: (isFresh: boolean) => void,
): void {
  if (!context.replica.machine.following.isActive) read(false);
  else
    context.freshness.confirm().then(
      () => {
        call.sendHeader(AGE_HEADER, "0");
        read(true);
      },
      (error: unknown) => failWith(call, error),
    );
}
