/** Decides which jobs a commit or a shard runs. */
import type { Job } from "./jobs.ts";

export const SHARES = 9;
/** The first shards are the shares. This one has what runs on every commit, and the rest have the long forms. */
export const ALWAYS_SHARD: number = SHARES + 1;
const LONG_SHARDS = 3;
export const SHARDS: number = ALWAYS_SHARD + LONG_SHARDS;
/** The cost that the tests nearest a change may add. Without a limit, a wide change would run everything. */
export const NEAREST_SECONDS = 240;

/** What an earlier run recorded about a job. */
export interface Recorded {
  readonly shard: number | null;
  readonly seconds: number | null;
}

export interface PlannedJob extends Job {
  readonly shard: number;
  /** Recorded, or else a guess. */
  readonly seconds: number;
}

function guessSeconds({ needs, when, env }: Job): number {
  if (when === "long") return 900;
  return needs.includes("kubernetes") || "TEST_PART" in env ? 240 : 40;
}

/** A job that needs a quiet machine takes the place of about three others, and one on Kubernetes that of two. */
function costOf(job: Job, seconds: number): number {
  if (job.needs.includes("quiet")) return 3 * seconds;
  return job.needs.includes("kubernetes") ? 2 * seconds : seconds;
}

function shardsFor({ when }: Job): number[] {
  const range = (first: number, length: number): number[] =>
    Array.from({ length }, (_, at) => first + at);
  if (when === "always") return [ALWAYS_SHARD];
  return when === "share" ? range(1, SHARES) : range(ALWAYS_SHARD + 1, LONG_SHARDS);
}

/**
 * Gives each job a shard. A recorded job keeps its own, since one that moved between commits could miss every share in turn.
 * Any other job joins the lightest shard.
 */
export function planShards(
  jobs: readonly Job[],
  records: ReadonlyMap<string, Recorded>,
): PlannedJob[] {
  const entries = jobs.map((job) => {
    const record = records.get(job.name);
    const seconds = record?.seconds ?? guessSeconds(job);
    const pinned = shardsFor(job).find((shard) => shard === record?.shard);
    // Jobs on Kubernetes run one after the other, so they are spread evenly before the others fill up.
    const rank = pinned !== undefined ? 0 : job.needs.includes("kubernetes") ? 1 : 2;
    return { job, seconds, pinned, rank, cost: costOf(job, seconds) };
  });
  const loads = new Map<number, number>();
  const loadOf = (shard: number): number => loads.get(shard) ?? 0;
  return entries
    .toSorted((a, b) => a.rank - b.rank || b.cost - a.cost)
    .map(({ job, seconds, pinned, cost }) => {
      const shard = pinned ?? shardsFor(job).reduce((a, b) => (loadOf(b) < loadOf(a) ? b : a));
      loads.set(shard, loadOf(shard) + cost);
      return { ...job, shard, seconds };
    });
}

/** `height` counts the commit and its ancestors, so consecutive commits get consecutive shares. */
export function shareOf(height: number): number {
  return (height % SHARES) + 1;
}

/** `nearest` has the paths of the test files for the change, the most important first. */
export function planCommit(
  jobs: readonly PlannedJob[],
  share: number,
  nearest: readonly string[],
): PlannedJob[] {
  const chosen = new Set(jobs.filter(({ shard }) => shard === share || shard === ALWAYS_SHARD));
  let budget = NEAREST_SECONDS;
  for (const job of nearest.flatMap((path) => jobs.filter((each) => each.path === path))) {
    const cost = costOf(job, job.seconds);
    if (job.when === "long" || chosen.has(job) || cost > budget) continue;
    chosen.add(job);
    budget -= cost;
  }
  return [...chosen];
}
