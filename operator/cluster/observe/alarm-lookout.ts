/**
 * Polls the members between reconciles, one member every two seconds. Kubernetes sends no event for an alarm, a full disk, or a
 * prefix at its limit, and it notices a failed machine only after almost a minute. The polling puts no load on the API server.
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
const SPACE_TURNS = 8;

/**
 * Returns a lookout that requests a reconcile when a member stops answering, or when the errors or rejections that a member
 * reports have changed since the last reconcile.
 */
export function alarmLookout(
  admin: Admin,
  { members, pods }: Pick<ObservedState, "members" | "pods">,
): Lookout {
  const seen = [...members].flatMap(([name, { state }]) => {
    const before = valueOf(state);
    return before === null ? [] : [{ name, before }];
  });
  const hasSpaceChanged = async ({ name, before }: (typeof seen)[number]): Promise<boolean> =>
    rejectionsOf(await askSpace(admin, name, pods.get(name))) !== rejectionsOf(before);
  let turn = 0;
  return {
    everyMs: EVERY_MS,
    isDue: async () => {
      const asked = seen[turn++ % seen.length];
      if (asked === undefined) return false;
      const state = await admin.status(asked.name).catch(() => null);
      // Also true if the member did not answer.
      if (state?.errors.join() !== asked.before.errors.join()) return true;
      return (
        turn % SPACE_TURNS === 0 && (await Promise.all(seen.map(hasSpaceChanged))).includes(true)
      );
    },
  };
}

/** Returns the reasons why a member rejects writes, a full disk and prefixes at their limits, as a text that can be compared. */
function rejectionsOf({ disk, reachedLimits = [] }: SpaceState): string {
  return JSON.stringify([disk?.isFull === true, reachedLimits]);
}
