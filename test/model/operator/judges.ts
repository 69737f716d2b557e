/**
 * Checks the invariants of operator/DESIGN.md against the modeled cluster's real state, not against what the operator observed.
 * Each violation is a sentence.
 */
import type { BootFile } from "../../../src/api/boot.ts";
import type { QuorateClusterStatus } from "../../../operator/api/gen/types.ts";
import type { RaisedAlarm } from "../../../operator/members/port.ts";
import type { Wait } from "../../../operator/cluster/model/action.ts";
import type { Journal } from "../../../operator/cluster/model/journal.ts";
import { isReady, isTerminating } from "../../../operator/cluster/model/kube-types.ts";
import { quorumOf } from "../../../operator/cluster/model/cluster-view.ts";
import { type Lineage, type Seat, emptyDisk, idOf } from "./consensus.ts";
import { Copies } from "./judge-copies.ts";
import { evictablePods, harmOfEviction } from "./judge-evictions.ts";
import { keptWrites, writesLostWith, wronglyOutvoted } from "./judge-writes.ts";
import { Holds } from "./holds.ts";
import { JudgeVersions } from "./judge-versions.ts";
import { isCondemned, refusesWrites } from "./soundness.ts";
import { parted } from "./reach.ts";
import { isAt } from "./spoken.ts";
import { StatusJudge } from "./true-status.ts";
import type { World } from "./world.ts";
import { Withdrawals } from "./withdrawals.ts";

/** Entries by which a healthy member may lag behind the leader. */
const LAG_MAX = 1_000;
/** Share of the quota above which NOSPACE would be raised again at once. */
const FULL = 0.9;

/** The removal or restart of a voter. */
interface Loss {
  readonly what: string;
  readonly lineage: Lineage;
  readonly seat: Seat;
  /** Voters that the removal takes away: 1, or 0 if only the pod restarts. */
  readonly gone: number;
  readonly since: number;
}

export class Judges {
  readonly breaches: string[] = [];
  readonly #world: World;
  /** When each member was last seen healthy, by ID. */
  readonly #wellAt = new Map<string, number>();
  /** When each member last seemed healthy, by ID. That includes a member whose history differs, unless an alarm names it. */
  readonly #seemedWellAt = new Map<string, number>();
  /** Nonces of bootstrap tickets, by recovery epoch (`incarnation`). */
  readonly #seeds = new Map<number, Set<string>>();
  /** When the operator fenced each member for a user. */
  readonly #fencedAt = new Map<string, number>();
  /** Since when the database of each pod has been full. */
  #fullSince: ReadonlyMap<string, number> = new Map();
  /** When each pod was last evicted. */
  readonly #evictedAt = new Map<string, number>();
  /** When the last reconcile began that removed a voter, and so had found nothing wrong with the budget. */
  #informedAt = -1;
  acknowledged: readonly number[] = [];
  /** The user has deleted the cluster and its data. */
  isGivenUp = false;
  /** If members do not compare themselves, nobody can know that one is wrong, so it counts for a quorum until it is fenced. */
  doMembersCompare = true;

  readonly #holds: Holds;
  readonly #copies: Copies;
  readonly withdrawals: Withdrawals;
  readonly #versions: JudgeVersions;
  readonly status: StatusJudge;

  constructor(world: World) {
    this.#world = world;
    this.#holds = new Holds(world);
    this.#copies = new Copies(world);
    this.withdrawals = new Withdrawals(world);
    this.#versions = new JudgeVersions(world);
    this.status = new StatusJudge(world);
  }

  /** Called whenever a member may have become healthy or unhealthy. */
  look(): void {
    const now = this.#world.time.now();
    this.#holds.look(now);
    this.#copies.look(now);
    this.#lookAtSpace(now);
    this.status.look();
    for (const pod of this.withdrawals.look(now)) this.breach("build", pod);
    for (const what of this.#versions.look(now)) this.breachOnce("versions", what);
    for (const refusal of this.#world.tls.strangers((pod) => this.#serves(pod)))
      this.breachOnce("TLS", refusal);
    for (const lineage of this.#world.lineages.values()) {
      for (const what of parted(this.#world, lineage)) this.breachOnce("transport", what);
      const learners = lineage.seats.filter(({ learner }) => learner);
      if (learners.length > 1) this.breach("operator-1", `${learners.length} learners at one time`);
      for (const { disk } of this.#world.running(lineage)) {
        if (lineage.leader === null || disk.index + LAG_MAX < lineage.entries.length) continue;
        const id = idOf(disk);
        const isSound = !this.#world.odd.has(id);
        if (isSound || !this.doMembersCompare) this.#wellAt.set(id, now);
        if (isSound || !isCondemned(this.#world, id)) this.#seemedWellAt.set(id, now);
      }
    }
  }

  /** Proposes a write to each cluster that follows no other, and records it if it is acknowledged. */
  write(id: number): void {
    if (refusesWrites(this.#world)) return;
    for (const lineage of this.#world.lineages.values()) {
      if (this.#world.source.isFollowedBy(lineage)) continue;
      try {
        lineage.propose({ kind: "write", id }, this.#world.running(lineage));
        this.acknowledged = [...this.acknowledged, id];
      } catch {
        // Without a quorum the write is not acknowledged.
      }
    }
  }

  /** The user went back to a state with only these writes, by a restore or a quorum recovery. */
  goBack(writes: readonly number[]): void {
    const had = new Set(this.acknowledged);
    this.acknowledged = writes.filter((id) => had.has(id));
  }

  /** A new cluster with the same name may bootstrap again. `onBootFiles` still checks that the disks are empty. */
  startAnew(): void {
    this.#seeds.clear();
  }

  /** Called just before a Job writes to this pod's disk. */
  onRestore(pod: string): void {
    if (this.#world.processes.size > 0)
      this.breach("operator-5", `a restore wrote on the disk of ${pod} while members run`);
    const before = keptWrites(this.#world);
    const atStake = this.#world.source.lost.filter((id) => before.has(id));
    if (atStake.length === 0) return;
    this.#world.time.after(0, () => {
      const after = keptWrites(this.#world);
      const lost = atStake.filter((id) => !after.has(id));
      if (lost.length > 0)
        this.breach("only copy", `${lost.length} acknowledged writes went with the data of ${pod}`);
    });
  }

  /** `since` is when the reconcile began. Members that were healthy at any time after it count as healthy. */
  onRemove(lineage: Lineage, id: string, since: number): void {
    this.look();
    const seat = lineage.seats.find((each) => each.id === id);
    if (seat === undefined || seat.learner) return;
    this.#informedAt = since;
    const isWell = this.#isWellNow(lineage, seat.name);
    const held = isWell ? this.#holds.ofRemoval(seat, since) : null;
    if (held !== null) this.breach("operator-9", `${seat.name} was removed while ${held}`);
    const lost = this.#copies.ofRemoval(lineage, seat, since);
    if (lost !== null) this.breach("operator-13", `${seat.name} was removed ${lost}`);
    this.#mayLose("operator-2", {
      what: `the removal of ${seat.name}`,
      lineage,
      seat,
      gone: 1,
      since,
    });
  }

  /** Called when the operator writes its journal: fencing a member that was not outvoted must leave a quorum. */
  onJournal(journal: Journal, since: number): void {
    const { boot } = journal;
    this.look();
    for (const id of wronglyOutvoted(this.#world, journal))
      this.breachOnce("operator-16", `copies of wrong data have outvoted member ${id}`);
    for (const pod of this.#fencedAt.keys())
      if (boot[pod]?.fencedByUser !== true) this.#fencedAt.delete(pod);
    for (const [pod, { fencedByUser }] of Object.entries(boot)) {
      if (fencedByUser !== true || this.#fencedAt.has(pod)) continue;
      this.#fencedAt.set(pod, this.#world.time.now());
      const lineage = this.#world.lineageOf(pod);
      const seat = this.#seatOf(pod);
      if (lineage === null || seat === undefined) continue;
      // Wrong data must not be served or copied, even if a member of the majority has failed since the vote.
      const isOutvoted = journal.comparison?.mismatch?.outvoted.includes(seat.id) === true;
      if (isOutvoted && this.#world.odd.has(seat.id)) continue;
      this.#mayLose("fence", { what: `the fence of ${pod}`, lineage, seat, gone: 0, since });
    }
  }

  /** Called when the operator deletes a pod. Deleting an unhealthy member's pod is always allowed. */
  onDeletePod(pod: string, since: number): void {
    this.look();
    const lineage = this.#world.lineageOf(pod);
    const seat = this.#seatOf(pod);
    if (seat !== undefined && (this.#fencedAt.get(pod) ?? Number.POSITIVE_INFINITY) < since)
      this.breach("fence", `the pod ${pod} was deleted although a user has fenced it`);
    if (
      seat?.learner === false &&
      lineage?.isGivenUp === false &&
      this.#copies.wasDeleted(pod, since)
    )
      this.breach(
        "operator-13",
        `the pod of the voter ${pod} was deleted, and its claim went with it`,
      );
    if (lineage === null || seat === undefined || seat.learner || !this.#isWellNow(lineage, pod))
      return;
    if (lineage.isGivenUp) return;
    const held = this.#holds.ofRoll(seat, since);
    if (held !== null) this.breach("operator-9", `the pod ${pod} was deleted while ${held}`);
    if (votersOf(lineage).length > 1)
      this.#mayLose("operator-9", {
        what: `the deletion of the pod ${pod}`,
        lineage,
        seat,
        gone: 0,
        since,
      });
  }

  /** Returns the pods that a drain could evict now, and checks that the cluster could afford each of them. */
  lookAtBudget(): readonly string[] {
    this.#copies.look(this.#world.time.now());
    // Nothing protects a deleted claim before the operator has seen it.
    const isUnseen = (pod: string): boolean =>
      this.#copies.wasDeleted(pod, Infinity) && !this.#copies.wasDeleted(pod, this.#informedAt);
    const pods = evictablePods(this.#world).filter((pod) => !isUnseen(pod));
    for (const pod of pods) {
      const harm = harmOfEviction(this.#world, pod);
      if (harm !== null) this.breachOnce("operator-14", harm);
    }
    return pods;
  }

  /** Called before a pod is evicted. */
  onEvict(pod: string): void {
    const live = this.#world.podOf(pod);
    if (live !== null && isReady(live)) this.#evictedAt.set(pod, this.#world.time.now());
  }

  /** operator-12: its process may still run on a machine that nothing reaches, so it must have no vote. */
  onForcedDeletion(pod: string): void {
    for (const lineage of this.#world.lineages.values()) {
      const isMember = lineage.seats.some(({ url, learner }) => !learner && isAt(url, pod));
      if (isMember && !lineage.isGivenUp && this.#world.running(lineage).length > 0)
        this.breach("operator-12", `the deletion of the pod ${pod} was forced`);
    }
  }

  /** A member does not serve while it is defragmented. */
  onDefragment(pod: string, since: number): void {
    this.look();
    const lineage = this.#world.lineageOf(pod);
    const seat = this.#seatOf(pod);
    // With two voters, defragmentation always interrupts the quorum.
    if (lineage === null || seat === undefined || votersOf(lineage).length < 3) return;
    this.#mayLose("operator-9", {
      what: `the defragmentation of ${pod}`,
      lineage,
      seat,
      gone: 0,
      since,
    });
  }

  /** A call to a member cannot be fenced, so a paused operator may disarm an alarm that was raised after its reconcile began. */
  onDisarm({ alarm }: RaisedAlarm, since: number): void {
    if (alarm !== "NOSPACE") return;
    this.look();
    // The process of a removed member may still run.
    for (const [pod, fullSince] of this.#fullSince)
      if (fullSince <= since && this.#seatOf(pod) !== undefined)
        this.breach("space", `NOSPACE was ended while the database of ${pod} is full`);
  }

  #seatOf(pod: string): Seat | undefined {
    return this.#world.lineageOf(pod)?.seats.find(({ url }) => isAt(url, pod));
  }

  #lookAtSpace(now: number): void {
    const { processes, disks, sizes, percentBytes } = this.#world;
    const full = [...processes.values()].filter(({ claimUid, quotaBytes }) => {
      const percent = sizes.get(idOf(disks.get(claimUid) ?? emptyDisk())) ?? 1;
      return percent * percentBytes >= quotaBytes * FULL;
    });
    this.#fullSince = new Map(full.map(({ pod }) => [pod, this.#fullSince.get(pod) ?? now]));
  }

  #mayLose(rule: string, { what, lineage, seat, gone, since }: Loss): void {
    const voters = votersOf(lineage);
    const others = voters.filter(({ id }) => id !== seat.id);
    // Removing a voter that differs, or is down and has no sound data, costs no copy. So one that differs still counts.
    const isDown =
      (this.#seemedWellAt.get(seat.id) ?? -1) < since && !this.#runs(lineage, seat.name);
    const costsNothing =
      gone > 0 && (isDown || this.#world.odd.has(seat.id)) && !this.#hasSoundData(seat);
    const wellAt = costsNothing ? this.#seemedWellAt : this.#wellAt;
    const well = others.filter(({ id }) => (wellAt.get(id) ?? -1) >= since);
    const needed = quorumOf(voters.length - gone);
    if (well.length < needed) {
      const left = `${well.length} of ${voters.length} voters`;
      this.breach(rule, `${what} left ${left}, ${needed} are needed`);
      return;
    }
    // Unlike a fault, an eviction during the reconcile is the operator's to prevent.
    const evicted = well.filter(({ name }) => (this.#evictedAt.get(name) ?? -1) >= since);
    const absent = evicted.filter(({ name }) => {
      const pod = this.#world.podOf(name);
      return pod === null || isTerminating(pod) || !isReady(pod);
    });
    if (well.length - absent.length < needed)
      this.breach("operator-14", `${what} and an eviction together took the quorum`);
  }

  #hasSoundData({ id }: Seat): boolean {
    const { disks, odd } = this.#world;
    return !odd.has(id) && [...disks.values()].some((disk) => idOf(disk) === id && !disk.isDamaged);
  }

  #isWellNow(lineage: Lineage, pod: string): boolean {
    return lineage.leader !== null && this.#runs(lineage, pod);
  }

  #runs(lineage: Lineage, pod: string): boolean {
    return this.#world.running(lineage).some((each) => each.pod === pod);
  }

  /** operator-5: a member keeps its disk, unless a user gave up the cluster that it belongs to, running learners included. */
  onDeleteClaim(claim: string, uid: string | undefined): void {
    const pod = claim.slice("data-".length);
    const lost = this.isGivenUp ? [] : writesLostWith(this.#world, uid ?? "", this.acknowledged);
    if (lost.length > 0)
      this.breach("only copy", `${lost.length} acknowledged writes went with the claim ${claim}`);
    const disk = uid === undefined ? undefined : this.#world.disks.get(uid);
    for (const lineage of this.#world.lineages.values()) {
      if (lineage.isGivenUp) continue;
      const seat = lineage.seats.find(({ url }) => isAt(url, pod));
      if (seat === undefined || this.#world.running(lineage).length === 0) continue;
      if (disk === undefined || disk.identity === null || idOf(disk) === seat.id)
        this.breach(
          "operator-5",
          `the claim ${claim} was deleted while member ${seat.id} lives there`,
        );
    }
  }

  /** operator-6: one bootstrap ticket in an incarnation, and only while every disk is empty. */
  onBootFiles(files: readonly BootFile[]): void {
    for (const { ticket } of files) {
      if (ticket?.mode !== "bootstrap") continue;
      const known = this.#seeds.get(ticket.incarnation) ?? new Set();
      if (known.has(ticket.nonce)) continue;
      known.add(ticket.nonce);
      this.#seeds.set(ticket.incarnation, known);
      if (known.size > 1)
        this.breach("operator-6", `a second bootstrap ticket in incarnation ${ticket.incarnation}`);
      // An adopted journal repeats a ticket that was not revoked yet. The disk that this ticket has started ignores it.
      const full = [...this.#world.disks.values()].filter(
        ({ identity }) => identity !== null && identity.usedNonce !== ticket.nonce,
      );
      if (full.length > 0) this.breach("operator-6", "a bootstrap ticket while a disk holds data");
    }
  }

  /** Called with the status that a reconcile has written, or has found to be up to date. */
  onStatus(status: QuorateClusterStatus, since: number): void {
    for (const what of this.status.judge(status, since)) this.breachOnce("status", what);
  }

  /** operator-10: each wait has a reason and an explanation. */
  onWait({ reason, message }: Wait): void {
    if (!/^[A-Z][A-Za-z]+$/.test(reason) || message.length < 10)
      this.breach("operator-10", `a wait that says nothing: ${reason} ${message}`);
  }

  /** Final check: exactly one cluster serves, and its log has every acknowledged write. */
  sum(): void {
    const serving = [...this.#world.lineages.values()].filter(
      (lineage) => lineage.leader !== null && this.#world.running(lineage).length > 0,
    );
    if (serving.length !== 1) this.breach("one cluster", `${serving.length} clusters serve`);
    const [lineage] = serving;
    if (lineage === undefined) return;
    const lost = this.acknowledged.filter((id) => !lineage.has(id));
    if (lost.length > 0)
      this.breach(
        "no loss",
        `${lost.length} of ${this.acknowledged.length} acknowledged writes are gone`,
      );
  }

  /** A member that waits for its ticket has no connections yet. */
  #serves(pod: string): boolean {
    return this.#world.processes.get(pod)?.phase === "Running";
  }

  breachOnce(rule: string, what: string): void {
    if (!this.breaches.includes(`${rule}: ${what}`)) this.breach(rule, what);
  }

  breach(rule: string, what: string): void {
    this.breaches.push(`${rule}: ${what}`);
  }
}

function votersOf({ seats }: Lineage): readonly Seat[] {
  return seats.filter(({ learner }) => !learner);
}
