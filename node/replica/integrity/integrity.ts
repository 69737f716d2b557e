/**
 * Looks for damage while a member runs, and reacts to it. The scrub reads all of this member's data from time to time, and the
 * hash checks compare the data with that of the peers. If possible, a damaged member is rebuilt: it restarts, and replaces its
 * data with a snapshot from a peer.
 *
 * If hashes differ, the verdict is "minority" or "split" (src/base/witnesses.ts). With "minority", the other members than the
 * majority are outvoted, and raise their fence (fence.ts). With "split", it is unknown which members are wrong, and a person
 * decides. Only the checks that etcd's flags turn on also raise the alarm CORRUPT.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { AlarmType } from "../../../src/api/gen/maintenance.ts";
import { MEMBER_STATES } from "../../../src/api/member-states.ts";
import { SPLIT_REMEDY } from "../../../src/api/split-remedy.ts";
import { isReadError } from "../../../src/backend/level/errors.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { Timer } from "../../../src/base/timer.ts";
import { majority } from "../../../src/raft/quorum.ts";
import type { MemberId } from "../../../src/raft/types.ts";
import { transferLeadershipAway } from "../consensus/leadership-transfer.ts";
import { raiseAlarm } from "../consensus/raise-alarm.ts";
import type { Replica } from "../consensus/replica.ts";
import type { States } from "../consensus/states.ts";
import { RETRY_MAX_MS } from "../peer/dialer.ts";
import { systemRandom } from "../../base/runtime/random.ts";
import { keptStores } from "../storage/set-aside.ts";
import { type Attempt, ComparisonSchedule } from "./comparison-schedule.ts";
import type { Fence } from "./fence.ts";
import { canRebuild, OutvotedError, restartToRebuild } from "./damage.ts";
import { type Difference, HashCheck, type HashCheckContext } from "./hash-check.ts";
import { Scrub } from "./scrub.ts";

export interface IntegrityContext extends HashCheckContext {
  readonly fence: Fence;
  readonly states: () => States;
}

/** Each rebuild sets the outvoted store aside. Rebuilds end at this many such stores, so that the disk does not fill up. */
const KEPT_STORES_MAX = 3;
/** How long a divergent member waits before it restarts, so that the leader receives the answer to its report. */
const REPORT_GRACE_MS = 100;

export class Integrity {
  readonly #context: IntegrityContext;
  readonly #replica: Replica;
  readonly #onFatal: (error: unknown) => void;
  readonly scrub: Scrub;
  readonly checks: HashCheck;
  readonly #timers: Timer[] = [];
  readonly #schedule: ComparisonSchedule;
  /** Whether a peer has asked this process for a hash of the store in use. Until then, an agreement is about older data. */
  #hasGivenHash = false;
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
    this.#replica = context.replica;
    this.rebuilt = rebuilt;
    this.#onFatal = onFatal;
    this.scrub = new Scrub(context.replica, context.replica.config.integrity.scrubMs, (damage) =>
      this.#onScrubDamage(damage),
    );
    this.checks = new HashCheck(context, onFatal);
    this.#schedule = new ComparisonSchedule({
      intervalMs: context.replica.config.integrity.compareMs,
      random: systemRandom,
      storeBytes: () => context.replica.machine.buffer.liveBytes,
      compare: () => this.#compareQuietly(),
    });
  }

  /**
   * Compares this member's data with its peers' before it serves clients. Rejects if the member must not serve. The error's code
   * is "corruption" if the majority has other data. A member that was outvoted before its start is rebuilt here, if it may be.
   */
  async checkAtStart(): Promise<void> {
    const { fence } = this.#context;
    const { config, logger, identity } = this.#replica;
    if (fence.finding !== null && this.#mayRebuild())
      this.#rebuildSelf(fence.finding, [identity.memberId]);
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
    this.#raiseFence(reason);
    this.#rebuildSelf(reason, verdict.divergent);
    throw new OutvotedError(found, verdict.divergent);
  }

  start(): void {
    const { checkMs, compactHashCheckMs } = this.#replica.config.integrity;
    // The random number varies the delay of the first scrub.
    this.scrub.start(Math.random());
    this.#schedule.start();
    this.#every(checkMs, async () => {
      const { difference, isUnanimous } = await this.checks.newest();
      if (isUnanimous) this.#schedule.onDecided();
      return difference;
    });
    this.#every(compactHashCheckMs, () => this.checks.compactions());
  }

  stop(): void {
    this.scrub.stop();
    this.#schedule.stop();
    this.checks.stop();
    for (const timer of this.#timers) timer.cancel();
  }

  onStoreReplaced(): void {
    this.#hasGivenHash = false;
    this.#schedule.onStoreReplaced();
  }

  /** Called when a peer asks for this member's hash. */
  onHashRequest(): void {
    this.#hasGivenHash = true;
  }

  /** Called when a peer has found that all members had the same hash at `revision`, and this member's came from `copyId`. */
  onAgreed(copyId: bigint, revision: number): void {
    this.checks.onAgreed(copyId, revision);
    if (this.#hasGivenHash && copyId === this.#replica.origin.copyId) this.#schedule.onDecided();
  }

  /**
   * Called when a comparison has found that this member differs from the majority. Returns whether its store will be replaced,
   * or already was. `copyId` identifies the store that was compared, and is 0 if the peer's release does not say so.
   */
  onDivergent(reason: string, divergent: readonly MemberId[], copyId: bigint): boolean {
    const context = this.#context;
    if (copyId !== 0n && copyId !== context.replica.origin.copyId) return true;
    context.replica.logger.error(
      { reason },
      "this member's history differs from that of the majority",
    );
    this.#raiseFence(reason);
    if (!this.#mayRebuild()) return false;
    void transferLeadershipAway(context.replica, context.states()).then(() => {
      setTimeout(() => {
        this.#rebuildSelf(reason, divergent);
        // Reached only if the rebuild did not start. Stop anyway: the leader expects that, and therefore raises no alarm.
        this.#onFatal(new OutvotedError(reason, divergent));
      }, REPORT_GRACE_MS);
    }, this.#onFatal);
    return true;
  }

  #raiseFence(reason: string): void {
    const { fence } = this.#context;
    const { config } = this.#replica;
    try {
      if (config.integrity.fencesItself) fence.raise(reason);
    } catch (error) {
      this.#onFatal(error);
    }
  }

  /** Whether this member is rebuilt when it is outvoted. */
  #mayRebuild(): boolean {
    const { config, dataDir, logger } = this.#replica;
    if (!canRebuild(config)) return false;
    const kept = keptStores(dataDir);
    if (kept.length < KEPT_STORES_MAX) return true;
    logger.error(
      { kept },
      "this member was outvoted too often to be rebuilt again: replace its machine, or move the stores that it has set aside, and restart it",
    );
    return false;
  }

  /** Stops this member because of the damage that the scrub found, or logs why it keeps serving. */
  async #onScrubDamage(damage: QuorateError): Promise<void> {
    const { config, logger } = this.#replica;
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
    const { states } = this.#context;
    const { identity, links, peers } = this.#replica;
    const { voters } = this.#replica.raftStatus().membership;
    // The connected voters in a state that a quorum can rely on.
    const others = voters.filter(
      (id) =>
        id !== identity.memberId &&
        MEMBER_STATES[states().of(id)].counts &&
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
    if (this.#checking || !this.#replica.isLeader()) return;
    this.#checking = true;
    try {
      const difference = await check();
      if (difference !== null) await this.#alarmOnDifference(difference);
    } catch (error) {
      this.#warnOfFailure(error);
    } finally {
      this.#checking = false;
    }
  }

  /** Raises the alarm CORRUPT for each divergent member that is not rebuilt. */
  async #alarmOnDifference(difference: Difference): Promise<void> {
    this.#logDifference(difference);
    // It is unknown which members are wrong. As in etcd, the alarm names member 0, which stands for all.
    if (difference.verdict.kind === "split") await this.#raiseCorruptAlarm(0n as MemberId);
    for (const id of this.#divergentOf(difference))
      if ((await this.#report(id, difference)) !== "rebuilds") await this.#raiseCorruptAlarm(id);
  }

  /** The comparison that runs by default. It raises no alarm. */
  async #compareQuietly(): Promise<Attempt> {
    if (!this.#canCompare()) return "postponed";
    const { origin } = this.#replica;
    const { copyId } = origin;
    try {
      const { difference, isConfirmed } = await this.checks.newest();
      let isDecided = isConfirmed;
      if (difference !== null) {
        this.#logDifference(difference);
        isDecided = difference.verdict.kind === "minority";
        for (const id of this.#divergentOf(difference))
          if ((await this.#report(id, difference)) === "unreached") isDecided = false;
      }
      return isDecided && copyId === origin.copyId ? "decided" : "undecided";
    } catch (error) {
      this.#warnOfFailure(error);
      return "undecided";
    }
  }

  /** Whether this member has caught up and is healthy, and is connected to enough others for a majority. */
  #canCompare(): boolean {
    const { states } = this.#context;
    const { identity, links, machine } = this.#replica;
    const { own } = states();
    if (!MEMBER_STATES[own].isReady && own !== "learner" && own !== "stale") return false;
    const others = machine.members.list().filter(({ id }) => id !== identity.memberId);
    const connected = others.filter(({ id }) => links.activeSinceMs(id as MemberId) !== null);
    return others.length > 0 && 1 + connected.length >= majority(1 + others.length);
  }

  #warnOfFailure(error: unknown): void {
    if (this.checks.isStopped) return;
    const reason = QuorateError.from(error).message;
    this.#replica.logger.warn({ reason }, "could not compare the members");
  }

  #logDifference({ verdict, reason }: Difference): void {
    const { logger } = this.#replica;
    this.differences++;
    logger.error({ reason, verdict: verdict.kind }, "the members' histories differ");
    if (verdict.kind === "split")
      logger.error({ remedy: SPLIT_REMEDY }, "no majority shows which data is right");
  }

  /** Returns the outvoted members. This member comes last, because it may restart once it is told. */
  #divergentOf({ verdict }: Difference): readonly MemberId[] {
    const isSelf = (id: MemberId): number => Number(id === this.#replica.identity.memberId);
    return verdict.kind === "split"
      ? []
      : verdict.divergent.toSorted((a, b) => isSelf(a) - isSelf(b));
  }

  /** Tells a member, which may be this one, that it is outvoted. */
  async #report(id: MemberId, difference: Difference): Promise<"rebuilds" | "stays" | "unreached"> {
    const { peers, identity, logger } = this.#replica;
    const { reason, copyIds } = difference;
    const [divergent, copyId] = [this.#divergentOf(difference), copyIds.get(id) ?? 0n];
    if (id === identity.memberId)
      return this.onDivergent(reason, divergent, copyId) ? "rebuilds" : "stays";
    try {
      if (!(await peers.reportDivergence(identity, id, reason, divergent, copyId))) return "stays";
      logger.warn({ peer: id }, "divergent member is being rebuilt from its peers");
      return "rebuilds";
    } catch (error) {
      logger.warn(
        { peer: id, reason: QuorateError.from(error).message },
        "could not report to divergent member",
      );
      return "unreached";
    }
  }

  /** Restarts the process to rebuild this member from a peer that is not in `avoid`. Returns only if that is not possible. */
  #rebuildSelf(reason: string, avoid: readonly MemberId[]): void {
    const { config, logger } = this.#replica;
    // `log` says whether the log is damaged too. Different hashes concern only the store.
    restartToRebuild(config, logger, { reason, log: false, avoid });
  }

  async #raiseCorruptAlarm(memberId: MemberId): Promise<void> {
    const { machine } = this.#replica;
    const raised = machine.alarms.list(AlarmType.corrupt);
    if (raised.some((alarm) => alarm.memberId === memberId)) return;
    await raiseAlarm(this.#replica, AlarmType.corrupt, memberId);
  }
}
