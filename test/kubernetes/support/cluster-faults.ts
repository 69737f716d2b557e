/** Random faults of a cluster of three that the operator runs, one after the other. */
import { setTimeout as sleep } from "node:timers/promises";
import { NODE, PERSISTENT_VOLUME_CLAIM, POD } from "../../../operator/kube/resources.ts";
import { KubeError } from "../../../operator/kube/api.ts";
import type { Prng } from "../../../src/base/prng.ts";
import { api } from "./api.ts";
import type { ClusterUnderTest } from "./cluster.ts";
import { harm } from "./nodes.ts";
import { OPERATOR_NAMESPACE, operatorPods } from "./operator.ts";

const PAUSE_MS = 3_000;
const LASTS_MS = 5_000;
const READY_MS_MAX = 300_000;
const AT_ONCE = { gracePeriodSeconds: 0 };

export class ClusterFaults {
  readonly counts: Map<string, number> = new Map();
  readonly #cluster: ClusterUnderTest;
  readonly #random: Prng;
  #rollouts = 0;

  constructor(cluster: ClusterUnderTest, random: Prng) {
    this.#cluster = cluster;
    this.#random = random;
  }

  /** Causes faults for so long. Each has ended when the next one begins, but the cluster may not have recovered from it. */
  async run(milliseconds: number): Promise<void> {
    const until = performance.now() + milliseconds;
    const kinds = Object.entries(this.#kinds());
    while (performance.now() < until) {
      const [name, cause] = kinds[this.#random.between(0, kinds.length)] ?? ["", () => undefined];
      this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
      await cause();
      await this.#wait(PAUSE_MS);
    }
  }

  #kinds(): Readonly<Record<string, () => unknown>> {
    const cluster = this.#cluster;
    const any = (): number => this.#random.between(0, 3);
    const kill = async (ordinal: number, options = AT_ONCE): Promise<unknown> =>
      await api.delete(POD, cluster.pod(ordinal), options);
    const harmNode = async (verb: "kill" | "cut", undo: "up" | "join"): Promise<void> => {
      const node = `node${any() + 1}`;
      await harm(verb, node);
      await this.#wait(LASTS_MS);
      await harm(undo, node);
    };
    return {
      "pod killed": () => kill(any()),
      "pod deleted": () => kill(any(), { gracePeriodSeconds: 30 }),
      "all pods killed": () => Promise.all([0, 1, 2].map((ordinal) => kill(ordinal))),
      "node killed": () => harmNode("kill", "up"),
      "node cut off": () => harmNode("cut", "join"),
      "node drained": () => this.#drain(`node${any() + 1}`),
      "settings rolled out": () => {
        const annotations = { "example.test/roll": String(++this.#rollouts) };
        return cluster.patch({ podTemplate: { metadata: { annotations } } });
      },
      "operator killed": async () => {
        for (const { metadata } of await operatorPods()) {
          const ref = { namespace: OPERATOR_NAMESPACE, name: metadata.name };
          await api.delete(POD, ref, AT_ONCE);
        }
      },
      "volume lost": async () => {
        // The other members must have everything: a cluster survives the loss of one disk, not of two.
        await cluster.ready(READY_MS_MAX);
        const ordinal = any();
        await api.delete(PERSISTENT_VOLUME_CLAIM, cluster.claim(ordinal));
        await kill(ordinal);
      },
    };
  }

  /** Evicts the cluster's pods from the node, as far as the disruption budget permits. */
  async #drain(node: string): Promise<void> {
    const cordon = async (unschedulable: boolean): Promise<unknown> =>
      await api.mergePatch(NODE, { namespace: null, name: node }, { spec: { unschedulable } });
    await cordon(true);
    try {
      for (const ordinal of [0, 1, 2]) {
        const pod = this.#cluster.pod(ordinal);
        const nodeOfPod = await this.#cluster.nodeOf(pod.name).catch(() => null);
        if (nodeOfPod === node) await api.evict(pod).catch(ignoreRefusal);
      }
      await this.#wait(LASTS_MS);
    } finally {
      await cordon(false);
    }
  }

  async #wait(meanMs: number): Promise<void> {
    await sleep(-Math.log(1 - this.#random.next()) * meanMs);
  }
}

function ignoreRefusal(error: unknown): void {
  const isRefusal =
    error instanceof KubeError && ["tooManyRequests", "notFound"].includes(error.code);
  if (!isRefusal) throw error;
}
