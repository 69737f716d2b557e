/**
 * What a leader knows about a follower's log.
 *
 *            rejected, unreachable
 *          +------------------------+
 *          v                        |
 *      +-------+   accepted    +-----------+
 *      | probe | ------------> | replicate |
 *      +-------+               +-----------+
 *        |   ^                    |     ^
 *        |   | snapshot sent,     |     | accepted, and the leader's
 *        |   | or failed          |     | log has the next entry
 *        v   |                    v     |
 *      +------------------------------------+
 *      |              snapshot              |
 *      +------------------------------------+
 *
 * - probe: one append is sent for each round trip, until it is known where the logs agree.
 * - replicate: appends are pipelined. The window (`inflights`) limits how many may be unacknowledged.
 * - snapshot: no appends are sent, because the follower needs entries that the log no longer has.
 */
import { assert } from "../base/assert.ts";
import { Inflights } from "./inflights.ts";
import { NO_INDEX, plus } from "./types.ts";
import type { Index, MemberId } from "./types.ts";

export type ProgressState = "probe" | "replicate" | "snapshot";

export class Progress {
  readonly id: MemberId;
  /** Appends in flight; empty unless replicating. */
  readonly inflights: Inflights;
  isLearner: boolean;
  state: ProgressState = "probe";
  /** Last index known to match and to be durable at the follower. Invariant: match < next. */
  match: Index = NO_INDEX;
  /** Next index to send. While probing, next - 1 is the index being tested. Invariant: next <= the leader's last index + 1. */
  next: Index;
  /** Highest commit index sent to the follower. Lowered when that message may be lost. */
  sentCommit: Index = NO_INDEX;
  /** Index of the snapshot being sent; 0 if none. */
  pendingSnapshot: Index = NO_INDEX;
  /** Nothing more is sent until a reply arrives: a probe is in flight, or the window is full. */
  waiting = false;
  /** While probing: an append was sent to test `next - 1`. */
  hasProbed = false;
  /** An append must be sent even if it is empty: as a probe, or to test a full window. */
  appendDue = false;
  /** Heard from since the last quorum check. */
  recentlyActive: boolean;
  /** The newest batch of linearizable reads that the follower has confirmed in this term, by echoing its number (`context`). */
  readAck = 0;
  /** A heartbeat must be sent with the next Ready. */
  heartbeatDue = false;
  /** The tick in which the last append or heartbeat was sent. */
  sentTick = 0;
  /** Heard from in this heartbeat interval. */
  hasReplied = false;

  constructor(id: MemberId, next: Index, options: ProgressOptions) {
    this.id = id;
    this.next = next;
    this.isLearner = options.isLearner;
    this.recentlyActive = options.recentlyActive;
    this.inflights = new Inflights(options.inflightMessagesMax, options.inflightBytesMax);
  }

  get paused(): boolean {
    return this.state === "snapshot" || this.waiting;
  }

  becomeProbe(): void {
    // After a snapshot, its index is the best guess.
    const guess =
      this.state === "snapshot" ? Math.max(this.match, this.pendingSnapshot) : this.match;
    this.#enter("probe");
    this.next = plus(guess as Index, 1);
    this.#lowerSentCommit();
  }

  becomeReplicate(): void {
    this.#enter("replicate");
    this.next = plus(this.match, 1);
  }

  becomeSnapshot(index: Index): void {
    this.#enter("snapshot");
    this.pendingSnapshot = index;
    this.next = plus(index, 1);
    this.sentCommit = index;
  }

  /** Called after an append of `count` entries was sent. */
  sent(count: number, bytes: number): void {
    assert(this.state !== "snapshot", "nothing is appended while a snapshot is being sent");
    if (this.state === "probe") {
      this.waiting = true;
      this.hasProbed = true;
      return;
    }
    if (count > 0) {
      this.next = plus(this.next, count);
      this.inflights.add(plus(this.next, -1), bytes);
    }
    this.waiting = this.inflights.full;
  }

  /** Called when the follower acknowledged `index`. Returns whether that is new. */
  maybeMatch(index: Index): boolean {
    if (index <= this.match) return false;
    this.match = index;
    if (this.next <= index) this.next = plus(index, 1);
    this.waiting = false;
    return true;
  }

  /**
   * Moves `next` back, because the follower rejected the append that follows the index `rejected`, and suggested that the logs
   * may agree at `hint`. Returns false and changes nothing if the rejection is outdated:
   * - While replicating, if the follower has since acknowledged `rejected`.
   * - While probing, if `rejected` is not the index being tested.
   */
  maybeBackOff(rejected: Index, hint: Index): boolean {
    if (this.state === "replicate") {
      if (rejected <= this.match) return false;
      this.next = plus(this.match, 1);
      this.#lowerSentCommit();
      return true;
    }
    if (this.next - 1 !== rejected) return false;
    // The next probe tests `hint`, but an index below `rejected` in any case, and never one below `match`.
    this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1) as Index;
    this.#lowerSentCommit();
    this.waiting = false;
    this.hasProbed = false;
    return true;
  }

  /**
   * Whether sending `commit` could advance the follower's commit index. A follower commits only entries that it was sent, which
   * end at `next - 1`.
   */
  wantsCommit(commit: Index): boolean {
    return commit > this.sentCommit && this.sentCommit < this.next - 1;
  }

  #enter(state: ProgressState): void {
    this.state = state;
    this.waiting = false;
    this.hasProbed = false;
    this.pendingSnapshot = NO_INDEX;
    this.inflights.clear();
  }

  /** Lowers `sentCommit` after `next` has moved back, so that the commit index is sent again with the repeated entries. */
  #lowerSentCommit(): void {
    this.sentCommit = Math.min(this.sentCommit, this.next - 1) as Index;
  }
}

export interface ProgressOptions {
  readonly isLearner: boolean;
  readonly recentlyActive: boolean;
  readonly inflightMessagesMax: number;
  readonly inflightBytesMax: number;
}
