/**
 * Forecasts when the store will reach its quota, from the samples that `usage.ts` takes. Only growth that has lasted for a while
 * and still continues counts.
 *
 * A store grows in two ways. New keys take space for good, whereas old versions of keys take space only until the next
 * compaction. A busy store always grows between two compactions, so old versions count only if they would fill the store before
 * the next one.
 */
import type { Config } from "../base/config/config.ts";

/**
 * Growth is measured in the last three slices of time, and the lowest of the three rates counts. This is done for each of these
 * slice lengths. The long slices detect a client that writes in batches.
 */
const SLICE_SECONDS = [5, 60];
const SLICES = 3;
const SAMPLES_MAX = SLICES * Math.max(...SLICE_SECONDS) + 1;
/**
 * A forecast looks ahead by at most this multiple of the time that it is based on, so 15 seconds of growth predict at most 15
 * minutes. Otherwise the brief growth during a large rollout would cause a warning.
 */
const LOOKAHEAD_FACTOR_MAX = 60;
/**
 * The interval of kube-apiserver's compactions, and of automatic ones by revision. It is assumed until the real interval is
 * known.
 */
const ASSUMED_INTERVAL_MS = 300_000;
/** Periodic compactions run at least this often, even if they keep a longer history. */
const AUTOMATIC_INTERVAL_MS_MAX = 3_600_000;
const COMPACTIONS_KEPT = 4;
/**
 * A compaction may be overdue by this many intervals before the interval itself is in doubt. One compaction can be skipped, as
 * after a change of the leader or the start of kube-apiserver.
 */
const OVERDUE_INTERVALS_MAX = 1.5;

export interface Forecast {
  readonly fullInMs: number;
  /** The time in which the growth was measured. */
  readonly growthMs: number;
}

export interface SpaceSample {
  readonly atMs: number;
  /** What counts toward the quota. */
  readonly usedBytes: number;
  readonly keys: number;
  /** The number of puts so far that have created a key, and their total size. */
  readonly createdKeys: number;
  readonly createdBytes: number;
  readonly compactRevision: number;
}

/** Returns the forecast with the earliest end, or null if there is none. */
export function soonest(forecasts: readonly (Forecast | null)[]): Forecast | null {
  const known = forecasts.filter((forecast) => forecast !== null);
  return known.toSorted((a, b) => a.fullInMs - b.fullInMs)[0] ?? null;
}

export class QuotaForecast {
  readonly #autoCompaction: Config["autoCompaction"];
  readonly #samples: SpaceSample[] = [];
  #firstSampleMs: number | null = null;
  readonly #compactionTimesMs: number[] = [];

  constructor(autoCompaction: Config["autoCompaction"]) {
    this.#autoCompaction = autoCompaction;
  }

  /** Called once a second. */
  add(sample: SpaceSample): void {
    const last = this.#samples.at(-1) ?? sample;
    this.#firstSampleMs ??= sample.atMs;
    if (this.#samples.push(sample) > SAMPLES_MAX) this.#samples.shift();
    if (sample.compactRevision <= last.compactRevision) return;
    if (this.#compactionTimesMs.push(sample.atMs) > COMPACTIONS_KEPT)
      this.#compactionTimesMs.shift();
  }

  /** Returns when `roomBytes` will be used up, or null if the store does not grow steadily. */
  forecastFor(roomBytes: number): Forecast | null {
    return soonest(
      SLICE_SECONDS.map((seconds) => this.#forecastFromSlices(seconds, Math.max(0, roomBytes))),
    );
  }

  /** Returns the forecast from the slices of one length. Null if samples are missing, or if the store grows too slowly. */
  #forecastFromSlices(sliceSeconds: number, roomBytes: number): Forecast | null {
    const now = this.#samples.at(-1);
    if (now === undefined) return null;
    // The lowest rates of all slices, in bytes per millisecond: of all growth, and of the growth from new keys alone.
    let totalRate = Infinity;
    let newKeysRate = Infinity;
    // The slices are visited from the newest to the oldest, so `to` ends up as the oldest sample that was used.
    let to = now;
    for (let slice = 1; slice <= SLICES; slice++) {
      const from = this.#samples.at(-1 - slice * sliceSeconds);
      if (from === undefined) return null;
      const ms = to.atMs - from.atMs;
      totalRate = Math.min(totalRate, (to.usedBytes - from.usedBytes) / ms);
      newKeysRate = Math.min(newKeysRate, addedKeyBytes(from, to) / ms);
      to = from;
    }
    const fullInMsAt = (rate: number): number =>
      rate > 0 ? Math.round(roomBytes / rate) : Infinity;
    const isFullBeforeCompaction = fullInMsAt(totalRate) < this.#nextCompactionInMs(now.atMs);
    const fullInMs = fullInMsAt(isFullBeforeCompaction ? totalRate : newKeysRate);
    const growthMs = Math.round(now.atMs - to.atMs);
    return fullInMs <= LOOKAHEAD_FACTOR_MAX * growthMs ? { fullInMs, growthMs } : null;
  }

  /** Returns the time within which the next compaction can be expected, with a margin. */
  #nextCompactionInMs(atMs: number): number {
    const autoCompaction = this.#autoCompaction;
    const firstSampleMs = this.#firstSampleMs ?? atMs;
    const times = this.#compactionTimesMs;
    const lastMs = times.at(-1) ?? firstSampleMs;
    const gaps = times.slice(1).map((ms, at) => ms - (times[at] as number));
    // It takes two compactions to measure an interval. Until then, use the configured period. Without one, the interval is at
    // least the usual one, and at least the time that the first compaction took to come.
    const assumedIntervalMs =
      autoCompaction.mode === "periodic"
        ? Math.min(autoCompaction.periodMs, AUTOMATIC_INTERVAL_MS_MAX)
        : Math.max(ASSUMED_INTERVAL_MS, lastMs - firstSampleMs);
    const intervalMs = gaps.length > 0 ? Math.max(...gaps) : assumedIntervalMs;
    const dueInMs = lastMs + intervalMs - atMs;
    const overdueMs = -dueInMs;
    const isIntervalInDoubt = overdueMs > OVERDUE_INTERVALS_MAX * intervalMs;
    // Without a reliable interval, assume that the next compaction is as far in the future as the last one is in the past.
    if (isIntervalInDoubt) return atMs - lastMs;
    const marginMs = intervalMs / 2;
    return Math.max(0, dueInMs) + marginMs;
  }
}

/**
 * Estimates the size of the keys that were added, which no compaction frees. The size of deleted keys is not known, so this
 * multiplies the net number of new keys by the mean size of the created ones.
 */
function addedKeyBytes(from: SpaceSample, to: SpaceSample): number {
  const meanBytes =
    (to.createdBytes - from.createdBytes) / Math.max(1, to.createdKeys - from.createdKeys);
  return (to.keys - from.keys) * meanBytes;
}
