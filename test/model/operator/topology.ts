/** Nodes in zones, over which the pods of members are spread. A pod returns to the node of its volume. */
import assert from "node:assert/strict";
import type { Claim, Node, Pod } from "../../../operator/cluster/model/kube-types.ts";
import { HOSTNAME_LABEL, ZONE_LABEL } from "../../../operator/cluster/model/names.ts";
import {
  NODE,
  PERSISTENT_VOLUME,
  PERSISTENT_VOLUME_CLAIM,
  POD,
} from "../../../operator/kube/resources.ts";
import type { Sandbox } from "./sandbox.ts";
import { volumeOn } from "./scheduler.ts";
import { NAMESPACE } from "./world.ts";

const EVERY_MS = 500;
/** The label by which a volume names its node. CSI drivers choose their own, as OpenEBS does here. */
const DRIVER_LABEL = "openebs.io/nodename";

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
  readonly #lostNodes = new Set<string>();
  /** The nodes that take new volumes. Of equally good ones, the first is chosen. */
  open: readonly string[];
  /** The only zones in which a StorageClass has volumes, by the name of the class. */
  readonly zonesOfClass: Map<string, readonly string[]> = new Map();

  /** The first letter of a node's name is its zone. */
  constructor(sandbox: Sandbox, nodes: readonly string[]) {
    this.#sandbox = sandbox;
    this.open = nodes;
  }

  start(): void {
    const { api, time, statefulSets } = this.#sandbox;
    statefulSets.hasScheduler = true;
    for (const name of this.open) this.#createNode(name);
    const pass = (): void => {
      for (const { metadata, spec } of api.store.all(POD) as Pod[])
        if (spec?.nodeName === undefined) this.#schedule(metadata.name);
      time.after(EVERY_MS, pass);
    };
    pass();
  }

  addNode(zone: string): void {
    const name = `${zone}${this.open.length + this.#lostNodes.size + 1}`;
    this.#createNode(name);
    this.open = [...this.open, name];
  }

  /** Deletes the Node, and Kubernetes then deletes its pods. No other node can mount its volumes. */
  deleteNode(name: string): void {
    const { store } = this.#sandbox.api;
    this.#lostNodes.add(name);
    this.open = this.open.filter((each) => each !== name);
    store.delete(NODE, { namespace: null, name });
    for (const { metadata, spec } of store.all(POD) as Pod[])
      if (spec?.nodeName === name)
        store.delete(POD, { namespace: NAMESPACE, name: metadata.name }, { gracePeriodSeconds: 0 });
  }

  /** Changes the spec of a node, as a cordon or a taint does. Only a node with an empty spec takes new volumes. */
  setNode(name: string, spec: Node["spec"]): void {
    this.#sandbox.api.store.amend(NODE, { namespace: null, name }, (node: Node) => {
      node.spec = spec;
    });
    this.open = this.open.filter((each) => each !== name);
    if (Object.keys(spec ?? {}).length === 0) this.open = [...this.open, name];
  }

  restoreNode(name: string): void {
    this.#lostNodes.delete(name);
    this.#createNode(name);
  }

  /** Whether a pod that has no volume yet is waiting for a node. */
  get needsNode(): boolean {
    return (this.#sandbox.api.store.all(POD) as Pod[]).some(
      ({ metadata, spec }) =>
        spec?.nodeName === undefined &&
        !this.#volumeNodes.has(this.#claimOf(metadata.name)?.metadata.uid),
    );
  }

  #createNode(name: string): void {
    const { api } = this.#sandbox;
    const labels = { [ZONE_LABEL]: name.charAt(0), [HOSTNAME_LABEL]: name, [DRIVER_LABEL]: name };
    api.store.create(
      NODE,
      { apiVersion: "v1", kind: "Node", metadata: { name, labels } },
      "kubelet",
    );
    const conditions = [{ type: "Ready", status: "True" }];
    api.setStatus(NODE, { namespace: null, name }, { conditions });
  }

  #claimOf(pod: string): Claim | null {
    const ref = { namespace: NAMESPACE, name: `data-${pod}` };
    return this.#sandbox.api.store.get(PERSISTENT_VOLUME_CLAIM, ref) as Claim | null;
  }

  #createVolume({ metadata: { name, uid }, spec }: Claim, node: string): void {
    const { store } = this.#sandbox.api;
    this.#volumeNodes.set(uid, node);
    if (spec?.volumeName !== undefined) return;
    const volumeName = `pvc-${uid}`;
    const matchExpressions = [{ key: DRIVER_LABEL, operator: "In", values: [node] }];
    const nodeAffinity = { required: { nodeSelectorTerms: [{ matchExpressions }] } };
    store.create(PERSISTENT_VOLUME, volumeOn(volumeName, [], { nodeAffinity }), "provisioner");
    store.amend(PERSISTENT_VOLUME_CLAIM, { namespace: NAMESPACE, name }, (claim) => {
      claim.spec = { ...claim.spec, volumeName };
    });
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
    const claim = this.#claimOf(name);
    const bound = this.#volumeNodes.get(claim?.metadata.uid);
    const zones = this.zonesOfClass.get(claim?.spec?.storageClassName ?? "");
    const counted = this.#nodesCountedFor(name);
    const pods = (place: string): number => counted.filter((each) => each.startsWith(place)).length;
    const [nodeName] = (bound === undefined ? this.open : [bound])
      .filter((node) => (zones?.includes(node.charAt(0)) ?? true) && !this.#lostNodes.has(node))
      .filter((node) => cluster.spec.scheduling?.hosts !== "Required" || !this.taken.includes(node))
      .toSorted((a, b) => pods(a.charAt(0)) - pods(b.charAt(0)) || pods(a) - pods(b));
    if (nodeName === undefined) {
      const message = this.#lostNodes.has(bound ?? "")
        ? "no node matches the PersistentVolume's node affinity."
        : "no node matches the pod anti-affinity rules.";
      const conditions = [
        { type: "PodScheduled", status: "False", reason: "Unschedulable", message },
      ];
      return api.setStatus(POD, ref, { phase: "Pending", conditions });
    }
    if (claim !== null) this.#createVolume(claim, nodeName);
    api.store.amend(POD, ref, (pod) => {
      pod.spec = { ...pod.spec, nodeName };
      delete pod.status;
    });
  }
}
