/**
 * The simulated disk of a member's log. It keeps two images: the durable one, which the checkers read and a crash leaves, and the
 * one that the member's core reads, which only contains writes that were reported. A batch is atomic, because one checksum covers
 * it: after a crash all of the write in flight is durable or nothing. Batches become durable in order.
 *
 * `wal-replay.ts` repeats the operations of a run on `src/wal`, and compares.
 */
import { assert, assertDefined } from "../../src/base/assert.ts";
import type { RaftStorage } from "../../src/raft/storage.ts";
import type { LogOperation } from "./wal-replay.ts";
import {
  NO_INDEX,
  NO_MEMBER,
  NO_TERM,
  type Entry,
  type HardState,
  type Index,
  type Membership,
  type SnapshotMark,
  type Term,
} from "../../src/raft/types.ts";

/** One write: the log first restarts empty after `reset`, if given, and then continues with `append`. */
export interface LogBatch {
  readonly reset: SnapshotMark | null;
  /** Contiguous; replaces the log from append[0].index on. */
  readonly append: readonly Entry[];
  readonly hardState: HardState | null;
}

/** The durable content of a log, as checkers see it. */
export interface DurableLog {
  readonly hardState: HardState;
  firstIndex(): Index;
  lastIndex(): Index;
  /** Null if the log has no such entry: compacted below firstIndex() - 1, or after the last. */
  term(index: Index): Term | null;
}

/** The log as a member uses it. */
export interface MemberLog extends RaftStorage {
  /** The current content of the disk. */
  readonly durable: DurableLog;
  /** Starts a write; only one may be in flight. `done` is called once it is durable, and never after a crash. */
  write(batch: LogBatch, done: () => void): void;
  /** Makes the last reported write visible to the core. */
  settle(batch: LogBatch): void;
  /** Makes the log that the core reads empty after `mark`. A batch with the same `reset` follows. */
  reset(mark: SnapshotMark): void;
  /** Removes entries up to and including `index`, which the store has durably. */
  compact(index: Index): void;
  /** Simulates a power failure: the write in flight is durable or not, and later ones are lost. */
  crash(): void;
  /**
   * Called after a crash with the position of the durable store: aligns the log with it. Returns whether anything had to be
   * changed.
   */
  recover(mark: SnapshotMark): boolean;
}

/** A log in memory: the position of the compacted prefix, and the entries after it. */
export class LogImage implements DurableLog {
  #prefixIndex: Index = NO_INDEX;
  #prefixTerm: Term = NO_TERM;
  #entries: Entry[] = [];
  hardState: HardState = { term: NO_TERM, vote: NO_MEMBER, commit: NO_INDEX };

  firstIndex(): Index {
    return (this.#prefixIndex + 1) as Index;
  }

  lastIndex(): Index {
    return (this.#prefixIndex + this.#entries.length) as Index;
  }

  term(index: Index): Term | null {
    if (index === this.#prefixIndex) return this.#prefixTerm;
    return this.#entries[index - this.#prefixIndex - 1]?.term ?? null;
  }

  entries(from: Index, end: Index, bytesMax: number): readonly Entry[] | null {
    if (from <= this.#prefixIndex) return null;
    assert(end <= this.lastIndex() + 1, "entries are read only up to the last");
    const some: Entry[] = [];
    let bytes = 0;
    for (let index: number = from; index < end; index++) {
      const entry = assertDefined(
        this.#entries[index - this.#prefixIndex - 1],
        "entries are contiguous",
      );
      bytes += entry.data.length;
      if (some.length > 0 && bytes > bytesMax) break;
      some.push(entry);
    }
    return some;
  }

  reset(mark: SnapshotMark): void {
    this.#prefixIndex = mark.index;
    this.#prefixTerm = mark.term;
    this.#entries = [];
  }

  apply(batch: LogBatch): void {
    if (batch.reset !== null) this.reset(batch.reset);
    this.#append(batch.append);
    if (batch.hardState !== null) this.hardState = batch.hardState;
  }

  compact(index: Index): void {
    if (index <= this.#prefixIndex) return;
    const term = assertDefined(this.term(index), "only what the log holds is compacted");
    this.#entries.splice(0, index - this.#prefixIndex);
    this.#prefixIndex = index;
    this.#prefixTerm = term;
  }

  copyFrom(other: LogImage): void {
    this.#prefixIndex = other.#prefixIndex;
    this.#prefixTerm = other.#prefixTerm;
    this.#entries = other.#entries.slice();
    this.hardState = other.hardState;
  }

  /** Removes the last `count` entries, as a faulty log would. Only mutants call it. */
  forgetTail(count: number): void {
    this.#entries.length = Math.max(0, this.#entries.length - count);
  }

  #append(append: readonly Entry[]): void {
    const first = append[0];
    if (first === undefined) return;
    // Entries may be appended again after a compaction: those in the prefix are already applied, and stay.
    let skipped = 0;
    while (skipped < append.length && (append[skipped]?.index ?? 0) <= this.#prefixIndex) skipped++;
    const from = (append[skipped]?.index ?? this.lastIndex() + 1) - this.#prefixIndex - 1;
    assert(from <= this.#entries.length, "a log has no gap");
    if (skipped === append.length) return;
    this.#entries.length = from;
    for (let at = skipped; at < append.length; at++) {
      const entry = assertDefined(append[at], "append is dense");
      assert(entry.index === this.lastIndex() + 1, "appended entries are contiguous");
      this.#entries.push(entry);
    }
  }
}

/** The member's state machine, as its log uses it. */
export interface SnapshotSource {
  /** The current position of the state machine, with its membership. */
  mark(): SnapshotMark;
  /** A snapshot for a follower; null if none is available now. */
  snapshot(): SnapshotMark | null;
}

/** Random behavior of one disk. */
export interface DiskBehavior {
  /** Duration of the next write in milliseconds. */
  writeDelay(): number;
  /** Whether a write in flight at a crash became durable. */
  survives(): boolean;
}

export class ModelLog implements MemberLog {
  readonly durable: LogImage = new LogImage();
  readonly #view = new LogImage();
  readonly #store: SnapshotSource;
  readonly #luck: DiskBehavior;
  readonly #after: (delay: number, act: () => void) => void;
  readonly #tell: (operation: LogOperation) => void;
  #inFlight: LogBatch | null = null;
  /** Number of crashes: completions of writes from before a crash are ignored. */
  #life = 0;

  /** `tell` is called for each change of the disk. */
  constructor(
    store: SnapshotSource,
    luck: DiskBehavior,
    after: (delay: number, act: () => void) => void,
    tell: (operation: LogOperation) => void,
  ) {
    this.#tell = tell;
    this.#store = store;
    this.#luck = luck;
    this.#after = after;
  }

  initial(): { readonly hardState: HardState; readonly membership: Membership } {
    const mark = this.#store.mark();
    const { term, vote, commit } = this.#view.hardState;
    // The commit index is written lazily, so the store may be ahead of it. Applied entries are committed.
    const known = Math.max(commit, mark.index) as Index;
    return { hardState: { term, vote, commit: known }, membership: mark.membership };
  }

  firstIndex(): Index {
    return this.#view.firstIndex();
  }
  lastIndex(): Index {
    return this.#view.lastIndex();
  }
  term(index: Index): Term | null {
    return this.#view.term(index);
  }
  entries(from: Index, end: Index, bytesMax: number): readonly Entry[] | null {
    return this.#view.entries(from, end, bytesMax);
  }
  snapshot(): SnapshotMark | null {
    return this.#store.snapshot();
  }

  write(batch: LogBatch, done: () => void): void {
    assert(this.#inFlight === null, "one write is in flight");
    this.#inFlight = batch;
    const life = this.#life;
    this.#after(this.#luck.writeDelay(), () => {
      if (life !== this.#life) return;
      this.durable.apply(batch);
      this.#tell({ kind: "write", batch });
      this.#inFlight = null;
      done();
    });
  }

  settle(batch: LogBatch): void {
    this.#view.apply(batch);
  }

  reset(mark: SnapshotMark): void {
    this.#view.reset(mark);
  }

  compact(index: Index): void {
    this.#view.compact(index);
    // The disk may still lack a reset that the core already sees. Then there is nothing to compact yet.
    if (this.durable.term(index) !== null) this.durable.compact(index);
  }

  crash(): void {
    this.#life++;
    const batch = this.#inFlight;
    const survived = batch !== null && this.#luck.survives();
    if (batch !== null && survived) this.durable.apply(batch);
    this.#tell({ kind: "crash", batch, survived });
    this.#inFlight = null;
  }

  recover(mark: SnapshotMark): boolean {
    const { durable } = this;
    let aligned = false;
    const before = durable.hardState;
    assert(durable.firstIndex() <= mark.index + 1, "the log reaches back to the durable store");
    if (durable.term(mark.index) !== mark.term) {
      // The store installed a snapshot, and the power failed before the log was reset to it.
      durable.reset(mark);
      aligned = true;
    }
    if (durable.hardState.term < mark.term) {
      // This member has not voted in that term: the vote would have been durable before it was sent.
      durable.hardState = { term: mark.term, vote: NO_MEMBER, commit: durable.hardState.commit };
    }
    this.#view.copyFrom(durable);
    if (aligned || durable.hardState !== before) {
      const image = new LogImage();
      image.copyFrom(durable);
      this.#tell({ kind: "become", image });
    }
    return aligned;
  }

  /** Makes the core read what is on the disk. */
  reload(): void {
    this.#view.copyFrom(this.durable);
  }
}
