/**
 * The WAL's index in memory. For each durable entry, it finds the term, and the place on disk of the batch that holds the entry.
 * It stores two numbers for each batch and two for each change of term. Recovery builds the map by the same calls as normal
 * operation, so that both arrive at the same log.
 *
 * A segment's base is the entry before its first one.
 */
import { assert, assertDefined } from "../base/assert.ts";
import type { Index, Term } from "../raft/types.ts";
import type { BatchSummary } from "./format.ts";
import { Segment } from "./segment.ts";

/** The location of a batch. */
export interface BatchSpan {
  readonly segment: Segment;
  readonly offset: number;
  /** The batch's valid entries end before this index. Entries from here on are in later batches. */
  readonly end: Index;
}

export class LogMap {
  /** Oldest first. Invariant: generations are consecutive, base indexes never decrease. */
  readonly #segments: Segment[] = [];
  /** The entries of the term `#terms[i]` begin at the index `#termFirsts[i]`. Invariant: both arrays strictly ascend. */
  #termFirsts: number[] = [];
  #terms: number[] = [];
  #last = 0 as Index;

  /** Index of the first entry held; last + 1 if there is none. */
  get first(): Index {
    const oldest = this.#segments[0];
    return (oldest === undefined ? 1 : oldest.base.index + 1) as Index;
  }

  get last(): Index {
    return this.#last;
  }

  get lastTerm(): Term {
    return assertDefined(
      this.term(this.#last),
      "the last entry, or the one before the log, has a term",
    );
  }

  get segments(): readonly Segment[] {
    return this.#segments;
  }

  /** Adds a durable batch, which begins at `offset` in the segment `generation`. Also adds that segment if it is new. */
  add(generation: number, segmentBytes: number, offset: number, batch: BatchSummary): void {
    const { first, previousTerm } = batch;
    const base = { index: (first - 1) as Index, term: previousTerm };
    // Older segments may have been deleted, so the first batch determines where the log begins.
    if (this.#segments.length === 0) this.#last = base.index;
    if (batch.reset) this.#restart(first, previousTerm);
    if (first <= this.#last) this.#truncate(first, previousTerm);
    assert(first === this.#last + 1, "a batch continues the log or replaces its tail");
    let segment = this.#segments.at(-1);
    if (segment?.generation !== generation) {
      segment = new Segment(generation, segmentBytes, base);
      this.#segments.push(segment);
    }
    if (batch.count === 0) return;
    segment.add(first, offset);
    this.#last = (first + batch.count - 1) as Index;
    const { termStarts } = batch;
    // `termStarts` lists only the changes of term. Entries before the first change have the term of the entry before the batch.
    if (termStarts[0]?.first !== first) this.#addTerm(first, previousTerm);
    for (const start of termStarts) this.#addTerm(start.first, start.term);
  }

  #addTerm(first: Index, term: Term): void {
    if (this.#terms.at(-1) === term) return;
    this.#termFirsts.push(first);
    this.#terms.push(term);
  }

  /** Drops all entries, so that the log continues at `first`. The segments stay in the map, empty, until `shift` removes them. */
  #restart(first: Index, previousTerm: Term): void {
    const base = { index: (first - 1) as Index, term: previousTerm };
    for (const segment of this.#segments) {
      // Truncating from index 0 removes all batches of the segment.
      segment.truncate(0 as Index, previousTerm);
      segment.base = base;
    }
    this.#termFirsts = [];
    this.#terms = [];
    this.#last = base.index;
  }

  /** Drops the entries from `first` on, which a new batch replaces. */
  #truncate(first: Index, previousTerm: Term): void {
    while ((this.#termFirsts.at(-1) ?? -1) >= first) {
      this.#termFirsts.pop();
      this.#terms.pop();
    }
    for (let i = this.#segments.length - 1; i >= 0; i--) {
      const segment = assertDefined(this.#segments[i], "within the segments");
      segment.truncate(first, previousTerm);
      // If this segment begins before `first`, the older segments have no replaced entries.
      if (segment.base.index < first - 1) break;
    }
    this.#last = (first - 1) as Index;
  }

  /** Term of an entry, or of the one before the first; null outside the log. */
  term(index: Index): Term | null {
    const base = this.#segments[0]?.base ?? { index: 0 as Index, term: 0 as Term };
    if (index === base.index) return base.term;
    if (index < base.index || index > this.#last) return null;
    // A binary search for the first term that begins after `index`. The term before that one has the entry.
    let low = 0;
    let high = this.#termFirsts.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#termFirsts[middle] ?? 0) <= index) low = middle + 1;
      else high = middle;
    }
    return assertDefined(this.#terms[low - 1], "every entry has a term") as Term;
  }

  /** The batch that holds the entry; null outside the log. */
  find(index: Index): BatchSpan | null {
    if (index < this.first || index > this.#last) return null;
    let at = this.#segments.length - 1;
    // There are few segments, and the newest entries are read most often.
    while (at > 0 && assertDefined(this.#segments[at], "within the segments").base.index >= index)
      at -= 1;
    const segment = assertDefined(this.#segments[at], "an index within the log lies in a segment");
    const batchPosition = segment.positionOf(index);
    const offset = assertDefined(
      segment.offsetAt(batchPosition),
      "a batch holds every index of its segment",
    );
    // The batch ends where the next one begins, or else with its segment.
    const segmentLast = this.#segments[at + 1]?.base.index ?? this.#last;
    const end = segment.firstAt(batchPosition + 1) ?? ((segmentLast + 1) as Index);
    return { segment, offset, end };
  }

  /**
   * Removes and returns the oldest segment if all its entries are below `index` and a later segment exists; otherwise returns
   * null.
   */
  shift(index: Index): Segment | null {
    const next = this.#segments[1];
    if (next === undefined || next.base.index >= index) return null;
    const released = assertDefined(this.#segments.shift(), "there are two");
    // Drop the terms that end before the new first entry. A term ends where the next one begins, so the last term always stays.
    while ((this.#termFirsts[1] ?? Infinity) <= next.base.index + 1) {
      this.#termFirsts.shift();
      this.#terms.shift();
    }
    return released;
  }
}
