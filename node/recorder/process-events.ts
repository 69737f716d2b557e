/** Records CPU throttling, memory pressure, and jumps of the wall clock. */
import type { ProcessVitals } from "../../src/api/gen/events.ts";
import type { ControlGroup, CpuQuota } from "../runtime/control-group.ts";
import { fromProc, memoryLimitBytes } from "../runtime/process-limits.ts";
import { type EventRecord, JUMP_MS_MIN } from "./event-record.ts";
import { Recent } from "./recent.ts";

/** The least share that is recorded: of the scheduler's periods that were throttled, or of the time spent waiting for memory. */
const PERCENT_MIN = 10;
/** Resident memory above this share of the memory limit is recorded. */
const MEMORY_SHARE_MIN = 0.9;
/** The control group reports only total times, so the longest single wait is unknown. */
const UNKNOWN_WORST_MS = 0;

export class ProcessEvents {
  readonly #record: EventRecord;
  readonly #group: ControlGroup;
  #lookedMs = performance.now();
  #lookedUnixMs = Date.now();
  #quota: CpuQuota | null = null;
  #memoryWaitMs: number | null = null;
  #memoryLimitBytes = 0;
  readonly #periods = new Recent();
  readonly #throttledPeriods = new Recent();

  constructor(record: EventRecord, group: ControlGroup) {
    this.#record = record;
    this.#group = group;
  }

  /** Called once a second. Reads the files of the process's control group only if `looksAtGroup`, because that is costly. */
  tick(looksAtGroup: boolean = true): void {
    const elapsedMs = performance.now() - this.#lookedMs;
    const jumpMs = Date.now() - this.#lookedUnixMs - elapsedMs;
    this.#lookedMs += elapsedMs;
    this.#lookedUnixMs += elapsedMs + jumpMs;
    if (Math.abs(jumpMs) >= JUMP_MS_MIN) {
      const cause = jumpMs > 0 ? "forward" : "backward";
      this.#record.add({ kind: "clockJump", cause, worstMs: Math.abs(jumpMs) });
    }
    if (!this.#group.isKnown) return;
    if (looksAtGroup) {
      this.#lookAtCpu(elapsedMs);
      this.#lookAtMemory(elapsedMs);
    } else {
      // Both lists have one figure for each second. The next reading will include the periods of this second.
      this.#periods.push(0);
      this.#throttledPeriods.push(0);
    }
    this.#compareWithLimit();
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

  #lookAtCpu(elapsedMs: number): void {
    const before = this.#quota;
    const now = this.#group.cpuQuota();
    this.#quota = now;
    // Two readings can be compared only if the quota belongs to the same control group.
    const isSame = now !== null && before !== null && now.directory === before.directory;
    const periods = isSame ? now.periods - before.periods : 0;
    const throttled = isSame ? now.throttledPeriods - before.throttledPeriods : 0;
    this.#periods.push(periods);
    this.#throttledPeriods.push(throttled);
    const percent = percentOf(throttled, periods);
    if (!isSame || percent < PERCENT_MIN) return;
    const episode = this.#record.episode({ kind: "cpuThrottled", cause: "" }, elapsedMs);
    this.#record.tally(episode, throttled, now.throttledMs - before.throttledMs, UNKNOWN_WORST_MS);
    episode.percent = Math.max(episode.percent, percent);
  }

  #compareWithLimit(): void {
    const limitBytes = this.#memoryLimitBytes;
    const bytes = limitBytes === 0 ? 0 : residentBytes();
    if (bytes > limitBytes * MEMORY_SHARE_MIN) {
      const episode = this.#record.episode({ kind: "memoryPressure", cause: "limit", limitBytes });
      episode.bytes = Math.max(episode.bytes, bytes);
    }
  }

  #lookAtMemory(elapsedMs: number): void {
    this.#memoryLimitBytes = memoryLimitBytes() ?? 0;
    const before = this.#memoryWaitMs;
    const now = this.#group.memoryWaitMs();
    this.#memoryWaitMs = now;
    const waitedMs = before === null || now === null ? 0 : Math.min(now - before, elapsedMs);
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
