/**
 * Decides when a member begins the comparison that runs by default: soon after its start or a snapshot, and then once in each
 * interval. Each member has its own schedule, and starts the interval again when a peer's comparison finds all members equal. So
 * a healthy cluster compares once in each interval, and members that start at about the same time share one comparison.
 */
import { backoffMs } from "../../../src/base/backoff.ts";
import type { Random } from "../../../src/base/ports.ts";
import { Timer } from "../../../src/base/timer.ts";

/**
 * - "postponed": nothing was hashed, because this member or its peers are not ready.
 * - "undecided": the data was hashed, but it is still unknown whether this member's is right.
 */
export type Attempt = "postponed" | "undecided" | "decided";

/**
 * The first comparison waits at least half of this time. The wait grows with the store, and is several times as long as a hash
 * takes. So a member in a crash loop cannot keep its peers busy.
 */
const FIRST_DELAY = { baseMs: 30_000, msPerByte: 60_000 / 2 ** 30 } as const;
/** The share by which an interval may be shorter, so that one member begins well before the others. */
const INTERVAL_SPREAD = 0.1;

export interface ScheduleParts {
  readonly intervalMs: number;
  readonly random: Pick<Random, "next">;
  readonly storeBytes: () => number;
  /** Must not reject. */
  readonly compare: () => Promise<Attempt>;
}

export class ComparisonSchedule {
  readonly #parts: ScheduleParts;
  /** Null before the start, and after the stop. */
  #timer: Timer | null = null;
  #isComparing = false;
  /** The comparisons in a row that were undecided. */
  #undecidedCount = 0;

  constructor(parts: ScheduleParts) {
    this.#parts = parts;
  }

  /** Does nothing if the interval is 0. */
  start(): void {
    if (this.#parts.intervalMs === 0) return;
    this.#timer = new Timer(this.#shortDelayMs(), () => void this.#run()).unref();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  onStoreReplaced(): void {
    this.#undecidedCount = 0;
    this.#timer?.restart(this.#shortDelayMs());
  }

  /** Called when any comparison has shown whether this member's data is right. */
  onDecided(): void {
    const { intervalMs, random } = this.#parts;
    this.#undecidedCount = 0;
    this.#timer?.restart(intervalMs * (1 - INTERVAL_SPREAD * random.next()));
  }

  async #run(): Promise<void> {
    // The comparison in progress sets the timer when it ends.
    if (this.#isComparing) return;
    this.#isComparing = true;
    const attempt = await this.#parts.compare();
    this.#isComparing = false;
    if (attempt === "decided") return this.onDecided();
    if (attempt === "undecided") this.#undecidedCount++;
    this.#timer?.restart(this.#shortDelayMs());
  }

  /** The first delay, which doubles with each undecided comparison, up to the interval. */
  #shortDelayMs(): number {
    const { intervalMs, random, storeBytes } = this.#parts;
    const firstMs = FIRST_DELAY.baseMs + FIRST_DELAY.msPerByte * storeBytes();
    return backoffMs({ firstMs, longestMs: intervalMs }, 1 + this.#undecidedCount, random);
  }
}
