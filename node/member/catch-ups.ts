/**
 * Tracks the peers that receive a snapshot from this leader, and then the entries after it. The log keeps those entries as long as
 * the peer makes progress. Otherwise a peer would need one snapshot after another, for as long as clients write.
 */
import type { RaftStatus } from "../../src/raft/status.ts";
import type { MemberId } from "../../src/raft/types.ts";

interface CatchUp {
  /** The peer has, or will have, everything up to this entry. */
  index: number;
  /** When the peer counts as stalled. Infinity during the transfer, which has a deadline of its own. */
  stalledAtMs: number;
}

/** A peer that acknowledges no further entry for this long has stalled. */
const STALLED_MS = 30_000;

export class CatchUps {
  readonly #context: { raftStatus(): Pick<RaftStatus, "progress" | "commit"> };
  readonly #byPeer = new Map<MemberId, CatchUp>();

  constructor(context: { raftStatus(): Pick<RaftStatus, "progress" | "commit"> }) {
    this.#context = context;
  }

  /**
   * Keeps the entries after `index` while `transfer` runs, and afterward unless it fails. The peer then has `startMs` to
   * acknowledge its first entry.
   */
  async during<T>(
    peer: MemberId,
    index: number,
    transfer: () => Promise<T>,
    startMs: number = STALLED_MS,
  ): Promise<T> {
    const catchUp = { index, stalledAtMs: Number.POSITIVE_INFINITY };
    this.#byPeer.set(peer, catchUp);
    try {
      const result = await transfer();
      catchUp.stalledAtMs = performance.now() + startMs;
      return result;
    } catch (error) {
      catchUp.stalledAtMs = Number.NEGATIVE_INFINITY;
      throw error;
    }
  }

  /** Returns the index from which the log must keep its entries, or infinity if no peer is catching up. */
  firstNeeded(nowMs: number): number {
    let first = Number.POSITIVE_INFINITY;
    if (this.#byPeer.size === 0) return first;
    const { progress, commit } = this.#context.raftStatus();
    for (const [id, catchUp] of this.#byPeer) {
      // Only a leader has `progress`, and only for members.
      const match = progress.find((each) => each.id === id)?.match;
      const hasCopy = catchUp.stalledAtMs !== Number.POSITIVE_INFINITY;
      if (match === undefined || nowMs > catchUp.stalledAtMs || (hasCopy && match >= commit)) {
        this.#byPeer.delete(id);
        continue;
      }
      if (hasCopy && match > catchUp.index) {
        catchUp.index = match;
        catchUp.stalledAtMs = nowMs + STALLED_MS;
      }
      first = Math.min(first, catchUp.index);
    }
    return first;
  }
}
