/**
 * Automatic compaction, by age or by number of revisions. To compact by age, the leader takes samples of the current revision.
 * Only the leader compacts, so a new leader starts without samples.
 */
import type { Config } from "../config/config.ts";

const HOUR_MS = 3_600_000;
const REVISION_MODE_EVERY_MS = 5 * 60_000;
const SAMPLES_A_PERIOD = 10;

/** Decides when to compact. `tick` is called once a second, and returns the revision to compact to now, or null. */
export class AutoCompaction {
  readonly #mode: Config["autoCompaction"];
  /** For the periodic mode: ten samples for each interval between compactions, oldest first. */
  #samples: { readonly at: number; readonly revision: number }[] = [];
  #lastSampleMs = Number.NEGATIVE_INFINITY;
  #lastCompactionMs: number | null = null;
  #lastRevision = 0;

  constructor(mode: Config["autoCompaction"]) {
    this.#mode = mode;
  }

  /** Forgets the samples when this member loses leadership, since they would be wrong when it leads again. */
  reset(): void {
    this.#samples = [];
    this.#lastSampleMs = Number.NEGATIVE_INFINITY;
    this.#lastCompactionMs = null;
  }

  tick(nowMs: number, revision: number): number | null {
    switch (this.#mode.mode) {
      case "off":
        return null;
      case "periodic":
        return this.#periodic(nowMs, revision, this.#mode.periodMs);
      case "revision":
        return this.#byCount(nowMs, revision, this.#mode.revisions);
    }
  }

  /** Keeps the history of the last `periodMs`. Compacts once in each period, or once an hour if the period is longer. */
  #periodic(nowMs: number, revision: number, periodMs: number): number | null {
    const everyMs = Math.min(periodMs, HOUR_MS);
    if (nowMs - this.#lastSampleMs < everyMs / SAMPLES_A_PERIOD) return null;
    this.#lastSampleMs = nowMs;
    this.#samples.push({ at: nowMs, revision });
    this.#lastCompactionMs ??= nowMs;
    if (nowMs - this.#lastCompactionMs < everyMs) return null;
    // Find the newest sample that is at least `periodMs` old, and drop the samples up to it. -1 means that there is none.
    let old = -1;
    while (this.#samples.length > 1 && (this.#samples[0]?.at ?? nowMs) <= nowMs - periodMs) {
      old = this.#samples.shift()?.revision ?? -1;
    }
    if (old < 0) return null;
    this.#lastCompactionMs = nowMs;
    return this.#advance(old);
  }

  #byCount(nowMs: number, revision: number, keep: number): number | null {
    this.#lastCompactionMs ??= nowMs;
    if (nowMs - this.#lastCompactionMs < REVISION_MODE_EVERY_MS) return null;
    this.#lastCompactionMs = nowMs;
    return this.#advance(revision - keep);
  }

  /** Returns `revision` as the next one to compact to, or null if it is not positive or was already returned last time. */
  #advance(revision: number): number | null {
    if (revision <= 0 || revision === this.#lastRevision) return null;
    this.#lastRevision = revision;
    return revision;
  }
}
