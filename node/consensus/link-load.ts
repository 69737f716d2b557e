/**
 * Tells the health monitor whether the cluster's own load explains why this member's links to its peers are slow. If so, the
 * member does not count as impaired because of them. Sending the clients or the leadership elsewhere would not help, because the
 * load would move with them.
 *
 * There are two signs of such load: a link carries many bytes (`isBusy`), or the previous leader's links were slow too
 * (`isInherited`).
 */
import type { MemberId } from "../../src/raft/types.ts";

/** A link that carries more than this counts as busy, because its messages queue behind each other. */
const BUSY_BYTES_PER_MS = 4_000;
/**
 * If this member's links turn slow within this many election timeouts after the previous leader's links were slow, the same load
 * probably fills them. The slowness then counts as inherited.
 */
const INHERITED_GAP_ELECTIONS_MAX = 5;
/** That guess may be wrong, so it expires this many election timeouts after the previous leader's links were last slow. */
const INHERITED_TOTAL_ELECTIONS_MAX = 60;
const NEVER = Number.NEGATIVE_INFINITY;

export class LinkLoad {
  readonly #electionMs: number;
  #lastTraffic: { readonly bytes: ReadonlyMap<MemberId, number>; readonly atMs: number } = {
    bytes: new Map(),
    atMs: NEVER,
  };
  #busyAtMs = NEVER;
  /** When the links of another leader were last slow. */
  #otherLeaderSlowAtMs = NEVER;
  /** Like `#otherLeaderSlowAtMs`, but also advances while this member leads with slow links that count as inherited. */
  #anyLeaderSlowAtMs = NEVER;

  constructor(electionMs: number) {
    this.#electionMs = electionMs;
  }

  /** Notes whether any link is busy. `bytes` is what each link has carried so far, in both directions. */
  onTraffic(bytes: ReadonlyMap<MemberId, number>, nowMs: number): void {
    const bytesMax = BUSY_BYTES_PER_MS * (nowMs - this.#lastTraffic.atMs);
    for (const [peer, total] of bytes)
      if (total - (this.#lastTraffic.bytes.get(peer) ?? total) > bytesMax) this.#busyAtMs = nowMs;
    this.#lastTraffic = { bytes, atMs: nowMs };
  }

  /** Called while the links of the leader are slow. */
  onSlowLeader(isSelf: boolean, nowMs: number): void {
    if (!isSelf) this.#otherLeaderSlowAtMs = nowMs;
    if (!isSelf || this.isInherited(nowMs)) this.#anyLeaderSlowAtMs = nowMs;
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
   *
   * For example, the election timeout is 1 s, and the previous leader's links were last slow at 0 s. This member's slow links are
   * inherited if they turn slow before 5 s. That ends when they have been fast for 5 s, and at 60 s at the latest.
   */
  isInherited(nowMs: number): boolean {
    return (
      nowMs - this.#anyLeaderSlowAtMs < INHERITED_GAP_ELECTIONS_MAX * this.#electionMs &&
      nowMs - this.#otherLeaderSlowAtMs < INHERITED_TOTAL_ELECTIONS_MAX * this.#electionMs
    );
  }
}
