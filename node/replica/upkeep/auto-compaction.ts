/**
 * Automatic compaction, by age or by number of revisions. To compact by age, the leader takes samples of the current revision.
 * Only the leader compacts, so a new leader starts without samples.
 */
import type { Config } from "../../base/config/config.ts";

const HOUR_MS = 3_600_000;
const REVISION_MODE_EVERY_MS = 5 * 60_000;
const SAMPLES_PER_INTERVAL = 10;

/** Decides when to compact. `tick` is called once a second, and returns the revision to compact to now, or null. */
export class AutoCompaction {
  readonly #mode: Config["autoCompaction"];
  /** For the periodic mode: ten samples for each interval between compactions, oldest first. */
  #samples: { readonly at: number; readonly revision: number }[] = [];
  #lastSampleMs = Number.NEGATIVE_INFINITY;
  #lastCompactionMs: number | null = null;
  #lastTargetRevision = 0;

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
    if (nowMs - this.#lastSampleMs < everyMs / SAMPLES_PER_INTERVAL) return null;
    this.#lastSampleMs = nowMs;
    this.#samples.push({ at: nowMs, revision });
    this.#lastCompactionMs ??= nowMs;
    if (nowMs - this.#lastCompactionMs < everyMs) return null;
    // The target is the revision of the newest sample that is at least `periodMs` old, or -1 if there is none. That sample and
    // the older ones are dropped. The sample that was just taken always stays.
    let target = -1;
    while (this.#samples.length > 1 && (this.#samples[0]?.at ?? nowMs) <= nowMs - periodMs) {
      target = this.#samples.shift()?.revision ?? -1;
    }
    if (target < 0) return null;
    this.#lastCompactionMs = nowMs;
    return this.#acceptTarget(target);
  }

  #byCount(nowMs: number, revision: number, keptRevisions: number): number | null {
    this.#lastCompactionMs ??= nowMs;
    if (nowMs - this.#lastCompactionMs < REVISION_MODE_EVERY_MS) return null;
    this.#lastCompactionMs = nowMs;
    return this.#acceptTarget(revision - keptRevisions);
  }

  /** Returns `revision` as the next one to compact to, or null if it is not positive or was already returned last time. */
  #acceptTarget(revision: number): number | null {
    if (revision <= 0 || revision === this.#lastTargetRevision) return null;
    this.#lastTargetRevision = revision;
    return revision;
  }
}
