/** The labels of members in Prometheus: on Kubernetes by their PodMonitor, elsewhere as docs/monitoring.md configures it. */
import { withDefaults } from "../../operator/api/apply-defaults.ts";
import type { QuorateCluster, QuorateClusterSpec } from "../../operator/api/gen/types.ts";
import {
  CLUSTER_LABEL,
  CONTAINER,
  type ClusterKey,
  PROBE_PORT,
  ROLE_LABEL,
  podName,
} from "../../operator/cluster/model/names.ts";
import { buildPodMonitor, buildRules } from "../../operator/cluster/objects/monitors.ts";
import { type Labels, type PodMonitor, labelsOfTarget } from "./pod-monitor.ts";
import type { RuleGroup } from "./promtool.ts";

function clusterOf(
  { namespace, name }: ClusterKey,
  spec: Partial<QuorateClusterSpec> = {},
): QuorateCluster {
  return {
    apiVersion: "quorate.io/v1alpha1",
    kind: "QuorateCluster",
    metadata: { namespace, name, uid: `${namespace}-${name}` },
    spec: { storage: { size: "8Gi" }, ...spec },
  };
}

/** The rules that the operator creates for a cluster. */
export function rulesOf(
  key: ClusterKey,
  spec: Partial<QuorateClusterSpec> = {},
): readonly RuleGroup[] {
  const cluster = clusterOf(key, spec);
  const { object } = buildRules(cluster, withDefaults(cluster.spec));
  const { spec: built } = object as unknown as {
    readonly spec: { readonly groups: readonly RuleGroup[] };
  };
  return built.groups.map((group) => ({ ...group, name: `${key.namespace}-${group.name}` }));
}

/** A member that the operator's PodMonitor selects. The pod gets its role only when the operator knows it. */
export function podMember(key: ClusterKey, ordinal: number, role = "voter"): Labels {
  const cluster = clusterOf(key);
  const { object } = buildPodMonitor(cluster, withDefaults(cluster.spec));
  const { namespace, name } = key;
  return labelsOfTarget(object as unknown as PodMonitor, {
    pod: podName(name, ordinal),
    podLabels: { "app.kubernetes.io/name": "quorate", [CLUSTER_LABEL]: name, [ROLE_LABEL]: role },
    container: CONTAINER,
    port: "probe",
    address: `${podName(name, ordinal)}.${namespace}:${PROBE_PORT}`,
  });
}

export function plainMember(job: string, ordinal: number): Labels {
  return { job, instance: `10.0.0.${ordinal + 1}:2379` };
}
