/** The words of Raft (Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm", 2014). */
import type { Brand } from "../base/brand.ts";

/** Number of an election, counted from 1. 0 before the first election. */
export type Term = Brand<number, "Term">;
/** A position in the log; the first entry has index 1, 0 means none. */
export type Index = Brand<number, "Index">;
export function plus(index: Index, by: number): Index {
  return (index + by) as Index;
}

/** A member's identity: opaque, 64 bits, never reused. 0n means none. */
export type MemberId = Brand<bigint, "MemberId">;

export const NO_TERM = 0 as Term;
export const NO_INDEX = 0 as Index;
export const NO_MEMBER = 0n as MemberId;

/** What an entry's data means to Raft. Wire and disk values: never renumber. */
export const EntryKind = { normal: 0, membership: 1 } as const;
export type EntryKind = (typeof EntryKind)[keyof typeof EntryKind];

/**
 * One entry of the replicated log. Always created by `makeEntry`, so that all entries have the same shape in V8. `data` must not
 * change.
 */
export interface Entry {
  readonly term: Term;
  readonly index: Index;
  readonly kind: EntryKind;
  /** Opaque to Raft. Empty in the first entry of a leader's term. */
  readonly data: Uint8Array;
}

export function makeEntry(term: Term, index: Index, kind: EntryKind, data: Uint8Array): Entry {
  return { term, index, kind, data };
}

/** What must be on disk before a vote or an acknowledgement is sent. Invariant: commit <= last index of the log. */
export interface HardState {
  readonly term: Term;
  /** Candidate that this member voted for in `term`; NO_MEMBER if none. */
  readonly vote: MemberId;
  readonly commit: Index;
}

/** The members of the cluster. Invariant: a member is a voter or a learner, never both; voters is empty only before bootstrap. */
export interface Membership {
  readonly voters: readonly MemberId[];
  /** Receive the log, but count for no quorum. */
  readonly learners: readonly MemberId[];
}

/** Identifies an entry: no two entries of the cluster share index and term. */
export interface EntryId {
  readonly index: Index;
  readonly term: Term;
}

/** The position of a snapshot in the log: the snapshot contains the effects of all entries up to `index`. */
export interface SnapshotPosition {
  readonly index: Index;
  readonly term: Term;
  /** The members as of `index`. */
  readonly membership: Membership;
}
