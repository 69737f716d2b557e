/**
 * Plans for a cluster that follows another one, its source. The cluster is seeded at first, which means that it restores a
 * snapshot of the source. It is seeded again whenever it falls too far behind. The settings with which members reach the source
 * are pinned, so the members restart only if those settings change.
 */
import { type Backoff, backoffMs } from "../../../../src/base/backoff.ts";
import { isSameJson } from "../../../base/json.ts";
import type { Action } from "../../model/action.ts";
import type { ClusterView } from "../../model/cluster-view.ts";
import { valueOf } from "../../model/observed-state.ts";
import { begin, write } from "../../model/step.ts";
import { restoreInPlace } from "../restore/restore.ts";
import { isSeedDue, seedObstacle } from "../restore/seed.ts";
import { rolloutStateFor } from "../rollout/rollout-rollback.ts";
import { mayAccept } from "../spec-acceptance.ts";

const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;
const SEED_BACKOFF: Backoff = { firstMs: 2 * MINUTE_MS, longestMs: 60 * MINUTE_MS };

/** Pins the settings with which members reach the source. Returns null if the pinned settings stay as they are. */
export function planFollowedCluster(view: ClusterView): Action | null {
  const { journal, observed } = view;
  const { follow: pinnedFollow, ...otherPinned } = journal.pinned;
  // The settings for the source that the spec names now; null if it names none.
  const { followed: wantedSource } = observed;
  // The members keep their settings if the source cannot be found, or if a running operation holds back changes of the spec.
  if (wantedSource?.known === false || !mayAccept(view)) return null;
  // If `spec.follow` is removed while members still follow, the settings stay. Without them, members could neither follow nor
  // accept writes.
  if (wantedSource === null && (pinnedFollow === undefined || mayStillBeFollowing(observed)))
    return null;
  const follow = valueOf(wantedSource ?? undefined);
  if (isSameJson(follow, pinnedFollow ?? null)) return null;
  const pinned = follow === null ? otherPinned : { ...otherPinned, follow };
  const template = { spec: journal.accepted.spec, pinned };
  return write(view, { pinned, ...rolloutStateFor(view, template) });
}

/** Whether the members may be following another cluster. This is false only if they report that they are not. */
function mayStillBeFollowing({ following }: ClusterView["observed"]): boolean {
  return valueOf(following ?? undefined)?.phase !== "Off";
}

/**
 * Seeds the cluster again if the source no longer has the history that this cluster needs next. If the data has diverged instead,
 * a person has to examine it and create the cluster again.
 */
export function planSeedAgain(view: ClusterView): Action | null {
  const { observed, journal } = view;
  if (!isSeedDue(view) || seedObstacle(view) !== null) return null;
  // Waits longer after each attempt, in case the source always discards its history before a snapshot has arrived here.
  const recentRestoreAgesMs = journal.history
    .filter(({ type }) => type === "Restore")
    .map(({ finishedAt }) => observed.now - Date.parse(finishedAt))
    .filter((age) => age < DAY_MS);
  const delayMs = backoffMs(SEED_BACKOFF, recentRestoreAgesMs.length);
  const isTooSoon = recentRestoreAgesMs.some((age) => age < delayMs);
  // After a refusal, `seedObstacle` has decided when to try again.
  if (isTooSoon && journal.refusedSeed === undefined) return null;
  const clusterId = valueOf(observed.following ?? undefined)?.clusterId ?? null;
  // Seeding is a restore in place, which stops all members.
  return begin(view, restoreInPlace(view, { followed: { clusterId } }), { refusedSeed: undefined });
}
