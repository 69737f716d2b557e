/**
 * Collects the evidence that a peer's process has died: its connections are closed, and nothing listens at its address. If the
 * peer is the leader, this evidence lets Raft replace it before the election timeout (src/raft/failover.ts).
 */
import type { Handshake } from "../../src/api/gen/peer.ts";
import { RETRY_FIRST_MS } from "./dialer.ts";

/**
 * The first version of the peer protocol whose leaders may be replaced early. An older leader renews leases without a quorum, and
 * relies on not being replaced early.
 */
const EARLY_ELECTION_PROTOCOL = 4;
/** Quick redials stop after this many refused connections. That is enough for each of nine voters to campaign in its turn. */
const QUICK_REFUSALS_MAX = 16;
const REDIALS_PER_ELECTION = 40;

export class Absence {
  readonly #redialMs: number;
  readonly #onDisconnected: (refusals: number) => void;
  /** The stream on which the peer sent its last handshake, while that is open. */
  #incoming: object | null = null;
  /** Whether the peer has accepted this member's own stream. */
  #isAnswering = false;
  #mayBeReplaced = false;
  /** How many attempts in a row to connect were refused since the last connection was closed. */
  #refusals = 0;

  /** `onDisconnected` is called when no connection is left, and again after each attempt that fails. */
  constructor(electionMs: number, onDisconnected: (refusals: number) => void) {
    this.#redialMs = electionMs / REDIALS_PER_ELECTION;
    this.#onDisconnected = onDisconnected;
  }

  onIncoming(stream: object, { protocolMax }: Handshake): void {
    this.#incoming = stream;
    this.#mayBeReplaced = protocolMax >= EARLY_ELECTION_PROTOCOL;
    this.#refusals = 0;
  }

  onIncomingClosed(stream: object): void {
    if (stream !== this.#incoming) return;
    this.#incoming = null;
    if (!this.#isAnswering) this.#onDisconnected(0);
  }

  onAnswer(): void {
    this.#isAnswering = true;
    this.#refusals = 0;
  }

  /**
   * Called when this member's stream has ended, or could not be opened. Returns the delay in milliseconds before the next
   * attempt, or null for the usual backoff.
   */
  onOutgoingClosed(isRefused: boolean): number | null {
    const wasAnswering = this.#isAnswering;
    this.#isAnswering = false;
    if (this.#incoming === null) {
      this.#refusals = isRefused && this.#mayBeReplaced ? this.#refusals + 1 : 0;
      this.#onDisconnected(this.#refusals);
    }
    if (wasAnswering) return Math.min(this.#redialMs, RETRY_FIRST_MS);
    return this.#refusals > 0 && this.#refusals < QUICK_REFUSALS_MAX ? this.#redialMs : null;
  }
}
