/** Declares the types that describe an alert. `alerts.ts` has the list of alerts. */

/**
 * A label matcher that selects the members of every cluster. It matches Prometheus jobs with "etcd" or "quorate" in their name,
 * and all jobs of PodMonitors, which are called NAMESPACE/NAME.
 */
export const MEMBERS = 'job=~".*(etcd|quorate).*|.+/.+"';

/** What the operator knows about a cluster, and Prometheus does not. */
export interface MonitoredCluster {
  /** The label matchers that select the cluster's members. */
  readonly pods: string;
  readonly replicas: number;
  /** Whether the operator's own PodMonitor selects the members. */
  readonly hasPodMonitor: boolean;
}

export interface Rule {
  /** A PromQL expression. If the expression spans several lines, all lines start with the same indentation. */
  readonly expr: string;
  /** How long the expression must hold before the alert fires. Absent if the alert fires at once. */
  readonly for?: string;
  readonly summary: string;
}

interface NamedRule extends Rule {
  /** The name of the alert. Users route and silence alerts by name, so a released name must not change. */
  readonly alert: string;
  readonly severity: "critical" | "warning";
}

/** An alert of a file in manifests/monitoring. */
interface GeneralAlert extends NamedRule {
  readonly description: string;
  /**
   * Whether the PrometheusRule of each cluster has this alert too. With `true`, the cluster's pods take the place of `MEMBERS`. A
   * function returns the fields that differ in the cluster's rule, or null if the cluster does not get this alert.
   */
  readonly inCluster?: true | ((cluster: MonitoredCluster) => Partial<Rule> | null);
}

/** An alert that is only in the PrometheusRule that the operator creates for each cluster. */
interface ClusterAlert extends NamedRule {
  readonly inCluster: "only";
}

export type Alert = GeneralAlert | ClusterAlert;
