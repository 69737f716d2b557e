/**
 * A cluster elsewhere that the modeled one follows: where a restore Job copies its data from, and what the leader reads then.
 * Each write is a revision.
 */
import { durationMs } from "../../../src/process/duration.ts";
import type { Pod } from "../../../operator/cluster/model/kube-types.ts";
import type { FollowReport } from "../../../operator/members/port.ts";
import { ConsensusError, type Lineage } from "./consensus.ts";
import { isFreeze } from "./soundness.ts";
import type { World } from "./world.ts";

const TICK_MS = 500;

export class FollowedSource {
  readonly #world: World;
  writes: readonly number[] = [];
  /** Whether it does not answer. */
  isAway = false;
  /** How many of the first writes it has forgotten. */
  compacted = 0;
  /** Whether it has taken over from the modeled cluster. */
  hasTakenOver = false;
  /** Whether it takes writes although the modeled cluster has taken over. */
  isRival = false;
  /** An address at which something else answers. */
  wrongEndpoint: string | null = null;
  /** IDs of clusters whose data differ from those of this one. */
  readonly diverged: Set<string> = new Set();
  /** The clusters that follow it, by id, and when each had everything. */
  readonly #upToDateAt = new Map<string, number | null>();
  /** The acknowledged writes that it has lost in restores. */
  readonly lost: number[] = [];
  #lastFiller = 0;

  constructor(world: World) {
    this.#world = world;
  }

  start(): void {
    const tick = (): void => {
      for (const lineage of this.#world.lineages.values()) this.#feed(lineage);
      this.#world.time.after(TICK_MS, tick);
    };
    tick();
  }

  /** Goes back to a state without the newest `lost` writes, at a revision that is higher than any before, and compacted. */
  restore(lost: number): void {
    const kept = this.writes.slice(0, Math.max(0, this.writes.length - lost));
    this.lost.push(...this.writes.slice(kept.length).filter((id) => id >= 0));
    // Writes that no client made fill the revisions.
    const bump = Array.from({ length: lost + 1 }, () => --this.#lastFiller);
    this.writes = [...kept, ...bump];
    this.compacted = this.writes.length;
  }

  /** A cluster has begun with a copy. */
  begin(clusterId: string): void {
    this.#upToDateAt.set(clusterId, null);
  }

  isFollowedBy({ clusterId }: Lineage): boolean {
    return this.#upToDateAt.has(clusterId);
  }

  /** A frozen cluster follows this one from now on, without a copy. */
  adopt({ clusterId }: Lineage): void {
    if (!this.hasTakenOver)
      throw new ConsensusError("the other cluster follows another one itself: switch to it first");
    const { alarms } = this.#world;
    for (const raised of alarms) if (isFreeze(raised)) alarms.delete(raised);
    this.begin(clusterId);
  }

  /** The standby takes writes from now on. */
  end(clusterId: string): void {
    this.#upToDateAt.delete(clusterId);
  }

  report({ clusterId, writes }: Lineage): FollowReport {
    const at = this.#upToDateAt.get(clusterId);
    const isGone = !this.isAway && writes.length < this.compacted;
    const problem = this.isAway
      ? "the followed cluster does not answer"
      : isGone
        ? `the followed cluster has compacted revision ${writes.length + 1}`
        : "";
    const doubt = this.isRival ? "the cluster feed has the same history and takes writes, too" : "";
    return {
      phase: at === undefined ? "Off" : this.diverged.has(clusterId) ? "Diverged" : "Following",
      clusterId: "feed",
      problem: at === undefined ? doubt : problem,
      revision: writes.length,
      lagMs: at == null ? null : this.#world.time.now() - at,
      hashEqualAt: null,
      needsSeed: at !== undefined && isGone,
    };
  }

  /** Linearizable reads at a standby ask this cluster. */
  assertReadable({ clusterId }: Lineage): void {
    if (this.isAway && this.#upToDateAt.has(clusterId))
      throw new ConsensusError("the followed cluster does not answer");
  }

  /** Whether this member refuses all reads, because its data are too old. */
  refusesReads(pod: Pod, lineage: Lineage): boolean {
    const max = flagOf(pod, "follow-max-staleness");
    const { phase, lagMs } = this.report(lineage);
    return max !== "" && phase === "Following" && (lagMs === null || lagMs > durationMs(max));
  }

  #feed(lineage: Lineage): void {
    if (!this.#upToDateAt.has(lineage.clusterId) || this.isAway || lineage.leader === null) return;
    const running = this.#world.running(lineage);
    const leader = running.find(
      ({ disk }) => disk.identity?.memberId.toString(16) === lineage.leader,
    );
    if (leader === undefined || flagOf(this.#world.podOf(leader.pod), "follow-endpoints") === "")
      return;
    const has = lineage.writes.length;
    if (has < this.compacted) return;
    try {
      for (const id of this.writes.slice(has)) lineage.propose({ kind: "write", id }, running);
    } catch (thrown) {
      // The quorum is gone. The next leader continues.
      if (thrown instanceof ConsensusError) return;
      throw thrown;
    }
    this.#upToDateAt.set(lineage.clusterId, this.#world.time.now());
  }
}

function flagOf(pod: Pod | null, flag: string): string {
  const { spec } = (pod ?? {}) as {
    spec?: { containers?: readonly { args?: readonly string[] }[] };
  };
  const arg = spec?.containers?.[0]?.args?.find((each) => each.startsWith(`--${flag}=`));
  return arg?.slice(flag.length + 3) ?? "";
}
