/**
 * Tracks the peers that receive a snapshot from this member, and then the entries after it. A leader's log keeps those entries as
 * long as the peer makes progress, within the log's allowance. Otherwise a peer would need one snapshot after another, for as
 * long as clients write.
 */
import type { MemberId } from "../../../src/raft/types.ts";
import type { Replica } from "./replica.ts";

interface CatchUp {
  /** The peer has, or will have, everything up to this entry. */
  index: number;
  /** When the peer counts as stalled. Infinity during the transfer, which has a deadline of its own. */
  stalledAtMs: number;
  /** True from the start of the transfer until it fails, or until the peer acknowledges an entry after the snapshot. */
  isCopying: boolean;
  readonly abort: AbortController;
  readonly beganWithRoom: boolean;
}

/** A peer that acknowledges no further entry for this long has stalled. */
const STALLED_MS = 30_000;
/** A transfer is given up when only this much more can be written before the disk counts as full. */
const ROOM_BYTES = 64 * 1024 * 1024;
const NO_ROOM =
  "gave up a snapshot, because the disk has no room for the writes that arrive during the transfer: enlarge the disk, or write less";

export class CatchUps {
  readonly #replica: Replica;
  readonly #byPeer = new Map<MemberId, CatchUp>();

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  /** Whether a peer is receiving or opening a snapshot, and so cannot take entries yet. */
  get isCopying(): boolean {
    return this.#byPeer.values().some(({ isCopying }) => isCopying);
  }

  /**
   * Keeps the entries after `index` while `transfer` runs, which must end when its signal says so. The peer then has `startMs` to
   * acknowledge its first entry. A failed transfer also leaves it some time, because only the last reply may have been lost.
   */
  async during<T>(
    peer: MemberId,
    index: number,
    transfer: (givenUp: AbortSignal) => Promise<T>,
    startMs: number = STALLED_MS,
  ): Promise<T> {
    const abort = new AbortController();
    const beganWithRoom = this.#hasRoom();
    const catchUp = { index, stalledAtMs: Infinity, isCopying: true, abort, beganWithRoom };
    this.#byPeer.set(peer, catchUp);
    try {
      const result = await transfer(abort.signal);
      catchUp.stalledAtMs = performance.now() + startMs;
      return result;
    } catch (error) {
      catchUp.isCopying = false;
      catchUp.stalledAtMs = abort.signal.aborted ? -Infinity : performance.now() + STALLED_MS;
      throw error;
    }
  }

  /** Returns the index from which the log must keep its entries, or infinity if no peer is catching up. */
  firstNeeded(nowMs: number): number {
    let first = Number.POSITIVE_INFINITY;
    for (const [peer, catchUp] of this.#byPeer) {
      const match = this.#matchOf(peer);
      if (catchUp.stalledAtMs !== Infinity) {
        const isNeeded = match !== undefined && match < this.#replica.raftStatus().commit;
        if (!isNeeded || nowMs > catchUp.stalledAtMs) {
          this.#byPeer.delete(peer);
          continue;
        }
        if (match > catchUp.index) {
          catchUp.index = match;
          catchUp.stalledAtMs = nowMs + STALLED_MS;
          catchUp.isCopying = false;
        }
      }
      if (match !== undefined) first = Math.min(first, catchUp.index);
    }
    return first;
  }

  /**
   * Gives up a transfer after which the peer would need another snapshot, because the log begins with `firstIndex`. Also gives
   * up one that may be filling the disk, since it keeps the store's deleted files. One that began without room goes on, because a
   * new member may be the way to a larger disk.
   */
  maybeGiveUp(firstIndex: number): void {
    for (const [peer, { index, stalledAtMs, abort, beganWithRoom }] of this.#byPeer) {
      if (stalledAtMs !== Infinity || abort.signal.aborted) continue;
      const isLogGone = index + 1 < firstIndex && this.#matchOf(peer) !== undefined;
      if (!isLogGone && (!beganWithRoom || this.#hasRoom())) continue;
      this.#replica.logger.warn({ peer, index }, NO_ROOM);
      abort.abort();
    }
  }

  /** Only a leader knows how far a peer is, and only if the peer is a member. */
  #matchOf(peer: MemberId): number | undefined {
    return this.#replica.raftStatus().progress.find(({ id }) => id === peer)?.match;
  }

  #hasRoom(): boolean {
    return this.#replica.dataDir.space.fits(ROOM_BYTES);
  }
}
