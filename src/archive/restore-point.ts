/**
 * Decides whether a restore can reach its target, and at which entry it ends. The decision is made while the log after a snapshot
 * is read.
 */
import { MARK_DELAY_MS_MAX } from "../api/log-marks.ts";
import { timeText } from "../base/time-text.ts";
import type { Continuation } from "./chain.ts";
import type { Mark } from "./segment.ts";

export type RestoreTarget =
  /** Everything that there is. */
  | { readonly kind: "end" }
  | { readonly kind: "time"; readonly unixMs: number }
  | { readonly kind: "revision"; readonly revision: number };

/** The log has the entries, but does not tell which of them were there at the time. */
interface Untimed {
  readonly kind: "untimed";
  /** The last mark before them. */
  readonly from: Mark;
  /** The first mark after them whose time is known; null if there is none. */
  readonly to: Mark | null;
}

/** Why a target cannot be restored. */
export type Shortfall =
  | { readonly kind: "beforeSnapshot" }
  | { readonly kind: "afterEnd" }
  | Untimed;

export class RestorePoint {
  readonly #target: RestoreTarget;
  #reached: number;
  /** The highest revision that the store can have after the last entry: each entry adds at most one. */
  #revisionMax: number;
  #last: Mark | null = null;
  /** The last mark that is not after the target. */
  #before: Mark | null = null;
  /** The first mark after it. */
  #after: Mark | null = null;
  /** The last mark without a time between these two. */
  #untimed: Mark | null = null;
  /** The first mark of a later entry than `#after`. */
  #next: Mark | null = null;

  /** `index` is the last entry in the snapshot, and `revision` its last revision. */
  constructor(target: RestoreTarget, index: number, revision: number) {
    this.#target = target;
    this.#reached = index;
    this.#revisionMax = revision;
  }

  /** Adds the next part of the log. */
  add({ entries, marks }: Continuation): void {
    this.#reached += entries.length;
    this.#revisionMax += entries.length;
    for (const mark of marks) {
      this.#revisionMax = mark.revision + this.#reached - mark.index;
      if (this.#after !== null) this.#next ??= mark.index > this.#after.index ? mark : null;
      else if (this.#lacksTime(mark)) this.#untimed = mark;
      else if (this.#isAfter(mark)) this.#after = mark;
      else [this.#before, this.#untimed] = [mark, null];
      this.#last = mark;
    }
  }

  /** Whether the restore applies no entry of a further part. */
  get isPassed(): boolean {
    return this.#after !== null;
  }

  /** Whether no further part can change `shortfall`. One that is damaged or missing after `isPassed` is no obstacle. */
  get isSettled(): boolean {
    return this.isPassed && (!this.#hasPause || this.#next !== null);
  }

  /** The last mark that is not after the target; null if there is none. */
  get before(): Mark | null {
    return this.#before;
  }

  get after(): Mark | null {
    return this.#after;
  }

  /** The last entry to apply. For a revision it is an upper bound: the restore ends with the entry that reaches the revision. */
  get lastIndex(): number {
    if (this.#target.kind !== "time") return this.#after?.index ?? this.#reached;
    return this.#before?.index ?? 0;
  }

  /** Null if the target is reached. `hasGap`: the log goes on after what was added, but entries are missing in between. */
  shortfall(hasGap: boolean): Shortfall | null {
    const target = this.#target;
    if (target.kind === "time") return this.#shortOf(target.unixMs);
    const isReached =
      target.kind === "end" ? !hasGap : this.isPassed || target.revision <= this.#revisionMax;
    return isReached ? null : { kind: "afterEnd" };
  }

  #shortOf(unixMs: number): Shortfall | null {
    const [from, to] = [this.#before, this.#after];
    if (from === null) return { kind: to === null ? "afterEnd" : "beforeSnapshot" };
    if (from.unixMs === unixMs) return null;
    // An election or a restart adds entries that change no key. It does not matter when they came.
    if ((this.#untimed?.revision ?? 0) > from.revision) return { kind: "untimed", from, to };
    if (to === null) return { kind: "afterEnd" };
    // A later entry got the same time because its own was earlier. So this clock may have been ahead, and the pause never was.
    const wasAhead = this.#hasPause && this.#next?.unixMs === to.unixMs;
    return wasAhead ? { kind: "untimed", from, to: null } : null;
  }

  /** Whether the marks around a time say that nothing was written for a while. */
  get #hasPause(): boolean {
    const [before, after] = [this.#before, this.#after];
    if (this.#target.kind !== "time" || before === null || after === null) return false;
    return after.unixMs - before.unixMs > MARK_DELAY_MS_MAX;
  }

  /** Where a clock went back, earlier releases have only repeated the last time. */
  #lacksTime({ index, unixMs, isUntimed }: Mark): boolean {
    if (this.#target.kind !== "time") return false;
    return isUntimed === true || (this.#last?.unixMs === unixMs && this.#last.index < index);
  }

  #isAfter({ revision, unixMs }: Mark): boolean {
    if (this.#target.kind === "time") return unixMs > this.#target.unixMs;
    return this.#target.kind === "revision" && revision >= this.#target.revision;
  }
}

/** What is missing, and what can be restored instead. */
export function untimedText({ from, to }: Untimed): string {
  // Rounded up, since the text has no fractions of a second.
  const until = to === null ? "" : ` and before ${timeText(to.unixMs + 999)}`;
  const later = to === null ? "a later one" : `one up to ${to.revision}`;
  return `it is unknown when the writes after ${timeText(from.unixMs)}${until} were made, because a member was down or slow, or a clock was wrong. Restore revision ${from.revision}, or ${later}`;
}
