/** Simulated time: a heap of callbacks, ordered by time and then by arrival. Nothing waits for a real clock. */
import { assert } from "../../../src/base/assert.ts";
import type { Clock } from "../../../src/base/ports.ts";

interface Timer {
  /** Milliseconds of simulated time. */
  readonly at: number;
  /** Breaks ties: callbacks of the same time run in the order in which they were planned. */
  readonly order: number;
  readonly act: () => void;
}

function before(a: Timer, b: Timer): boolean {
  return a.at < b.at || (a.at === b.at && a.order < b.order);
}

export class Schedule implements Clock {
  /** A binary heap: no child is before its parent. */
  readonly #heap: Timer[] = [];
  #now = 0;
  #planned = 0;

  /** Simulated milliseconds since the start. */
  now(): number {
    return this.#now;
  }

  /** Number of planned callbacks. */
  get size(): number {
    return this.#heap.length;
  }

  /** Runs `act` in `delay` milliseconds, 0 or more, after everything that was planned earlier for the same time. */
  after(delay: number, act: () => void): void {
    assert(delay >= 0, "nothing is planned for the past");
    const planned: Timer = { at: this.#now + delay, order: this.#planned++, act };
    const heap = this.#heap;
    let hole = heap.length;
    heap.push(planned);
    while (hole > 0) {
      const parent = (hole - 1) >> 1;
      const above = heap[parent] as Timer;
      if (!before(planned, above)) break;
      heap[hole] = above;
      hole = parent;
    }
    heap[hole] = planned;
  }

  /**
   * Runs the next callback, unless it is later than `until`; returns false if there is none. If the callbacks use promises, the
   * caller lets them settle between two steps.
   */
  step(until: number): boolean {
    const next = this.#heap[0];
    if (next === undefined || next.at > until) return false;
    this.#dropFirst();
    this.#now = next.at;
    next.act();
    return true;
  }

  /** Runs all callbacks up to and including the time `until`, which becomes the current time. */
  runUntil(until: number): void {
    while (this.step(until)) {
      // Each step runs one callback.
    }
    this.#now = Math.max(this.#now, until);
  }

  #dropFirst(): void {
    const heap = this.#heap;
    const last = heap.pop() as Timer;
    const size = heap.length;
    if (size === 0) return;
    let hole = 0;
    for (;;) {
      let child = 2 * hole + 1;
      if (child >= size) break;
      if (child + 1 < size && before(heap[child + 1] as Timer, heap[child] as Timer)) {
        child++;
      }
      const below = heap[child] as Timer;
      if (!before(below, last)) break;
      heap[hole] = below;
      hole = child;
    }
    heap[hole] = last;
  }
}
