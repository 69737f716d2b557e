/**
 * Tracks the readers of the log, which are archives, standby clusters, and read replicas. Each reader receives the log on a
 * stream. A reader that gives a name is also remembered between its streams, and the log keeps the entries that such a named
 * reader has not acknowledged. It does so only for a limited time after the reader's last message, so that a reader that is gone
 * for good does not fill the disk. node/replica/upkeep/log-retention.ts limits the size of the log.
 */

/** A named reader is forgotten after it has sent nothing for this long. */
const FORGET_AFTER_MS = 600_000;
/** After the member starts, its readers have this long to reconnect. */
const RECONNECT_GRACE_MS = 60_000;
const NAMED_READERS_MAX = 16;
const STANDBY_LEAD = "follower-";
const STREAMS_MAX = 32;
/**
 * If there are too many streams, a new one replaces one whose reader was silent for this long. Such a reader may hang, with its
 * connection still open.
 */
const EVICTABLE_AFTER_MS = 30_000;

/** The name by which a cluster reads the log of the one that it follows. Released standbys send it, so it must not change. */
export function standbyReaderName(clusterId: bigint): string {
  return `${STANDBY_LEAD}${clusterId.toString(16)}`;
}

/** A stream that sends the log. */
export interface LogStream {
  /** When the reader last sent a message, or last made room for entries that were waiting to be sent. */
  readonly heardAtMs: number;
  /** Called when a new stream has replaced this one, because there are too many streams. */
  onEvicted(): void;
  /** Called after each cycle of the Raft loop. */
  onCycle(): void;
  /** Called when the member has recorded a mark. */
  onMark(): void;
  /**
   * Called when the member has answered a ping, on this stream or another one. A reader pings to learn the index of the last
   * applied entry, and then waits for the entries up to that index.
   */
  onPing(): void;
}

interface NamedReader {
  /** The reader has all entries up to this index. */
  acknowledged: number;
  forgetAtMs: number;
  /** Whether it only holds the entries for a standby that is being seeded. */
  isSeed: boolean;
}

export class LogReaders {
  readonly #named = new Map<string, NamedReader>();
  readonly #streams = new Set<LogStream>();
  /** Until this time the whole log is kept, because the readers of the previous process may still reconnect. */
  readonly #reconnectDeadlineMs: number;
  /** Bytes of entries sent to readers. */
  sentBytes = 0;

  /** `hadReaders` is true if the log had named readers when the previous process ended. */
  constructor(hadReaders: boolean, nowMs: number) {
    this.#reconnectDeadlineMs = hadReaders ? nowMs + RECONNECT_GRACE_MS : 0;
  }

  get streamCount(): number {
    return this.#streams.size;
  }

  /** Whether a standby is being seeded, and has yet to read the entries after its snapshot. */
  get isCopying(): boolean {
    return this.#named.values().some(({ isSeed }) => isSeed);
  }

  /** Named readers, with the entry up to which they have everything. */
  get named(): readonly (readonly [name: string, acknowledged: number])[] {
    return Array.from(this.#named, ([name, { acknowledged }]) => [name, acknowledged] as const);
  }

  /** Adds a stream. Returns false if there are too many streams, and none has been silent for long enough to be replaced. */
  add(stream: LogStream, nowMs: number): boolean {
    if (this.#streams.size >= STREAMS_MAX) {
      const quietest = [...this.#streams].reduce((a, b) => (b.heardAtMs < a.heardAtMs ? b : a));
      if (nowMs - quietest.heardAtMs < EVICTABLE_AFTER_MS) return false;
      this.#streams.delete(quietest);
      quietest.onEvicted();
    }
    this.#streams.add(stream);
    return true;
  }

  delete(stream: LogStream): void {
    this.#streams.delete(stream);
  }

  onCycle(): void {
    for (const stream of this.#streams) stream.onCycle();
  }

  onMark(): void {
    for (const stream of this.#streams) stream.onMark();
  }

  onPing(): void {
    for (const stream of this.#streams) stream.onPing();
  }

  /**
   * Registers a named reader that needs the entries after `acknowledged`, even if it has acknowledged later ones before. Returns
   * false if there are too many named readers. With `copyMs`, the reader is busy with a snapshot, and is kept for that long.
   */
  begin(name: string, acknowledged: number, nowMs: number, copyMs: number = 0): boolean {
    const isNewStandby = !this.#named.has(name) && name.startsWith(STANDBY_LEAD);
    if (isNewStandby) this.#dropSeeds(acknowledged);
    if (!this.#named.has(name) && this.#named.size >= NAMED_READERS_MAX) {
      this.#forgetSilent(nowMs);
      if (this.#named.size >= NAMED_READERS_MAX) return false;
    }
    const isSeed = copyMs > 0;
    const forgetAtMs = nowMs + (isSeed ? copyMs : FORGET_AFTER_MS);
    this.#named.set(name, { acknowledged, forgetAtMs, isSeed });
    return true;
  }

  acknowledge(name: string, index: number, nowMs: number): void {
    const reader = this.#named.get(name);
    if (reader === undefined) {
      this.begin(name, index, nowMs);
      return;
    }
    reader.forgetAtMs = nowMs + FORGET_AFTER_MS;
    reader.acknowledged = Math.max(reader.acknowledged, index);
  }

  /**
   * Keeps nothing more for this reader if it needs entries before `firstIndex`, and returns whether that is so. A reader that
   * has a later place keeps it, since it may only have asked for older entries on a second stream.
   */
  forgetIfBefore(name: string, firstIndex: number): boolean {
    const reader = this.#named.get(name);
    return reader !== undefined && reader.acknowledged + 1 < firstIndex && this.#named.delete(name);
  }

  /**
   * Returns the first entry that a named reader still needs, or Infinity if there is no such reader. Returns 0, which keeps the
   * whole log, while readers may still reconnect after a start.
   */
  firstNeeded(nowMs: number): number {
    this.#forgetSilent(nowMs);
    if (nowMs < this.#reconnectDeadlineMs) return 0;
    let first = Number.POSITIVE_INFINITY;
    for (const { acknowledged } of this.#named.values()) first = Math.min(first, acknowledged + 1);
    return first;
  }

  /** A standby that begins after `index` keeps its entries by itself. */
  #dropSeeds(index: number): void {
    for (const [name, { isSeed, acknowledged }] of this.#named)
      if (isSeed && acknowledged === index) this.#named.delete(name);
  }

  #forgetSilent(nowMs: number): void {
    for (const [name, { forgetAtMs }] of this.#named)
      if (nowMs > forgetAtMs) this.#named.delete(name);
  }
}
