/**
 * Compaction removes old revisions. When the entry is applied, they become unreadable, at the same revision on every member. Then
 * each member removes their records in slices, at its own speed, and continues after a restart. A slice is a short piece of work
 * between two iterations of the event loop.
 *
 * A compaction also computes the hash that HashKV returns at its revision, because the records for that hash are gone afterward.
 * To avoid reading all records for it, a compaction remembers those that it keeps in groups, each with its hash
 * (`kept-groups.ts`). The next compaction reads only the groups that lose a record, and the records written since.
 *
 * Each compaction is a job, and jobs are done one at a time (`#doJob`):
 *
 * 1. Walk the index, to find the records that stay and the groups that lose a record.
 * 2. Go through the records in the order of revisions, hash them, and delete those that do not stay.
 * 3. Store that the compaction has finished, and drop the removed revisions from the index.
 *
 * A compaction is at a main revision. The backend's bucket `meta` has the progress:
 *
 * ```
 * meta "scheduledCompactRev" -> main, 8 bytes big-endian     written when the entry is applied
 * meta "finishedCompactRev"  -> main, 8 bytes big-endian     written when all records are removed
 * ```
 */
import type { BackendIterator, BackendRow } from "../backend/backend.ts";
import type { BucketReader, BucketWriter } from "../backend/backend.ts";
import { Bucket } from "../backend/buckets.ts";
import { checkedPayload } from "../backend/record.ts";
import { summaryOf } from "../backend/values/summary.ts";
import { QuorateError } from "../base/errors.ts";
import type { Key } from "../base/bytes.ts";
import type { Core } from "./core.ts";
import { anySlot, hashPartOf, HistoryHasher, type RecentHashes, recordKeyOf } from "./hash.ts";
import { KeptGroups, type Step } from "./kept-groups.ts";
import { Retained } from "./retained.ts";
import { readRevisionKey, type Revision, toRevisionKey } from "./revision.ts";
import { OPEN_END } from "./tree-node.ts";

const SCHEDULED: Uint8Array = Buffer.from("scheduledCompactRev", "latin1");
const FINISHED: Uint8Array = Buffer.from("finishedCompactRev", "latin1");
/**
 * Keys of the index in one slice: about a millisecond of work. Slices are short, because a client's write needs several
 * iterations of the event loop, and waits for a slice in each.
 */
const INDEX_SLOTS = 512;
/** Records in one slice, also about a millisecond of work. */
const SLICE_ROWS = 125;
/** Groups whose known hash is reused in one slice, without reading their records. */
const SLICE_GROUPS = 4_096;
/** The most bytes of records in one slice. With a lower limit, clients could write more in one iteration than a slice removes. */
const SLICE_BYTES = 2 * 1024 * 1024;
/** From this many revisions on, a range is read straight from LevelDB's table files. Opening them has a fixed cost. */
const TABLE_REVISIONS_MIN = 4_096;

export type CompactOutcome =
  | { readonly kind: "scheduled"; readonly done: Promise<void> }
  | { readonly kind: "compacted"; readonly compactRevision: number }
  | { readonly kind: "future"; readonly revision: Revision };

/** The last scheduled and the last finished compaction, as stored. */
export interface CompactionProgress {
  /** Both fields are -1 before the first compaction. */
  readonly scheduled: number;
  readonly finished: number;
}

/**
 * The pace of a compaction: it pauses for `pauseMs` in total for every `rowsMax` records. The pause is spread over the slices.
 * With 10 ms for 1000 records, a slice of 125 records is followed by 1.25 ms.
 */
export interface CompactionSlices {
  /** Also the most records in one slice. */
  readonly rowsMax: number;
  readonly pauseMs: number;
}

/** Gets the durations of compactions and of their slices. */
export interface CompactionObserver {
  /** A slice that removed records. */
  onRows(milliseconds: number): void;
  /** A slice that compacted the index. */
  onIndex(milliseconds: number): void;
  /** A whole compaction. */
  onEnd(milliseconds: number): void;
}

interface Job {
  /** The revision to compact at. It rises if later compactions are merged into this job while it waits. */
  main: number;
  /** The compact revision before this compaction. */
  readonly previousMain: number;
  /**
   * Whether the previous compaction had finished when this one was scheduled. Only then does this job see all records since that
   * compaction, and compute a valid hash.
   */
  readonly hasValidHash: boolean;
  readonly done: PromiseWithResolvers<void>;
}

/** The state of the job that is removing records. */
interface Removal {
  /** Tells which records this compaction must keep. */
  readonly retained: Retained;
  readonly hasher: HistoryHasher;
  /** Collects the records that were kept so far, as groups for the next compaction. */
  readonly keptGroups: KeptGroups;
  /** Pause that is due but was too short for a timer. It adds up from slice to slice. */
  owedMs: number;
}

export function readProgress(reader: BucketReader): CompactionProgress {
  return { scheduled: readRevision(reader, SCHEDULED), finished: readRevision(reader, FINISHED) };
}

/** Stores that a compaction at `main` is due. A start continues it unless it has finished. */
export function writeScheduled(writer: BucketWriter, main: number): void {
  writer.put(Bucket.meta, SCHEDULED, encodeRevision(main));
}

function readRevision(reader: BucketReader, name: Uint8Array): number {
  const payload = reader.getSync(Bucket.meta, name);
  if (payload === undefined) return -1;
  if (payload.length !== 8)
    throw new QuorateError(
      "corruption",
      "The stored revision of a compaction does not have 8 bytes",
    );
  return Number(Buffer.from(payload).readBigUInt64BE());
}

export class Compactor {
  readonly #core: Core;
  readonly #recentHashes: RecentHashes;
  readonly #slices: CompactionSlices;
  readonly #observer: CompactionObserver | null;
  readonly #onFatal: (error: unknown) => void;
  readonly #jobs: Job[] = [];
  /** Resolves when `#workThroughJobs` has returned. */
  #working: Promise<void> = Promise.resolve();
  /** The groups that the last compaction has kept. Empty after a start, so the first compaction reads all records. */
  #previousGroups = new KeptGroups(0);
  /** See `CompactionProgress`. */
  #finished: number;
  #scheduled: number;

  constructor(
    core: Core,
    recentHashes: RecentHashes,
    progress: CompactionProgress,
    options: {
      readonly slices: CompactionSlices;
      readonly observer: CompactionObserver | null;
      readonly onFatal: (error: unknown) => void;
    },
  ) {
    this.#core = core;
    this.#recentHashes = recentHashes;
    this.#scheduled = progress.scheduled;
    this.#finished = progress.finished;
    this.#slices = options.slices;
    this.#observer = options.observer;
    this.#onFatal = options.onFatal;
  }

  /** Continues a compaction that was not finished before the last stop. Called once, before entries are applied. */
  resume(): void {
    if (this.#scheduled <= this.#finished) return;
    // Some records may be gone already, so the hash is not valid. `onFatal` reports a failure.
    const job = { main: this.#scheduled, previousMain: this.#finished, hasValidHash: false };
    void this.#enqueue(job);
  }

  /** Whether records are still being removed. */
  get isRunning(): boolean {
    return this.#jobs.length > 0;
  }

  /** Called while the entry is applied. `done` resolves when all records are removed. */
  compact(main: number): CompactOutcome {
    const core = this.#core;
    const previousMain = core.compactRevision;
    if (main <= previousMain) return { kind: "compacted", compactRevision: previousMain };
    if (main > core.revision) return { kind: "future", revision: core.revision };
    core.compactRevision = main;
    writeScheduled(core.buffer, main);
    const hasValidHash = this.#scheduled === this.#finished;
    this.#scheduled = main;
    return { kind: "scheduled", done: this.#enqueue({ main, previousMain, hasValidHash }) };
  }

  /** Resolves when the current slice has ended. `core.closed` must be set before. */
  async stop(): Promise<void> {
    this.#core.pins.releaseWaiters();
    await this.#working;
  }

  #enqueue({ main, previousMain, hasValidHash }: Omit<Job, "done">): Promise<void> {
    // The first job is running, and any others are waiting.
    const waiting = this.#jobs.length > 1 ? this.#jobs.at(-1) : undefined;
    if (waiting?.hasValidHash === false) {
      // Merge this compaction into the waiting job. A job may take longer than the writes that it compacts, so the queue could
      // otherwise grow forever. Merging loses no hash, because the waiting job has no valid one.
      waiting.main = main;
      return waiting.done.promise;
    }
    const done = Promise.withResolvers<void>();
    done.promise.catch(() => {});
    this.#jobs.push({ main, previousMain, hasValidHash, done });
    if (this.#jobs.length === 1) this.#working = this.#workThroughJobs();
    return done.promise;
  }

  async #workThroughJobs(): Promise<void> {
    await this.#core.scheduler.turn(); // The entry that scheduled the compaction must end first.
    for (;;) {
      const job = this.#jobs[0];
      if (job === undefined) return;
      const began = this.#core.scheduler.now();
      try {
        const isFinished = await this.#doJob(job);
        if (!isFinished) return;
        this.#observer?.onEnd(this.#core.scheduler.now() - began);
        this.#jobs.shift();
        job.done.resolve();
      } catch (error) {
        for (const { done } of this.#jobs.splice(0)) done.reject(error);
        this.#onFatal(error);
        return;
      }
    }
  }

  /** Removes the job's records, and then compacts the index. Returns false if the store was closed before the end. */
  async #doJob(job: Job): Promise<boolean> {
    const core = this.#core;
    const { main } = job;
    // `stop` ends only a wait that has begun.
    if (core.closed) return false;
    // Wait for the readers that still need older revisions, and then until all buffered writes are in the backend.
    await core.pins.waitForPinsBelow(main);
    await core.buffer.drain();
    if (core.closed) return false;
    const retained = new Retained(core.index, main);
    const previousGroups = this.#previousGroups;
    // Visit every key, to find the revisions that stay and the groups that lose a record. Returning false continues the walk.
    await anySlot(core, (leaf, slot) => {
      retained.add(leaf, slot);
      if (!previousGroups.isEmpty) previousGroups.touch(leaf, slot, main);
      return false;
    });
    if (core.closed) return false;
    const hasher = new HistoryHasher(job.previousMain, main, null);
    const removal: Removal = { retained, hasher, keptGroups: new KeptGroups(main), owedMs: 0 };
    const isFinished = await this.#removeRecords(removal, previousGroups.steps(main));
    if (!isFinished) return false;
    this.#previousGroups = removal.keptGroups;
    await this.#waitForWrite();
    if (core.closed) return false;
    core.buffer.put(Bucket.meta, FINISHED, encodeRevision(main));
    this.#allowCommit();
    this.#finished = main;
    await this.#compactIndex(main);
    if (job.hasValidHash) this.#recentHashes.add(hasher.finish());
    return true;
  }

  /**
   * Works through the steps in order. A step with an `end` is a range of revisions to read. Any other step is a group that loses
   * no record, so its known hash is used instead. Returns false if the store was closed.
   */
  async #removeRecords(removal: Removal, steps: Iterable<Step>): Promise<boolean> {
    const core = this.#core;
    const view = core.backend.view();
    try {
      let reusedGroups = 0;
      for (const step of steps) {
        if ("end" in step) {
          const isShort = step.end - step.from < TABLE_REVISIONS_MIN;
          const options = { readBytes: SLICE_BYTES, summaries: true, fromTables: true, isShort };
          const rows = view.iterate(recordKeyOf(step.from), recordKeyOf(step.end), options);
          const isFinished = await this.#removeRows(rows, removal).finally(async () =>
            rows.close(),
          );
          if (!isFinished) return false;
        } else {
          removal.hasher.addPart(step);
          removal.keptGroups.add(step);
          if (++reusedGroups % SLICE_GROUPS === 0) await core.scheduler.turn();
        }
        if (core.closed) return false;
      }
      return true;
    } finally {
      await view.close();
    }
  }

  /** Reads the rows in slices, and deletes those that the compaction removes. Returns false if the store was closed. */
  async #removeRows(rows: BackendIterator, removal: Removal): Promise<boolean> {
    const core = this.#core;
    const { rowsMax, pauseMs } = this.#slices;
    for (;;) {
      // If the next compaction is already waiting, this one is too slow. It then uses larger slices and no pauses.
      const isHurried = this.#jobs.length > 1;
      const batch = await rows.next(
        isHurried ? rowsMax : Math.min(rowsMax, SLICE_ROWS),
        SLICE_BYTES,
      );
      await this.#waitForWrite();
      if (core.closed) return false;
      if (batch.length === 0) return true;
      const began = core.scheduler.now();
      for (const row of batch) this.#hashAndMaybeRemove(row, removal);
      this.#allowCommit();
      this.#observer?.onRows(core.scheduler.now() - began);
      if (!isHurried) removal.owedMs += (pauseMs * batch.length) / rowsMax;
      const sleepMs = Math.floor(removal.owedMs);
      removal.owedMs -= sleepMs;
      await (sleepMs > 0 ? core.scheduler.sleep(sleepMs) : core.scheduler.turn());
    }
  }

  /** Adds a record to the hash if it belongs there, and then either deletes it or adds it to the kept groups. */
  #hashAndMaybeRemove(
    [recordKey, value]: BackendRow,
    { retained, hasher, keptGroups }: Removal,
  ): void {
    const core = this.#core;
    // For a record in a value file, LevelDB has only a summary. Its `head` is the record without the value.
    const summary = summaryOf(recordKey, value);
    const head = summary?.head ?? checkedPayload(recordKey, value);
    const revisionKey = recordKey.subarray(1);
    const revision = readRevisionKey(revisionKey);
    const isRetained = retained.has(revision, head);
    const hashPart = hashPartOf(revisionKey, summary ?? head);
    // The hash must equal etcd's. A record after the previous compact revision is always hashed. For an older one, the callback
    // decides: etcd hashes it if this compaction keeps it, or if this compaction keeps no record at all.
    if (hasher.includes(revision, () => isRetained || retained.isEmpty)) hasher.addPart(hashPart);
    if (isRetained) {
      keptGroups.add({ from: revision.main, records: 1, crc: hashPart.crc, bytes: hashPart.bytes });
      return;
    }
    core.buffer.delete(Bucket.keys, revisionKey, summary ?? head);
    core.counts.compactedRecords++;
  }

  /** Drops the removed revisions from the index. This must come last, because the index decides which records to remove. */
  async #compactIndex(main: number): Promise<void> {
    const core = this.#core;
    let from: Key | null = OPEN_END; // As a start, this is the lowest key.
    while (from !== null && !core.closed) {
      await this.#waitForWrite();
      const began = core.scheduler.now();
      from = core.index.compactSlice(from, main, INDEX_SLOTS);
      this.#observer?.onIndex(core.scheduler.now() - began);
      await core.scheduler.turn();
    }
  }

  /**
   * Waits until no log entry is writing to the store. A large write takes several iterations, so a slice could otherwise run in
   * the middle of it, and `#allowCommit` would then let only a part of that entry be committed.
   */
  async #waitForWrite(): Promise<void> {
    while (this.#core.writing && !this.#core.closed) await this.#core.scheduler.turn();
  }

  /** Allows the buffer to commit the changes so far to the backend. They count as part of the last applied entry. */
  #allowCommit(): void {
    const { buffer } = this.#core;
    buffer.seal(buffer.appliedIndex, buffer.term);
  }
}

function encodeRevision(main: number): Uint8Array {
  return toRevisionKey(main as Revision, 0, false).subarray(0, 8);
}
