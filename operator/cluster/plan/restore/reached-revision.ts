/**
 * Remembers roughly how high the cluster's revision has been, so that a restore in place can continue above it.
 *
 * A restore adds a billion to the revision of its snapshot. That is not enough if the snapshot is older than an earlier restore,
 * recovery, or promotion, because each of them has added a billion too. The revision would decrease, and watchers would miss
 * writes without an error. The journal has the record, because no member may be left to ask when the restore begins.
 * The time covers what the journal has missed, and a new cluster, whose journal knows nothing of the earlier one.
 */
import { BUMP_REVISION, minRevisionAt } from "../../../../src/api/bump-revision.ts";
import type { Action } from "../../model/action.ts";
import type { ClusterView } from "../../model/cluster-view.ts";
import type { Journal } from "../../model/journal.ts";
import { valueOf } from "../../model/observed-state.ts";
import { write } from "../../model/step.ts";
import { highestStoredRevision } from "../../model/stored-states.ts";

/** The record is renewed whenever the revision has grown by this much, so the journal is rarely written for it. */
const RECORD_STEP = BUMP_REVISION / 10;
/** How far the cluster may have come beyond the record. The margin also covers writes while the operator was not running. */
const MARGIN = BUMP_REVISION / 2;
/**
 * How far a new cluster is ahead of the time. Each restore in place or recovery can put a cluster over four hours ahead, and only
 * its journal knows that until its next backup. A day covers five of those in a row.
 */
const NEW_CLUSTER_LEAD_MS = 86_400_000;

export function planReachedRevision(view: ClusterView): Action | null {
  const states = [...view.observed.members.values()].map(({ state }) => valueOf(state));
  // Clients may have seen the revisions of an earlier cluster, which only the archive and the backups show.
  const stored = highestStoredRevision(view.observed);
  const highest = Math.max(stored, ...states.map((state) => state?.revision ?? 0));
  const changes = withReachedRevision(view.journal, highest);
  return changes === null ? null : write(view, changes);
}

/** Returns the changes to the journal that record `revision`, or null if the record is close enough. */
export function withReachedRevision(journal: Journal, revision: number): Partial<Journal> | null {
  const isDue = revision >= (journal.reachedRevision ?? 0) + RECORD_STEP;
  return isDue ? { reachedRevision: revision } : null;
}

/**
 * Returns the lowest revision for a restore at this time. Operators before 0.4.0 ended less than one bump above the unused
 * revision. The minimum includes that bump, so that a clock that is behind never gives a lower revision than they did.
 */
export function minRevisionOf(journal: Journal, unixMs: number): number {
  const unused = unusedRevisionOf(journal);
  return Math.max(minRevisionAt(unixMs), unused === undefined ? 0 : unused + BUMP_REVISION);
}

/** Like `minRevisionOf`, for a cluster that is being created. It may take the place of one that was lost with its journal. */
export function firstRevisionOf(journal: Journal, unixMs: number): number {
  return minRevisionOf(journal, unixMs + NEW_CLUSTER_LEAD_MS);
}

/** Returns a revision that no client of the cluster has seen, or undefined if the usual bump always gives one. */
export function unusedRevisionOf({
  reachedRevision = 0,
  incarnation,
}: Journal): number | undefined {
  // Operators before 0.3.0 kept no record. Each of their restores and recoveries has raised the incarnation, which starts at 1.
  const estimate = (incarnation - 1) * BUMP_REVISION;
  const unused = Math.max(reachedRevision, estimate) + MARGIN;
  return unused > BUMP_REVISION ? unused : undefined;
}
