/** Where the scheduler may put a pod, by its own affinity and that of its volumes. */
import type { PodSpec } from "../../../operator/backup/objects.ts";
import type { Claim, Pod } from "../../../operator/cluster/model/kube-types.ts";
import type { KubeObject } from "../../../operator/kube/api.ts";
import {
  PERSISTENT_VOLUME,
  PERSISTENT_VOLUME_CLAIM,
  POD,
} from "../../../operator/kube/resources.ts";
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
  readonly podAffinity?: {
    readonly requiredDuringSchedulingIgnoredDuringExecution?: readonly {
      readonly labelSelector: { readonly matchLabels: Readonly<Record<string, string>> };
    }[];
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
  const { nodeAffinity: own, podAffinity } = (pod["affinity"] ?? {}) as Affinity;
  const selectors = [own?.requiredDuringSchedulingIgnoredDuringExecution, ...ofVolumes];
  return nodes.filter(
    (node) =>
      selectors.every((each) => each === undefined || selects(each, node)) &&
      allows(podAffinity, store.all(POD) as Pod[], node),
  );
}

/** A Job's pod matches its own terms, so the first one may run anywhere. */
function allows(affinity: Affinity["podAffinity"], pods: readonly Pod[], node: string): boolean {
  return (affinity?.requiredDuringSchedulingIgnoredDuringExecution ?? []).every(
    ({ labelSelector }) => {
      const labels = Object.entries(labelSelector.matchLabels);
      const nodes = pods
        .filter(({ metadata }) => labels.every(([key, value]) => metadata.labels?.[key] === value))
        .flatMap(({ spec }) => spec?.nodeName ?? []);
      return nodes.length === 0 || nodes.includes(node);
    },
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
