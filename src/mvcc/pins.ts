/**
 * Tracks the revisions that readers still need. A reader pins its revision, and a compaction waits for such pins before it
 * removes records.
 *
 * A `sub` of `SUB_MAX` stands for the end of a transaction.
 */
import { assert } from "../base/assert.ts";
import { SUB_MAX } from "./key-index.ts";

/** A point in the history: a reader there sees all changes up to and including (main, sub). */
export interface Position {
  readonly main: number;
  readonly sub: number;
}

/** Returns the oldest main revision whose final state a reader at this position needs. */
export function oldestNeededAt({ main, sub }: Position): number {
  // For example, a reader at (7, 0) does not see the later changes of revision 7. It still needs the versions that those changes
  // replace, which belong to the final state of revision 6.
  return sub === SUB_MAX ? main : main - 1;
}

/** Keeps a position readable until it is released, which must happen exactly once. */
export class Pin implements Position {
  readonly main: number;
  readonly sub: number;
  /** The neighbors in the list of all pins. */
  previous: Pin | null = null;
  next: Pin | null = null;
  readonly #pins: Pins;
  #released = false;

  constructor(pins: Pins, main: number, sub: number) {
    this.#pins = pins;
    this.main = main;
    this.sub = sub;
  }

  get oldestNeededRevision(): number {
    return oldestNeededAt(this);
  }

  release(): void {
    assert(!this.#released, "a pin is released once");
    this.#released = true;
    this.#pins.unpin(this);
  }
}

export class Pins {
  /**
   * The newest pin, which is the head of a linked list. Most pins are released at once. A `Map` that changes so often would keep
   * reallocating its hash table, and leave the old ones as garbage.
   */
  #newest: Pin | null = null;
  #count = 0;
  #waiting: { readonly main: number; readonly done: PromiseWithResolvers<void> }[] = [];

  get count(): number {
    return this.#count;
  }

  /** The oldest revision that a pin needs; infinite if there is none. Visits all pins. */
  get oldestNeededRevision(): number {
    let oldest = Infinity;
    for (let pin = this.#newest; pin !== null; pin = pin.next)
      oldest = Math.min(oldest, pin.oldestNeededRevision);
    return oldest;
  }

  pin(main: number, sub: number = SUB_MAX): Pin {
    const pin = new Pin(this, main, sub);
    pin.next = this.#newest;
    if (this.#newest !== null) this.#newest.previous = pin;
    this.#newest = pin;
    this.#count++;
    return pin;
  }

  unpin(pin: Pin): void {
    const { previous, next } = pin;
    if (previous === null) this.#newest = next;
    else previous.next = next;
    if (next !== null) next.previous = previous;
    pin.previous = null;
    pin.next = null;
    this.#count--;
    if (this.#waiting.length === 0) return;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const waiter of waiting) {
      if (this.#hasPinBelow(waiter.main)) this.#waiting.push(waiter);
      else waiter.done.resolve();
    }
  }

  /** Resolves when no pin needs a revision below `main`, or when the store closes. */
  async waitForPinsBelow(main: number): Promise<void> {
    if (!this.#hasPinBelow(main)) return;
    const done = Promise.withResolvers<void>();
    this.#waiting.push({ main, done });
    await done.promise;
  }

  /** Resolves all waiting calls, because the store closes. */
  releaseWaiters(): void {
    for (const { done } of this.#waiting.splice(0)) done.resolve();
  }

  #hasPinBelow(main: number): boolean {
    for (let pin = this.#newest; pin !== null; pin = pin.next)
      if (pin.oldestNeededRevision < main) return true;
    return false;
  }
}
