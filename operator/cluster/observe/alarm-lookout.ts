/**
 * Kubernetes sends no event for an alarm, and none for almost a minute after a machine has failed. So the members are asked in
 * turn, one every two seconds between reconciles. That costs the API server nothing.
 */
import type { Admin } from "../../members/port.ts";
import type { Reconcile } from "../../kube/runner.ts";
import { type ObservedState, valueOf } from "../model/observed-state.ts";

type Lookout = NonNullable<Awaited<ReturnType<Reconcile>>["lookout"]>;

const EVERY_MS = 2_000;

/** Requests a reconcile when a member reports other errors than during the last one, or has stopped answering. */
export function alarmLookout(admin: Admin, { members }: Pick<ObservedState, "members">): Lookout {
  const seen = [...members].flatMap(([name, { state }]) => {
    const errors = valueOf(state)?.errors;
    return errors === undefined ? [] : [{ name, errors: errors.join() }];
  });
  let turn = 0;
  return {
    everyMs: EVERY_MS,
    isDue: async () => {
      const asked = seen[turn++ % seen.length];
      if (asked === undefined) return false;
      const state = await admin.status(asked.name).catch(() => null);
      return state?.errors.join() !== asked.errors;
    },
  };
}
