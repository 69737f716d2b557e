/** What the model assumes of the scheduler. `test/kubernetes/restore.test.ts` gives the same cases to a real one. */
import type { QuorateCluster } from "../../../../operator/api/gen/types.ts";
import type { PodSpec } from "../../../../operator/backup/objects.ts";
import { nodeJobTemplateOf, onlyNode } from "../../../../operator/cluster/objects/job-template.ts";
import type { KubeObject, Resource } from "../../../../operator/kube/api.ts";
import { PERSISTENT_VOLUME, PERSISTENT_VOLUME_CLAIM } from "../../../../operator/kube/resources.ts";
import { volumeOn } from "../scheduler.ts";

/** Nodes are positions in a list of three. */
export interface Placing {
  /** For each volume, the nodes that can mount it; empty: all. */
  readonly volumes: readonly (readonly number[])[];
  readonly pinnedTo?: number;
  /** Null: the pod is unschedulable. */
  readonly runsOn: number | null;
}

export const PLACING: Readonly<Record<string, Placing>> = {
  "a pod follows its local volume": { volumes: [[2], []], runsOn: 2 },
  "no node accepts a pod with local volumes of two nodes": { volumes: [[0], [2]], runsOn: null },
  "a zonal volume can be mounted beside a local one of its zone": {
    volumes: [[0, 1], [1]],
    runsOn: 1,
  },
  "a pod that is pinned to a node mounts a volume of that zone": {
    volumes: [[0, 1]],
    pinnedTo: 0,
    runsOn: 0,
  },
  "no node accepts a pod that is pinned outside the zone of its volume": {
    volumes: [[0, 1]],
    pinnedTo: 2,
    runsOn: null,
  },
};

/** The volumes and claims of a case, and the pod that uses them. */
export function objectsOf(
  { volumes, pinnedTo }: Placing,
  { namespace, name }: { readonly namespace: string; readonly name: string },
  nodes: readonly string[],
): { readonly storage: readonly (readonly [Resource, KubeObject])[]; readonly pod: PodSpec } {
  const common = { accessModes: ["ReadWriteOnce"], storageClassName: "" };
  const size = { storage: "1Mi" };
  const storage = volumes.flatMap((reach, at) => {
    const metadata = { namespace, name: `${name}-${at}` };
    const hosts = reach.map((each) => nodes[each] ?? "");
    const disk = { ...common, capacity: size, hostPath: { path: "/tmp" }, claimRef: metadata };
    const spec = { ...common, volumeName: metadata.name, resources: { requests: size } };
    const claim = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata, spec };
    return [
      [PERSISTENT_VOLUME, volumeOn(metadata.name, hosts, disk)],
      [PERSISTENT_VOLUME_CLAIM, claim],
    ] as const;
  });
  const cluster = { spec: {} } as QuorateCluster;
  const pod = {
    ...(pinnedTo === undefined
      ? {}
      : nodeJobTemplateOf(cluster, undefined, onlyNode(nodes[pinnedTo] ?? "")).spec),
    containers: [{ name: "main", image: "localhost/none:1", imagePullPolicy: "Never", args: [] }],
    volumes: volumes.map((_, at) => ({
      name: `v${at}`,
      persistentVolumeClaim: { claimName: `${name}-${at}` },
    })),
  };
  return { storage, pod };
}
