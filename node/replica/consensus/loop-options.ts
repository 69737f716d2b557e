/**
 * Declares what the Raft loop (`raft-loop.ts`) needs from the rest of the member. The loop runs in cycles. Each cycle passes what
 * has arrived to Raft, and then persists, sends, and applies what Raft returns.
 */
import type { Clock, Logger } from "../../../src/base/ports.ts";
import type { Contradiction } from "../../../src/raft/contradiction.ts";
import type { Message } from "../../../src/raft/message.ts";
import type { Raft } from "../../../src/raft/raft.ts";
import type { SoftState } from "../../../src/raft/ready.ts";
import type {
  Entry,
  HardState,
  Index,
  MemberId,
  SnapshotPosition,
  Term,
} from "../../../src/raft/types.ts";
import type { MemberStats } from "../../base/stats/stats.ts";

export interface LoopLog {
  append(entries: readonly Entry[], hardState: HardState | null, onDurable: () => void): void;
  /** Calls back once everything appended so far is durable, or at once if it already is. Does not cause a write. */
  afterAppends(onDurable: () => void): void;
  /** Restarts the log after a received snapshot, whose last entry has this index and term. */
  reset(index: Index, term: Term, hardState: HardState, onDurable: () => void): void;
}

export interface LoopStateMachine {
  /** Applies an entry. Returns false if only a part of the entry was applied; `resume` then continues it. */
  apply(entry: Entry): boolean;
  /** Applies the next part of that entry. Returns false if more of it is left. */
  resume(): boolean;
  /** Reads ahead from the disk what `resume` needs, so that `resume` does not block. Returns null if there is nothing to read. */
  load(): Promise<void> | null;
  /** The members as of the last applied entry. */
  membership(): { readonly voters: readonly bigint[]; readonly learners: readonly bigint[] };
}

export interface LoopEvents {
  send(messages: readonly Message[]): void;
  onSoftState(next: SoftState, before: SoftState): void;
  /** Called when Raft has dropped a message of `peer`, because the message contradicts what this member knows. */
  onContradiction(peer: MemberId, contradiction: Contradiction): void;
  /** A received snapshot replaces the store. From now on `machine` returns the new state machine. */
  installSnapshot(position: SnapshotPosition): void;
  /** Called at the end of each cycle of the loop, so that what the cycle has queued can be written to the sockets. */
  endOfCycle(appliedIndex: Index): void;
}

export interface LoopOptions {
  readonly raft: Raft;
  readonly log: LoopLog;
  /** Called at each use, since a received snapshot replaces the state machine. */
  readonly machine: () => LoopStateMachine;
  readonly events: LoopEvents;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Schedules a cycle. It runs after all ready sockets have been read or, with `atOnce`, right after the current callback. */
  readonly soon: (cycle: () => void, atOnce: boolean) => void;
  /** Ends the process. */
  readonly onFatal: (error: unknown) => void;
  /** The index of the last applied entry when the loop starts. */
  readonly applied: Index;
  readonly hardState: HardState;
  readonly proposalBudgetBytes: number;
  /** Returns what the store has left to write, as a share of its limit. Clients' proposals wait from 1 on. */
  readonly storeFill: () => number;
  /** Limit for a proposal or a read: etcd's 5 s plus two election timeouts. */
  readonly requestTimeoutMs: number;
  /** An apply that takes longer is counted and logged (`--warning-apply-duration`). */
  readonly warnApplyMs: number;
  readonly stats: MemberStats;
}
