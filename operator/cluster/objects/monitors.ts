/** The PodMonitor and the PrometheusRule of a cluster, for the Prometheus operator. */
import { POD_MONITOR, PROMETHEUS_RULE } from "../../kube/resources.ts";
import { clusterRules } from "../../alerts/alerts.ts";
import type { DefaultedClusterSpec, QuorateCluster } from "../../api/gen/types.ts";
import type { AppliedObject } from "../model/action.ts";
import { selectorOf } from "../model/names.ts";
import { owned } from "./owned.ts";

export function buildPodMonitor(
  cluster: QuorateCluster,
  { monitoring }: DefaultedClusterSpec,
): AppliedObject {
  const { name } = cluster.metadata;
  return owned(
    cluster,
    POD_MONITOR,
    name,
    {
      spec: {
        selector: { matchLabels: selectorOf(name) },
        podTargetLabels: ["quorate.io/cluster", "quorate.io/role"],
        podMetricsEndpoints: [{ port: "probe", path: "/metrics", interval: "30s" }],
      },
    },
    monitoring.labels === undefined ? {} : { labels: monitoring.labels },
  );
}

/**
 * Returns the cluster's PrometheusRule. It has only the alerts that say that clients' calls fail, or soon will. The other alerts
 * come with the operator's Helm chart.
 */
export function buildRules(
  cluster: QuorateCluster,
  { replicas, monitoring }: DefaultedClusterSpec,
): AppliedObject {
  const { name, namespace = "" } = cluster.metadata;
  const pods = `namespace="${namespace}",pod=~"${name}-[0-9]+"`;
  const hasPodMonitor = monitoring.podMonitor !== "Disabled";
  const rules = clusterRules({ pods, replicas, hasPodMonitor }).map((rule) => ({
    ...rule,
    // Each rule aggregates over the members, which drops all labels. Alertmanager needs the namespace to find the receiver.
    labels: { ...rule.labels, namespace, quorate_io_cluster: name },
    annotations: {
      summary: `${rule.annotations.summary} See kubectl quorate status ${name} -n ${namespace}`,
    },
  }));
  return owned(
    cluster,
    PROMETHEUS_RULE,
    name,
    { spec: { groups: [{ name: `quorate-${name}`, rules }] } },
    monitoring.labels === undefined ? {} : { labels: monitoring.labels },
  );
}
