/**
 * Runs a member's periodic tasks. A task runs together with a Raft heartbeat if its period allows that, because waking an idle
 * member costs more than most tasks do. The messages that these tasks send then also leave together.
 */
import { threadCpuMs } from "../../base/runtime/thread-cpu.ts";

/** A firing of the local timer that has Raft's heartbeat interval. It fires on every member, whether or not it leads. */
export interface Heartbeat {
  readonly nowMs: number;
  /** How late the timer has fired, which shows how long the event loop was blocked. */
  readonly lateMs: number;
  /** The thread's CPU time since the previous heartbeat. */
  readonly cpuMs: number;
}

interface HeartbeatTask {
  readonly periodMs: number;
  readonly run: () => void;
  ranAtMs: number;
}

export class HeartbeatClock {
  readonly #heartbeatMs: number;
  readonly #heartbeatTasks = new Set<HeartbeatTask>();
  readonly #timers = new Set<NodeJS.Timeout>();

  constructor(heartbeatMs: number) {
    this.#heartbeatMs = heartbeatMs;
  }

  /** At each heartbeat, `onHeartbeat` runs before the other tasks. */
  start(onHeartbeat: (heartbeat: Heartbeat) => void): void {
    let lastAtMs = performance.now();
    let lastCpuMs = threadCpuMs();
    this.#setInterval(this.#heartbeatMs, () => {
      const firedAtMs = performance.now();
      const lateMs = Math.max(0, firedAtMs - lastAtMs - this.#heartbeatMs);
      const cpuMs = threadCpuMs() - lastCpuMs;
      lastAtMs = firedAtMs;
      lastCpuMs += cpuMs;
      onHeartbeat({ nowMs: firedAtMs, lateMs, cpuMs });
      const nowMs = performance.now();
      for (const task of this.#heartbeatTasks) {
        // Allow half a heartbeat of jitter. Otherwise a slightly early timer would delay the task by a whole heartbeat.
        if (nowMs - task.ranAtMs < task.periodMs - this.#heartbeatMs / 2) continue;
        task.ranAtMs = nowMs;
        task.run();
      }
    });
  }

  /**
   * Runs a task periodically: with the heartbeats if `periodMs` is a multiple of their interval, and otherwise on its own timer.
   * Returns a function that ends the task.
   */
  every(periodMs: number, run: () => void): () => void {
    if (periodMs % this.#heartbeatMs !== 0) return this.#setInterval(periodMs, run);
    const task = { periodMs, run, ranAtMs: performance.now() };
    this.#heartbeatTasks.add(task);
    return () => void this.#heartbeatTasks.delete(task);
  }

  stop(): void {
    for (const timer of this.#timers) clearInterval(timer);
    this.#heartbeatTasks.clear();
  }

  #setInterval(periodMs: number, run: () => void): () => void {
    const timer = setInterval(run, periodMs);
    this.#timers.add(timer);
    return () => clearInterval(timer);
  }
}
