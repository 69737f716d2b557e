/**
 * Lets long work run in steps on the event loop. All such work shares one slice of `SLICE_MS` in each iteration of the loop, and
 * clients take turns within it. So an iteration does not grow with the number of long reads. Raft, lease renewals, and gets of
 * one key never wait here.
 */
import { type Caller, FairQueue, type Share, UPKEEP } from "../../../src/base/fair-queue.ts";
import { Timer } from "../../../src/base/timer.ts";
import { type Scheduler, SLICE_MS } from "../../../src/mvcc/scheduler.ts";

/** The most steps in one slice. Each needs an immediate, even if the slice ends before it. */
const STEPS_MAX = 128;

export class SharedScheduler implements Scheduler {
  readonly #clock: { now(): number };
  readonly #waiting = new FairQueue<() => void>();
  #isSliceScheduled = false;
  /** Null outside a slice. */
  #sliceBeganMs: number | null = null;
  /** What `spend` has counted since the last slice. */
  #spentMs = 0;

  constructor(clock: { now(): number }) {
    this.#clock = clock;
  }

  now(): number {
    return this.#clock.now();
  }

  turn(caller: Caller = UPKEEP): Promise<void> {
    return new Promise((resolve) => this.onTurn(caller, resolve));
  }

  /** Like `turn`, with a callback. */
  onTurn(caller: Caller, step: () => void): void {
    this.#waiting.push(caller, step);
    if (!this.#isSliceScheduled) this.#scheduleSlice();
  }

  sleep(milliseconds: number): Promise<void> {
    return new Promise((resolve) => {
      new Timer(milliseconds, resolve).unref();
    });
  }

  /**
   * Whether the first step of a read may run at once. If not, it must wait for its turn. Most reads have only one step, and this
   * spares them the queue until they have used the time of a slice together.
   */
  get hasTimeLeft(): boolean {
    return this.#spentMs < SLICE_MS;
  }

  /** Counts the time of a step that has run at once. */
  spend(milliseconds: number): void {
    this.#spentMs += milliseconds;
  }

  heaviest(): Share | null {
    return this.#waiting.heaviest();
  }

  /** Each step gets an immediate of its own, because Node runs the continuations of a promise between two immediates. */
  #scheduleSlice(): void {
    this.#isSliceScheduled = true;
    for (let steps = Math.min(this.#waiting.size, STEPS_MAX); steps > 0; steps--)
      setImmediate(this.#runStep);
    setImmediate(this.#endSlice);
  }

  readonly #runStep = (): void => {
    const nowMs = this.#clock.now();
    this.#sliceBeganMs ??= nowMs;
    if (nowMs - this.#sliceBeganMs < SLICE_MS) this.#waiting.shift()?.();
  };

  readonly #endSlice = (): void => {
    this.#isSliceScheduled = false;
    this.#sliceBeganMs = null;
    this.#spentMs = 0;
    if (this.#waiting.size > 0) this.#scheduleSlice();
  };
}

export const systemScheduler: SharedScheduler = new SharedScheduler(performance);
