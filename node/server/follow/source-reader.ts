/**
 * Keeps a standby or a read replica up to date with its source, which is the cluster that it follows. Only the leader reads the
 * source, and it proposes the changes to this cluster's log. Every member applies them together with their position in the
 * source, so the next leader can continue from that position.
 *
 * A reading lasts for as long as this member leads and the cluster follows. It opens one connection to the source at a time, and
 * another one after each failure.
 *
 * Following ends with a switch or a promotion. A switch first freezes the source, with an alarm that stops its writes, so that no
 * write is lost. A promotion does not need the source. A rival freeze is one that another cluster has set in order to take over
 * from the same source.
 */
import { toError } from "../../../src/api/api-errors.ts";
import { setTimeout as sleep } from "node:timers/promises";
import type { EventCauses } from "../../../src/api/event-kinds.ts";
import { FOLLOW_ERRORS } from "../../../src/api/follow-errors.ts";
import { describeRivalFreeze } from "../../../src/api/freeze-alarm.ts";
import { FollowState, type StoredFollow } from "../../../src/api/gen/command.ts";
import {
  followPromoteResponse,
  type FollowPromoteResponse,
  followStatusResponse,
  type FollowStatusResponse,
  type FollowSwitchResponse,
} from "../../../src/api/gen/follow.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import type { Comparison } from "./compare-hashes.ts";
import type { Connection } from "./connection.ts";
import type { StandbyContext } from "./context.ts";
import { SourceGoneError } from "./source.ts";
import { Staleness } from "./staleness.ts";

const RETRY_MS = 1_000;
/** The pause between attempts if the source no longer has the changes that this cluster needs. Only an administrator can help. */
const RETRY_GONE_MS = 10_000;
/** A switch waits at most this long for the connection to the source. */
const CONNECT_MS_MAX = 5_000;
const CONNECTION_POLL_MS = 50;
/**
 * A linearizable read waits at most this long for the source. Other members pass such reads to the leader and wait five seconds,
 * so this limit must be shorter.
 */
const CATCH_UP_MS_MAX = 4_000;
/** A status waits at most this long for the newest data. */
const STATUS_MS_MAX = 500;
/** A longer lag is reported as "behind". The alert on quorate_follow_lag_seconds has the same threshold. */
const BEHIND_MS = 60_000;

/** Every member has one, but only the leader's can answer requests. The RPC handlers add the `header` field to its responses. */
export class SourceReader {
  readonly #context: StandbyContext;
  readonly #replica: Replica;
  /** Aborts the reading; null while this member does not read the source. */
  #readingController: AbortController | null = null;
  /** Resolves once the most recently started reading has stopped. */
  #readingStopped: Promise<void> = Promise.resolve();
  #connection: Connection | null = null;
  /** The source's revision, as the last closed connection knew it. */
  #lastSourceRevision = 0;
  /** Measures `lagMs`, from the positions that the source has reported during the current reading. */
  #staleness = new Staleness();
  /** Why the source cannot be read; null if it can. */
  #failure: Error | null = null;
  /** The ID of the rival freeze that a connection has last reported; null if it has reported none. */
  #reportedRivalFreeze: bigint | null = null;
  /** The result of the latest comparison of the data of both clusters. */
  #comparison: Comparison | null = null;
  /** The switch in progress, if any. */
  #switching: Promise<FollowSwitchResponse> | null = null;
  /**
   * When the data of both clusters was last found equal; null if this leader has not found it equal, or has since found a
   * difference.
   */
  lastEqualComparison: { readonly revision: number; readonly unixMs: number } | null = null;
  /** Counts how often reading the source has failed. */
  failureCount = 0;

  constructor(context: StandbyContext) {
    this.#context = context;
    this.#replica = context.replica;
  }

  /** Logs a change in how this cluster follows, and starts or stops the reading. Called when an entry has made such a change. */
  onChange({ clusterId, state, reason }: Readonly<StoredFollow>): void {
    const { logger } = this.#replica;
    const source = clusterId.toString(16);
    if (state === FollowState.diverged)
      logger.error({ source, reason }, "data no longer matches the followed cluster");
    else if (state === FollowState.off)
      logger.info({ source }, "stopped following; now accepting writes");
    this.update();
  }

  /**
   * Starts or stops the reading, so that only the leader of a following cluster reads. Called when this member may have gained
   * or lost leadership, and when the cluster's `FollowState` may have changed.
   */
  update(): void {
    const { state, freezeId } = this.#replica.machine.following.record;
    // A cluster has diverged if the source has sent something that does not fit its data. Such a cluster reads no more. It still
    // connects once, to clear the freeze that its last switch may have left.
    const mayHaveFrozen = state === FollowState.diverged && freezeId !== 0n;
    const isNeeded = this.#replica.isLeader() && (state === FollowState.following || mayHaveFrozen);
    if (!isNeeded) this.stop();
    else if (this.#readingController === null) this.#startReading();
  }

  /** Forgets what the previous reading has found out, and starts a new one as soon as the previous one has stopped. */
  #startReading(): void {
    this.#readingController = new AbortController();
    this.#staleness = new Staleness();
    this.#lastSourceRevision = 0;
    this.#failure = null;
    this.#reportedRivalFreeze = null;
    this.#comparison = null;
    this.lastEqualComparison = null;
    const { signal } = this.#readingController;
    this.#readingStopped = this.#readingStopped.then(() => this.#follow(signal));
  }

  stop(): void {
    this.#readingController?.abort();
    this.#readingController = null;
  }

  /** How old this cluster's data is, in milliseconds; null if that is unknown, and on members that do not lead. */
  get lagMs(): number | null {
    if (this.#readingController === null) return null;
    const { followsEtcd, record } = this.#replica.machine.following;
    const appliedPosition = followsEtcd ? this.#replica.machine.store.revision : record.index;
    const asOfMs = this.#staleness.asOfMs(appliedPosition);
    return Number.isFinite(asOfMs) ? performance.now() - asOfMs : null;
  }

  /** The newest revision of the source that is known; 0 if none is. */
  get sourceRevision(): number {
    const reported = this.#connection?.source.revision ?? this.#lastSourceRevision;
    // This cluster has the source's revisions, and may have applied newer ones since the source has reported its own.
    return reported === 0 ? 0 : Math.max(reported, this.#replica.machine.store.revision);
  }

  /**
   * The cause of the problem that `status` reports, or "behind" for a long lag. "outrun" means that the source no longer has the
   * changes that this cluster needs. Null if all is well, or if this member does not lead.
   */
  get trouble(): EventCauses["following"] | null {
    const { state } = this.#replica.machine.following.record;
    if (state === FollowState.off || !this.#replica.isLeader()) return null;
    if (state === FollowState.diverged) return "diverged";
    if (this.#failure instanceof SourceGoneError) return "outrun";
    if (this.#isSourceReplaced()) return "replaced";
    if (this.#failure !== null) return "unreadable";
    if (this.#comparison?.kind === "different") return "differs";
    return (this.lagMs ?? Infinity) > BEHIND_MS ? "behind" : null;
  }

  /**
   * Reports how the following goes. A `lagMs` of -1 means unknown. `needsSeed` means that this cluster must be created again from
   * a snapshot of the source.
   */
  async status(): Promise<FollowStatusResponse> {
    const follow = this.#replica.machine.following.record;
    if (follow.state === FollowState.off) return followStatusResponse({ follow, lagMs: -1 });
    // This call is made only because it asks the source for its position, which refreshes `lagMs` and `sourceRevision`. An error
    // can be ignored here, because `#failure` reports it.
    await this.#connection?.isUpToDate(STATUS_MS_MAX).catch(() => false);
    return followStatusResponse({
      follow,
      problem: this.#describeProblem(),
      sourceRevision: this.sourceRevision,
      lagMs: Math.round(this.lagMs ?? -1),
      hashEqualUnixMs: this.lastEqualComparison?.unixMs ?? 0,
      hashEqualRevision: this.lastEqualComparison?.revision ?? 0,
      needsSeed: follow.state === FollowState.diverged || this.#failure instanceof SourceGoneError,
    });
  }

  /** Makes this cluster take writes instead of the followed one. The switch is given up if it takes longer than `maxFreezeMs`. */
  async switch(maxFreezeMs: number): Promise<FollowSwitchResponse> {
    this.#assertMayTakeOver();
    const connection = await this.#waitForConnection();
    const { switchOver } = await import("./switch.ts");
    // Check again, because another switch may have started, or the following may have ended, during the waits.
    this.#assertMayTakeOver();
    this.#switching = switchOver(this.#replica, connection, this.lastEqualComparison, maxFreezeMs);
    try {
      return await this.#switching;
    } finally {
      this.#switching = null;
    }
  }

  /** Makes this cluster take writes without asking the followed one. */
  async promote(): Promise<FollowPromoteResponse> {
    this.#assertMayTakeOver();
    const { sourceRevision } = this;
    // The age of the data has two upper bounds, and the smaller one is used. `lagMs` covers only the time in which this member
    // has led. Every member measures `freshness.ageMs` through its leader, so that also covers the time under an earlier leader.
    const ages = [this.lagMs, this.#context.freshness.ageMs].filter((ageMs) => ageMs !== null);
    const asOfUnixMs = ages.length === 0 ? 0 : Math.floor(Date.now() - Math.min(...ages));
    const { promote } = await import("./promote.ts");
    const outcome = await promote(this.#context, this.#connection, this.#isSourceReplaced());
    return followPromoteResponse({ ...outcome, asOfUnixMs, sourceRevision });
  }

  /** Resolves once everything is applied here that the followed cluster had acknowledged before the call. */
  async catchUp(): Promise<void> {
    const { isActive, record } = this.#replica.machine.following;
    if (!isActive) return;
    if (record.state === FollowState.diverged) throw toError(FOLLOW_ERRORS.diverged);
    const limit = AbortSignal.timeout(CATCH_UP_MS_MAX);
    // The connection waits until this cluster has caught up, and then returns whether the source is free of rival freezes. The
    // answer is null if there is no connection, or if the call has failed or timed out.
    const answer = (await this.#connection?.catchUp(limit).catch(() => null)) ?? null;
    const hasCaughtUp = answer === true;
    const isFrozenByRival = answer === false;
    // A cluster that has just taken over no longer needs the source.
    if (hasCaughtUp || !this.#replica.machine.following.isActive) return;
    const isReplaced = isFrozenByRival || this.#isSourceReplaced();
    throw toError(isReplaced ? FOLLOW_ERRORS.sourceFrozen : FOLLOW_ERRORS.unreachable);
  }

  /**
   * Whether another cluster is known to have taken over from the source; needs no connection. That is so if another cluster has
   * frozen the source. It is also so if the source is a standby now, because a source follows only its own successor.
   */
  #isSourceReplaced(): boolean {
    const isStandbyNow = this.#failure?.message === FOLLOW_ERRORS.logOfStandby.text;
    return this.#rivalFreeze !== null || isStandbyNow;
  }

  /** The ID of another cluster's freeze of the source, as found by asking the source or in its log; null if none is known. */
  get #rivalFreeze(): bigint | null {
    return this.#reportedRivalFreeze ?? this.#replica.machine.following.rivalFreezeId;
  }

  /** Reverses the roles after a switch: makes this cluster, the former primary, follow the one that has taken over from it. */
  async begin(): Promise<void> {
    const { beginFollowing } = await import("./begin.ts");
    await beginFollowing(this.#context);
  }

  /** Returns the connection, and waits briefly for it, because a new leader has to open it first. Rejects if there is none. */
  async #waitForConnection(): Promise<Connection> {
    const end = performance.now() + CONNECT_MS_MAX;
    while (this.#connection === null && performance.now() < end) await sleep(CONNECTION_POLL_MS);
    if (this.#connection !== null) return this.#connection;
    const reason = this.#describeProblem() || "try again";
    throw new QuorateError(
      "failedPrecondition",
      `quorate: the followed cluster cannot be read now: ${reason}`,
    );
  }

  /** Throws unless a switch or a promotion may start: this cluster must follow another one, and no switch may be running. */
  #assertMayTakeOver(): void {
    if (!this.#replica.machine.following.isActive) throw toError(FOLLOW_ERRORS.notFollowing);
    if (this.#switching !== null) throw toError(FOLLOW_ERRORS.switching);
  }

  /** Opens one connection after the other until the signal is aborted. */
  async #follow(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        // Wait until a running switch has completed or given up. Opening a connection clears any freeze that this cluster has
        // left on the source, and would also clear the one that the switch still needs.
        await this.#switching?.catch(() => {});
        await this.#read(signal);
      } catch (thrown) {
        if (signal.aborted) return;
        this.#onFailure(thrown);
      }
      const retryMs = this.#failure instanceof SourceGoneError ? RETRY_GONE_MS : RETRY_MS;
      await sleep(retryMs, null, { signal }).catch(() => {});
    }
  }

  /** Opens one connection, and reads the source until that connection fails or the signal is aborted. */
  async #read(signal: AbortSignal): Promise<void> {
    // Imported here, because it loads the gRPC client, which members of clusters that follow nothing do not need.
    const { Connection } = await import("./connection.ts");
    const connection = await Connection.open(
      {
        context: this.#replica,
        staleness: this.#staleness,
        onReading: () => this.#onReading(),
        onCompared: (comparison) => this.#onCompared(comparison),
        onFreeze: (id) => {
          this.#reportedRivalFreeze = id;
        },
      },
      signal,
    );
    if (this.#replica.machine.following.record.state === FollowState.diverged) {
      // The connection was needed only to clear an abandoned freeze, which `Connection.open` has done.
      connection.client.close();
      if (!signal.aborted) this.stop();
      return;
    }
    this.#connection = connection;
    try {
      await connection.run(signal);
    } finally {
      this.#lastSourceRevision = connection.source.revision;
      this.#connection = null;
    }
  }

  #onReading(): void {
    this.#failure = null;
    const { revision } = this.#replica.machine.store;
    this.#replica.logger.info({ revision }, "connected to the followed cluster");
  }

  #onFailure(thrown: unknown): void {
    const error = thrown instanceof Error ? thrown : QuorateError.from(thrown);
    this.failureCount++;
    if (error.message !== this.#failure?.message)
      this.#replica.logger.warn({ reason: error.message }, "cannot read the followed cluster");
    this.#failure = error;
  }

  #onCompared(comparison: Comparison): void {
    const { logger } = this.#replica;
    this.#comparison = comparison;
    if (comparison.kind === "equal") {
      this.lastEqualComparison = { revision: comparison.revision, unixMs: Date.now() };
      logger.info({ revision: comparison.revision }, "data matches the followed cluster");
    } else if (comparison.kind === "different") {
      this.lastEqualComparison = null;
      logger.error({ reason: comparison.reason }, "data differs from the followed cluster");
    } else {
      logger.info(
        { reason: comparison.reason },
        "cannot compare data with the followed cluster now",
      );
    }
  }

  /** Returns the most important reason why following does not work, or "" if there is none. */
  #describeProblem(): string {
    const { state, reason } = this.#replica.machine.following.record;
    if (state === FollowState.diverged) return reason;
    if (this.#failure !== null) return this.#failure.message;
    if (this.#comparison?.kind === "different") return this.#comparison.reason;
    return this.#rivalFreeze === null ? "" : describeRivalFreeze(this.#rivalFreeze);
  }
}
