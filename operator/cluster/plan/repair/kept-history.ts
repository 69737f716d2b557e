/**
 * Decides how much history the repair of NOSPACE may discard. A retention that the user has chosen is a limit for the repair too.
 *
 * Members do not tell which revision they had at a given time, and a new leader compacts nothing for a whole period. So for a
 * periodic retention, the journal has samples of the revision.
 */
import { durationMs } from "../../../../src/process/duration.ts";
import type { DefaultedClusterSpec } from "../../../api/gen/types.ts";
import { isSameJson } from "../../../base/json.ts";
import type { Action } from "../../model/action.ts";
import type { ClusterView } from "../../model/cluster-view.ts";
import type { RevisionSample } from "../../model/space.ts";
import { write } from "../../model/step.ts";

/** The default of `server.autoCompaction.retention`. The API server fills it in, so the user may not have chosen it. */
const DEFAULT_PERIOD_MS = 300_000;
const SAMPLES_PER_PERIOD = 10;
const SAMPLE_INTERVAL_MS_MIN = 60_000;
/** A sample has the time at which its reconcile began, and the leader may have answered this much later. */
const ANSWER_MS_MAX = 30_000;

type KeptHistory =
  | { readonly kind: "none" | "all" }
  | { readonly kind: "revisions"; readonly count: number }
  | { readonly kind: "period"; readonly ms: number };

/** Returns the history that the repair must keep. */
export function keptHistory({ server, unsafe }: DefaultedClusterSpec): KeptHistory {
  const { mode, retention } = server.autoCompaction;
  if (unsafe.compactBeyondRetention) return { kind: "none" };
  if (retention === "0") return { kind: "all" };
  if (mode === "Revision") return { kind: "revisions", count: Number(retention) };
  const ms = durationMs(retention);
  if (ms === 0) return { kind: "all" };
  return ms === DEFAULT_PERIOD_MS ? { kind: "none" } : { kind: "period", ms };
}

/** Returns the highest revision to which the repair may compact, or null if there is none. `revision` is the leader's. */
export function compactionLimit(view: ClusterView, revision: number): number | null {
  const kept = keptHistory(view.spec);
  switch (kept.kind) {
    case "none":
      return revision;
    case "all":
      return null;
    case "revisions":
      return revision > kept.count ? revision - kept.count : null;
    case "period":
      return samplesUpTo(view, revision).findLast(isOlder(view, kept.ms))?.revision ?? null;
  }
}

/** Adds a sample when one is due, and drops those that a newer one has made useless. */
export function planRevisionSamples(view: ClusterView): Action | null {
  const { journal, observed, leader } = view;
  const kept = keptHistory(view.spec);
  const revision = leader?.state?.revision;
  if (kept.kind !== "period" || revision === undefined) return null;
  const samples = samplesUpTo(view, revision);
  const last = samples.at(-1);
  const intervalMs = Math.max(kept.ms / SAMPLES_PER_PERIOD, SAMPLE_INTERVAL_MS_MIN);
  const isDue =
    last === undefined ||
    (last.revision < revision && observed.now - Date.parse(last.at) >= intervalMs);
  const needed = samples.slice(Math.max(0, samples.findLastIndex(isOlder(view, kept.ms))));
  const revisionSamples = isDue
    ? [...needed, { revision, at: new Date(observed.now).toISOString() }]
    : samples;
  return isSameJson(revisionSamples, journal.revisionSamples)
    ? null
    : write(view, { revisionSamples });
}

/** Leaves out the samples from the future, which remain when the cluster goes back to older data or the clock is set back. */
function samplesUpTo({ journal, observed }: ClusterView, revision: number): RevisionSample[] {
  return (journal.revisionSamples ?? []).filter(
    (sample) =>
      sample.revision <= revision && Date.parse(sample.at) <= observed.now + SAMPLE_INTERVAL_MS_MIN,
  );
}

function isOlder({ observed }: ClusterView, ms: number): (sample: RevisionSample) => boolean {
  return ({ at }) => Date.parse(at) + ANSWER_MS_MAX + ms <= observed.now;
}
