/** Nodes in zones, over which the pods of members are spread. A pod returns to the node of its volume. */
import assert from "node:assert/strict";
import type { Pod } from "../../../operator/cluster/model/kube-types.ts";
import { NODE, PERSISTENT_VOLUME_CLAIM, POD } from "../../../operator/kube/resources.ts";
import type { Sandbox } from "./sandbox.ts";
import { NAMESPACE } from "./world.ts";

const EVERY_MS = 500;

interface Spread {
  readonly topologySpreadConstraints?: readonly {
    readonly labelSelector: {
      readonly matchExpressions?: readonly { readonly key: string; readonly operator: string }[];
    };
  }[];
}

export class Topology {
  readonly #sandbox: Sandbox;
  /** By the UID of the claim. */
  readonly #volumeNodes = new Map<string | undefined, string>();
  /** The nodes that take new volumes. Of equally good ones, the first is chosen. */
  open: readonly string[];

  /** The first letter of a node's name is its zone. */
  constructor(sandbox: Sandbox, nodes: readonly string[]) {
    this.#sandbox = sandbox;
    this.open = nodes;
  }

  start(): void {
    const { api, time, statefulSets } = this.#sandbox;
    statefulSets.hasScheduler = true;
    for (const name of this.open) {
      const metadata = { name, labels: { "topology.kubernetes.io/zone": name.charAt(0) } };
      api.store.create(NODE, { apiVersion: "v1", kind: "Node", metadata }, "kubelet");
      const conditions = [{ type: "Ready", status: "True" }];
      api.setStatus(NODE, { namespace: null, name }, { conditions });
    }
    const pass = (): void => {
      for (const { metadata, spec } of api.store.all(POD) as Pod[])
        if (spec?.nodeName === undefined) this.#schedule(metadata.name);
      time.after(EVERY_MS, pass);
    };
    pass();
  }

  /** The node of each scheduled pod. */
  get taken(): string[] {
    return (this.#sandbox.api.store.all(POD) as Pod[]).flatMap(({ spec }) => spec?.nodeName ?? []);
  }

  /** The node of each pod that this pod's spread constraint does not leave out. */
  #nodesCountedFor(name: string): string[] {
    const { api, world } = this.#sandbox;
    const [spread] =
      (world.podOf(name)?.spec as Spread | undefined)?.topologySpreadConstraints ?? [];
    const without = spread?.labelSelector.matchExpressions ?? [];
    assert.ok(without.every(({ operator }) => operator === "DoesNotExist"));
    return (api.store.all(POD) as Pod[])
      .filter(({ metadata }) => without.every(({ key }) => metadata.labels?.[key] === undefined))
      .flatMap(({ spec }) => spec?.nodeName ?? []);
  }

  #schedule(name: string): void {
    const { api, cluster } = this.#sandbox;
    const ref = { namespace: NAMESPACE, name };
    const claim = api.store.get(PERSISTENT_VOLUME_CLAIM, { ...ref, name: `data-${name}` });
    const bound = this.#volumeNodes.get(claim?.metadata.uid);
    const counted = this.#nodesCountedFor(name);
    const pods = (place: string): number => counted.filter((each) => each.startsWith(place)).length;
    const [nodeName] = (bound === undefined ? this.open : [bound])
      .filter((node) => cluster.spec.scheduling?.hosts !== "Required" || !this.taken.includes(node))
      .toSorted((a, b) => pods(a.charAt(0)) - pods(b.charAt(0)) || pods(a) - pods(b));
    if (nodeName === undefined) {
      const message = "no node matches the pod anti-affinity rules.";
      const conditions = [
        { type: "PodScheduled", status: "False", reason: "Unschedulable", message },
      ];
      return api.setStatus(POD, ref, { phase: "Pending", conditions });
    }
    this.#volumeNodes.set(claim?.metadata.uid, nodeName);
    api.store.amend(POD, ref, (pod) => {
      pod.spec = { ...pod.spec, nodeName };
      delete pod.status;
    });
  }
}
