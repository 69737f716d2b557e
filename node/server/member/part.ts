import type { Heartbeat } from "./heartbeat-clock.ts";

/**
 * A row in the list of a member's parts. The parts start in the order of the list, and do their periodic work in that order too.
 * They stop in the reverse order.
 */
export interface Part {
  start?(): void;
  onHeartbeat?(heartbeat: Heartbeat): void;
  /** For periodic work that is less urgent. */
  onSecond?(nowMs: number): void;
  /** Ends the part's activity at once. All parts stop in the same iteration of the event loop, before any is closed. */
  stop?(): void;
  /** Waits for the work in progress, and closes the part's files. */
  close?(): Promise<void>;
}
