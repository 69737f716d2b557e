/**
 * Looks for damage while a member runs, and reacts to it. The scrub reads all of this member's data from time to time, and the
 * hash checks compare the data with that of the peers. If possible, a damaged member is rebuilt: it restarts, and replaces its
 * data with a snapshot from a peer.
 *
 * If hashes differ, the verdict is "minority" or "split" (src/base/witnesses.ts). With "minority", the other members than the
 * majority are divergent. With "split", it is unknown which members are wrong, and a person decides.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { AlarmType } from "../../src/api/gen/maintenance.ts";
import { MEMBER_STATES } from "../../src/api/member-states.ts";
import { SPLIT_REMEDY } from "../../src/api/split-remedy.ts";
import { isReadError } from "../../src/backend/level/errors.ts";
import { QuorateError } from "../../src/base/errors.ts";
import { Timer } from "../../src/base/timer.ts";
import { majority } from "../../src/raft/quorum.ts";
import type { MemberId } from "../../src/raft/types.ts";
import { transferLeadershipAway } from "../consensus/leadership-transfer.ts";
import type { MemberLogger } from "../runtime/logger.ts";
import { raiseAlarm } from "../consensus/raise-alarm.ts";
import { RETRY_MAX_MS } from "../peer/dialer.ts";
import type { Links } from "../peer/links.ts";
import { canRebuild, OutvotedError, restartToRebuild } from "./damage.ts";
import { type Difference, HashCheck, type HashCheckContext } from "./hash-check.ts";
import { Scrub, type ScrubContext } from "./scrub.ts";

export interface IntegrityContext extends HashCheckContext, ScrubContext {
  readonly links: Links;
  readonly logger: MemberLogger;
}

/** After this many rebuilds, a member that differs again gets the alarm CORRUPT instead. */
const REBUILDS_MAX = 3;
/** How long a divergent member waits before it restarts, so that the leader receives the answer to its report. */
const REPORT_GRACE_MS = 100;

export class Integrity {
  readonly #context: IntegrityContext;
  readonly #onFatal: (error: unknown) => void;
  readonly scrub: Scrub;
  readonly checks: HashCheck;
  readonly #timers: Timer[] = [];
  /** How often this member, as the leader, has had each peer rebuilt. */
  readonly #rebuildCounts = new Map<MemberId, number>();
  #checking = false;
  /**
   * Whether this member may be about to stop because of damage. It then rejects the peer call `Describe`, so that another damaged
   * member does not rely on it for the quorum (see `#decideToLeave`).
   */
  isLeaving = false;
  /** Comparisons that found a difference. */
  differences = 0;
  /** Whether this process has rebuilt the member when it started. */
  readonly rebuilt: boolean;

  /** `onFatal` is called if this member's data is damaged. The process must then end or restart. */
  constructor(context: IntegrityContext, rebuilt: boolean, onFatal: (error: unknown) => void) {
    this.#context = context;
    this.rebuilt = rebuilt;
    this.#onFatal = onFatal;
    this.scrub = new Scrub(context, context.config.integrity.scrubMs, (damage) =>
      this.#onScrubDamage(damage),
    );
    this.checks = new HashCheck(context, onFatal);
  }

  /**
   * Compares this member's data with its peers' before it serves clients. Rejects if the member must not serve. The error's code
   * is "corruption" if the majority has other data.
   */
  async checkAtStart(): Promise<void> {
    const { config, logger, identity } = this.#context;
    if (!config.integrity.initialCheck) return;
    let difference = await this.checks.atStart();
    if (difference !== null) {
      // The difference may come from a peer whose log has other entries, as with a wrong disk. That is not damage, and the
      // comparison leaves such a peer out once its handshake has revealed it. So wait until each peer has connected, and compare
      // again.
      await sleep(2 * RETRY_MAX_MS);
      difference = await this.checks.atStart();
    }
    if (difference === null) {
      logger.info({}, "compared data with the other members: no difference");
      return;
    }
    const { verdict, reason } = difference;
    const mayBeWrong = verdict.kind === "split" || verdict.divergent.includes(identity.memberId);
    logger.error({ reason, verdict: verdict.kind }, "the members' histories differ");
    if (!mayBeWrong) return;
    const found = `${reason}: found data inconsistency with peers`;
    if (verdict.kind === "split") {
      // The code is not "corruption", which would have this member rebuilt although it may be the one with the right data.
      throw new QuorateError(
        "failedPrecondition",
        `${found}, and no majority shows which data is right: keep the data directory, and start the other members, or start without InitialCorruptCheck. ${SPLIT_REMEDY}`,
      );
    }
    this.#rebuildSelf(difference);
    throw new OutvotedError(found, verdict.divergent);
  }

  start(): void {
    const { checkMs, compactHashCheckMs } = this.#context.config.integrity;
    // The random number varies the delay of the first scrub.
    this.scrub.start(Math.random());
    this.#every(checkMs, () => this.checks.newest());
    this.#every(compactHashCheckMs, () => this.checks.compactions());
  }

  stop(): void {
    this.scrub.stop();
    for (const timer of this.#timers) timer.cancel();
  }

  /**
   * Called when another member has found that this one differs from the majority. Returns whether this member will be
   * rebuilt. It then stops serving within a moment.
   */
  onDivergent(reason: string, divergent: readonly MemberId[]): boolean {
    const context = this.#context;
    context.logger.error({ reason }, "this member's history differs from that of the majority");
    if (!canRebuild(context.config)) return false;
    const verdict = { kind: "minority", divergent } as const;
    void transferLeadershipAway(context).then(() => {
      setTimeout(() => {
        this.#rebuildSelf({ verdict, reason });
        // Reached only if the rebuild did not start. Stop anyway: the leader expects that, and therefore raises no alarm.
        this.#onFatal(new OutvotedError(reason, divergent));
      }, REPORT_GRACE_MS);
    }, this.#onFatal);
    return true;
  }

  /** Stops this member because of the damage that the scrub found, or logs why it keeps serving. */
  async #onScrubDamage(damage: QuorateError): Promise<void> {
    const { config, logger } = this.#context;
    let stops: boolean;
    if (isReadError(damage)) {
      // An unreadable sector: stop only if the member will be rebuilt, and the cluster can do without it.
      stops = canRebuild(config) && (await this.#decideToLeave());
    } else if (damage.code === "corruption") {
      // Wrong data in the store must not be served.
      stops = true;
    } else {
      // A damaged old log file: the member can still serve, but might not start again. Stop if the cluster can do without it.
      stops = await this.#decideToLeave();
    }
    if (stops) return this.#onFatal(damage);
    logger.error(
      { reason: damage.message },
      "damaged, but still serving: this member cannot be rebuilt now and may not start again, so back up the cluster before you stop it",
    );
  }

  /**
   * Decides whether this member can stop without costing the cluster its quorum. If it resolves true, the caller must stop the
   * member.
   *
   * Two damaged members must not both stop because each relies on the other. So each sets `isLeaving` before it asks its peers
   * whether they stay. If two ask at the same time, at least one of them sees that the other is leaving.
   */
  async #decideToLeave(): Promise<boolean> {
    const { identity, links, peers, states } = this.#context;
    const { voters } = this.#context.raftStatus().membership;
    // The connected voters in a state that a quorum can rely on.
    const others = voters.filter(
      (id) =>
        id !== identity.memberId &&
        MEMBER_STATES[states.of(id)].counts &&
        links.activeSinceMs(id) !== null,
    );
    this.isLeaving = true;
    const answers = await Promise.allSettled(others.map((id) => peers.describe(id)));
    // A peer that is leaving rejects the call.
    const staying = answers.filter(({ status }) => status === "fulfilled");
    this.isLeaving = staying.length >= majority(voters.length);
    return this.isLeaving;
  }

  /** Runs `check` periodically. An interval of 0 turns the check off. */
  #every(milliseconds: number, check: () => Promise<Difference | null>): void {
    if (milliseconds === 0) return;
    const timer: Timer = new Timer(milliseconds, () => {
      timer.restart(milliseconds);
      void this.#check(check);
    }).unref();
    this.#timers.push(timer);
  }

  /** Runs `check` and acts on a difference, but only on the leader, which compares on behalf of all members. */
  async #check(check: () => Promise<Difference | null>): Promise<void> {
    if (this.#checking || !this.#context.isLeader()) return;
    this.#checking = true;
    try {
      const difference = await check();
      if (difference !== null) await this.#actOnDifference(difference);
    } catch (error) {
      const reason = QuorateError.from(error).message;
      this.#context.logger.warn({ reason }, "could not compare the members");
    } finally {
      this.#checking = false;
    }
  }

  /**
   * Starts a rebuild of each divergent member, this member last. Raises the alarm CORRUPT for a member that cannot be rebuilt.
   */
  async #actOnDifference(difference: Difference): Promise<void> {
    const { logger, identity } = this.#context;
    const { verdict, reason } = difference;
    this.differences++;
    logger.error({ reason, verdict: verdict.kind }, "the members' histories differ");
    if (verdict.kind === "split") {
      logger.error({ remedy: SPLIT_REMEDY }, "no majority shows which data is right");
      // It is unknown which members are wrong. As in etcd, the alarm names member 0, which stands for all.
      await this.#raiseCorruptAlarm(0n as MemberId);
      return;
    }
    for (const id of verdict.divergent) {
      if (id === identity.memberId) continue;
      if (!(await this.#reportDivergence(id, difference))) await this.#raiseCorruptAlarm(id);
    }
    if (!verdict.divergent.includes(identity.memberId)) return;
    if (canRebuild(this.#context.config)) {
      await transferLeadershipAway(this.#context);
      this.#rebuildSelf(difference);
    }
    // Reached only if the rebuild did not start, because a rebuild replaces the process.
    await this.#raiseCorruptAlarm(identity.memberId);
  }

  /** Reports to the member that it differs. Resolves true if the member will be rebuilt. */
  async #reportDivergence(id: MemberId, { verdict, reason }: Difference): Promise<boolean> {
    const { peers, identity, logger } = this.#context;
    const rebuildCount = (this.#rebuildCounts.get(id) ?? 0) + 1;
    if (verdict.kind !== "minority" || rebuildCount > REBUILDS_MAX) return false;
    try {
      const willRebuild = await peers.reportDivergence(identity, id, reason, verdict.divergent);
      if (!willRebuild) return false;
      this.#rebuildCounts.set(id, rebuildCount);
      logger.warn({ peer: id }, "divergent member is being rebuilt from its peers");
      return true;
    } catch (error) {
      logger.warn(
        { peer: id, reason: QuorateError.from(error).message },
        "could not report to divergent member",
      );
      return false;
    }
  }

  /** Restarts the process to rebuild this member from a peer that is not divergent. Returns only if that is not possible. */
  #rebuildSelf({ verdict, reason }: Difference): void {
    const { config, logger } = this.#context;
    const avoid = verdict.kind === "minority" ? verdict.divergent : [];
    // `log` says whether the log is damaged too. Different hashes concern only the store.
    restartToRebuild(config, logger, { reason, log: false, avoid });
  }

  async #raiseCorruptAlarm(memberId: MemberId): Promise<void> {
    const { machine } = this.#context;
    const raised = machine.alarms.list(AlarmType.corrupt);
    if (raised.some((alarm) => alarm.memberId === memberId)) return;
    await raiseAlarm(this.#context, AlarmType.corrupt, memberId);
  }
}
