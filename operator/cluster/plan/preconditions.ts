import { type Action, wait } from "../model/action.ts";
import { describePod } from "./pod-diagnosis.ts";
import { blockingAlarms } from "./repair/space-repair.ts";
import { type ClusterView, isFencedByUser, hasOutdatedPod } from "../model/cluster-view.ts";

/** Returns a wait unless every member is healthy and no alarm blocks. The later decisions of the plan need such a cluster. */
export function planPreconditions(view: ClusterView): Action | null {
  const { observed } = view;
  const absent = view.slots.filter(({ member, isHealthy }) => member !== null && !isHealthy);
  // An outdated member does not count, since a rollout may repair it. It does count after a failed rollout, since no other will
  // come.
  const hasFailed = view.journal.failed !== null;
  const [first] = absent.filter(
    (slot) => hasFailed || !hasOutdatedPod(view, slot) || isFencedByUser(view.journal, slot.name),
  );
  if (first !== undefined)
    return wait("AwaitMembers", `${first.name} is not healthy: ${describePod(view, first)}`, 5_000);
  if (!observed.alarms.known)
    return wait("AwaitAlarms", `the alarms cannot be read: ${observed.alarms.why}`);
  const [alarm] = blockingAlarms(view);
  if (alarm !== undefined)
    return wait(
      "AwaitAlarms",
      `the alarm ${alarm.alarm} of member ${alarm.memberId} is raised`,
      5_000,
    );
  return null;
}
