/**
 * Tracks how far archives, standby clusters, and read replicas have read the log. The log keeps the entries that a named reader
 * has not acknowledged. It does so only for a limited time after the reader's last message, so that a reader that is gone for
 * good does not fill the disk. node/member/log-retention.ts has the other limits.
 */

/** A reader without a word for this long is forgotten. */
const SILENT_MS = 600_000;
/** After a start the readers have this long to come back. */
const RETURN_MS = 60_000;
const NAMED_MAX = 16;
const STREAMS_MAX = 32;
/** A stream whose reader is silent for this long makes room for a new one. The reader may hang, with its connection open. */
const STREAM_SILENT_MS = 30_000;

/** The name by which a cluster reads the log of the one that it follows. Released standbys send it, so it must not change. */
export function standbyReaderName(clusterId: bigint): string {
  return `follower-${clusterId.toString(16)}`;
}

/** A stream that sends the log. */
export interface LogStream {
  /** When the reader last sent a message, or took entries that had to wait for it. */
  readonly heardAtMs: number;
  /** Called when the stream has lost its place to another one. */
  onEvicted(): void;
  /** Called after each turn of the Raft loop. */
  onTurn(): void;
  /** Called when the time of an entry was noted. */
  onMark(): void;
  /** Called when a reader was told that there may be new entries, for which it will wait. */
  onPing(): void;
}

interface NamedReader {
  /** It has everything up to this entry. */
  acknowledged: number;
  heardAtMs: number;
}

export class LogReaders {
  readonly #named = new Map<string, NamedReader>();
  readonly #streams = new Set<LogStream>();
  /** Until then everything is kept. */
  readonly #returnUntilMs: number;
  /** Bytes of entries sent to readers. */
  sentBytes = 0;

  /** `hadReaders`: the log had named readers when the previous process ended. */
  constructor(hadReaders: boolean, nowMs: number) {
    this.#returnUntilMs = hadReaders ? nowMs + RETURN_MS : 0;
  }

  get streamCount(): number {
    return this.#streams.size;
  }

  /** Named readers, with the entry up to which they have everything. */
  get named(): readonly (readonly [name: string, acknowledged: number])[] {
    return Array.from(this.#named, ([name, { acknowledged }]) => [name, acknowledged] as const);
  }

  /** Returns false if there are too many. */
  add(stream: LogStream, nowMs: number): boolean {
    if (this.#streams.size >= STREAMS_MAX) {
      const quietest = [...this.#streams].reduce((a, b) => (b.heardAtMs < a.heardAtMs ? b : a));
      if (nowMs - quietest.heardAtMs < STREAM_SILENT_MS) return false;
      this.#streams.delete(quietest);
      quietest.onEvicted();
    }
    this.#streams.add(stream);
    return true;
  }

  delete(stream: LogStream): void {
    this.#streams.delete(stream);
  }

  onTurn(): void {
    for (const stream of this.#streams) stream.onTurn();
  }

  onMark(): void {
    for (const stream of this.#streams) stream.onMark();
  }

  onPing(): void {
    for (const stream of this.#streams) stream.onPing();
  }

  /** The reader begins after this entry, even if it had later ones before. Returns false if there are too many names. */
  begin(name: string, acknowledged: number, nowMs: number): boolean {
    if (!this.#named.has(name) && this.#named.size >= NAMED_MAX) {
      this.#forgetSilent(nowMs);
      if (this.#named.size >= NAMED_MAX) return false;
    }
    this.#named.set(name, { acknowledged, heardAtMs: nowMs });
    return true;
  }

  acknowledge(name: string, index: number, nowMs: number): void {
    const reader = this.#named.get(name);
    if (reader === undefined) {
      this.begin(name, index, nowMs);
      return;
    }
    reader.acknowledged = Math.max(reader.acknowledged, index);
    reader.heardAtMs = nowMs;
  }

  /** The first entry that a reader still needs; infinity if there is none. */
  firstNeeded(nowMs: number): number {
    if (nowMs < this.#returnUntilMs) return 0;
    this.#forgetSilent(nowMs);
    let first = Number.POSITIVE_INFINITY;
    for (const { acknowledged } of this.#named.values()) first = Math.min(first, acknowledged + 1);
    return first;
  }

  #forgetSilent(nowMs: number): void {
    for (const [name, { heardAtMs }] of this.#named)
      if (nowMs - heardAtMs > SILENT_MS) this.#named.delete(name);
  }
}
