/**
 * Polls a cluster's members between reconciles, one member every two seconds. This is the work queue's early check, or lookout.
 * It is needed because Kubernetes sends no event for an alarm, a full disk, or a prefix at its limit, and notices a failed
 * machine only after almost a minute. The polling puts no load on the API server.
 */
import type { Admin } from "../../members/port.ts";
import type { Reconcile } from "../../kube/runner.ts";
import { type ObservedState, valueOf } from "../model/observed-state.ts";
import { type SpaceState, askSpace } from "./space.ts";

type Lookout = NonNullable<Awaited<ReturnType<Reconcile>>["lookout"]>;

const EVERY_MS = 2_000;
/**
 * The number of polls between two checks of all members' space. A check costs a member about as much as a scrape of its metrics.
 */
const POLLS_PER_SPACE_CHECK = 8;

/**
 * Returns a lookout that requests a reconcile when a member stops answering, or when one of these differs from what the last
 * reconcile observed: the errors in a member's status, which include alarms, or its reasons to reject writes.
 */
export function alarmLookout(
  admin: Admin,
  { members, pods }: Pick<ObservedState, "members" | "pods">,
): Lookout {
  // Only the members that answered in the last reconcile are polled, one after the other.
  const answered = [...members].flatMap(([name, { state }]) => {
    const observedState = valueOf(state);
    return observedState === null ? [] : [{ name, observedState }];
  });
  const hasSpaceChanged = async ({
    name,
    observedState,
  }: (typeof answered)[number]): Promise<boolean> =>
    rejectionsOf(await askSpace(admin, name, pods.get(name))) !== rejectionsOf(observedState);
  let polls = 0;
  return {
    everyMs: EVERY_MS,
    isDue: async () => {
      const member = answered[polls++ % answered.length];
      if (member === undefined) return false;
      const state = await admin.status(member.name).catch(() => null);
      // Also true if the member did not answer.
      if (state?.errors.join() !== member.observedState.errors.join()) return true;
      if (polls % POLLS_PER_SPACE_CHECK !== 0) return false;
      return (await Promise.all(answered.map(hasSpaceChanged))).includes(true);
    },
  };
}

/** Returns the reasons why a member rejects writes, a full disk and prefixes at their limits, as a text that can be compared. */
function rejectionsOf({ disk, reachedLimits = [] }: SpaceState): string {
  return JSON.stringify([disk?.isFull === true, reachedLimits]);
}
