/** Tracks whether this member is still getting data from its peers, so that the operator does not give up on a slow copy. */
import type { CopyReport } from "../../../src/api/boot.ts";

/** A copy counts as advancing for this long after its last step. */
const PAUSE_MS_MAX = 60_000;
/** A lack of room is reported for this long. A leader offers its snapshot again much sooner. */
const NO_ROOM_MS = 30_000;

export class CopyProgress {
  /** When the last snapshot began, or else when the member did. */
  #beganAtMs: number;
  #snapshotUntilMs = Number.NEGATIVE_INFINITY;
  #logUntilMs = Number.NEGATIVE_INFINITY;
  #appliedIndex = Number.POSITIVE_INFINITY;
  #noRoom: { readonly neededBytes: number; readonly untilMs: number } | null = null;

  constructor(nowMs: number) {
    this.#beganAtMs = nowMs;
  }

  onSnapshotBegun(nowMs: number): void {
    this.#beganAtMs = nowMs;
    this.#noRoom = null;
  }

  /** Called when the member rejects a snapshot, because less than `neededBytes` is free. */
  onNoRoom(neededBytes: number, nowMs: number): void {
    this.#noRoom = { neededBytes, untilMs: nowMs + NO_ROOM_MS };
  }

  /** Returns the free space that a snapshot needs if the member keeps rejecting it for that reason, or else 0. */
  neededBytes(nowMs: number): number {
    return this.#noRoom !== null && nowMs < this.#noRoom.untilMs ? this.#noRoom.neededBytes : 0;
  }

  /** `nextStepMs` is how long the step after this one may take. */
  onSnapshotAdvanced(nowMs: number, nextStepMs: number = PAUSE_MS_MAX): void {
    this.#snapshotUntilMs = nowMs + nextStepMs;
  }

  /** Ends the snapshot's stage. If the snapshot was installed, the entries after it come next. */
  onSnapshotEnded(nowMs: number, isInstalled: boolean): void {
    this.#snapshotUntilMs = Number.NEGATIVE_INFINITY;
    if (isInstalled) this.#logUntilMs = nowMs + PAUSE_MS_MAX;
  }

  /** Called once a second while the member runs. */
  onApplied(index: number, isFallingBehind: boolean, nowMs: number): void {
    if (index > this.#appliedIndex && !isFallingBehind) this.#logUntilMs = nowMs + PAUSE_MS_MAX;
    this.#appliedIndex = index;
  }

  /** Null if nothing advances. */
  report(nowMs: number): CopyReport | null {
    const ageMs = Math.round(nowMs - this.#beganAtMs);
    if (nowMs < this.#snapshotUntilMs) return { stage: "snapshot", ageMs };
    return nowMs < this.#logUntilMs ? { stage: "log", ageMs } : null;
  }
}
