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
const PLACEMENT = [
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
    PLACEMENT.flatMap((field) => {
      const value = spec[field];
      return value === undefined ? [] : [[field, value]];
    }),
  );
}

/**
 * Like `placementOf`, but keeps only the node affinity. The anti-affinity between pods would keep the Job away from running
 * members.
 */
function nodePlacementOf(template: PodTemplateSpec | undefined): JsonObject {
  const { affinity, ...placement } = placementOf(template);
  const nodeAffinity = (affinity as JsonObject | undefined)?.["nodeAffinity"];
  return nodeAffinity === undefined ? placement : { ...placement, affinity: { nodeAffinity } };
}

/** Returns the template for Jobs that read from members or from a store. `podTemplate` is that of the running members. */
export function jobTemplateOf(
  cluster: QuorateCluster,
  podTemplate: PodTemplateSpec | undefined,
): JobTemplateSpec {
  const given = cluster.spec.jobTemplate?.spec;
  return templateOf(cluster, { ...nodePlacementOf(podTemplate), ...given });
}

/**
 * Returns the template for the Job that fills a member's volume. This Job runs where members may run, whatever `jobTemplate`
 * says. The volume may be created on the Job's node, and the member has to reach it.
 */
export function volumeJobTemplateOf(
  cluster: QuorateCluster,
  podTemplate: PodTemplateSpec | undefined,
): JobTemplateSpec {
  const given = Object.entries(cluster.spec.jobTemplate?.spec ?? {});
  const free = given.filter(([field]) => !PLACEMENT.some((placed) => placed === field));
  return templateOf(cluster, { ...Object.fromEntries(free), ...placementOf(podTemplate) });
}

/**
 * Returns the template for a Job that checks that a claim can be mounted together with a member's volume. `reach` selects the
 * nodes that can mount that volume, and is empty if all can.
 */
export function nodeJobTemplateOf(
  cluster: QuorateCluster,
  podTemplate: PodTemplateSpec | undefined,
  reach: readonly NodeTerm[],
): JobTemplateSpec {
  const template = volumeJobTemplateOf(cluster, podTemplate);
  const { nodeAffinity } = (template.spec?.["affinity"] ?? {}) as Affinity;
  const own = nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms ?? [];
  return { ...template, spec: { ...template.spec, affinity: affinityOf(intersect(own, reach)) } };
}

/**
 * Returns terms for the nodes that match both `a` and `b`. A node matches a list if it meets all requirements of any one term.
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

function templateOf({ spec: cluster }: QuorateCluster, spec: JsonObject): JobTemplateSpec {
  const { inheritedMetadata, jobTemplate, image } = cluster;
  // Jobs run in the members' namespace, so they get the members' pull secrets. A QuorateBackup stores this template, for Jobs
  // that run after the cluster is deleted.
  const pullSecrets = image?.pullSecrets?.map(({ name }) => ({ name }));
  const labels = { ...inheritedMetadata?.labels, ...jobTemplate?.metadata?.labels };
  const annotations = { ...inheritedMetadata?.annotations, ...jobTemplate?.metadata?.annotations };
  return {
    metadata: { labels, annotations },
    spec: { ...(pullSecrets === undefined ? {} : { imagePullSecrets: pullSecrets }), ...spec },
  };
}
