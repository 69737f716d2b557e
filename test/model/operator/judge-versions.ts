/**
 * Checks that running members are at most one minor version apart, and that no disk is opened by an older one without a downgrade
 * task.
 */
import { QUORATE_CLUSTER, QUORATE_TASK } from "../../../operator/kube/resources.ts";
import type { QuorateCluster, QuorateTask } from "../../../operator/api/gen/types.ts";
import { minorOf } from "../../../operator/cluster/plan/rollout/version-skew.ts";
import type { Process, World } from "./world.ts";

export class JudgeVersions {
  readonly #world: World;
  /** The last version that ran on each disk, by the claim's UID. */
  readonly #last = new Map<string, string>();
  /** Target versions of all downgrade tasks. */
  readonly #words = new Set<string>();
  /** The minor versions of those that the spec has then asked for. A change of the patch version needs no other task. */
  readonly #minorsAsked = new Set<number>();

  constructor(world: World) {
    this.#world = world;
  }

  /** Returns violations, each as a sentence. */
  look(now: number): string[] {
    const { api, processes } = this.#world;
    for (const { spec } of api.store.all(QUORATE_TASK) as unknown as QuorateTask[])
      if (spec.downgrade !== undefined) this.#words.add(spec.downgrade.version);
    for (const { spec } of api.store.all(QUORATE_CLUSTER) as unknown as QuorateCluster[])
      if (this.#words.has(spec.version)) this.#minorsAsked.add(minorOf(spec.version));
    const running = [...processes.values()].filter(
      ({ upAt, phase }) => now >= upAt && phase === "Running",
    );
    const minors = running.map(({ version }) => minorOf(version));
    const found = running.flatMap((process) => this.#step(process) ?? []);
    if (Math.max(...minors) - Math.min(...minors) > 1)
      found.push(`members run in ${running.map(({ version }) => version).join(" and ")}`);
    return found;
  }

  #step({ pod, claimUid, version }: Process): string | null {
    const before = this.#last.get(claimUid) ?? version;
    this.#last.set(claimUid, version);
    const up = minorOf(version) - minorOf(before);
    if (Math.abs(up) > 1) return `${pod} went from ${before} to ${version}`;
    return up < 0 && !this.#words.has(version) && !this.#minorsAsked.has(minorOf(version))
      ? `${pod} went from ${before} down to ${version}, and nobody said so`
      : null;
  }
}
