/** Checks that after a failed rollout no further pod is created with the bad version. */
import type { Condition, QuorateCluster } from "../../../operator/api/gen/types.ts";
import { POD, QUORATE_CLUSTER } from "../../../operator/kube/resources.ts";
import type { Pod } from "../../../operator/cluster/model/kube-types.ts";
import { versionOf } from "./pod-status.ts";
import type { World } from "./world.ts";

/** Time in which even an operator that was killed or paused rolls the template back. */
const WITHDRAWN_MS = 90_000;

export class Withdrawals {
  readonly #world: World;
  /** All members have been ready and up to date once. Before that, there is no template to go back to. */
  wasWhole = false;
  /** UIDs of all pods seen so far. */
  readonly #pods = new Set<string>();
  /** The spec with the failed rollout, and when the failure was reported; null if none has failed. */
  #failed: { readonly asked: string; readonly since: number } | null = null;

  constructor(world: World) {
    this.#world = world;
  }

  /** Returns each new pod that has a bad version, as a sentence. */
  look(now: number): string[] {
    const { api } = this.#world;
    const [cluster] = api.store.all(QUORATE_CLUSTER) as unknown as QuorateCluster[];
    const { conditions } = cluster?.status ?? {};
    this.wasWhole ||=
      ["Ready", "Updated"].every((type) => isTold(conditions, type, "True")) &&
      isTold(conditions, "Reconciling", "False");
    const asked = this.wasWhole ? askedOf(cluster) : null;
    if (asked !== this.#failed?.asked) this.#failed = asked === null ? null : { asked, since: now };
    const isPast = this.#failed !== null && now - this.#failed.since >= WITHDRAWN_MS;
    return (api.store.all(POD) as Pod[]).flatMap((pod) => {
      const { name, uid = "" } = pod.metadata;
      const isNew = !this.#pods.has(uid);
      this.#pods.add(uid);
      if (!isNew || !isPast || !isBad(this.#world, pod)) return [];
      return [`${name} came back in ${versionOf(pod)}, whose roll has failed`];
    });
  }
}

/** Whether the pod's version does not start, or its peers reject it. */
export function isBad({ broken, refused }: World, pod: Pod): boolean {
  const version = versionOf(pod);
  return broken.has(version) || refused.has(version);
}

/** The spec and annotations with a failed rollout; null if none has failed or the cluster is paused. */
function askedOf(cluster: QuorateCluster | undefined): string | null {
  const { status, spec, metadata } = cluster ?? {};
  const stalled = status?.conditions?.find(({ type }) => type === "Stalled");
  if (stalled?.reason !== "RollFailed" || spec?.paused === true) return null;
  return JSON.stringify([spec, metadata?.annotations]);
}

function isTold(
  conditions: readonly Condition[] | undefined,
  wanted: string,
  as: Condition["status"],
): boolean {
  return conditions?.some(({ type, status }) => type === wanted && status === as) === true;
}
