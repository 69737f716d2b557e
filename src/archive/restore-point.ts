/**
 * Decides whether a restore can reach its target, and at which entry it ends. A restore applies the archived log on top of a
 * snapshot. The caller reads that log one segment (file) at a time, and adds each segment to a `RestorePoint`.
 *
 * Entries have no timestamps. The decision relies on marks, each of which says that an entry was the cluster's last one at a
 * certain time. The time of a mark can be unknown, for example because a member was down or a clock was wrong. A pause is
 * a long time between two marks, which implies that nothing was written in that time.
 */
import { MARK_DELAY_MS_MAX } from "../api/log-marks.ts";
import { timeText } from "../base/time-text.ts";
import type { Continuation } from "./chain.ts";
import type { Mark } from "./segment.ts";

export type RestoreTarget =
  /** Everything in the archive. */
  | { readonly kind: "end" }
  | { readonly kind: "time"; readonly unixMs: number }
  | { readonly kind: "revision"; readonly revision: number };

/** The log has the entries, but does not tell which of them had been written at the target time. */
interface Untimed {
  readonly kind: "untimed";
  /** The last mark before those entries. */
  readonly from: Mark;
  /** The first mark after those entries whose time is known; null if there is none. */
  readonly to: Mark | null;
}

/** Why a target cannot be restored. */
export type Shortfall =
  | { readonly kind: "beforeSnapshot" }
  | { readonly kind: "afterEnd" }
  | Untimed;

export class RestorePoint {
  readonly #target: RestoreTarget;
  /** The index of the last entry that was added. */
  #reached: number;
  /** The highest revision that the store can have after the last entry: each entry adds at most one. */
  #revisionMax: number;
  #lastMark: Mark | null = null;
  /** The last mark that is not after the target. */
  #before: Mark | null = null;
  /** The first mark after the target. */
  #after: Mark | null = null;
  /** The last mark without a time between `#before` and `#after`. */
  #lastUntimed: Mark | null = null;
  /** The first mark for a later entry than the entry of `#after`. */
  #secondAfter: Mark | null = null;

  /** `index` is the last entry in the snapshot, and `revision` its last revision. */
  constructor(target: RestoreTarget, index: number, revision: number) {
    this.#target = target;
    this.#reached = index;
    this.#revisionMax = revision;
  }

  /** Adds the next segment of the log. */
  add({ entries, marks }: Continuation): void {
    this.#reached += entries.length;
    this.#revisionMax += entries.length;
    for (const mark of marks) {
      // A mark has the exact revision, so only the entries after the mark are still estimated.
      this.#revisionMax = mark.revision + this.#reached - mark.index;
      this.#classify(mark);
      this.#lastMark = mark;
    }
  }

  /** Keeps the mark if it is one of those around the target. */
  #classify(mark: Mark): void {
    if (this.#after !== null) {
      if (mark.index > this.#after.index) this.#secondAfter ??= mark;
    } else if (this.#lacksTime(mark)) {
      this.#lastUntimed = mark;
    } else if (this.#isAfter(mark)) {
      this.#after = mark;
    } else {
      this.#before = mark;
      this.#lastUntimed = null;
    }
  }

  /** Whether the log has passed the target, so that the restore applies no entry of a later segment. */
  get isPassed(): boolean {
    return this.#after !== null;
  }

  /**
   * Whether later segments can no longer change `shortfall`. If the target time lies in a pause, that takes one more mark than
   * `isPassed` does, because `#secondAfter` can show that the pause was not real. Once `isPassed` is true, a segment that is
   * damaged or missing does not prevent the restore.
   */
  get isSettled(): boolean {
    return this.isPassed && (!this.#hasPause || this.#secondAfter !== null);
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

  /**
   * Returns why the target cannot be restored, or null if it can. `hasGap` says that the log continues after the segments that
   * were added, but with entries missing in between.
   */
  shortfall(hasGap: boolean): Shortfall | null {
    const target = this.#target;
    if (target.kind === "time") return this.#shortfallAtTime(target.unixMs);
    const isReached =
      target.kind === "end" ? !hasGap : this.isPassed || target.revision <= this.#revisionMax;
    return isReached ? null : { kind: "afterEnd" };
  }

  #shortfallAtTime(unixMs: number): Shortfall | null {
    const [from, to] = [this.#before, this.#after];
    if (from === null) return { kind: to === null ? "afterEnd" : "beforeSnapshot" };
    if (from.unixMs === unixMs) return null;
    // Entries without a time matter only if they changed the revision. The entries of an election or a restart change no key.
    const hasUntimedWrites = (this.#lastUntimed?.revision ?? 0) > from.revision;
    if (hasUntimedWrites) return { kind: "untimed", from, to };
    if (to === null) return { kind: "afterEnd" };
    // When a clock goes back, the archiver raises the time of a mark to that of the mark before it. So if the next mark has the
    // same time as `to`, the clock may have been ahead at `to`, and the pause before `to` may never have happened.
    const mayHaveBeenAhead = this.#hasPause && this.#secondAfter?.unixMs === to.unixMs;
    return mayHaveBeenAhead ? { kind: "untimed", from, to: null } : null;
  }

  /** Whether the marks around the target time are so far apart that they imply a pause. */
  get #hasPause(): boolean {
    const [before, after] = [this.#before, this.#after];
    if (this.#target.kind !== "time" || before === null || after === null) return false;
    return after.unixMs - before.unixMs > MARK_DELAY_MS_MAX;
  }

  /**
   * Whether the mark's time is unknown. Earlier releases had no `isUntimed`: if a clock went back, they repeated the last time.
   */
  #lacksTime({ index, unixMs, isUntimed }: Mark): boolean {
    if (this.#target.kind !== "time") return false;
    return (
      isUntimed === true || (this.#lastMark?.unixMs === unixMs && this.#lastMark.index < index)
    );
  }

  #isAfter({ revision, unixMs }: Mark): boolean {
    if (this.#target.kind === "time") return unixMs > this.#target.unixMs;
    return this.#target.kind === "revision" && revision >= this.#target.revision;
  }
}

/** Returns a message that says which times are unknown, and which revisions can be restored instead. */
export function untimedText({ from, to }: Untimed): string {
  // Rounded up, since the text has no fractions of a second.
  const until = to === null ? "" : ` and before ${timeText(to.unixMs + 999)}`;
  const later = to === null ? "a later one" : `one up to ${to.revision}`;
  return `it is unknown when the writes after ${timeText(from.unixMs)}${until} were made, because a member was down or slow, or a clock was wrong. Restore revision ${from.revision}, or ${later}`;
}
