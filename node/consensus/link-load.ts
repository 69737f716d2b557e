/**
 * Decides whether the cluster's own load explains why this member's links are slow. If so, sending the clients elsewhere would
 * not help, because the load would move with them.
 */
import type { MemberId } from "../../src/raft/types.ts";

/** Messages wait behind each other on a link that carries more. */
const BUSY_BYTES_PER_MS = 4_000;
/** In election timeouts. Links that turn slow so soon after those of the last leader are probably filled by the same load. */
const INHERITED_ELECTIONS = 5;
/** In case that guess is wrong, it holds only for so long. */
const INHERITED_ELECTIONS_MAX = 60;
const NEVER = Number.NEGATIVE_INFINITY;

export class LinkLoad {
  readonly #electionMs: number;
  #last: { readonly bytes: ReadonlyMap<MemberId, number>; readonly atMs: number } = {
    bytes: new Map(),
    atMs: NEVER,
  };
  #busyAtMs = NEVER;
  /** When the links of another leader were last slow. */
  #otherSlowAtMs = NEVER;
  /** When those of that leader or, without a break, of this member were. */
  #anySlowAtMs = NEVER;

  constructor(electionMs: number) {
    this.#electionMs = electionMs;
  }

  /** `bytes` is what each link has carried so far, in both directions. */
  onTraffic(bytes: ReadonlyMap<MemberId, number>, nowMs: number): void {
    const bytesMax = BUSY_BYTES_PER_MS * (nowMs - this.#last.atMs);
    for (const [peer, total] of bytes)
      if (total - (this.#last.bytes.get(peer) ?? total) > bytesMax) this.#busyAtMs = nowMs;
    this.#last = { bytes, atMs: nowMs };
  }

  /** Called while the links of the leader are slow. */
  onSlowLeader(isSelf: boolean, nowMs: number): void {
    if (!isSelf) this.#otherSlowAtMs = nowMs;
    if (!isSelf || this.isInherited(nowMs)) this.#anySlowAtMs = nowMs;
  }

  /** It stays true for an election timeout, because a saturated cluster sends in bursts. */
  isBusy(nowMs: number): boolean {
    return nowMs - this.#busyAtMs < this.#electionMs;
  }

  /**
   * If all links are too thin for the load, only those of the leader are slow. That shows when the next leader has the same
   * delay, and it then keeps leading instead of passing leadership around.
   */
  isInherited(nowMs: number): boolean {
    return (
      nowMs - this.#anySlowAtMs < INHERITED_ELECTIONS * this.#electionMs &&
      nowMs - this.#otherSlowAtMs < INHERITED_ELECTIONS_MAX * this.#electionMs
    );
  }
}
