/** Finds the zones and nodes in which a move can put members on new volumes. */
import type { KubeApi } from "../../kube/api.ts";
import { NODE, STORAGE_CLASS } from "../../kube/resources.ts";
import type { Node, NodeTerm, Pod, StorageClass } from "../model/kube-types.ts";
import { ZONE_LABEL } from "../model/names.ts";
import type { ObservedState } from "../model/observed-state.ts";
import { isOver } from "../model/task-status.ts";
import { listNodes, nullIfForbidden } from "./volumes.ts";

/** A list of all nodes can take more memory than the operator has. With this many nodes, a move is assumed to have room. */
const NODES_MAX = 500;

/** Resolves to `ObservedState.placesForMove`. */
export async function findPlacesForMove(
  kube: KubeApi,
  { cluster, tasks, claims }: Pick<ObservedState, "cluster" | "tasks" | "claims">,
  pods: ReadonlyMap<string, Pod>,
): Promise<ObservedState["placesForMove"]> {
  if (!tasks.some((task) => task.spec.moveVolumes !== undefined && !isOver(task))) return undefined;
  const [anyClaim] = claims.values();
  const [anyPod] = pods.values();
  const name = cluster.spec.storage.storageClassName ?? anyClaim?.spec?.storageClassName;
  const spec = anyPod?.spec ?? {};
  const nodes = (await listNodesOfClass(kube, name, spec))?.filter((node) => suits(node, spec));
  if (nodes === undefined) return undefined;
  return nodes.map((node) => ({
    hosts: node.metadata.name,
    zones: node.metadata.labels?.[ZONE_LABEL],
    isOpen: node.spec?.unschedulable !== true && tolerates(spec, node),
  }));
}

type PodSpec = NonNullable<Pod["spec"]>;

/** Resolves to the nodes on which the class may create volumes, or to null if those are unknown. */
async function listNodesOfClass(
  kube: KubeApi,
  name: string | undefined,
  { nodeSelector = {} }: PodSpec,
): Promise<readonly Node[] | null> {
  const classes = await nullIfForbidden(
    kube.list<StorageClass>(STORAGE_CLASS, { namespace: null }),
  );
  const { allowedTopologies = [] } =
    classes?.items.find(({ metadata }) => metadata.name === name) ?? {};
  const terms = allowedTopologies.map(({ matchLabelExpressions = [] }) => ({
    matchExpressions: matchLabelExpressions.map((each) => ({ ...each, operator: "In" })),
  }));
  if (terms.length > 0) return await listNodes(kube, terms);
  const labelSelector = Object.entries(nodeSelector)
    .map((pair) => pair.join("="))
    .join(",");
  const list = await nullIfForbidden(
    kube.list<Node>(NODE, { namespace: null, labelSelector, enoughItems: NODES_MAX }),
  );
  return list === null || list.items.length >= NODES_MAX ? null : list.items;
}

/** Whether the pod's selector and required affinity allow the node. */
function suits({ metadata: { labels = {} } }: Node, spec: PodSpec): boolean {
  const { nodeSelector = {}, affinity } = spec;
  const required = affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
  return (
    Object.entries(nodeSelector).every(([key, value]) => labels[key] === value) &&
    (required?.nodeSelectorTerms?.some((term) => matches(labels, term)) ?? true)
  );
}

/** The rare operators Gt and Lt, and requirements on fields, count as met. */
function matches(labels: Readonly<Record<string, string>>, term: NodeTerm): boolean {
  return (term.matchExpressions ?? []).every(({ key, operator, values = [] }) => {
    const value = labels[key];
    const isIn = value !== undefined && values.includes(value);
    if (operator === "In" || operator === "NotIn") return isIn === (operator === "In");
    return (value === undefined) === (operator === "DoesNotExist");
  });
}

/** Whether the pod tolerates each taint that keeps new pods away, such as that of a node that is not ready. */
function tolerates({ tolerations = [] }: PodSpec, node: Node): boolean {
  return (node.spec?.taints ?? []).every(
    (taint) =>
      taint.effect === "PreferNoSchedule" ||
      tolerations.some(
        ({ key = "", operator, value = "", effect = "" }) =>
          ["", taint.key].includes(key) &&
          ["", taint.effect].includes(effect) &&
          (operator === "Exists" || value === (taint.value ?? "")),
      ),
  );
}
