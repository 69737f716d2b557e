/**
 * Tells the health monitor whether the cluster's own load explains why this member's links to its peers are slow. If so, the
 * member does not count as impaired because of them. Sending the clients or the leadership elsewhere would not help, because the
 * load would move with them.
 *
 * There are two signs of such load:
 *
 * - A link carries many bytes (`isBusy`).
 * - This member leads, and has inherited its slow links from the previous leader (`isInherited`). If all links are too thin for
 *   the load, only the leader's links are slow, whichever member leads. A new leader that finds the same delay therefore keeps
 *   leading, instead of passing leadership around.
 *
 * For example, the election timeout is 1 s, and the previous leader's links were last slow at 0 s. This member's slow links count
 * as inherited if they turn slow before 5 s. That ends after a gap of 5 s in which they are fast, and at 60 s at the latest.
 */
import type { MemberId } from "../../../src/raft/types.ts";

/** A link that carries more than this counts as busy, because its messages queue behind each other. */
const BUSY_BYTES_PER_MS = 4_000;
/** Slowness no longer counts as inherited after a gap of this many election timeouts in which no leader's links were slow. */
const GAP_ELECTION_TIMEOUTS_MAX = 5;
/** Inheritance is only a guess, so it expires this many election timeouts after the previous leader's links were last slow. */
const INHERITANCE_ELECTION_TIMEOUTS_MAX = 60;
const NEVER = Number.NEGATIVE_INFINITY;

export class LinkLoad {
  readonly #electionMs: number;
  #lastTraffic: { readonly bytes: ReadonlyMap<MemberId, number>; readonly atMs: number } = {
    bytes: new Map(),
    atMs: NEVER,
  };
  #busyAtMs = NEVER;
  /** When the links of another leader were last slow. The inheritance expires a fixed time after this. */
  #otherLeaderSlowAtMs = NEVER;
  /** When the current gap began: the last time that another leader had slow links, or this member had inherited ones. */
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

  /** Called repeatedly while the links of the leader are slow. `isSelf` is true if this member is that leader. */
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

  /** Returns whether slow links of this member, as the leader, count as inherited from the previous leader. */
  isInherited(nowMs: number): boolean {
    const gapMs = nowMs - this.#anyLeaderSlowAtMs;
    const inheritanceMs = nowMs - this.#otherLeaderSlowAtMs;
    return (
      gapMs < GAP_ELECTION_TIMEOUTS_MAX * this.#electionMs &&
      inheritanceMs < INHERITANCE_ELECTION_TIMEOUTS_MAX * this.#electionMs
    );
  }
}
