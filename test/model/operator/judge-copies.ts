/** operator-13: which copies of the data are safe, and whether the operator may take one away. */
import type { QuorateCluster } from "../../../operator/api/gen/types.ts";
import { isReady, isTerminating } from "../../../operator/cluster/model/kube-types.ts";
import {
  PERSISTENT_VOLUME_CLAIM,
  QUORATE_CLUSTER,
  STATEFUL_SET,
} from "../../../operator/kube/resources.ts";
import type { StatefulSet } from "../../../operator/cluster/model/kube-types.ts";
import { type Lineage, type Seat, idOf } from "./consensus.ts";
import { isMuted } from "./soundness.ts";
import { NAMESPACE, type World } from "./world.ts";

/** How long ago the operator may have accepted a number of replicas that the spec no longer has. */
const ACCEPTED_MS = 30 * 60_000;

export class Copies {
  readonly #world: World;
  /** Since when the claim of a pod is being deleted. */
  readonly #deletedAt = new Map<string, number>();
  /** Since when a member has served without a break, by ID. */
  readonly #servesSince = new Map<string, number>();
  /** When the spec last asked for each number of replicas. */
  readonly #askedAt = new Map<number, number>();

  constructor(world: World) {
    this.#world = world;
  }

  look(now: number): void {
    const world = this.#world;
    const ref = { namespace: NAMESPACE, name: world.cluster };
    const cluster = world.api.store.get(QUORATE_CLUSTER, ref) as unknown as QuorateCluster | null;
    if (cluster?.spec.replicas !== undefined && cluster.spec.replicas > 0)
      this.#askedAt.set(cluster.spec.replicas, now);
    const deleted = world.api.store.all(PERSISTENT_VOLUME_CLAIM).filter(isTerminating);
    track(
      this.#deletedAt,
      deleted.map(({ metadata }) => metadata.name.slice("data-".length)),
      now,
    );
    const serving = [...world.lineages.values()]
      .flatMap((lineage) => (lineage.leader === null ? [] : world.running(lineage)))
      .filter(({ pod: name, disk }) => {
        const pod = world.podOf(name);
        const isSound = !world.odd.has(idOf(disk)) && !isMuted(world, idOf(disk));
        return isSound && pod !== null && isReady(pod) && !isTerminating(pod);
      });
    track(
      this.#servesSince,
      serving.map(({ disk }) => idOf(disk)),
      now,
    );
  }

  /** Whether the claim of this pod was being deleted before the reconcile began. */
  wasDeleted(pod: string, since: number): boolean {
    return (this.#deletedAt.get(pod) ?? since) < since;
  }

  /** What forbids the removal of this voter; null if nothing. */
  ofRemoval({ seats }: Lineage, seat: Seat, since: number): string | null {
    if ((this.#servesSince.get(seat.id) ?? since) >= since) return null;
    const voters = seats.filter(({ learner }) => !learner);
    const unsafe = voters.find(
      ({ name }) => this.wasDeleted(name, since) && this.#world.processes.has(name),
    );
    if (unsafe !== undefined && !this.#deletedAt.has(seat.name))
      return `with a safe copy, while the claim of ${unsafe.name} was being deleted`;
    return voters.length < this.#wanted(since)
      ? `while it served, and only ${voters.length} members voted`
      : null;
  }

  /** The fewest members that the operator may be working toward. */
  #wanted(since: number): number {
    const { api, cluster } = this.#world;
    const set = api.store.get(STATEFUL_SET, { namespace: NAMESPACE, name: cluster });
    const asked = [...this.#askedAt].filter(([, at]) => at > since - ACCEPTED_MS);
    const pods = (set as unknown as StatefulSet | null)?.spec.replicas ?? 0;
    return Math.min(pods, ...asked.map(([replicas]) => replicas));
  }
}

/** Keeps the time at which each of the present keys appeared. */
function track(times: Map<string, number>, present: readonly string[], now: number): void {
  for (const key of times.keys()) if (!present.includes(key)) times.delete(key);
  for (const key of present) if (!times.has(key)) times.set(key, now);
}
