/** Measures disk writes, either of the WAL or of the store, so that the member can report a slow disk. */
import { UsualWrite } from "./usual-write.ts";

/** The figures of the disk writes between two calls of `take`. */
export interface TakenWrites {
  readonly worstMs: number;
  /** The longest slow write that ran on the event loop, and so blocked it; 0 if there was none. */
  readonly loopWorstMs: number;
  readonly count: number;
  readonly totalMs: number;
  readonly slowCount: number;
  readonly slowTotalMs: number;
}

/** Sums up the writes since the last `take`, and keeps the duration of the longest, which a histogram cannot tell. */
export class SlowWrites {
  /** A write that takes at least this long counts as slow. */
  readonly slowMs: number;
  /** Duration of the last write. */
  lastMs = 0;
  /** The median duration of a small write. It is tracked only for the WAL, where the size of each write is known. */
  readonly usual: UsualWrite = new UsualWrite();
  #sums = noWrites();

  constructor(slowMs: number) {
    this.slowMs = slowMs;
  }

  observe(ms: number, isOnLoop: boolean = false): void {
    const sums = this.#sums;
    this.lastMs = ms;
    sums.count++;
    sums.totalMs += ms;
    if (ms > sums.worstMs) sums.worstMs = ms;
    if (ms < this.slowMs) return;
    sums.slowCount++;
    sums.slowTotalMs += ms;
    if (isOnLoop && ms > sums.loopWorstMs) sums.loopWorstMs = ms;
  }

  take(): TakenWrites {
    const sums = this.#sums;
    this.#sums = noWrites();
    return sums;
  }
}

function noWrites(): { -readonly [Field in keyof TakenWrites]: number } {
  return { worstMs: 0, loopWorstMs: 0, count: 0, totalMs: 0, slowCount: 0, slowTotalMs: 0 };
}
