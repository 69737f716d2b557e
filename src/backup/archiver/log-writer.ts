/**
 * Stores the log of one cluster in an archive, in order, in segments. The writer collects entries in one segment while it uploads
 * the previous one. Several archivers may store the same log at once, and each ends its segments at other entries.
 *
 * Members send marks in the stream of entries, and a mark may arrive after its entry. `Timeline` decides which marks are stored
 * in the segments. While the cluster is idle, marks are stored in a tail.
 *
 * The writer therefore tracks entries and marks separately, both as they arrive and as they are stored. For example:
 * - Entries have arrived up to 120, and are stored up to 100. So `nextIndex` is 121, and `storedIndex` is 100.
 * - Marks have arrived up to 110, and are stored up to 90. So `unmarkedIndex` is 111, and `markedIndex` is 90.
 */
import { randomBytes } from "node:crypto";
import type { LogBatch } from "../../client/client.ts";
import {
  encodeSegment,
  type LogPosition,
  type Mark,
  positionOf,
  UNKNOWN_HASH,
} from "../../archive/segment.ts";
import { type BuiltSegment, SegmentBuilder } from "../../archive/segment-builder.ts";
import type { Clock } from "../../base/ports.ts";
import type { ArchiveStore } from "./archive-store.ts";
import type { Clocks } from "./clocks.ts";
import { segmentKey, tailKey } from "./layout.ts";
import type { Resume } from "./place.ts";
import { PLACEHOLDER_MS, Timeline } from "./timeline.ts";

/** A segment is closed at this size, so that archiver and restore need little memory. */
const SEGMENT_BYTES = 8 * 1024 * 1024;
/**
 * `Timeline.onMissed` notes that some entries get no mark of their own, and takes a time at which they already existed. This
 * value means that no such time is known.
 */
const UNKNOWN_MS = 0;
/** A `SegmentBuilder` raises the times of marks to a lower bound. This bound raises none. */
const NO_LOWER_BOUND_MS = 0;

export interface LogWriterOptions extends Resume {
  readonly archive: ArchiveStore;
  /** The folder of the cluster's history in the archive. */
  readonly folder: string;
  readonly clusterId: bigint;
  readonly clocks: Clocks;
  readonly time: Clock;
  /** Calls `store` again until it succeeds. Rejects only when the archiver stops. */
  readonly retry: (store: () => Promise<void>) => Promise<void>;
  /** Called after a segment was stored and read back. */
  readonly onStored: (segment: BuiltSegment) => void;
  /** Called when a new snapshot is needed, because a restore from the earlier ones cannot reach the times that follow. */
  readonly onBreak: (reason: string) => void;
  readonly signal: AbortSignal;
}

export class LogWriter {
  readonly #options: LogWriterOptions;
  #builder: SegmentBuilder;
  #timeline: Timeline;
  /** The last entry that is stored. */
  #lastStored: LogPosition;
  #markedIndex: number;
  /** The upload of a segment that is in progress; null if there is none. */
  #upload: Promise<void> | null = null;

  constructor(options: LogWriterOptions) {
    const { clusterId, position, mark } = options;
    this.#options = options;
    this.#lastStored = position;
    this.#markedIndex = mark?.index ?? 0;
    this.#timeline = new Timeline(mark);
    this.#builder = new SegmentBuilder(clusterId, position, NO_LOWER_BOUND_MS);
    this.#addMarks(options.tailMarks);
    // Without an earlier mark, it is unknown how old the first entries are.
    if (mark === null) this.#timeline.onMissed(UNKNOWN_MS);
  }

  get folder(): string {
    return this.#options.folder;
  }

  get clusterId(): bigint {
    return this.#options.clusterId;
  }

  /** The next entry to add. */
  get nextIndex(): number {
    return this.#builder.lastIndex + 1;
  }

  /**
   * The first entry whose mark has not arrived yet. A new stream must read again from here, because a member sends marks only for
   * the entries of that stream.
   */
  get unmarkedIndex(): number {
    return (this.#timeline.last?.index ?? this.#builder.lastIndex) + 1;
  }

  get lastTerm(): number {
    return this.#builder.last.term;
  }

  get storedIndex(): number {
    return this.#lastStored.index;
  }

  /** The last stored entry whose mark is stored too. Unlike for `unmarkedIndex`, a mark that has only arrived does not count. */
  get markedIndex(): number {
    return this.#markedIndex;
  }

  get isFull(): boolean {
    return this.#builder.bytes >= SEGMENT_BYTES;
  }

  /** Whether the batch repeats the last entry with other content. Two clusters may have the same id, indexes and terms. */
  contradicts({ firstIndex, entries }: LogBatch): boolean {
    const entry = entries[this.#builder.lastIndex - firstIndex];
    if (entry === undefined) return false;
    const { index, hash } = this.#builder.last;
    return !hash.equals(UNKNOWN_HASH) && !hash.equals(positionOf(index, entry).hash);
  }

  /** Adds a batch, which may repeat entries and marks. `isConfirmed` says that the time of the batch's mark is trusted. */
  add({ firstIndex, entries, mark }: LogBatch, isConfirmed: boolean): void {
    const added = entries.slice(this.nextIndex - firstIndex);
    if (added.length > 0) {
      const isLastEntryMarked = this.unmarkedIndex === this.nextIndex;
      if (isLastEntryMarked) {
        // The new entries end an idle period. Record how long that period lasted.
        this.#repeatLastMark();
        this.#addMarks(this.#timeline.endIdlePeriod());
      }
      this.#builder.add(Math.max(firstIndex, this.nextIndex), added, null);
    }
    // The batch has no mark, or repeats one that has arrived before.
    if (mark === null || mark.index <= (this.#timeline.last?.index ?? 0)) return;
    // A segment can hold marks only for its own entries and for the entry before them. The mark of an older entry is dropped, and
    // the timeline learns only its time, if that time is reliable. With `isLate`, the member says that it is not, because the
    // entries may be much older than the mark.
    const indexBeforeSegment = this.#builder.lastIndex - this.#builder.entryCount;
    if (mark.index >= indexBeforeSegment)
      this.#addMarks(this.#timeline.accept(mark, isConfirmed, this.#options.time.now()));
    else this.#timeline.onMissed(isConfirmed && !mark.isLate ? mark.unixMs : UNKNOWN_MS);
  }

  /**
   * Notes that the times of the entries from `unmarkedIndex` up to `nextIndex` will stay unknown: no member has them any more.
   */
  onTimesGone(): void {
    this.#timeline.onMissed(UNKNOWN_MS);
  }

  /** Notes that `index` was still the cluster's last entry at `unixMs`, which must be a trusted time. */
  onIdle(index: number, unixMs: number): void {
    if (index === this.#builder.lastIndex)
      this.#timeline.onIdle(index, unixMs, this.#options.time.now());
  }

  /** Begins to store what was added, unless a segment is being stored already. */
  beginUpload(): void {
    if (this.#upload !== null || this.#builder.entryCount === 0) return;
    const { time } = this.#options;
    const first = this.#builder.lastIndex - this.#builder.entryCount + 1;
    const segment = this.#builder.build();
    this.#upload = this.#uploadSegment(first, segment).finally(() => {
      this.#upload = null;
    });
    this.#upload.catch(() => {}); // `awaitUpload` throws the error.
    const isLastMarkInFuture = this.#timeline.isLastMarkInFuture(time.now());
    if (isLastMarkInFuture) this.#restartTimeline(segment.last);
  }

  /**
   * Starts a new timeline after a wrong clock has put the stored marks in the future. The new timeline gets the last mark without
   * its time, so that further marks can have the correct, earlier times. Times may go back only between two segments, so
   * `segmentEnd` must be the last entry of the segment that was just closed.
   */
  #restartTimeline(segmentEnd: LogPosition): void {
    const { clusterId, onBreak } = this.#options;
    const { last } = this.#timeline;
    this.#builder = new SegmentBuilder(clusterId, segmentEnd, NO_LOWER_BOUND_MS);
    this.#timeline = new Timeline(
      last === null ? null : { ...last, unixMs: PLACEHOLDER_MS, isUntimed: true },
    );
    onBreak("the archive has timestamps in the future");
  }

  /** Waits for the segment that is being stored. */
  async awaitUpload(): Promise<void> {
    await this.#upload;
  }

  /** Stores everything that was added. */
  async flush(): Promise<void> {
    await this.awaitUpload();
    this.beginUpload();
    await this.awaitUpload();
  }

  /**
   * Whether the mark of the last stored entry arrived after its segment was stored, and no entry has followed. Only a tail can
   * then store the mark. This is unrelated to a mark's `isLate`.
   */
  get hasLateMark(): boolean {
    return this.#isIdle && this.#markedIndex < this.#lastStored.index;
  }

  /**
   * Stores a tail, with the time of the last stored entry and the time until which no entry followed. Returns the tail's last
   * mark. Returns null without storing if entries wait to be stored, or if the mark of the last entry has not arrived yet.
   */
  async storeTail(): Promise<Mark | null> {
    const { archive, folder, clusterId, clocks, signal } = this.#options;
    if (!this.#isIdle) return null;
    this.#repeatLastMark();
    const [last, idle] = [this.#lastStored, this.#timeline.idleMark];
    const marks = [...this.#builder.marks, ...(idle === null ? [] : [idle])];
    const mark = marks.at(-1) ?? null;
    // A member's time is trusted only if the archiver's or the object store's clock agrees with it. The object store's clock is
    // read from the modification time of a new object. But a tail is named after the last trusted time, so without that clock,
    // there might never be a new object. Until the clock is known, a random suffix therefore makes each name new.
    const suffix = clocks.knowsStore ? "" : randomBytes(4).toString("hex");
    const key = tailKey(folder, last.index, mark?.unixMs ?? 0, suffix);
    await archive.create(key, encodeSegment(clusterId, last, [], marks), signal, clocks);
    this.#markedIndex = Math.max(this.#markedIndex, last.index);
    return mark;
  }

  /** Whether all entries are stored, and the mark of the last one has arrived. */
  get #isIdle(): boolean {
    const isStored = this.#upload === null && this.#builder.entryCount === 0;
    return isStored && this.#timeline.last?.index === this.#lastStored.index;
  }

  /**
   * Begins a new segment with a copy of the last mark. A restore may combine this segment with a previous one from another
   * archiver, and that one may lack the mark.
   */
  #repeatLastMark(): void {
    const { last } = this.#timeline;
    const isEmpty = this.#builder.entryCount === 0 && this.#builder.marks.length === 0;
    if (last !== null && isEmpty) this.#addMarks([last]);
  }

  /** Adds marks, without entries, to the segment that is being collected. */
  #addMarks(marks: readonly Mark[]): void {
    for (const mark of marks) this.#builder.add(this.nextIndex, [], mark);
  }

  async #uploadSegment(first: number, segment: BuiltSegment): Promise<void> {
    const { archive, folder, clocks, signal, retry, onStored, onBreak } = this.#options;
    const { last } = segment;
    const key = segmentKey(folder, { first, last: last.index });
    await retry(async () => {
      // The segment is read back, because the cluster forgets these entries once they are acknowledged.
      const isIntact = await archive.createSegment(key, segment, signal, clocks);
      if (!isIntact)
        onBreak(`${archive.objects.uri(key)} is damaged, and the store does not replace it`);
    });
    this.#lastStored = last;
    this.#markedIndex = Math.max(this.#markedIndex, segment.mark?.index ?? 0);
    onStored(segment);
  }
}
