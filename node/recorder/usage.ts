/**
 * Measures what fills the store, for `quorate ctl usage` and the console. A "count" goes through the keys in the index, adds up
 * their sizes by group, for example by prefix, and has one row for each of the largest groups. There are two kinds:
 *
 * - Each request gets its own count (`node/server/rpc/handlers/reports/usage.ts`).
 * - The periodic count covers all keys. It serves the metrics, and the requests whose own count would take too long. `UsageFile`
 *   keeps the last one, and some earlier ones as samples that show how each group has grown.
 *
 * A count works in short slices, between which the member serves requests.
 */
import { AlarmType } from "../../src/api/gen/maintenance.ts";
import {
  type UsageCount,
  type UsageGroup,
  UsageGrouping,
  UsageKind,
} from "../../src/api/gen/usage.ts";
import type { Interval } from "../../src/auth/permission.ts";
import { Bucket } from "../../src/backend/buckets.ts";
import { fromKey, type Key, prefixEnd, toKey } from "../../src/base/bytes.ts";
import { QuorateError } from "../../src/base/errors.ts";
import { bytesOf, type Grouping, idOf, isRowOf, Tally } from "../../src/reports/usage-tally.ts";
import type { Store } from "../../src/mvcc/store.ts";
import { OPEN_END } from "../../src/mvcc/tree-node.ts";
import type { Replica } from "../replica/consensus/replica.ts";
import { systemScheduler } from "../base/runtime/scheduler.ts";
import { type Forecast, QuotaForecast } from "./quota-forecast.ts";
import { UsageFile } from "./usage-file.ts";

/** The rows that a count is asked for: how to group the keys, and how many of the largest groups to keep. */
export type WantedRows = Grouping & { readonly limit: number };

const ALL = "" as Key;
export const BY_RESOURCE: Grouping = { prefix: ALL, by: UsageGrouping.resource, depth: 1 };
/** The groupings that the periodic count keeps. A depth of four segments reaches the namespaces of a custom resource. */
const PERIODIC: readonly WantedRows[] = [
  ...[1, 2, 3, 4].map((depth) => ({ prefix: ALL, by: UsageGrouping.prefix, depth, limit: 64 })),
  // With a depth of 0, this groups all keys by their first byte. The row `/` then has the total of that prefix.
  { prefix: "/" as Key, by: UsageGrouping.prefix, depth: 0, limit: 256 },
  { ...BY_RESOURCE, limit: 192 },
  { prefix: ALL, by: UsageGrouping.namespace, depth: 1, limit: 128 },
];

/** Write rates are measured over this many seconds. */
const WRITE_SECONDS = 300;
/** Roughly the time that the periodic count takes for each key. */
const KEY_MS = 0.001;
/** The pause between periodic counts is this multiple of their work, so that they take 0.2 % of a processor. */
const PAUSE_FACTOR = 500;
const PAUSE_MS_MIN = 60_000;
const PAUSE_MS_MAX = 1_800_000;
/**
 * Replaces `PAUSE_FACTOR` if the next count is needed soon, which is in these cases:
 *
 * - A client was given the last periodic count instead of its own.
 * - The last count is misleading (see `CHANGED_SHARE`), and the store is idle or nearly full.
 */
const HURRIED_PAUSE_FACTOR = 20;
/** The store is idle if it had no new revision, and fewer than `IDLE_READS_MAX` reads, in this many seconds. */
const IDLE_SECONDS = 3;
const IDLE_READS_MAX = 1_000;
/** The store is nearly full at this share of its quota. */
const NEARLY_FULL = 0.8;
/**
 * A count is misleading once the change since then reaches both this share of the total and `CHANGED_BYTES_MIN`. The change is
 * that of the total size, or the size of the new keys if that is larger.
 */
const CHANGED_SHARE = 1 / 16;
const CHANGED_BYTES_MIN = 1024 * 1024;
/**
 * After each slice of work, a periodic count sleeps for this multiple of the slice's time, unless a client wants the count soon.
 */
const SLEEP_FACTOR = 3;
/** The `earlierBytes` of a group whose earlier size is not known. */
const UNKNOWN_BYTES = -1;
/** A periodic count with fewer rows than a request wants still answers it with this many rows, or this share of the bytes. */
const ENOUGH_ROWS = 20;
const ENOUGH_BYTES_SHARE = 0.9;

/**
 * An upper bound for the groups that a periodic count has left out. A count keeps only the largest groups. So if it kept 64, and
 * the smallest of them has 5 MB, any other group of that grouping had at most 5 MB.
 */
interface Floor {
  readonly grouping: WantedRows;
  readonly floorBytes: number;
}

export class Usage {
  readonly #replica: Replica;
  #opening: Promise<UsageFile> | null = null;
  #file: UsageFile | null = null;
  /** One entry for each of the last `WRITE_SECONDS` seconds: the revision of `#store`, and the number of reads so far. */
  #activity: { readonly atMs: number; readonly revision: number; readonly reads: number }[] = [];
  /** The store at the last tick. If the member has replaced it, the activity and the forecast start over. */
  #store: Store | null = null;
  #forecast: QuotaForecast | null = null;
  /**
   * About the last periodic count: when it ended (at first, when the member started), how long it worked, and the store's totals
   * when it began.
   */
  #lastCount = { atMs: performance.now(), workMs: 0, recordBytes: 0, createdBytes: 0 };
  #isCounting = false;
  #isWantedSoon = false;
  #saving: Promise<void> = Promise.resolve();
  #isUnsaved = false;
  #isStopped = false;
  /** The number of client calls that need a count of their own, whether they are waiting or counting. */
  calls = 0;
  /** The number of those calls whose count has begun. */
  runningCounts = 0;

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  /** The last periodic count, which may be from before the member's last start. */
  get last(): UsageCount | null {
    return this.#file?.last ?? null;
  }

  get isFull(): boolean {
    return this.#replica.machine.alarms.isRaised(AlarmType.nospace);
  }

  /** When the quota will be reached at the latest rate of growth; null if the store is full, or does not grow steadily. */
  get forecast(): Forecast | null {
    if (this.isFull) return null;
    return this.#forecast?.forecastFor(this.#replica.space.roomBytes) ?? null;
  }

  /** Reads the file with the last periodic count and the samples, unless that has been done. */
  async load(): Promise<UsageFile> {
    const { dataDir, identity } = this.#replica;
    this.#opening ??= UsageFile.open(dataDir.usagePath, identity.clusterId);
    return (this.#file = await this.#opening);
  }

  /** Called once a second. Takes samples for the forecast and the write rates, and starts the periodic count when it is due. */
  tick(nowMs: number): void {
    const { machine, config } = this.#replica;
    const { store } = machine;
    if (store !== this.#store) {
      this.#store = store;
      this.#activity = [];
      this.#forecast = new QuotaForecast(config.autoCompaction);
      void this.load();
    }
    this.#forecast?.add({
      atMs: nowMs,
      usedBytes: this.#replica.space.quotaUsedBytes,
      keys: store.keyCount,
      createdKeys: store.counts.createdKeys,
      createdBytes: store.counts.createdBytes,
      compactRevision: store.compactRevision,
    });
    const reads = this.#replica.stats.readActivity;
    if (this.#activity.push({ atMs: nowMs, revision: store.revision, reads }) > WRITE_SECONDS)
      this.#activity.shift();
    if (!this.#isCounting) this.#maybeCountAll(store, nowMs, reads);
  }

  /** Starts the periodic count if the pause since the last one is over. `reads` is the number of reads so far. */
  #maybeCountAll(store: Store, nowMs: number, reads: number): void {
    const { config } = this.#replica;
    const { atMs, workMs } = this.#lastCount;
    // The expected work of the next count. The last one tells too little if there was none yet, or if the store has grown.
    const costMs = Math.max(workMs, store.keyCount * KEY_MS);
    const isMisleading = this.#isLastCountMisleading(store);
    const isIdle = this.#isIdle(store, reads);
    const isNearlyFull = this.#replica.space.bytes >= config.quotaBytes * NEARLY_FULL;
    const isHurried = this.#isWantedSoon || (isMisleading && (isIdle || isNearlyFull));
    const usualPauseMs = Math.min(PAUSE_MS_MAX, Math.max(PAUSE_MS_MIN, costMs * PAUSE_FACTOR));
    const pauseMs = isHurried
      ? Math.min(usualPauseMs, workMs * HURRIED_PAUSE_FACTOR)
      : usualPauseMs;
    if (nowMs - atMs >= pauseMs) void this.#countAll(isMisleading);
  }

  /** Whether the store has changed much since the last periodic count began. See `CHANGED_SHARE`. */
  #isLastCountMisleading(store: Store): boolean {
    const { recordBytes, createdBytes } = this.#lastCount;
    const changedBytes = Math.max(
      Math.abs(this.#replica.machine.buffer.totals(Bucket.keys).bytes - recordBytes),
      // New keys may have taken the place of deleted ones.
      store.counts.createdBytes - createdBytes,
    );
    return changedBytes >= Math.max(CHANGED_BYTES_MIN, recordBytes * CHANGED_SHARE);
  }

  #isIdle(store: Store, reads: number): boolean {
    const secondsAgo = this.#activity.at(-1 - IDLE_SECONDS);
    return secondsAgo?.revision === store.revision && reads - secondsAgo.reads < IDLE_READS_MAX;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    if (this.#isUnsaved) this.#save();
    await this.#saving;
  }

  /** A client has got the last periodic count in place of its own, so the next one should come soon. */
  requestPeriodicCountSoon(): void {
    this.#isWantedSoon = true;
  }

  /** Counts the keys in `ranges`, which must ascend. `pause` is awaited after each slice. */
  async count(
    groupings: readonly WantedRows[],
    ranges: readonly Interval[],
    pause: () => Promise<void>,
  ): Promise<UsageCount> {
    const { store } = this.#replica.machine;
    const { revision } = store;
    const unixMs = Date.now();
    // A count also has the number of recent writes of each group. They are counted from the versions in the index, so the period
    // can begin no earlier than the last compaction. `writesMs` is the length of that period, or 0 if it is too short or unknown.
    const periodStart = this.#activity.find((entry) => entry.revision >= store.compactRevision);
    const periodMs =
      periodStart === undefined ? 0 : Math.round(performance.now() - periodStart.atMs);
    const writesMs = periodMs < 1_000 || store !== this.#store ? 0 : periodMs;
    const writes = { after: periodStart?.revision ?? revision, upTo: revision };
    const tally = new Tally(groupings);
    for (const { from, end } of ranges)
      await store.measure({ from, end: end ?? OPEN_END, writes, visit: tally.add }, pause);
    return { ...tally.finish(), unixMs, revision, writesMs };
  }

  /** Returns the part of the last periodic count that answers a request, or null if that count has too few of the wanted rows. */
  lastFor(wanted: WantedRows): UsageCount | null {
    const { last } = this;
    const total = last && this.#totalIn(last, wanted.prefix);
    if (last === null || total === null) return null;
    const rows = last.rows.filter((row) => isRowOf(wanted, row)).slice(0, wanted.limit);
    const bytes = rows.reduce((sum, row) => sum + bytesOf(row), 0);
    const hasTooFewRows = rows.length < Math.min(wanted.limit, ENOUGH_ROWS);
    if (hasTooFewRows && bytes < ENOUGH_BYTES_SHARE * bytesOf(total)) return null;
    const largest = last.largest.filter(({ name }) => toKey(name).startsWith(wanted.prefix));
    return { ...last, total, rows, largest };
  }

  /**
   * Adds the growth to `count`, a count of the keys under `prefix`. Each row, and the total, gets its size in the periodic count
   * `earlier` as `earlierBytes`. That is:
   * - The size of the same group in `earlier`, if that count has a row for it.
   * - 0 if the group is regarded as new, because its `Floor` shows that it had at most a tenth of its present size.
   * - `UNKNOWN_BYTES` otherwise.
   */
  compare(count: UsageCount, prefix: Key, earlier: UsageCount | null): UsageCount {
    const earlierSizes = new Map(earlier?.rows.map((row) => [idOf(row), bytesOf(row)]));
    const floors = floorsOf(earlier);
    const withEarlier = (row: UsageGroup): UsageGroup => {
      if (earlier === null) return { ...row, earlierBytes: UNKNOWN_BYTES };
      const isNew = floors.some(
        ({ grouping, floorBytes }) => floorBytes <= bytesOf(row) / 10 && isRowOf(grouping, row),
      );
      return { ...row, earlierBytes: earlierSizes.get(idOf(row)) ?? (isNew ? 0 : UNKNOWN_BYTES) };
    };
    // The periodic count sums up a namespace over all resources, so it cannot be compared with a namespace of only some
    // resources.
    const isComparable = (row: UsageGroup): boolean =>
      row.kind !== UsageKind.keysOfNamespace ||
      isRowOf({ prefix, by: UsageGrouping.namespace, depth: 1 }, row);
    // The earlier total is what `#totalIn` finds. If it finds nothing, the total is compared like a row named `prefix`.
    const earlierTotal = earlier && this.#totalIn(earlier, prefix);
    const total = count.total && withEarlier({ ...count.total, name: fromKey(prefix) });
    return {
      ...count,
      total: total && earlierTotal ? { ...total, earlierBytes: bytesOf(earlierTotal) } : total,
      rows: count.rows.map((row) =>
        isComparable(row) ? withEarlier(row) : { ...row, earlierBytes: UNKNOWN_BYTES },
      ),
    };
  }

  /**
   * Returns the group of a periodic count that has the keys under `prefix`, or null. People often leave out the last slash, so
   * the group `prefix/` is used if it has the same keys.
   */
  #totalIn({ total, rows }: UsageCount, prefix: Key): UsageGroup | null {
    if (prefix === ALL) return total;
    const { store } = this.#replica.machine;
    const keysUnder = (key: Key): number => store.count(key, prefixEnd(key) ?? OPEN_END);
    const folder = `${prefix}/` as Key;
    const keys = keysUnder(prefix);
    const name = fromKey(keys > 0 && keys === keysUnder(folder) ? folder : prefix);
    const id = idOf({ kind: UsageKind.keysWithPrefix, name });
    return rows.find((row) => idOf(row) === id) ?? null;
  }

  /**
   * Runs the periodic count. Saves the file if it has kept the result as a sample, or if the previous count was misleading.
   * Never rejects, because the member works without the count.
   */
  async #countAll(wasMisleading: boolean): Promise<void> {
    const { machine, logger } = this.#replica;
    const recordBytes = machine.buffer.totals(Bucket.keys).bytes;
    const { createdBytes } = machine.store.counts;
    let workMs = 0;
    let beganMs = performance.now();
    const pause = async (): Promise<void> => {
      const sliceMs = performance.now() - beganMs;
      workMs += sliceMs;
      await systemScheduler.sleep(this.#isWantedSoon ? 0 : sliceMs * SLEEP_FACTOR);
      beganMs = performance.now();
    };
    this.#isCounting = true;
    try {
      const file = await this.load();
      const count = await this.count(PERIODIC, [{ from: ALL, end: null }], pause);
      const isSample = file.add(count);
      this.#isUnsaved = true;
      if ((isSample || wasMisleading) && !this.#isStopped) this.#save();
    } catch (error) {
      const reason = QuorateError.from(error).message;
      if (!this.#isStopped && machine === this.#replica.machine)
        logger.warn({ reason }, "cannot count what fills the store");
    } finally {
      this.#lastCount = { atMs: performance.now(), workMs, recordBytes, createdBytes };
      this.#isCounting = this.#isWantedSoon = false;
    }
  }

  #save(): void {
    const { dataDir, logger } = this.#replica;
    if (dataDir.space.isFull) return;
    this.#isUnsaved = false;
    this.#saving = this.#saving
      .then(async () => this.#file?.save())
      .catch((error: unknown) =>
        logger.warn({ reason: String(error) }, "cannot save what fills the store"),
      );
  }
}

/**
 * Returns the `Floor` of each periodic grouping. It is 0 if the grouping has fewer rows than its limit, since no group was left
 * out then.
 */
function floorsOf(count: UsageCount | null): Floor[] {
  return PERIODIC.map((grouping) => {
    const smallest = count?.rows.filter((row) => isRowOf(grouping, row))[grouping.limit - 1];
    return { grouping, floorBytes: smallest === undefined ? 0 : bytesOf(smallest) };
  });
}
