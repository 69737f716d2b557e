/**
 * Collects the evidence that a peer's process has died: its connections are closed, and nothing listens at its address. If the
 * peer is the leader, this evidence lets Raft replace it before the election timeout (src/raft/failover.ts).
 *
 * Two streams connect this member with the peer: the incoming one, which the peer opens, and the outgoing one. A refusal here is
 * a refused TCP connection.
 */
import { RETRY_FIRST_MS } from "./dialer.ts";

/**
 * Quick redials stop after this many refusals. The followers of a dead leader campaign one by one: the first after 5 refusals,
 * the second after 6, and so on. This number is enough for each of nine voters to get its turn.
 */
const QUICK_REFUSALS_MAX = 16;
/** How many quick redials fit into an election timeout. */
const REDIALS_PER_ELECTION = 40;

export class Absence {
  readonly #redialMs: number;
  readonly #onDisconnected: (refusals: number) => void;
  /** The stream on which the peer sent its last handshake, while that is open. */
  #incoming: object | null = null;
  /** Whether the peer has accepted the outgoing stream, and that stream is still open. */
  #isOutgoingOpen = false;
  /** Whether the peer has ever opened a stream. Until then, refusals are not counted. */
  #hasRun = false;
  /** How many attempts in a row to connect were refused since the last connection was closed. */
  #refusals = 0;

  /** `onDisconnected` is called when no connection is left, and again after each attempt that fails. */
  constructor(electionMs: number, onDisconnected: (refusals: number) => void) {
    this.#redialMs = electionMs / REDIALS_PER_ELECTION;
    this.#onDisconnected = onDisconnected;
  }

  onIncoming(stream: object): void {
    this.#incoming = stream;
    this.#hasRun = true;
    this.#refusals = 0;
  }

  onIncomingClosed(stream: object): void {
    if (stream !== this.#incoming) return;
    this.#incoming = null;
    if (!this.#isOutgoingOpen) this.#onDisconnected(0);
  }

  /** Called when the peer has accepted the outgoing stream. */
  onOutgoingAccepted(): void {
    this.#isOutgoingOpen = true;
    this.#refusals = 0;
  }

  /**
   * Called when the outgoing stream has ended, or could not be opened. Returns the delay in milliseconds before the next attempt,
   * or null if the caller should use its exponential backoff. The delay is short right after a working stream has ended, and
   * while refusals are being counted.
   */
  onOutgoingClosed(isRefused: boolean): number | null {
    const wasOutgoingOpen = this.#isOutgoingOpen;
    this.#isOutgoingOpen = false;
    if (this.#incoming === null) {
      this.#refusals = isRefused && this.#hasRun ? this.#refusals + 1 : 0;
      this.#onDisconnected(this.#refusals);
    }
    if (wasOutgoingOpen) return Math.min(this.#redialMs, RETRY_FIRST_MS);
    return this.#refusals > 0 && this.#refusals < QUICK_REFUSALS_MAX ? this.#redialMs : null;
  }
}
