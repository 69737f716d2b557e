/**
 * Builds the events about a cluster's archive, for each change of its state, and for each period that cannot be restored. Pure.
 */
import type { QuorateClusterStatus } from "../../api/gen/types.ts";
import { type StatusEvent, newState } from "./new-state.ts";

export function archiveEvents(
  before: QuorateClusterStatus | undefined,
  after: QuorateClusterStatus,
): StatusEvent[] {
  const known = new Set(before?.archive?.gaps?.map(({ from }) => from));
  const gaps = (after.archive?.gaps ?? []).filter(({ from }) => !known.has(from));
  return [
    // Each gap gets its own event below, so the condition's event for a gap is left out.
    ...newState(before, after, "ArchiveReady", "the archive").filter(
      ({ reason }) => reason !== "Gap",
    ),
    ...gaps.map(({ from, to }): StatusEvent => ({
      type: "Warning",
      reason: "Gap",
      message: `the archive has a gap: nothing between ${from} and ${to} can be restored`,
    })),
  ];
}
