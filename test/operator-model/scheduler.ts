/** Where the scheduler may put a pod, by its own node affinity and that of its volumes. */
import type { PodSpec } from "../../operator/backup/objects.ts";
import type { Claim } from "../../operator/cluster/model/kube-types.ts";
import type { KubeObject } from "../../operator/kube/api.ts";
import { PERSISTENT_VOLUME, PERSISTENT_VOLUME_CLAIM } from "../../operator/kube/resources.ts";
import type { FakeApi } from "./fake-api/fake-api.ts";

const HOST = "kubernetes.io/hostname";

interface Requirement {
  readonly key: string;
  readonly operator: "In";
  readonly values: readonly string[];
}

interface NodeSelector {
  readonly nodeSelectorTerms: readonly {
    readonly matchExpressions?: readonly Requirement[];
    readonly matchFields?: readonly Requirement[];
  }[];
}

interface Affinity {
  readonly nodeAffinity?: {
    readonly requiredDuringSchedulingIgnoredDuringExecution?: NodeSelector;
  };
}

interface Volume extends KubeObject {
  readonly spec: {
    readonly nodeAffinity?: { readonly required: NodeSelector };
    readonly [other: string]: unknown;
  };
}

/** A volume that only these nodes can mount: one for a local disk, several for a zone. Without any, all nodes can. */
export function volumeOn(name: string, nodes: readonly string[], more: object = {}): Volume {
  const term = { matchExpressions: [{ key: HOST, operator: "In", values: nodes }] } as const;
  const bound =
    nodes.length === 0 ? {} : { nodeAffinity: { required: { nodeSelectorTerms: [term] } } };
  return {
    apiVersion: "v1",
    kind: "PersistentVolume",
    metadata: { name },
    spec: { ...bound, ...more },
  };
}

export function feasibleNodes(
  { store }: FakeApi,
  namespace: string,
  pod: PodSpec,
  nodes: readonly string[],
): string[] {
  const ofVolumes = (pod.volumes ?? []).map(({ persistentVolumeClaim }) => {
    const ref = { namespace, name: persistentVolumeClaim?.claimName ?? "" };
    const name = (store.get(PERSISTENT_VOLUME_CLAIM, ref) as Claim | null)?.spec?.volumeName ?? "";
    const volume = store.get(PERSISTENT_VOLUME, { namespace: null, name }) as Volume | null;
    return volume?.spec.nodeAffinity?.required;
  });
  const own = (pod["affinity"] as Affinity | undefined)?.nodeAffinity;
  const selectors = [own?.requiredDuringSchedulingIgnoredDuringExecution, ...ofVolumes];
  return nodes.filter((node) =>
    selectors.every((each) => each === undefined || selects(each, node)),
  );
}

/** Modeled nodes differ only in their names, and have every other label that a pod asks for. */
function selects({ nodeSelectorTerms }: NodeSelector, node: string): boolean {
  return nodeSelectorTerms.some(({ matchExpressions = [], matchFields = [] }) =>
    [...matchExpressions.filter(({ key }) => key === HOST), ...matchFields].every(({ values }) =>
      values.includes(node),
    ),
  );
}
