/**
 * Decides whether the cluster's own load explains why this member's links are slow. If so, sending the clients elsewhere would
 * not help, because the load would move with them.
 */
import type { MemberId } from "../../src/raft/types.ts";

/** A link that carries more than this counts as busy, because its messages queue behind each other. */
const BUSY_BYTES_PER_MS = 4_000;
/**
 * If this member's links turn slow within this many election timeouts after the previous leader's links were slow, the same load
 * probably fills them. The slowness then counts as inherited.
 */
const INHERITED_ELECTIONS = 5;
/** That guess may be wrong, so it expires this many election timeouts after the previous leader's links were last slow. */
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
  /** When the links of another leader were last slow, or those of this member while their slowness counted as inherited. */
  #anySlowAtMs = NEVER;

  constructor(electionMs: number) {
    this.#electionMs = electionMs;
  }

  /** Notes whether any link is busy. `bytes` is what each link has carried so far, in both directions. */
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

  /**
   * Returns whether a link was busy within the last election timeout. One moment would not do: a saturated cluster sends in
   * bursts.
   */
  isBusy(nowMs: number): boolean {
    return nowMs - this.#busyAtMs < this.#electionMs;
  }

  /**
   * Returns whether this member has inherited its slow links from the previous leader. If all links are too thin for the load,
   * only the leader's links are slow, whichever member leads. A new leader that finds the same delay therefore keeps leading,
   * instead of passing leadership around.
   */
  isInherited(nowMs: number): boolean {
    return (
      nowMs - this.#anySlowAtMs < INHERITED_ELECTIONS * this.#electionMs &&
      nowMs - this.#otherSlowAtMs < INHERITED_ELECTIONS_MAX * this.#electionMs
    );
  }
}
