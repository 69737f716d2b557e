/**
 * A standby, a read replica, and the target of a live migration all follow another cluster, their source. The leader reads the
 * source's changes through these interfaces, and proposes them to its own log.
 *
 * A position says how far the source's history goes. It is a revision if the source is an etcd, and a log index if the source is
 * a Quorate cluster.
 */
import { QuorateError } from "../../../src/base/errors.ts";
import type { CommandField } from "../../../src/state-machine/command.ts";

/** A command for this cluster's log, which does here what the source has done. */
export interface FollowedCommand {
  readonly field: CommandField;
  readonly body: Uint8Array;
}

/** This cluster's log, to which `Source.read` adds what it reads. */
export interface FollowedLog {
  /** Called once the source has begun to send the changes after the position that is applied here. */
  onReading(): void;
  /**
   * Proposes the commands in this order, and does not wait until they are applied. Resolves once there is room for more. Rejects
   * if one of them, or one before, has failed: the source is then read again from the position that is applied here.
   */
  add(commands: readonly FollowedCommand[]): Promise<void>;
  /** Resolves once all commands are applied. */
  drain(): Promise<void>;
}

/** One connection to the source. After any failure it is closed, and another one is opened. */
export interface Source {
  /**
   * Reads everything after the position that is applied here, in order, and adds it to `log`. Resolves once the signal is
   * aborted. Rejects if it cannot continue; with SourceGoneError if another connection would not help either.
   */
  read(log: FollowedLog, signal: AbortSignal): Promise<void>;
  /** Returns a position that covers everything that the source has acknowledged before this call. */
  position(signal: AbortSignal): Promise<number>;
  /** The last position of the source that this cluster has applied. */
  readonly applied: number;
  /** The highest revision that the source has reported with a position; 0 before the first. */
  readonly revision: number;
  /** Like `remainder`, for the changes that take too long to copy while the source is frozen. Called just before the freeze. */
  unreported?(signal: AbortSignal): Promise<readonly FollowedCommand[]>;
  /**
   * Returns the commands for the changes that `read` has not delivered yet, such as etcd's leases. Called while this cluster
   * takes over, once the source takes no more writes and everything up to its last position is applied here. Absent if `read`
   * delivers all changes.
   */
  remainder?(signal: AbortSignal): Promise<readonly FollowedCommand[]>;
}

/** The source no longer has what this cluster needs next. This cluster must be created again from a newer snapshot. */
export class SourceGoneError extends QuorateError {
  constructor(message: string, cause?: unknown) {
    super("outOfRange", message, cause);
  }
}

/** The source has the same cluster ID, but lacks something that this cluster has received from it. */
export class OtherHistoryError extends QuorateError {
  constructor(evidence: string, cause?: unknown) {
    super(
      "failedPrecondition",
      `${evidence}. The followed cluster was emptied or restored, so this one may have the only copy of some writes: promote it, or save a snapshot before you delete its data`,
      cause,
    );
  }
}
