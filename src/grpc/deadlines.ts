/**
 * The deadlines of all calls of a server, in one timing wheel: a ring of slots, each with a list of the calls that are due in it.
 * Adding or removing a deadline takes a few pointer writes. A single timer sleeps until the first deadline, so calls that end in
 * time cause no wake-ups. A deadline fires up to 10 ms late, never early.
 *
 * Slots are numbered from the clock's zero, and slot `n` is at the index `n & MASK` of the ring. One round of the ring takes
 * about 10 seconds, so a list can also hold calls that are due in a later round.
 */
import type { IterationClock } from "./clock.ts";

const SLOT_MS = 10;
const SLOTS = 1024;
const MASK = SLOTS - 1;

/** The fields that link a call into the wheel. */
export interface DeadlineEntry {
  /** The deadline in units of `SLOT_MS` since the clock's zero; -1 while the entry is not in the wheel. */
  deadlineSlot: number;
  deadlineNext: DeadlineEntry | null;
  deadlinePrevious: DeadlineEntry | null;
  onDeadline(): void;
}

export class DeadlineWheel {
  readonly #clock: IterationClock;
  readonly #heads: (DeadlineEntry | null)[] = Array.from<null>({ length: SLOTS }).fill(null);
  #count = 0;
  /** The next slot to check. */
  #cursor = 0;
  #timer: NodeJS.Timeout | null = null;
  /** The slot for which the timer is set. No entry is due before it. */
  #wakeSlot = Number.POSITIVE_INFINITY;

  constructor(clock: IterationClock) {
    this.#clock = clock;
  }

  get count(): number {
    return this.#count;
  }

  /** Calls `entry.onDeadline` after `afterMs`, unless it leaves before. The entry must not be in the wheel yet. */
  enter(entry: DeadlineEntry, afterMs: number): void {
    const now = this.#clock.now();
    if (this.#count === 0) this.#cursor = Math.floor(now / SLOT_MS);
    this.#count++;
    const slot = Math.max(Math.ceil((now + afterMs) / SLOT_MS), this.#cursor);
    const index = slot & MASK;
    const head = this.#heads[index] as DeadlineEntry | null;
    entry.deadlineSlot = slot;
    entry.deadlineNext = head;
    entry.deadlinePrevious = null;
    if (head !== null) head.deadlinePrevious = entry;
    this.#heads[index] = entry;
    this.#wakeBy(slot, now);
  }

  /** Removes an entry, which must be in the wheel. */
  leave(entry: DeadlineEntry): void {
    const { deadlineNext: next, deadlinePrevious: previous } = entry;
    if (previous === null) this.#heads[entry.deadlineSlot & MASK] = next;
    else previous.deadlineNext = next;
    if (next !== null) next.deadlinePrevious = previous;
    entry.deadlineNext = null;
    entry.deadlinePrevious = null;
    entry.deadlineSlot = -1;
    this.#count--;
  }

  /** Cancels the timer. The entries stay in the wheel. */
  close(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    this.#wakeSlot = Number.POSITIVE_INFINITY;
  }

  /** Makes sure that the timer fires by `slot`. It waits for one round of the wheel at most, so its delay cannot overflow. */
  #wakeBy(slot: number, nowMs: number): void {
    if (slot >= this.#wakeSlot) return;
    this.close();
    this.#wakeSlot = Math.min(slot, this.#cursor + SLOTS);
    const delayMs = Math.max(1, Math.ceil(this.#wakeSlot * SLOT_MS - nowMs));
    this.#timer = setTimeout(() => this.#tick(), delayMs).unref();
  }

  #tick(): void {
    this.close();
    // The clock caches the time for one iteration of the event loop, and the timer has begun a new iteration.
    this.#clock.expire();
    const currentSlot = Math.floor(this.#clock.now() / SLOT_MS);
    // After a long stall, one round of the wheel checks every entry.
    const from = Math.max(this.#cursor, currentSlot - SLOTS + 1);
    this.#cursor = currentSlot + 1;
    for (let slot = from; slot <= currentSlot; slot++) this.#fire(slot & MASK, currentSlot);
    if (this.#count === 0) return;
    let next = this.#cursor;
    while (this.#heads[next & MASK] === null) next++;
    this.#wakeBy(next, this.#clock.now());
  }

  #fire(index: number, currentSlot: number): void {
    let entry = this.#heads[index] as DeadlineEntry | null;
    while (entry !== null) {
      const next: DeadlineEntry | null = entry.deadlineNext;
      if (entry.deadlineSlot <= currentSlot) {
        this.leave(entry);
        entry.onDeadline();
        // The handler may have removed other entries, including `next`, so start again from the head.
        entry = this.#heads[index] as DeadlineEntry | null;
      } else entry = next;
    }
  }
}
