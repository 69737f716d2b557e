/**
 * Tells when a member has applied as much as it had before its start. Reads are held until then. Otherwise the member would
 * answer from an earlier revision, and honor permissions that it had revoked.
 *
 * The member does not know exactly how much that was, because the applied index is not synced with each write. So it waits for an
 * upper bound:
 * - After a proper shutdown, that is the saved commit index.
 * - After a crash, it is the end of the log, because a member applies only entries that are durable in its log. If the last
 *   entries are not known to be committed, the member must wait for a leader to commit or remove them.
 * - After damaged data was replaced by a peer's snapshot, the disk gives no bound, and the member waits for a linearizable read.
 */
import { NO_MEMBER } from "../../../src/raft/types.ts";
import { requestTimeoutMs } from "../../base/config/config.ts";
import type { Replica } from "../consensus/replica.ts";
import type { DiskIdentity } from "../disk-identity/disk-identity.ts";
import type { LastRun } from "../storage/last-run.ts";

/** What the member found on its disk when it started. */
interface FoundOnDisk {
  readonly lastRun: LastRun;
  readonly hardState: { readonly commit: number };
  /** Whether the member's data was damaged, and a snapshot from a peer has replaced it. */
  readonly rebuilt: boolean;
}

export type GateState = "closed" | "overdue" | "open";

interface GateContext {
  readonly replica: Replica;
  readonly diskIdentity: DiskIdentity;
}

export class RestartGate {
  readonly #context: GateContext;
  readonly #replica: Replica;
  readonly #lastRun: LastRun;
  readonly #startedAtMs: number = performance.now();
  /** An upper bound on what the member had applied before this start; null if its disk does not tell. */
  #appliedMax: number | null;
  #state: GateState = "closed";

  constructor(context: GateContext, { lastRun, hardState, rebuilt }: FoundOnDisk) {
    this.#context = context;
    this.#replica = context.replica;
    this.#lastRun = lastRun;
    // `mayBeBehind` is true after a crash.
    if (rebuilt) this.#appliedMax = null;
    else
      this.#appliedMax = lastRun.mayBeBehind ? context.replica.wal.lastIndex() : hardState.commit;
  }

  /**
   * "overdue" means that the member has not caught up in time. Diagnostic calls, such as Status and Snapshot, are then answered
   * from its current state.
   */
  get state(): GateState {
    return this.#state;
  }

  /** Whether the member may have applied the entry at `index` before this start. */
  isReplay(index: number): boolean {
    return this.#state !== "open" && index <= (this.#appliedMax ?? Infinity);
  }

  /**
   * Called after a linearizable read. Such a read waits for everything that any member had applied when it began, so what this
   * member has applied by now is enough.
   */
  onLinearized(): void {
    this.#appliedMax = this.#replica.loop.applied;
  }

  /** Called at each cycle of the Raft loop. Opens the gate once the member has caught up. */
  onCycle(): void {
    if (this.#state === "open") return;
    if (this.#hasCaughtUp()) {
      this.#state = "open";
      this.#lastRun.onCaughtUp();
    } else this.#maybeBecomeOverdue(performance.now() - this.#startedAtMs);
  }

  /** Whether the member has applied as much as before this start. */
  #hasCaughtUp(): boolean {
    const { diskIdentity } = this.#context;
    const { loop, wal } = this.#replica;
    // Only the peers know whether this is the disk that the member used last.
    if (!diskIdentity.isVerified) return false;
    // A leader may have cut uncommitted entries off the log since the start. Those were never applied, so the bound drops to the
    // new end of the log.
    return this.#appliedMax !== null && loop.applied >= Math.min(this.#appliedMax, wal.lastIndex());
  }

  #maybeBecomeOverdue(ageMs: number): void {
    const { config, logger, loop, wal } = this.#replica;
    // Without a leader and with nothing left to apply, the member cannot advance, so it becomes overdue sooner.
    const isStuck = this.#replica.leader() === NO_MEMBER && loop.applyBacklog === 0;
    if (this.#state === "overdue") return;
    const overdueAfterMs = isStuck ? config.electionMs : requestTimeoutMs(config);
    if (ageMs < overdueAfterMs) return;
    this.#state = "overdue";
    logger.warn(
      { applied: loop.applied, lastIndex: wal.lastIndex() },
      "reads and watches wait until this member has caught up with a leader; status and snapshots are available",
    );
  }
}
