/**
 * The state that `admission.ts` keeps about one peer, to detect members that run on an empty or outdated disk. Most of it comes
 * from the standing in the peer's handshakes, which describes the peer's disk and its run (one lifetime of its process).
 */
import type { Handshake, Standing } from "../../src/api/gen/peer.ts";
import { runIdOf } from "./forgotten.ts";

/** A running peer sends a handshake each second. After this long without a handshake, its process may have ended. */
export const RUNNING_MS = 3_000;

export class KnownPeer {
  /** The last accepted handshake. The messages that follow it are passed to Raft. */
  heard: Handshake | null = null;
  /** The stream of that handshake, while it is open. */
  stream: object | null = null;
  heardAtMs = 0;
  /** The peer's last handshake, if it showed that the two logs may conflict, so that no Raft messages may pass. */
  apart: Handshake | null = null;
  /** The peer has answered this member's handshake, or could not be reached. */
  isTried = false;
  /** Whether this member has asked the peer for its member list. Only a member that has never heard of a leader asks. */
  asked: "no" | "pending" | "done" = "no";
  /** The peer has recorded this member's current run. If it later reports another run, that run is newer than this disk. */
  knowsThisRun = false;
  /** When the peer first and last reported that it hears another process with this member's id. */
  contested: { readonly firstMs: number; readonly lastMs: number } | null = null;
  /** The ID of the peer's last suspension that this member, as the leader, has announced to be over. */
  reinstated = 0n;

  get isRunning(): boolean {
    return this.stream !== null && performance.now() - this.heardAtMs < RUNNING_MS;
  }

  get runId(): bigint | null {
    return this.heard?.standing == null ? null : runIdOf(this.heard.standing);
  }

  /** A random ID while the peer's vote is suspended because the peer has forgotten data, and 0 otherwise. */
  get suspension(): bigint {
    return this.heard?.standing?.suspension ?? 0n;
  }

  /** Whether `standing` is that of a second process with the peer's id. */
  isDuplicatedBy(standing: Standing | null): boolean {
    const { isRunning, runId } = this;
    return isRunning && standing !== null && runId !== null && runId !== runIdOf(standing);
  }

  /**
   * Whether the peer is suspended, and `standing` is from the same run with the same number. If such a standing reports no
   * suspension, it was sent before the suspension and has arrived late, because a member raises its run number when a suspension
   * ends.
   */
  isSuspendedSince(standing: Standing): boolean {
    const isSameRun =
      standing.run === this.heard?.standing?.run && runIdOf(standing) === this.runId;
    return isSameRun && this.suspension !== 0n;
  }
}
