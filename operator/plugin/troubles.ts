/** Selects the conditions of a cluster that need attention, which the kubectl plugin lists in a table (`show.ts`). */
import type { ClusterConditionType, ConditionStatus, Reason } from "../api/conditions.ts";
import type { Condition } from "../api/gen/types.ts";

/** The status with which each condition reports a problem. Null for a condition that only reports progress. */
const PROBLEM_STATUS: Readonly<Record<ClusterConditionType, ConditionStatus | null>> = {
  Ready: "False",
  Available: "False",
  Reconciling: null,
  Stalled: "True",
  Degraded: "True",
  Updated: "False",
  BackupHealthy: "False",
  TLSReady: "False",
  AccessAtRisk: "True",
  TopologySatisfied: "False",
  QuorumLost: "True",
  MemoryPressure: "True",
  SpaceLow: "True",
  ArchiveReady: "False",
  Following: "False",
  BootstrapApplied: null,
  HistoryLeftBehind: "True",
};

/**
 * With these reasons, a condition is False because the user has asked for that: no TLS, a cluster that is scaled to 0 members (it
 * hibernates), or a standby that has taken over and follows no longer ("Done").
 */
const INTENDED_REASONS: ReadonlySet<string> = new Set<Reason>(["Plaintext", "Hibernating", "Done"]);

/**
 * Returns the conditions that need attention, in their order in the status. A condition is left out if the message of an earlier
 * condition contains its message.
 */
export function troublesOf(conditions: readonly Condition[], isHibernating: boolean): Condition[] {
  const troubles = conditions.filter(({ type, status, reason }) => {
    // A newer operator may write conditions that this plugin does not know. They are shown, since they may be problems.
    if (!Object.hasOwn(PROBLEM_STATUS, type)) return true;
    // A cluster with 0 members is unavailable on purpose.
    if (type === "Available" && isHibernating) return false;
    // No other condition says that an update is waiting for its window.
    if (type === "Reconciling") return reason === ("AwaitWindow" satisfies Reason);
    return status === PROBLEM_STATUS[type as ClusterConditionType] && !INTENDED_REASONS.has(reason);
  });
  return troubles.filter(
    ({ message }, at) =>
      !troubles.slice(0, at).some((earlier) => earlier.message.includes(message)),
  );
}
