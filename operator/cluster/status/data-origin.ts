/** Reports where a cluster's data came from, and which stored data it did not get. Pure. */
import { dismissalOf } from "../../../src/api/dismissal.ts";
import { type ClusterCondition, condition, findCondition } from "../../api/conditions.ts";
import type { QuorateClusterStatus } from "../../api/gen/types.ts";
import { roundedQuantity } from "../../api/quantity.ts";
import { digestOf } from "../../base/digest.ts";
import { DISMISSED_ANNOTATION, dismissedBy } from "../model/lineage.ts";
import type { ObservedState } from "../model/observed-state.ts";
import { REMEDIES } from "../model/remedies.ts";
import {
  SKIPPED_LEAD,
  isArchiveUnread,
  leftBehindOf,
  newestFirst,
  skippedText,
} from "../model/stored-states.ts";
import type { StatusEvent } from "./new-state.ts";

/** Returns null if the spec has no `bootstrap`. */
export function buildBootstrapApplied({
  cluster: { spec },
  journal,
}: ObservedState): ClusterCondition<"BootstrapApplied"> | null {
  if (spec.bootstrap === undefined) return null;
  const {
    bootstrapped,
    skippedBySearch,
    clusterId = null,
    incarnation = 1,
  } = journal?.document ?? {};
  if (bootstrapped?.digest === digestOf(spec.bootstrap)) {
    const { digest, reason, message } = bootstrapped;
    const note =
      skippedBySearch?.digest === digest ? `. ${skippedText(skippedBySearch.messages)}` : "";
    return condition("BootstrapApplied", true, reason, `${message}${note}`);
  }
  const ignored = (why: string): ClusterCondition<"BootstrapApplied"> =>
    condition("BootstrapApplied", false, "Ignored", `spec.bootstrap has no effect, because ${why}`);
  if (spec.follow !== undefined) return ignored("the data comes from the cluster in spec.follow");
  // During a recovery, the cluster has data but no ID.
  return clusterId !== null || incarnation > 1
    ? ignored("the cluster or its volumes already have data")
    : condition("BootstrapApplied", null, "Pending", "the cluster has no data yet");
}

/** Returns null if no stored writes are known that the cluster did not get. */
export function buildHistoryLeftBehind(
  observed: ObservedState,
): ClusterCondition<"HistoryLeftBehind"> | null {
  const findings = leftBehindOf(observed);
  const offered = newestFirst(findings);
  if (offered.length === 0) return null;
  const { cluster } = observed;
  const { name, namespace = "" } = cluster.metadata;
  const sentences = offered.map(
    ({ clusterID, time, revision, storedBytes, where, flags }, position) => {
      const size = storedBytes === undefined ? "" : ` (${roundedQuantity(storedBytes, 3)}B)`;
      const lead = position === 0 ? "this cluster did not get the data" : "it also lacks the data";
      return (
        `${lead} of the cluster ${clusterID}, which is in its ${where} up to ${time} and revision ${revision}${size}. ` +
        `To replace the present data with it: ${REMEDIES.restoreState(name, namespace, flags)}`
      );
    },
  );
  const caveat = isArchiveUnread(observed)
    ? ["the archive has not been read yet, and may have a newer state than the following"]
    : [];
  const dismissals = new Set([...dismissedBy(cluster), ...findings.map(dismissalOf)]);
  const annotation = `${DISMISSED_ANNOTATION}=${[...dismissals].join(",")}`;
  const command = REMEDIES.dismiss(name, namespace, annotation);
  const message = `${[...caveat, ...sentences].join("; ")}. If you do not need that data: ${command}`;
  return condition("HistoryLeftBehind", true, "HistoryLeftBehind", message);
}

/** Returns an event for each of the two conditions whose message is new. */
export function dataOriginEvents(
  before: QuorateClusterStatus,
  after: QuorateClusterStatus,
): StatusEvent[] {
  return (["BootstrapApplied", "HistoryLeftBehind"] as const).flatMap((type): StatusEvent[] => {
    const current = findCondition(after.conditions, type);
    if (current === null || current.status === "Unknown") return [];
    const { reason, message } = current;
    if (findCondition(before.conditions, type)?.message === message) return [];
    const isWarning = type === "HistoryLeftBehind" || message.includes(SKIPPED_LEAD);
    return [{ type: isWarning ? "Warning" : "Normal", reason, message }];
  });
}
