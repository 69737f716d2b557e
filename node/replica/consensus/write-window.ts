/**
 * Decides how much of its clients' writes a member may have in flight, in the unit of `write-cost.ts`. Nothing can overtake an
 * entry in the log. So writes wait before the log, where clients take turns, and the log gets only enough to stay busy.
 *
 * The window shrinks while writes in flight take longer than the target, and grows while they are faster and the window holds
 * others back. The target allows for the disk and the network, so that slow disks and distant members keep their throughput.
 * It is lower while several clients wait, because each then waits for the entries of the others.
 *
 * A peer with less CPU time would still fall behind, and its clients with it, because the other members keep filling the log. So
 * the window also closes for a moment when a peer reports that it lags. Commits do not wait for that peer, nor do light clients.
 */

interface Target {
  /** How long a write may queue behind other entries. */
  readonly queuedMs: number;
  /** The smallest window. A costlier write is sent when nothing else is in flight. */
  readonly costMin: number;
}

/** The smallest window of a client that is alone holds 100 small puts. */
export const WINDOW_COST_MIN: number = 256 * 1024;
const ALONE: Target = { queuedMs: 60, costMin: WINDOW_COST_MIN };
const SHARED: Target = { queuedMs: 25, costMin: 96 * 1024 };
/** The window counts as shared for this many heartbeats after several clients have waited for it. */
const SHARED_HEARTBEATS = 20;
/** A write may wait for the end of one sync before its own begins, and a follower's write makes two round trips. */
const TRIPS_PER_WRITE = 3;
/** One adjustment changes the window by at most this factor. */
const STEP_MAX = 2;
/** The fastest disk and network of this many heartbeats count. Slower samples include waits that the window itself causes. */
const SAMPLES = 30;
/** A peer may lag by this much without a pause. */
const PEER_LAG_MS = 30;
/** The longest pause. The window opens between two pauses, so that even a peer that is stuck only slows heavy clients down. */
const PAUSE_MS_MAX = 200;

export class WriteWindow {
  cost: number = WINDOW_COST_MIN;
  /** Null while the window is open. */
  #pausedUntilMs: number | null = null;
  readonly #diskMs: number[] = [];
  readonly #networkMs: number[] = [];
  /** The writes that were applied since the last `adjust`, and their total time in flight. */
  #writes = 0;
  #totalMs = 0;
  /** The fastest sync since the last `adjust`. */
  #syncMs = Infinity;
  #sharedHeartbeatsLeft = 0;

  get isPaused(): boolean {
    return this.#pausedUntilMs !== null;
  }

  /** Pauses for about as long as the peer needs to catch up. */
  onPeerLag(lagMs: number, nowMs: number): void {
    if (lagMs > PEER_LAG_MS)
      this.#pausedUntilMs ??= nowMs + Math.min(lagMs - PEER_LAG_MS, PAUSE_MS_MAX);
  }

  /** Called before writes are submitted. */
  maybeEndPause(nowMs: number): void {
    if (nowMs >= (this.#pausedUntilMs ?? nowMs)) this.#pausedUntilMs = null;
  }

  /** Called when writes of several clients wait. */
  onShared(): void {
    this.#sharedHeartbeatsLeft = SHARED_HEARTBEATS;
  }

  /** Called at each heartbeat with the round trip to a quorum, or to the leader. It is 0 if it could not be measured. */
  onRoundTrip(milliseconds: number): void {
    if (milliseconds > 0) addSample(this.#networkMs, milliseconds);
  }

  onSynced(milliseconds: number): void {
    this.#syncMs = Math.min(this.#syncMs, milliseconds);
  }

  onApplied(inFlightMs: number): void {
    this.#writes++;
    this.#totalMs += inFlightMs;
  }

  /** Called at each heartbeat. `wasFull` tells whether the window has held back a write since the last call. */
  adjust(wasFull: boolean): void {
    if (this.#syncMs < Infinity) addSample(this.#diskMs, this.#syncMs);
    this.#syncMs = Infinity;
    const { queuedMs, costMin } = this.#sharedHeartbeatsLeft > 0 ? SHARED : ALONE;
    if (this.#sharedHeartbeatsLeft > 0) this.#sharedHeartbeatsLeft--;
    if (this.#writes === 0) return;
    const tripMs = fastestOf(this.#diskMs) + fastestOf(this.#networkMs);
    const ratio = (queuedMs + TRIPS_PER_WRITE * tripMs) / (this.#totalMs / this.#writes);
    this.#writes = 0;
    this.#totalMs = 0;
    const factor = Math.max(1 / STEP_MAX, Math.min(ratio, wasFull ? STEP_MAX : 1));
    this.cost = Math.max(costMin, this.cost * factor);
  }
}

function addSample(samples: number[], milliseconds: number): void {
  if (samples.push(milliseconds) > SAMPLES) samples.shift();
}

function fastestOf(samples: readonly number[]): number {
  return samples.length === 0 ? 0 : Math.min(...samples);
}
