/** Declares the work that Raft hands to its caller. `Raft.ready()` returns each item once. */
import type { Message } from "./message.ts";
import type { Entry, HardState, Index, MemberId, SnapshotPosition, Term } from "./types.ts";

/** State that is not stored. */
export interface SoftState {
  readonly role: "follower" | "preCandidate" | "candidate" | "leader";
  /** NO_MEMBER if unknown. */
  readonly leader: MemberId;
  readonly term: Term;
}

/** A confirmed linearizable read: serve it once `index` is applied. */
export interface ReadState {
  /** The number passed with the input `read`. */
  readonly request: number;
  readonly index: Index;
}

export interface Ready {
  /** Entries to make durable, in one batch with `hardState`. Contiguous. They replace the log from append[0].index on. */
  readonly append: readonly Entry[];
  /** Null if unchanged since the last Ready. */
  readonly hardState: HardState | null;
  /** Whether there are entries, a snapshot, or a new term or vote to make durable. A new `commit` may wait for the next batch. */
  readonly mustSync: boolean;
  /** Messages to send at once. */
  readonly send: readonly Message[];
  /**
   * Vote requests, votes and append acknowledgements. Send them once `append`, `hardState` and `snapshot` of this Ready and of
   * all Readys before it are durable. A Ready without `append` may acknowledge entries that an earlier one is still writing.
   */
  readonly sendAfterSync: readonly Message[];
  /** Entries to apply, in order. Invariant: durable here, contiguous, each handed out once. */
  readonly committed: readonly Entry[];
  readonly reads: readonly ReadState[];
  /** Reads that cannot be confirmed, because the leader is lost or has changed. Answer them with an error. */
  readonly readsLost: readonly number[];
  /** Null if unchanged. */
  readonly softState: SoftState | null;
  /** A snapshot that replaces the log: install it, then reset the log to it, before anything else in this Ready. Null if none. */
  readonly snapshot: SnapshotPosition | null;
}
