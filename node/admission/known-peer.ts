/** The state that admission keeps about one peer. */
import type { Handshake, Standing } from "../../src/api/gen/peer.ts";
import { runIdOf } from "./forgotten.ts";

/** A running peer sends a handshake each second. After this long without a handshake, its process may have ended. */
export const RUNNING_MS = 3_000;

export class KnownPeer {
  /** The handshake after which Raft hears the peer's messages. */
  heard: Handshake | null = null;
  /** The stream of that handshake, while it is open. */
  stream: object | null = null;
  heardAtMs = 0;
  /** The peer's last handshake, if it showed that the two members must stay apart. */
  apart: Handshake | null = null;
  /** The peer has answered this member's handshake, or could not be reached. */
  isTried = false;
  /** Whether this member, while it was blank, has asked the peer for its member list. */
  asked: "no" | "pending" | "done" = "no";
  /** The peer has recorded this member's current run, so any later sighting of another run is newer than this disk. */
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

  get suspension(): bigint {
    return this.heard?.standing?.suspension ?? 0n;
  }

  /** Whether `standing` is that of a second process with the peer's id. */
  isDuplicatedBy(standing: Standing | null): boolean {
    const { isRunning, runId } = this;
    return isRunning && standing !== null && runId !== null && runId !== runIdOf(standing);
  }

  /**
   * Whether `standing` was sent before the peer's suspension and has arrived late. A standing from after the suspension would
   * have a higher run number.
   */
  isSuspendedSince(standing: Standing): boolean {
    const isSameRun =
      standing.run === this.heard?.standing?.run && runIdOf(standing) === this.runId;
    return isSameRun && this.suspension !== 0n;
  }
}
