/**
 * The state that `disk-identity.ts` keeps about one peer, to detect members that run on an empty or outdated disk. Most of it
 * comes from the peer's handshakes. Each handshake has a *standing*, which describes the peer's disk and its run.
 */
import type { Handshake, Standing } from "../../../src/api/gen/peer.ts";
import { runIdOf } from "./forgotten.ts";

/** A running peer sends a handshake each second. After this long without a handshake, its process may have ended. */
export const RUNNING_MS = 3_000;

export class KnownPeer {
  /** The last accepted handshake. The messages that follow it are passed to Raft. */
  acceptedHandshake: Handshake | null = null;
  /** The stream on which that handshake arrived, while it is open. It is only compared with other streams. */
  stream: object | null = null;
  /** When that handshake was accepted, by `performance.now()`. */
  acceptedAtMs = 0;
  /**
   * The peer's last handshake, if it showed that the two logs may have different entries under the same term and index. While
   * this is set, no Raft messages of the peer are accepted.
   */
  conflictingHandshake: Handshake | null = null;
  /** Whether the peer has answered this member's handshake, or could not be reached. A starting member waits for either. */
  isTried = false;
  /**
   * Whether this member has asked the peer for its member list, which shows whether this member has run before. Only a member
   * that has never heard of a leader asks, because it is either new or has lost its whole disk.
   */
  memberListRequest: "no" | "pending" | "done" = "no";
  /**
   * Whether the peer has reported a sighting of this member's current run. If it later reports a sighting of another run, that
   * run came after this one, so this member's disk is outdated.
   */
  knowsThisRun = false;
  /**
   * When the peer first and last reported that it is connected to another process with this member's ID. Null if it no longer
   * reports that. If the reports go on for too long, this member exits.
   */
  contested: { readonly firstMs: number; readonly lastMs: number } | null = null;
  /** The last `suspension` of the peer whose end this member has announced as the leader. Each end is announced only once. */
  lastEndedSuspension = 0n;

  /** Whether the peer has an open stream and has recently sent a handshake. */
  get isRunning(): boolean {
    return this.stream !== null && performance.now() - this.acceptedAtMs < RUNNING_MS;
  }

  get runId(): bigint | null {
    return this.acceptedHandshake?.standing == null
      ? null
      : runIdOf(this.acceptedHandshake.standing);
  }

  /** A random ID while the peer's vote is suspended because the peer has forgotten data, and 0 otherwise. */
  get suspension(): bigint {
    return this.acceptedHandshake?.standing?.suspension ?? 0n;
  }

  /** Whether `standing` is that of a second process with the peer's id. */
  isDuplicatedBy(standing: Standing | null): boolean {
    const { isRunning, runId } = this;
    return isRunning && standing !== null && runId !== null && runId !== runIdOf(standing);
  }

  /**
   * Whether the peer is suspended, and `standing` has the same run ID and run number as the handshake that reported this.
   *
   * A member raises its run number when its suspension ends. So if such a standing reports no suspension, the suspension is not
   * over: the standing was sent before it began, and has arrived late.
   */
  isSuspendedInRunOf(standing: Standing): boolean {
    const isSameRun =
      standing.run === this.acceptedHandshake?.standing?.run && runIdOf(standing) === this.runId;
    return isSameRun && this.suspension !== 0n;
  }
}
