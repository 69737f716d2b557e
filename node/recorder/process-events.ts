/**
 * Adds CPU throttling, memory pressure, and jumps of the wall clock to the member's record of events. The figures for CPU and
 * memory come from the process's control group (cgroup). A condition that lasts is recorded as one event, called an episode,
 * which each further reading extends.
 */
import type { ProcessVitals } from "../../src/api/gen/events.ts";
import type { ControlGroup, CpuQuota } from "../base/runtime/control-group.ts";
import { fromProc, memoryLimitBytes } from "../base/runtime/process-limits.ts";
import { type EventRecord, JUMP_MS_MIN } from "./event-record.ts";
import { Recent } from "./recent.ts";

/**
 * The threshold for two events. Throttling is recorded if at least this percentage of the scheduler's periods was throttled.
 * Memory pressure is recorded if at least this percentage of the time was spent waiting for memory.
 */
const PERCENT_MIN = 10;
/** Resident memory above this share of the memory limit is recorded. */
const MEMORY_SHARE_MIN = 0.9;
/** The control group reports only total times, so the longest single wait is unknown. */
const UNKNOWN_WORST_MS = 0;

export class ProcessEvents {
  readonly #record: EventRecord;
  readonly #group: ControlGroup;
  /** The time of the last tick, on the monotonic clock and on the wall clock. */
  #lastTickMs = performance.now();
  #lastTickUnixMs = Date.now();
  /** The last readings from the control group. Their counters only grow, so events use the difference between two readings. */
  #quota: CpuQuota | null = null;
  #memoryWaitMs: number | null = null;
  /** 0 if there is no limit. */
  #memoryLimitBytes = 0;
  /** For each of the last seconds, the number of the scheduler's periods, and how many of them were throttled. */
  readonly #periods = new Recent();
  readonly #throttledPeriods = new Recent();

  constructor(record: EventRecord, group: ControlGroup) {
    this.#record = record;
    this.#group = group;
  }

  /** Called once a second. Reads the files of the process's control group only if `readsGroup`, because that is costly. */
  tick(readsGroup: boolean = true): void {
    const elapsedMs = performance.now() - this.#lastTickMs;
    // Both clocks advance by the same amount, unless the wall clock has jumped.
    const wallElapsedMs = Date.now() - this.#lastTickUnixMs;
    const jumpMs = wallElapsedMs - elapsedMs;
    this.#lastTickMs += elapsedMs;
    this.#lastTickUnixMs += elapsedMs + jumpMs;
    if (Math.abs(jumpMs) >= JUMP_MS_MIN) {
      const cause = jumpMs > 0 ? "forward" : "backward";
      this.#record.add({ kind: "clockJump", cause, worstMs: Math.abs(jumpMs) });
    }
    if (!this.#group.isKnown) return;
    if (readsGroup) {
      this.#recordThrottling(elapsedMs);
      this.#recordMemoryWait(elapsedMs);
    } else {
      // Every second needs a figure, even without a reading. The next reading will include the periods of this second.
      this.#periods.push(0);
      this.#throttledPeriods.push(0);
    }
    this.#recordMemoryNearLimit();
  }

  vitals(): ProcessVitals {
    const { user, system } = process.cpuUsage();
    return {
      cpuMicros: user + system,
      cpuLimitMillis: Math.round((this.#quota?.cpus ?? 0) * 1000),
      throttledPercent: percentOf(this.#throttledPeriods.sum, this.#periods.sum),
      residentBytes: residentBytes(),
      memoryLimitBytes: this.#memoryLimitBytes,
    };
  }

  #recordThrottling(elapsedMs: number): void {
    const previous = this.#quota;
    const current = this.#group.cpuQuota();
    this.#quota = current;
    // Two readings can be compared only if the quota belongs to the same control group.
    const isComparable =
      current !== null && previous !== null && current.directory === previous.directory;
    const periods = isComparable ? current.periods - previous.periods : 0;
    const throttled = isComparable ? current.throttledPeriods - previous.throttledPeriods : 0;
    this.#periods.push(periods);
    this.#throttledPeriods.push(throttled);
    const percent = percentOf(throttled, periods);
    if (!isComparable || percent < PERCENT_MIN) return;
    const episode = this.#record.episode({ kind: "cpuThrottled", cause: "" }, elapsedMs);
    this.#record.tally(
      episode,
      throttled,
      current.throttledMs - previous.throttledMs,
      UNKNOWN_WORST_MS,
    );
    episode.percent = Math.max(episode.percent, percent);
  }

  #recordMemoryNearLimit(): void {
    const limitBytes = this.#memoryLimitBytes;
    const bytes = limitBytes === 0 ? 0 : residentBytes();
    if (bytes > limitBytes * MEMORY_SHARE_MIN) {
      const episode = this.#record.episode({ kind: "memoryPressure", cause: "limit", limitBytes });
      episode.bytes = Math.max(episode.bytes, bytes);
    }
  }

  /** Records the time that the control group has waited for memory. Also refreshes the memory limit. */
  #recordMemoryWait(elapsedMs: number): void {
    this.#memoryLimitBytes = memoryLimitBytes() ?? 0;
    const previous = this.#memoryWaitMs;
    const current = this.#group.memoryWaitMs();
    this.#memoryWaitMs = current;
    const waitedMs =
      previous === null || current === null ? 0 : Math.min(current - previous, elapsedMs);
    const percent = percentOf(waitedMs, elapsedMs);
    if (percent < PERCENT_MIN) return;
    const episode = this.#record.episode({ kind: "memoryPressure", cause: "reclaim" }, elapsedMs);
    this.#record.tally(episode, 1, waitedMs, UNKNOWN_WORST_MS);
    episode.percent = Math.max(episode.percent, percent);
  }
}

/** Returns the process's resident memory, or 0 while no file descriptor is free to read it. */
function residentBytes(): number {
  return fromProc(() => process.memoryUsage.rss());
}

export function percentOf(part: number, whole: number): number {
  return whole > 0 ? Math.max(0, Math.min(100, Math.round((100 * part) / whole))) : 0;
}
