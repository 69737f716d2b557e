/**
 * The write-ahead log. Appends are grouped into batches, each of which takes one write and one sync. Only one batch is in flight
 * at a time. The batches go into files called segments, which are created in advance and numbered by their generation. A segment
 * is released, to be reused or removed, when its entries are no longer needed.
 *
 * `append` adds to a queue. `#writeNext` takes a group of appends from the queue and finds room for it, `#send` encodes and
 * writes it as a batch, and `#onWritten` starts the next batch and calls the callbacks of the appends.
 *
 * Each batch has Raft's hard state. A separate vote file has a second copy of the term and the vote, in two slots that are
 * written in turn. `format.ts` has the layout of both.
 */
import { assert, assertDefined } from "../base/assert.ts";
import { QuorateError } from "../base/errors.ts";
import type { Entry, HardState, Index, Term } from "../raft/types.ts";
import { BatchEncoder, type EncodedBatch } from "./encode.ts";
import { FLAG_OPENS, FLAG_RESET, HEADER_SIZE, roundUpToBlock } from "./format.ts";
import { VOTE_FILE, VOTE_FILE_SIZE } from "./format.ts";
import type { LogDevice } from "./log-device.ts";
import type { LogMap } from "./log-map.ts";
import type { WalOptions, WalRecovery } from "./options.ts";
import {
  AppendQueue,
  indexBeforeGroup,
  GROUP_BYTES_MAX,
  hardStateAfter,
  type QueuedAppend,
} from "./queue.ts";
import { cachedPartOf, type EntryMemory, loadRange, readRange, type Source } from "./reader.ts";
import { type Gap, recover, type Recovered } from "./recover.ts";
import { SegmentAllocator } from "./segment-allocator.ts";
import type { LogExtent } from "./verify.ts";
import { encodeVote, voteOffset } from "./vote.ts";

export type { WalOptions, WalRecovery } from "./options.ts";

const SEGMENT_BYTES = 64 * 1024 * 1024;
/** The first segment is small, because a new member waits until it is filled with zeros. */
const FIRST_SEGMENT_BYTES = 4 * 1024 * 1024;
const BUFFER_BYTES = 1024 * 1024;
/** The next segment should be ready once this fraction of the current one is used. */
const NEXT_SEGMENT_READY_AT = 0.75;

/** Where the next batch is written. */
interface Tail {
  readonly name: string;
  readonly generation: number;
  readonly size: number;
  offset: number;
}

interface InFlight {
  /** Callbacks to call in order once the batch is durable. */
  readonly onDurable: (() => void)[];
  readonly batch: EncodedBatch;
  readonly startedAt: number;
}

export class Wal {
  readonly #options: WalOptions;
  readonly #device: LogDevice;
  /** The location and the term of each durable entry. */
  readonly #map: LogMap;
  /** A random number that all batches of this log share, so that a client's data cannot be mistaken for a batch. */
  readonly #salt: number;
  readonly #allocator: SegmentAllocator;
  readonly #queue = new AppendQueue();
  readonly #encoder = new BatchEncoder();
  /** The size of new segments. It grows when an entry needs more. */
  #segmentBytes: number;
  /** Null until the first batch of a new log opens a segment. */
  #tail: Tail | null;
  /** The sequence number of the next batch to become durable. */
  #sequence: number;
  /** The checksum of the last durable batch. The next batch repeats it, which chains the batches together. */
  #previousCrc: number;
  /** Hard state of the next batch, unless a queued append changes it. */
  #hardState: HardState;
  /** The term and the vote that the log and the vote file have, or will have once the write in flight is durable. */
  #votedTerm: Term;
  #votedFor: bigint;
  /** Numbers the writes of the vote file. It selects the slot, and tells recovery which slot is newer. */
  #voteCounter: number;
  /** Write the vote file with the next batch even if the vote did not change. */
  #isVoteRewriteDue = false;
  /** Last index once everything queued is durable. */
  #lastQueuedIndex: Index;
  /** The number of calls of `reset` that are not durable yet. */
  #pendingResets = 0;
  #inFlight: InFlight | null = null;
  /**
   * Set if recovery has found that batches are missing between two segments. The log then begins after that gap, and `release`
   * removes the segments before it.
   */
  #gap: Gap | null;
  #failed = false;
  /** What `close` waits for. It resolves when the queue is written, or when it never will be. */
  #idle: PromiseWithResolvers<void> | null = null;
  #closing = false;
  /**
   * Set if the disk was full while the log was closing. Queued appends are then never written, even if space is freed meanwhile.
   */
  #hasAbandonedQueue = false;

  /** Counters since the log was opened. */
  #batches = 0;
  #syncs = 0;
  #bytesWritten = 0;

  readonly #onWriteSucceeded = (): void => this.#onWritten();
  readonly #onWriteFailed = (error: unknown): void => this.#fail(QuorateError.from(error));

  /**
   * Opens and recovers the log. Rejects with "logCorruption" (with file and offset), "configuration" (another member or another
   * version wrote the log), "resourceExhausted" (no disk space for a first segment) or "storage".
   */
  static async open(options: WalOptions): Promise<{ wal: Wal; recovery: WalRecovery }> {
    const { device, logger, metadata, random } = options;
    const recovered = recover(device, metadata);
    if (!device.list().includes(VOTE_FILE)) {
      if (recovered.last !== null)
        logger.warn({ file: VOTE_FILE }, "the vote file is missing; recreating it");
      // The last argument sets the pace: 1 means that the whole file is needed now.
      await device.create(VOTE_FILE, VOTE_FILE_SIZE, null, () => 1);
    }
    const salt = recovered.salt ?? random.between(1, Number.MAX_SAFE_INTEGER);
    const wal = new Wal(options, recovered, salt);
    await wal.#rewriteRecovered(recovered);
    const recovery: WalRecovery = {
      hardState: recovered.hardState,
      firstIndex: recovered.map.first,
      lastIndex: recovered.map.last,
      tornBytes: recovered.tornBytes,
      fresh: recovered.last === null && recovered.vote === null,
    };
    if (recovered.tornBytes > 0) {
      const at = { file: wal.#tail?.name, offset: wal.#tail?.offset, bytes: recovered.tornBytes };
      logger.warn(at, "discarded the last batch of the log, which is incomplete");
    }
    if (recovered.gap !== null) {
      const fields = { files: recovered.gap.before, reason: recovered.gap.error.message };
      logger.warn(fields, "ignoring old log files that are not contiguous with the newer ones");
    }
    return { wal, recovery };
  }

  private constructor(options: WalOptions, recovered: Recovered, salt: number) {
    this.#options = options;
    this.#device = options.device;
    this.#segmentBytes = options.segmentBytes ?? SEGMENT_BYTES;
    this.#map = recovered.map;
    this.#gap = recovered.gap;
    this.#salt = salt;
    this.#sequence = recovered.sequence;
    this.#previousCrc = recovered.last?.crc ?? 0;
    this.#hardState = recovered.hardState;
    this.#votedTerm = recovered.hardState.term;
    this.#votedFor = recovered.hardState.vote;
    this.#voteCounter = recovered.vote?.counter ?? 0;
    this.#lastQueuedIndex = recovered.map.last;
    const newest = recovered.map.segments.at(-1);
    this.#tail = null;
    if (newest !== undefined && recovered.last !== null) {
      const offset = recovered.last.offset + recovered.last.size;
      this.#tail = { name: newest.name, generation: newest.generation, size: newest.size, offset };
    }
    this.#allocator = new SegmentAllocator({
      device: this.#device,
      segmentBytes: this.#segmentBytes,
      firstBytes: Math.min(FIRST_SEGMENT_BYTES, this.#segmentBytes),
      // `roomBytes` leaves disk space for the store. The first segment is exempt, because the member cannot start without it.
      roomBytes: () => (this.#tail === null ? Infinity : (options.roomBytes?.() ?? Infinity)),
      usedBytes: () => this.#usedBytes(),
      // Segments that an earlier run has created in advance, and has not used.
      empty: recovered.empty,
      generation: (recovered.empty.at(-1)?.generation ?? newest?.generation ?? 0) + 1,
      newestBytes: newest?.size ?? 0,
      // The fraction of the next segment that should be filled with zeros by now. It grows as the current segment is used up.
      needed: () =>
        this.#tail === null ? 1 : this.#tail.offset / (NEXT_SEGMENT_READY_AT * this.#tail.size),
      onReady: () => this.#writeNext(),
      onFull: (full) => {
        options.onFull?.(full);
        // A closing log may be waiting for this segment, and must now give up (see `#awaitSegment`).
        if (full) this.#writeNext();
      },
      onFailure: this.#onWriteFailed,
    });
  }

  /**
   * Rewrites the last batch and the vote. A process that was killed during a write may have left them in the page cache only, and
   * from now on they count as durable. Then starts to create the next segment, and waits for it if the log has none.
   */
  async #rewriteRecovered(recovered: Recovered): Promise<void> {
    const { last } = recovered;
    if (last !== null) {
      const bytes = this.#device.read(last.name, last.offset, last.size);
      await this.#device.write(last.name, last.offset, bytes);
    }
    await this.#writeVote();
    this.#encoder.use(this.#device.buffer(BUFFER_BYTES));
    this.#allocator.ensure();
    const hasSegment = this.#tail !== null || recovered.empty.length > 0;
    if (hasSegment) return;
    await this.#allocator.settled();
    if (!this.#allocator.full) return;
    throw new QuorateError("resourceExhausted", "no disk space for the first log file");
  }

  /** Index of the first entry held; one more than lastIndex() if there is none. */
  firstIndex(): Index {
    return this.#map.first;
  }

  /**
   * The error for a gap that recovery has found before the first entry; null if there is none. The caller reports it only if the
   * store lacks the missing entries, because the gap is harmless otherwise.
   */
  get gapError(): QuorateError | null {
    return this.#gap?.error ?? null;
  }

  /** Index of the last durable entry. */
  lastIndex(): Index {
    return this.#map.last;
  }

  /** Term of a durable entry, or of the one before the first; null outside the log. */
  term(index: Index): Term | null {
    return this.#map.term(index);
  }

  /**
   * Reads durable entries of [from, end): at least one, and then as many as fit in `bytesMax` of data. Returns null if `from` was
   * released. If `memory` is given, the entries are valid only until the next read into it. Blocks the event loop while it reads.
   */
  entries(
    from: Index,
    end: Index,
    bytesMax: number,
    memory?: EntryMemory,
  ): readonly Entry[] | null {
    return this.#read(this.#device, from, end, bytesMax, memory);
  }

  /** Like `entries`, but reads only what needs no waiting for the disk. If the result is empty, use `load`. */
  entriesNow(
    from: Index,
    end: Index,
    bytesMax: number,
    memory?: EntryMemory,
  ): readonly Entry[] | null {
    return this.#read(cachedPartOf(this.#device), from, end, bytesMax, memory);
  }

  /** Reads the first entries of the range without blocking. Returns none if a part of it was released or replaced meanwhile. */
  load(from: Index, end: Index, bytesMax: number): Promise<readonly Entry[]> {
    return loadRange(this.#device, this.#map, this.#salt, { from, end, bytesMax });
  }

  #read(
    source: Source,
    from: Index,
    end: Index,
    bytesMax: number,
    memory?: EntryMemory,
  ): readonly Entry[] | null {
    if (from < this.#map.first) return null;
    assert(from < end, "a range of entries is not empty");
    assert(end <= this.#map.last + 1, "only durable entries are read");
    return readRange(source, this.#map, this.#salt, { from, end, bytesMax }, memory);
  }

  /** Bytes of all segments, including preallocated ones. */
  get bytesOnDisk(): number {
    return this.#allocator.bytes + this.#usedBytes();
  }

  #usedBytes(): number {
    return this.#map.segments.reduce((sum, { size }) => sum + size, 0);
  }

  /** Durable batches, synced writes (a new vote takes two) and bytes written since the log was opened. */
  get counters(): { readonly batches: number; readonly syncs: number; readonly bytes: number } {
    return { batches: this.#batches, syncs: this.#syncs, bytes: this.#bytesWritten };
  }

  /** Number of appends that wait for the write in flight. */
  get queued(): number {
    return this.#queue.length;
  }

  /** The durable part of the log, for `verifyLog`. */
  extent(): LogExtent {
    return { salt: this.#salt, segments: [...this.#map.segments], sequence: this.#sequence };
  }

  /** Whether there is no disk space for the next segment. Appends go on while the current one has room (see `isStalled`). */
  get full(): boolean {
    return this.#allocator.full;
  }

  /** Whether appends are waiting because there is no disk space for the next segment. */
  get isStalled(): boolean {
    return this.full && this.#inFlight === null && this.#queue.length > 0;
  }

  /**
   * Queues entries and hard state. Everything queued during a write becomes the next batch. The entries replace the log from
   * entries[0].index on. `onDurable` is called in order, never before this method returns. The entries and their data must not
   * change until then.
   */
  append(entries: readonly Entry[], hardState: HardState | null, onDurable: () => void): void {
    assert(!this.#closing, "nothing is appended to a closing log");
    const first = entries[0];
    if (first !== undefined) {
      assert(first.index <= this.#lastQueuedIndex + 1, "entries leave no gap");
      assert(first.index >= this.#map.first, "released entries are not replaced");
      this.#lastQueuedIndex = (first.index + entries.length - 1) as Index;
    }
    this.#queue.push(entries, hardState, onDurable);
    this.#writeNext();
  }

  /**
   * Calls `onDurable` once everything appended so far is durable, after the callbacks of those appends; at once if it already is.
   */
  afterAppends(onDurable: () => void): void {
    if (this.#failed) return;
    if (this.#queue.length > 0) this.#queue.push([], null, onDurable);
    else if (this.#inFlight !== null) this.#inFlight.onDurable.push(onDurable);
    else onDurable();
  }

  /** Rewrites the second copy of term and vote, in the older of its two slots. */
  rewriteVote(): Promise<void> {
    this.#isVoteRewriteDue = true;
    return new Promise((resolve) => this.append([], null, resolve));
  }

  /** When the write in flight began; null if there is none. */
  get writeBeganMs(): number | null {
    return this.#inFlight?.startedAt ?? null;
  }

  /**
   * Whether a `reset` is not durable yet. Until then the log has its old entries, some of which may never have been committed.
   */
  get isResetting(): boolean {
    return this.#pendingResets > 0;
  }

  /** Called after a snapshot was installed: the log restarts empty after this entry. */
  reset(index: Index, term: Term, hardState: HardState, onDurable: () => void): void {
    assert(!this.#closing, "a closing log is not reset");
    this.#lastQueuedIndex = index;
    this.#pendingResets++;
    this.#queue.pushReset({ index, term }, hardState, onDurable);
    this.#writeNext();
  }

  /** Releases segments whose entries are all below `index`, the oldest first. Stops once the files take `bytesMax` or less. */
  release(index: Index, bytesMax = 0): void {
    // The segments before a gap are not in `#map`, so the loop below would never remove them.
    if (this.#gap !== null && index >= this.#map.first) {
      for (const name of this.#gap.before) this.#allocator.remove(name);
      this.#gap = null;
    }
    while (this.bytesOnDisk > bytesMax) {
      const segment = this.#map.shift(index);
      if (segment === null) return;
      this.#allocator.release(segment);
    }
  }

  /** Tries again to create a segment, after `full`. */
  retryAllocation(): void {
    this.#allocator.ensure();
  }

  /**
   * Writes what is queued, then an empty batch, and closes the device. Because of the empty batch, recovery can tell damage in
   * the last real batch from an incomplete write.
   */
  async close(): Promise<void> {
    assert(!this.#closing, "a log is closed once");
    this.#closing = true;
    this.#queue.push([], null, () => {}); // the empty batch
    const idle = Promise.withResolvers<void>();
    this.#idle = idle;
    this.#writeNext();
    if (!this.#failed) await idle.promise;
    await this.#allocator.close();
    await this.#device.close();
  }

  /** Starts to write the next group of queued appends as one batch, unless a write is in flight or no segment is ready. */
  #writeNext(): void {
    if (this.#inFlight !== null || this.#queue.length === 0) return;
    if (this.#failed || this.#hasAbandonedQueue) return;
    const { count, size: entryBytes } = this.#queue.group();
    // The batch has one of two sizes, because the first batch of a segment also holds the metadata, after a 4-byte length.
    const metadataBytes = 4 + this.#options.metadata.length;
    const ordinaryBatchBytes = roundUpToBlock(HEADER_SIZE + entryBytes);
    const openingBatchBytes = roundUpToBlock(HEADER_SIZE + entryBytes + metadataBytes);
    this.#growSegmentsToHold(openingBatchBytes);
    // Move on to the next segment if the current one has no room for the batch.
    const room = this.#tail === null ? 0 : this.#tail.size - this.#tail.offset;
    if (ordinaryBatchBytes > room) {
      const next = this.#allocator.take(openingBatchBytes);
      if (next === null) return this.#awaitSegment();
      this.#tail = { ...next, offset: 0 };
    }
    const tail = assertDefined(this.#tail, "a segment is open");
    const batchBytes = tail.offset === 0 ? openingBatchBytes : ordinaryBatchBytes;
    // The segment that was just taken may be too small even so, because it was created in advance, and sizes start small. It
    // cannot be skipped, because recovery allows no unused segment within the log. So it gets a batch without entries, and the
    // group stays in the queue for the next segment.
    const fits = batchBytes <= tail.size - tail.offset;
    assert(fits || tail.size < this.#segmentBytes, "an entry fits a whole segment");
    const group = fits ? this.#queue.take(count) : [];
    this.#resizeBuffer(fits ? batchBytes : roundUpToBlock(HEADER_SIZE + metadataBytes));
    this.#send(tail, group);
  }

  /** Raises the size of future segments if a batch of this size would not fit into one. */
  #growSegmentsToHold(batchBytes: number): void {
    if (batchBytes > this.#segmentBytes) {
      this.#segmentBytes = roundUpToPowerOfTwo(batchBytes);
      this.#allocator.growTo(this.#segmentBytes);
    }
  }

  /**
   * Handles the case that no segment is ready. Normally there is nothing to do, because the allocator's `onReady` calls
   * `#writeNext` later. A log that is being closed gives up instead if the disk is full.
   */
  #awaitSegment(): void {
    if (!this.#closing || !this.#allocator.full) return;
    this.#hasAbandonedQueue = true;
    this.#idle?.resolve();
  }

  /** Makes the encoder's buffer hold at least `size` bytes. Shrinks the buffer again after an unusually large batch. */
  #resizeBuffer(size: number): void {
    const { capacity } = this.#encoder;
    const wanted = Math.max(BUFFER_BYTES, roundUpToPowerOfTwo(size));
    const usualBytesMax = 2 * GROUP_BYTES_MAX;
    const shouldShrink = capacity > usualBytesMax && wanted <= usualBytesMax;
    if (size > capacity || shouldShrink) this.#encoder.use(this.#device.buffer(wanted));
  }

  /** Encodes the group as one batch, and starts to write it at `tail`. */
  #send(tail: Tail, group: readonly QueuedAppend[]): void {
    const reset = group[0]?.reset ?? null;
    const previousIndex = indexBeforeGroup(group, this.#map.last);
    const first = (previousIndex + 1) as Index;
    const previousTerm =
      reset?.term ??
      assertDefined(this.#map.term(previousIndex), "entries follow one that the log knows");
    this.#encoder.begin(first, previousTerm);
    let last = previousIndex;
    if (tail.offset === 0) this.#encoder.metadata(this.#options.metadata);
    for (const { entries } of group) {
      this.#encoder.append(entries);
      last = (last + entries.length) as Index;
    }
    this.#hardState = hardStateAfter(group, this.#hardState, last);
    const flags = (tail.offset === 0 ? FLAG_OPENS : 0) | (reset === null ? 0 : FLAG_RESET);
    const head = {
      flags,
      salt: this.#salt,
      generation: tail.generation,
      sequence: this.#sequence,
      previousCrc: this.#previousCrc,
      first,
      previousTerm,
      hardState: this.#hardState,
    };
    const batch = this.#encoder.finish(head, tail.offset);
    const onDurable = group.flatMap((waiting) => waiting.onDurable ?? []);
    this.#inFlight = { onDurable, batch, startedAt: this.#options.clock.now() };
    this.#write(tail, batch).then(this.#onWriteSucceeded, this.#onWriteFailed);
  }

  /** Writes the batch, and before it the vote file if that is out of date or due to be rewritten. */
  #write(tail: Tail, batch: EncodedBatch): Promise<void> {
    const { term, vote } = this.#hardState;
    const needsVoteWrite =
      term !== this.#votedTerm || vote !== this.#votedFor || this.#isVoteRewriteDue;
    this.#isVoteRewriteDue = false;
    if (!needsVoteWrite) return this.#device.write(tail.name, tail.offset, batch.bytes);
    this.#votedTerm = term;
    this.#votedFor = vote;
    return this.#writeVote().then(() => this.#device.write(tail.name, tail.offset, batch.bytes));
  }

  /**
   * Writes the vote file. A new term or vote goes there before it goes into a batch, so the file is never behind the log. The
   * record also has the next batch's sequence number, by which recovery notices a log that has lost its end.
   */
  async #writeVote(): Promise<void> {
    this.#voteCounter += 1;
    const record = encodeVote({
      salt: this.#salt,
      counter: this.#voteCounter,
      sequence: this.#sequence,
      term: this.#hardState.term,
      vote: this.#hardState.vote,
    });
    await this.#device.write(VOTE_FILE, voteOffset(this.#voteCounter), record);
    this.#syncs += 1;
  }

  #onWritten(): void {
    const { onDurable, batch, startedAt } = assertDefined(this.#inFlight, "a write was in flight");
    const tail = assertDefined(this.#tail, "a write goes to a segment");
    this.#inFlight = null;
    this.#map.add(tail.generation, tail.size, tail.offset, batch);
    tail.offset += batch.bytes.length;
    this.#sequence += 1;
    this.#previousCrc = batch.crc;
    this.#batches += 1;
    this.#syncs += 1;
    this.#bytesWritten += batch.bytes.length;
    const { onWrite, clock } = this.#options;
    onWrite?.((clock.now() - startedAt) / 1000, batch.bytes.length);
    if (batch.reset) {
      this.#pendingResets--;
      this.release(batch.first); // the snapshot has replaced all earlier entries
    }
    // The next write starts first, so that the disk works while the callbacks run.
    this.#writeNext();
    for (const callback of onDurable) callback();
    if (this.#inFlight === null && this.#queue.length === 0) this.#idle?.resolve();
  }

  #fail(error: QuorateError): void {
    if (this.#failed) return;
    this.#failed = true;
    this.#idle?.resolve();
    this.#options.onFailure(error);
  }
}

function roundUpToPowerOfTwo(bytes: number): number {
  return 2 ** Math.ceil(Math.log2(bytes));
}
