/**
 * Lists all alerts about members, and builds two sets of rules from that list. The general rules are a file for any Prometheus,
 * and cover all clusters. The rules for a single cluster go into the PrometheusRule that the operator creates for that cluster.
 * The field `inCluster` of an alert says which sets have it:
 *
 * - absent: only the general rules
 * - "only": only the rules for a cluster
 * - true: both
 * - a function: both, and it returns the fields that differ for a given cluster, or null to leave the alert out there
 */
import { type Alert, MEMBERS, type MonitoredCluster, type Rule } from "./alert.ts";
import { MEMBER_ALERTS } from "./members.ts";
import { OPERATOR_GROUPS } from "./operator.ts";
import { REQUEST_ALERTS } from "./requests.ts";
import { RESOURCE_ALERTS } from "./resources.ts";

const GROUPS: Readonly<Record<string, readonly Alert[]>> = {
  "quorate-cluster": MEMBER_ALERTS,
  "quorate-requests": REQUEST_ALERTS,
  "quorate-resources": RESOURCE_ALERTS,
};

/** An alerting rule in the format of a Prometheus rule file. */
export interface AlertingRule {
  readonly alert: string;
  readonly expr: string;
  readonly for?: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: { readonly summary: string; readonly description?: string };
}

export interface RuleGroup {
  readonly name: string;
  readonly rules: readonly AlertingRule[];
}

/** The groups of manifests/monitoring/alerts.yaml. */
export function generalGroups(): RuleGroup[] {
  return groupsOf(GROUPS);
}

/** The groups of manifests/monitoring/operator-alerts.yaml. */
export function operatorGroups(): RuleGroup[] {
  return groupsOf(OPERATOR_GROUPS);
}

function groupsOf(groups: Readonly<Record<string, readonly Alert[]>>): RuleGroup[] {
  return Object.entries(groups).map(([name, alerts]) => ({
    name,
    rules: alerts.flatMap((alert) => {
      if (alert.inCluster === "only") return [];
      const { summary, description, expr } = alert;
      const rule = ruleOf(alert, { ...alert, expr: `${unindented(expr)}\n` });
      return [{ ...rule, annotations: { summary, description } }];
    }),
  }));
}

/**
 * Returns the rules for one cluster. Each rule fires once for the whole cluster. The rules have no descriptions, because the
 * descriptions recommend flags and commands that are meant for deployments without the operator.
 */
export function clusterRules(cluster: MonitoredCluster): AlertingRule[] {
  return Object.values(GROUPS)
    .flat()
    .flatMap((alert) => {
      const { inCluster, expr } = alert;
      if (inCluster === undefined) return [];
      const overrides = typeof inCluster === "function" ? inCluster(cluster) : {};
      if (overrides === null) return [];
      // `MEMBERS` is the label matcher for the members of all clusters. It is replaced with that of this cluster.
      const clusterExpr = expr.replaceAll(MEMBERS, cluster.pods).replaceAll(/\s+/g, " ").trim();
      return [ruleOf(alert, { ...alert, expr: `max(${clusterExpr})`, ...overrides })];
    });
}

/** Combines the name and severity of an alert with the expression, duration, and summary of `rule`. */
function ruleOf({ alert, severity }: Alert, rule: Rule): AlertingRule {
  return {
    alert,
    expr: rule.expr,
    ...(rule.for === undefined ? {} : { for: rule.for }),
    labels: { severity },
    annotations: { summary: rule.summary },
  };
}

/** Removes the first line break of a template literal, and the indentation that follows it from every line. */
function unindented(text: string): string {
  const [lineStart] = /^\n */.exec(text) ?? [];
  return lineStart === undefined ? text : text.replaceAll(lineStart, "\n").slice(1);
}
