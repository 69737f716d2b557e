/** Builds the pod settings of a cluster's Jobs, from the members' node constraints and from `spec.jobTemplate`. Pure. */
import type { JobTemplateSpec, PodTemplateSpec, QuorateCluster } from "../../api/gen/types.ts";
import type { JsonObject } from "../../api/schema/node.ts";
import type { NodeSelector, NodeTerm } from "../model/kube-types.ts";

interface Affinity {
  readonly nodeAffinity?: {
    readonly requiredDuringSchedulingIgnoredDuringExecution?: NodeSelector;
  };
}

/** Fields of a pod's spec that say where it may run. */
const PLACEMENT_FIELDS = [
  "nodeSelector",
  "affinity",
  "tolerations",
  "schedulerName",
  "priorityClassName",
  "runtimeClassName",
] as const;

function placementOf(template: PodTemplateSpec | undefined): JsonObject {
  const spec = template?.spec ?? {};
  return Object.fromEntries(
    PLACEMENT_FIELDS.flatMap((field) => {
      const value = spec[field];
      return value === undefined ? [] : [[field, value]];
    }),
  );
}

/**
 * Like `placementOf`, but reduces `affinity` to its node affinity. The anti-affinity between the members' pods would keep the Job
 * away from the nodes of running members.
 */
function nodePlacementOf(template: PodTemplateSpec | undefined): JsonObject {
  const { affinity, ...placement } = placementOf(template);
  const nodeAffinity = (affinity as JsonObject | undefined)?.["nodeAffinity"];
  return nodeAffinity === undefined ? placement : { ...placement, affinity: { nodeAffinity } };
}

/**
 * Returns the template for Jobs that read from members or from a backup store. They get the node constraints of `podTemplate`,
 * which is that of the running members, unless `jobTemplate` overrides them.
 */
export function jobTemplateOf(
  cluster: QuorateCluster,
  podTemplate: PodTemplateSpec | undefined,
): JobTemplateSpec {
  const userSpec = cluster.spec.jobTemplate?.spec;
  return templateOf(cluster, { ...nodePlacementOf(podTemplate), ...userSpec });
}

/**
 * Returns the template for the Job that fills a member's volume. This Job runs where members may run, whatever `jobTemplate`
 * says. The volume may be created on the Job's node, and the member has to reach it.
 */
export function volumeJobTemplateOf(
  cluster: QuorateCluster,
  podTemplate: PodTemplateSpec | undefined,
): JobTemplateSpec {
  const userFields = Object.entries(cluster.spec.jobTemplate?.spec ?? {});
  const withoutPlacement = userFields.filter(
    ([field]) => !PLACEMENT_FIELDS.some((each) => each === field),
  );
  return templateOf(cluster, {
    ...Object.fromEntries(withoutPlacement),
    ...placementOf(podTemplate),
  });
}

/**
 * Returns the template for the Job that checks, before a restore, that a claim can be mounted together with a member's volume.
 * The Job runs on a node on which members may run, and that also matches `volumeTerms`. Those terms select the nodes that can
 * mount the volume, and are empty if all nodes can.
 */
export function nodeJobTemplateOf(
  cluster: QuorateCluster,
  podTemplate: PodTemplateSpec | undefined,
  volumeTerms: readonly NodeTerm[],
): JobTemplateSpec {
  const template = volumeJobTemplateOf(cluster, podTemplate);
  const { nodeAffinity } = (template.spec?.["affinity"] ?? {}) as Affinity;
  const memberTerms =
    nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms ?? [];
  const affinity = affinityOf(intersect(memberTerms, volumeTerms));
  return { ...template, spec: { ...template.spec, affinity } };
}

/**
 * Returns terms for the nodes that match both `a` and `b`. A node matches a list if it meets all requirements of any one term, so
 * the result has a term for each pair: (a1 or a2) and b1 becomes (a1 and b1) or (a2 and b1). An empty list matches all nodes.
 */
function intersect(a: readonly NodeTerm[], b: readonly NodeTerm[]): readonly NodeTerm[] {
  if (a.length === 0 || b.length === 0) return [...a, ...b];
  return a.flatMap((one) =>
    b.map((other) => ({
      matchExpressions: [one, other].flatMap((term) => term.matchExpressions ?? []),
      matchFields: [one, other].flatMap((term) => term.matchFields ?? []),
    })),
  );
}

export function onlyNode(node: string): readonly NodeTerm[] {
  return [{ matchFields: [{ key: "metadata.name", operator: "In", values: [node] }] }];
}

export function affinityTo(node: string): JsonObject {
  return affinityOf(onlyNode(node));
}

function affinityOf(nodeSelectorTerms: readonly NodeTerm[]): JsonObject {
  return nodeSelectorTerms.length === 0
    ? {}
    : { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } };
}

/** Returns a template with the pod spec `spec`, and with the cluster's labels, annotations, and pull secrets. */
function templateOf(cluster: QuorateCluster, spec: JsonObject): JobTemplateSpec {
  const { inheritedMetadata, jobTemplate, image } = cluster.spec;
  // Jobs run in the members' namespace, so they can use the members' pull secrets. A QuorateBackup stores this template, so Jobs
  // that run after the cluster is deleted still get them.
  const pullSecrets = image?.pullSecrets?.map(({ name }) => ({ name }));
  const labels = { ...inheritedMetadata?.labels, ...jobTemplate?.metadata?.labels };
  const annotations = { ...inheritedMetadata?.annotations, ...jobTemplate?.metadata?.annotations };
  return {
    metadata: { labels, annotations },
    spec: { ...(pullSecrets === undefined ? {} : { imagePullSecrets: pullSecrets }), ...spec },
  };
}
