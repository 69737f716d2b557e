/** Delays or rejects reads in a cluster that follows another one, depending on the age of its data. */
import { Peer } from "../../src/api/gen/methods.ts";
import type { UnaryCall } from "../../src/grpc/service.ts";
import { fail, failWith } from "../consensus/fail.ts";
import type { KvContext } from "./context.ts";
import type { LeaderCall } from "./row.ts";

/** Asks the leader to fetch everything that the followed cluster has acknowledged. */
export const catchUp: LeaderCall<typeof Peer.followCatchUp> = {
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

/** Answers a serializable read, unless the data are too old. */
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
 * Begins a linearizable read. In a cluster that follows another one, first waits for everything that the followed cluster has
 * acknowledged. `isFresh` tells `read` whether that wait took place. A read without it must fail if the cluster has begun to
 * follow another one meanwhile.
 */
export function whenFresh(
  context: KvContext,
  call: UnaryCall,
  read: (isFresh: boolean) => void,
): void {
  if (!context.machine.following.isActive) read(false);
  else
    context.freshness.confirm().then(
      () => {
        call.sendHeader(AGE_HEADER, "0");
        read(true);
      },
      (error: unknown) => failWith(call, error),
    );
}
