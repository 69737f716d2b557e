import type { Caller } from "../base/fair-queue.ts";

/** Lets long work share the event loop: it runs in slices and yields between them. */
export interface Scheduler {
  /** Monotonic milliseconds, fractions allowed. */
  now(): number;
  /** Resolves in a later iteration of the event loop. Callers take turns, and work without a `caller` counts as upkeep. */
  turn(caller?: Caller): Promise<void>;
  sleep(milliseconds: number): Promise<void>;
}

/** Duration of one slice of long work. */
export const SLICE_MS = 4;
