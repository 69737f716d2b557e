/**
 * Records stalls of the event loop and slow disk writes as events of the member. They are judged together, because each looks
 * like the other: the event loop does small disk writes itself, and a disk write seems slow if the whole process stood still.
 *
 * The member has a timer that fires once per heartbeat interval, here called the heartbeat. A stall is a heartbeat that is at
 * least `STALL_MS_MIN` late. A standstill is a stall that neither the member's own work nor its disk has caused. Its time is
 * excused, which means that it is subtracted from the time of the disk writes. For example, if the process was paused for 900 ms,
 * a write that took 905 ms is not the disk's fault.
 *
 * Repeated stalls or slow writes with the same cause are added up in one event, which is called an episode.
 */
import type { EventCauses } from "../../src/api/event-kinds.ts";
import type { DiskVitals } from "../../src/api/gen/events.ts";
import type { TakenWrites } from "../base/stats/slow-writes.ts";
import type { ControlGroup } from "../base/runtime/control-group.ts";
import type { Replica } from "../replica/consensus/replica.ts";
import type { RecorderContext } from "./context.ts";
import { Recent } from "./recent.ts";

const STALL_MS_MIN = 200;
/** The quantile at which `Recent` returns its greatest figure. */
const GREATEST = 1;

/** What the event loop's thread did during a stall. */
export interface StallEvidence {
  readonly stallMs: number;
  /** The process got SIGCONT. */
  readonly wasContinued: boolean;
  /** The CPU time used since the previous heartbeat. */
  readonly cpuMs: number;
  /** The longest slow write of the WAL that the event loop did itself; 0 if there was none. */
  readonly writeMs: number;
  /** The time that the CPU quota kept the thread from running. It also covers up to a second before the stall. */
  readonly throttledMs: number;
  /** The time that other processes kept the thread from running. It also covers up to a second before the stall. */
  readonly runQueueMs: number;
}

/**
 * Returns why the event loop stalled. It was "throttled" by the CPU quota, blocked by its "disk", "busy" with its own work,
 * "starved" by other processes, or "paused" from outside, which is also assumed if nothing else explains the stall.
 */
export function causeOfStall(evidence: StallEvidence): EventCauses["stall"] {
  const { stallMs, cpuMs, writeMs, throttledMs, runQueueMs } = evidence;
  // A cause needs to explain only half of `stallMs`. `stallMs` is how late a heartbeat was, so the real stall was at least that
  // long.
  const half = stallMs / 2;
  if (evidence.wasContinued) return "paused";
  // The quota is not to blame if the thread's own work would have made the heartbeat this late anyway.
  if (throttledMs >= half && cpuMs < stallMs) return "throttled";
  if (writeMs >= half) return "disk";
  // If both running and waiting for a CPU explain the stall, the longer one is the cause.
  const hasMostlyRun = cpuMs >= runQueueMs;
  if (runQueueMs >= half && !hasMostlyRun) return "starved";
  return cpuMs >= half ? "busy" : "paused";
}

export class DelayEvents {
  readonly #context: RecorderContext;
  readonly #replica: Replica;
  readonly #controlGroup: ControlGroup;
  /** The last reading of Linux's counters of the time for which the thread was ready, but was not allowed to run. */
  #cpuWaits = { throttledMs: 0, runQueueMs: 0 };
  /**
   * Whether the counters in `#cpuWaits` are due to be read again. That waits for a heartbeat that is on time, because at any
   * other moment they may include a stall that is yet to be noticed.
   */
  #areCpuWaitsDue = false;
  /** Whether the process got SIGCONT, which ends a pause, since the last heartbeat was judged. */
  #wasContinued = false;
  /**
   * How long the process stood still just before the last heartbeat. This time is also subtracted from the next writes, because a
   * write that the stall delayed may end only after that heartbeat.
   */
  #previousStandstillMs = 0;
  /** When the WAL write began that was in progress at the last heartbeat; null if none was. */
  #writeBeganMs: number | null = null;
  /** How long that write has been in progress, in whole heartbeat intervals. */
  #hangingMs = 0;
  /** The current second's greatest delay of a heartbeat, and the number, total time, and worst time of its WAL writes. */
  #thisSecond = { delayMs: 0, writes: 0, writesMs: 0, worstMs: 0 };
  // The same four figures for each of the last seconds.
  readonly #recentDelaysMs = new Recent();
  readonly #recentWriteCounts = new Recent();
  readonly #recentWritesMs = new Recent();
  readonly #recentWorstWritesMs = new Recent();

  constructor(context: RecorderContext, group: ControlGroup) {
    this.#context = context;
    this.#replica = context.replica;
    this.#controlGroup = group;
  }

  start(): void {
    this.#takeCpuWaits();
    process.on("SIGCONT", this.#onContinued);
  }

  stop(): void {
    process.off("SIGCONT", this.#onContinued);
  }

  readonly #onContinued = (): void => {
    this.#wasContinued = true;
  };

  /** Called at each heartbeat, which is `lateMs` late. The event loop has used `cpuMs` since the previous one. */
  onHeartbeat(lateMs: number, cpuMs: number): void {
    this.#thisSecond.delayMs = Math.max(this.#thisSecond.delayMs, lateMs);
    this.#noteHangingWrite();
    if (lateMs < STALL_MS_MIN) {
      if (this.#areCpuWaitsDue) this.#takeCpuWaits();
      this.#wasContinued = false;
      const standstillMs = 0;
      this.#judgeWrites(this.#replica.stats.slowLogWrites.take(), standstillMs);
      return;
    }
    const cpuWaits = this.#takeCpuWaits();
    // Judge the stall later in this iteration of the event loop, because timers run before a SIGCONT is delivered.
    setImmediate(() => this.#onStall({ stallMs: lateMs, cpuMs, ...cpuWaits }));
  }

  /** Called once a second. Stores that second's figures. `shouldReadCpuWaits` asks for a new reading of `#cpuWaits`. */
  tick(shouldReadCpuWaits: boolean): void {
    this.#areCpuWaitsDue ||= shouldReadCpuWaits;
    const { delayMs, writes, writesMs, worstMs } = this.#thisSecond;
    this.#thisSecond = { delayMs: 0, writes: 0, writesMs: 0, worstMs: 0 };
    this.#recentDelaysMs.push(delayMs);
    this.#recentWriteCounts.push(writes);
    this.#recentWritesMs.push(writesMs);
    this.#recentWorstWritesMs.push(worstMs);
  }

  get loopDelayMs(): number {
    return Math.round(Math.max(this.#recentDelaysMs.at(GREATEST), this.#thisSecond.delayMs));
  }

  vitals(): Omit<DiskVitals, "freeBytes" | "totalBytes" | "isFull" | "quotaUsedBytes"> {
    const writes = this.#recentWriteCounts.sum + this.#thisSecond.writes;
    const writesMs = this.#recentWritesMs.sum + this.#thisSecond.writesMs;
    const { samples, medianMs } = this.#replica.stats.slowLogWrites.usual.read();
    return {
      writeMedianMicros: Math.round(1000 * medianMs),
      medianWrites: samples,
      writes,
      writeMeanMicros: writes === 0 ? 0 : Math.round((1000 * writesMs) / writes),
      writeWorstMicros: Math.round(
        1000 * Math.max(this.#recentWorstWritesMs.at(GREATEST), this.#thisSecond.worstMs),
      ),
      hangingMs: this.#hangingMs,
    };
  }

  /** Records a stall with its cause, and then judges the disk writes during it. */
  #onStall(measured: Omit<StallEvidence, "wasContinued" | "writeMs">): void {
    const { events } = this.#context;
    const { config, stats } = this.#replica;
    const { stallMs } = measured;
    const writes = stats.slowLogWrites.take();
    const wasContinued = this.#wasContinued;
    this.#wasContinued = false;
    const cause = causeOfStall({ ...measured, wasContinued, writeMs: writes.loopWorstMs });
    // Add one stall to its episode, which keeps a count, a total time, and a worst time.
    events.tally(events.episode({ kind: "stall", cause }, stallMs), 1, stallMs, stallMs);
    const isOwnFault = cause === "busy" || cause === "disk";
    // The process may have stood still ever since the previous heartbeat.
    const standstillMs = isOwnFault ? 0 : stallMs + config.heartbeatMs;
    this.#judgeWrites(writes, standstillMs);
    // Discard the store's slow commits. They are timed on the event loop, so any stall makes them look slow.
    stats.slowCommits.take();
  }

  /**
   * Adds the WAL writes since the last heartbeat to this second's figures, and records slow writes of the WAL and the store.
   * `standstillMs` is how long the process has just stood still for a reason outside the member, or 0.
   */
  #judgeWrites(writes: TakenWrites, standstillMs: number): void {
    const { stats } = this.#replica;
    // The standstill is subtracted from the longest write, which cannot lose more time than it took.
    const recentStandstillMs = Math.max(standstillMs, this.#previousStandstillMs);
    const excusedMs = Math.min(writes.worstMs, recentStandstillMs);
    const second = this.#thisSecond;
    second.writes += writes.count;
    second.writesMs += writes.totalMs - excusedMs;
    second.worstMs = Math.max(second.worstMs, writes.worstMs - excusedMs);
    this.#noteSlow("wal", writes, stats.slowLogWrites.slowMs, excusedMs);
    // The store's commits during a standstill are not judged. `#onStall` discards them.
    if (standstillMs === 0)
      this.#noteSlow(
        "store",
        stats.slowCommits.take(),
        stats.slowCommits.slowMs,
        this.#previousStandstillMs,
      );
    this.#previousStandstillMs = standstillMs;
  }

  /** Records a slow disk if the worst of `writes` took at least `slowMs`, not counting `excusedMs`. */
  #noteSlow(cause: "wal" | "store", writes: TakenWrites, slowMs: number, excusedMs: number): void {
    const { events } = this.#context;
    const worstMs = writes.worstMs - excusedMs;
    if (worstMs < slowMs) return;
    const episode = events.episode({ kind: "slowDisk", cause }, writes.worstMs);
    events.tally(episode, writes.slowCount, writes.slowTotalMs - excusedMs, worstMs);
  }

  /**
   * Records a write of the WAL that has not ended for a long time. Counts heartbeats instead of reading a clock, so that a pause
   * of the process does not count.
   */
  #noteHangingWrite(): void {
    const { events } = this.#context;
    const { config, stats, wal } = this.#replica;
    const beganMs = wal.writeBeganMs;
    const isSameWrite = beganMs !== null && beganMs === this.#writeBeganMs;
    this.#writeBeganMs = beganMs;
    this.#hangingMs = isSameWrite ? this.#hangingMs + config.heartbeatMs : 0;
    if (this.#hangingMs < Math.max(STALL_MS_MIN, stats.slowLogWrites.slowMs)) return;
    const episode = events.episode({ kind: "slowDisk", cause: "wal" }, this.#hangingMs);
    // Only the worst time is updated. The write is counted when it ends.
    events.tally(episode, 0, 0, this.#hangingMs);
  }

  /** Reads the counters of `#cpuWaits` again, and returns how much they have grown. */
  #takeCpuWaits(): Pick<StallEvidence, "throttledMs" | "runQueueMs"> {
    const before = this.#cpuWaits;
    const throttledMs = this.#controlGroup.cpuQuota()?.throttledMs ?? 0;
    const runQueueMs = this.#controlGroup.runQueueMs();
    this.#cpuWaits = { throttledMs, runQueueMs };
    this.#areCpuWaitsDue = false;
    return {
      throttledMs: throttledMs - before.throttledMs,
      runQueueMs: runQueueMs - before.runQueueMs,
    };
  }
}
