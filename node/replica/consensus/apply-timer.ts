/** Records how long entries take to apply. Small entries are recorded in groups, since recording each would slow them down. */
import type { Entry } from "../../../src/raft/types.ts";
import type { Timeline } from "../../base/stats/log-timeline.ts";
import type { LoopOptions } from "./loop-options.ts";

/** A group ends after this many entries or bytes, whichever comes first. */
const GROUP_ENTRIES = 16;
const GROUP_BYTES = 16_384;

export class ApplyTimer {
  readonly #options: LoopOptions;
  readonly #timeline: Timeline;
  #startMs = 0;
  /** When the group's last entry was applied, and its index. */
  #endMs = 0;
  #lastIndex = 0;
  #entries = 0;
  #bytes = 0;

  constructor(options: LoopOptions, timeline: Timeline) {
    this.#options = options;
    this.#timeline = timeline;
  }

  /** Not called between the parts of an entry, so the time of such an entry includes the cycles in between. */
  start(now: number): void {
    this.#startMs = now;
  }

  onApplied({ index, data }: Entry, now: number): void {
    this.#endMs = now;
    this.#lastIndex = index;
    this.#bytes += data.length;
    if (++this.#entries >= GROUP_ENTRIES || this.#bytes >= GROUP_BYTES) this.endGroup();
  }

  /** Records the group unless it is empty, warns if it took too long, and starts the next one. */
  endGroup(): void {
    if (this.#entries === 0) return;
    const { stats, logger, warnApplyMs } = this.#options;
    const last = this.#lastIndex;
    const tookMs = this.#endMs - this.#startMs;
    this.#timeline.applied.add(last, this.#endMs);
    if (tookMs > warnApplyMs) {
      stats.slowApplies++;
      const first = last - this.#entries + 1;
      const operations = stats.applies.pendingOps();
      logger.warn({ first, last, operations, ms: Math.round(tookMs) }, "apply took too long");
    }
    stats.applies.endGroup(tookMs / 1000);
    this.#startMs = this.#endMs;
    this.#entries = 0;
    this.#bytes = 0;
  }
}
