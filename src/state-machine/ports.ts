/** What the state machine needs from the member, and the events that it reports. */
import type { Command, CommandKind } from "../api/gen/command.ts";
import type { Backend } from "../backend/backend.ts";
import type { RunSoon } from "../backend/buffer.ts";
import type { Clock } from "../base/ports.ts";
import type { CompactionObserver } from "../mvcc/compaction.ts";
import type { Change, KeySpan } from "../mvcc/change.ts";
import type { Scheduler } from "../mvcc/scheduler.ts";
import type { CheckpointSource } from "../mvcc/load-checkpoint.ts";
import type { Revision } from "../mvcc/revision.ts";
import type { Origin, RequestId } from "./command.ts";
import type { Reply } from "./reply.ts";

export interface LogEntry {
  readonly index: number;
  readonly term: number;
  readonly data: Uint8Array;
}

export interface StateMachineOptions {
  readonly backend: Backend;
  readonly clock: Clock;
  /** Lets long work, such as a compaction, run in slices that share the event loop. */
  readonly scheduler: Scheduler;
  /** Delays small writes to the store, so that more can join them. Without it, they are not delayed. */
  readonly runSoon?: RunSoon;
  readonly valueCacheBytes: number;
  /** The values of --compaction-batch-limit and --compaction-sleep-interval. */
  readonly compactionBatchRevisions: number;
  readonly compactionSleepMs: number;
  readonly compactionObserver?: CompactionObserver;
  /** A checkpoint that `StateMachine.writeCheckpoint` wrote. Without one, the key index is rebuilt from all records. */
  readonly checkpoint?: CheckpointSource | null;
  /** Called when the state is damaged or cannot be stored. The process must end. */
  readonly onFatal: (error: unknown) => void;
  /** The upper 16 bits of this member's request ids. The events below name a request by its `sequence`, the lower 48 bits. */
  readonly requestPrefix: number;
}

/** The state machine calls these while it applies an entry, or right after. */
export interface StateMachineEvents {
  /** Returns whether a call on this member waits for the request. */
  isWaiting(sequence: number): boolean;
  onReply(sequence: number, reply: Reply): void;
  /**
   * Called with the changes of one revision, in order. Those of a large delete are incomplete, and `unlisted` then encloses the
   * other deleted keys. For an entry of a followed cluster, `command` is the one from its log.
   */
  onChanges(
    revision: Revision,
    changes: readonly Change[],
    command: Command,
    unlisted: KeySpan | null,
  ): void;
  /**
   * Called before an entry revokes a lease, even one that does not exist. `origin` is the user or the member that the entry comes
   * from. `request` is valid only until this returns.
   */
  onRevoking(lease: bigint, origin: Origin, request: RequestId): void;
  /** Called when a member was added, removed or changed. */
  onMembers(): void;
  /**
   * Called when a command for users, roles, or permissions has succeeded. For an entry of a followed cluster, `command` is the
   * one from its log. It is null if all users and roles were replaced by those of a followed etcd.
   */
  onAuth(command: Command | null): void;
  /**
   * Called when this cluster starts or stops following another, or when their data diverge. If the cause is the promotion of this
   * standby, the store's revision may have been raised too.
   */
  onFollowState(): void;
  /** Called after each entry with a command. For an entry of a followed cluster, `command` may be the one from its log. */
  onApplied(kind: CommandKind["kind"], succeeded: boolean, command: Command | null): void;
}
