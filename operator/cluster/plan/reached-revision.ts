/**
 * Remembers roughly how high the cluster's revision has been, so that a restore in place can continue above it.
 *
 * A restore adds a billion to the revision of its snapshot. That is not enough if the snapshot is older than an earlier restore,
 * recovery, or promotion, because each of them has added a billion too. The revision would decrease, and watchers would miss
 * writes without an error. The journal has the record, because no member may be left to ask when the restore begins.
 */
import type { Action } from "../model/action.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import type { Journal } from "../model/journal.ts";
import { valueOf } from "../model/observed-state.ts";
import { write } from "../model/step.ts";

/** The record is renewed whenever the revision has grown by this much, so the journal is rarely written for it. */
const RECORD_STEP = 100_000_000;
/** How far the cluster may have come beyond the record. The margin also covers writes while the operator was not running. */
const MARGIN = 5 * RECORD_STEP;

export function planReachedRevision(view: ClusterView): Action | null {
  const states = [...view.observed.members.values()].map(({ state }) => valueOf(state));
  const reachedRevision = Math.max(0, ...states.map((state) => state?.revision ?? 0));
  const isDue = reachedRevision >= (view.journal.reachedRevision ?? 0) + RECORD_STEP;
  return isDue ? write(view, { reachedRevision }) : null;
}

/** Returns a revision that no client of the cluster has seen, or undefined if adding a billion to any revision gives one. */
export function unusedRevisionOf({ reachedRevision }: Journal): number | undefined {
  return reachedRevision === undefined ? undefined : reachedRevision + MARGIN;
}
