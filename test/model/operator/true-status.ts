/** What the status of a cluster must say about the calls of clients, and what it must never say. */
import { findCondition } from "../../../operator/api/conditions.ts";
import type { Condition, QuorateClusterStatus } from "../../../operator/api/gen/types.ts";
import { hasTrait } from "../../../operator/api/operations.ts";
import { REMEDIES } from "../../../operator/cluster/model/remedies.ts";
import { idOf } from "./consensus.ts";
import type { Sandbox } from "./sandbox.ts";
import type { Process, World } from "./world.ts";

/** Calls may fail for this long before the status has to say so. */
const UNTOLD_MS_MAX = 30_000;

/** A cause for which calls fail or are slow. */
interface Cause {
  /** Whom it affects at this moment: pods, or the whole cluster. */
  readonly affected: (world: World) => readonly string[];
  /** Matches the message of a condition that names the cause. */
  readonly words: RegExp;
  /** That message has one of these remedies. remedies.test.ts follows each of them. */
  readonly advice: readonly string[];
  /** Whether the cluster can be Ready all the same. */
  readonly mayBeReady?: true;
  /** Whether this status is true without naming the cause, or without advice. */
  readonly isExcused: (status: QuorateClusterStatus, who: string) => boolean;
}

const CLUSTER = "the cluster";

/** The pods of running members for which `holds` is true. */
function membersWith(world: World, holds: (process: Process) => boolean): string[] {
  return [...world.processes.values()].filter(holds).flatMap(({ pod }) => {
    const lineage = world.lineageOf(pod);
    return lineage !== null && world.running(lineage).some((each) => each.pod === pod) ? [pod] : [];
  });
}

/** A modeled leader notices only at the next tick that it has lost its quorum. */
function hasQuorum(world: World): boolean {
  return [...world.lineages.values()].some((lineage) => {
    const voters = lineage.seats.filter(({ learner }) => !learner).map(({ id }) => id);
    const running = world.running(lineage).filter(({ disk }) => voters.includes(idOf(disk)));
    return lineage.leader !== null && running.length > voters.length / 2;
  });
}

function clusterIf(holds: boolean): string[] {
  return holds ? [CLUSTER] : [];
}

/** The operator learns most causes from the members. If it cannot ask them, the status must say that instead. */
function saysUnreachable({ conditions }: QuorateClusterStatus, who: string): boolean {
  if (findCondition(conditions, "Available")?.status === "False") return true;
  const degraded = findCondition(conditions, "Degraded");
  return degraded?.reason === "MembersAbsent" && degraded.message.includes(`${who}: `);
}

const CAUSES: Readonly<Record<string, Cause>> = {
  "a full disk": {
    affected: (world) => membersWith(world, (each) => world.hindrances.diskOf(each).isFull),
    words: /writes are rejected, because the disk is full/,
    advice: [REMEDIES.raiseVolumeSize()],
    isExcused: saysUnreachable,
  },
  "the quota": {
    affected: ({ alarms }) => clusterIf([...alarms].some((each) => each.startsWith("NOSPACE"))),
    words: /has reached its quota|for lack of space/,
    advice: [REMEDIES.raiseVolumeSize(), REMEDIES.raiseQuota(), REMEDIES.awaitQuota()],
    isExcused: saysUnreachable,
  },
  "a prefix limit": {
    affected: (world) =>
      clusterIf(
        membersWith(world, (each) => world.hindrances.reachedLimitsOf(each).length > 0).length > 0,
      ),
    words: /new keys are rejected/,
    advice: [REMEDIES.deletePrefixKeys()],
    mayBeReady: true,
    isExcused: saysUnreachable,
  },
  "a slow member": {
    affected: (world) => membersWith(world, (each) => world.hindrances.isImpaired(each)),
    words: /much slower than the others|For the cause, see/,
    advice: ["kubectl quorate doctor"],
    // Deleted claims are more urgent, and their members are replaced anyway.
    isExcused: (status, who) =>
      saysUnreachable(status, who) ||
      findCondition(status.conditions, "Degraded")?.reason === "ClaimsDeleted",
  },
  "an expired certificate": {
    affected: (world) =>
      clusterIf(
        [...world.processes.keys()].some((pod) => world.tls.hasExpired(pod, world.time.wall())),
      ),
    words: /new connections fail/,
    advice: [REMEDIES.renewCertificate(""), REMEDIES.resume()],
    isExcused: () => false,
  },
  "a lost quorum": {
    affected: (world) => clusterIf(!hasQuorum(world)),
    words: /the cluster has no quorum/,
    advice: [REMEDIES.bringBackMembers()],
    // The members are stopped on purpose, and Ready says for what.
    isExcused: ({ operation, clusterID, conditions }) =>
      hasTrait(operation, "startsOrStops") ||
      clusterID === undefined ||
      findCondition(conditions, "Degraded")?.status === "False",
  },
};

/**
 * Compares the status with the modeled cluster. A cause that has lasted for 30 seconds must be named with advice, and a cause
 * that is named must have existed.
 */
export class StatusJudge {
  readonly #world: World;
  /** For each cause: since when it has affected each pod, or the cluster. */
  readonly #since = new Map<string, ReadonlyMap<string, number>>();
  /** When each cause was last seen. */
  readonly #seenAt = new Map<string, number>();

  constructor(world: World) {
    this.#world = world;
  }

  /** Called regularly, and whenever the operator asks a member. */
  look(): void {
    const now = this.#world.time.now();
    for (const [name, { affected }] of Object.entries(CAUSES)) {
      const before = this.#since.get(name);
      const since = new Map(affected(this.#world).map((who) => [who, before?.get(who) ?? now]));
      this.#since.set(name, since);
      if (since.size > 0) this.#seenAt.set(name, now);
    }
  }

  /** What is wrong with the status that a reconcile has left. `readAt` is when that reconcile began. */
  judge(status: QuorateClusterStatus, readAt: number): string[] {
    this.look();
    // Without a journal, the status reports only that.
    if (status.members === undefined) return [];
    const { conditions = [] } = status;
    const dueBefore = Math.min(readAt, this.#world.time.now() - UNTOLD_MS_MAX);
    const ready = findCondition(conditions, "Ready");
    const isReady = ready?.status === "True" && ready.reason !== "Hibernating";
    return Object.entries(CAUSES).flatMap(([name, cause]) => {
      const messages = conditions
        .map(({ message }) => message)
        .filter((each) => cause.words.test(each));
      if (messages.length > 0 && (this.#seenAt.get(name) ?? -Infinity) < readAt - UNTOLD_MS_MAX)
        return [`it reports ${name} that does not exist: ${messages[0]}`];
      const lasting = [...(this.#since.get(name) ?? [])].filter(([, since]) => since < dueBefore);
      return lasting.flatMap(([who]) => {
        if (isReady && cause.mayBeReady !== true) return [`Ready despite ${name} of ${who}`];
        const isTold = messages.some(
          (message) =>
            (who === CLUSTER || message.includes(who)) &&
            cause.advice.some((each) => message.includes(each)),
        );
        return isTold || cause.isExcused(status, who)
          ? []
          : [`no condition names ${name} of ${who} with advice`];
      });
    });
  }
}

/** How the stored status contradicts itself; null if it does not. It is judged alone, so it may be older than the cluster. */
export function untruthOf({ cluster }: Pick<Sandbox, "cluster">): string | null {
  const { conditions = [], alarms = [], observedGeneration, operation } = cluster.status ?? {};
  const of = (type: string): Condition | null => findCondition(conditions, type);
  const is = (type: string): boolean => of(type)?.status === "True";
  const ready = of("Ready");
  if (is("Ready") && is("Stalled")) return "Ready although it is stalled";
  if (is("Ready") && ready?.reason !== "Hibernating") {
    if (!is("Available") || is("Degraded")) return "Ready without all members";
    if (alarms.length > 0) return `Ready despite ${alarms.join(", ")}`;
    if (operation !== undefined) return `Ready during ${operation.type}`;
    const isCurrent = ready?.observedGeneration === observedGeneration;
    if (isCurrent && of("Updated")?.status === "False") return "Ready with outdated pods";
  }
  if (is("Degraded") && of("Stalled")?.message === "no action needed")
    return "no action needed although it is degraded";
  if (is("SpaceLow") && of("Stalled")?.message === "no action needed")
    return "no action needed although space is low";
  if (
    of("Degraded")?.message === "all members are healthy" &&
    of("Available")?.reason === "NoQuorum"
  )
    return "all members are healthy without a quorum";
  for (const { message } of conditions) {
    const [text, part, all] = /(\d+) of (\d+) (?:members|voters)/.exec(message) ?? [];
    if (Number(part) > Number(all)) return `it says ${text}`;
  }
  return null;
}
