/** The disruption budget, the network policy and the service account. */
import { NETWORK_POLICY, POD_DISRUPTION_BUDGET, SERVICE_ACCOUNT } from "../../kube/resources.ts";
import type { DefaultedClusterSpec, QuorateCluster } from "../../api/gen/types.ts";
import type { AppliedObject } from "../model/action.ts";
import { CLIENT_PORT, PEER_PORT, PROBE_PORT, selectorOf } from "../model/names.ts";
import { TRANSFER_NAME } from "../model/transfer-pod.ts";
import { owned } from "./owned.ts";

export function buildServiceAccount(cluster: QuorateCluster): AppliedObject {
  return owned(cluster, SERVICE_ACCOUNT, cluster.metadata.name, {
    automountServiceAccountToken: false,
  });
}

/**
 * Builds the disruption budget. Its selector matches the pods of all members, whatever their role, because Kubernetes keeps
 * counting a pod that leaves a selector. A learner is never ready, so it does not count.
 *
 * Pods that are not ready are protected too. Without a leader no member is ready. With `AlwaysAllow`, drains could evict all
 * members at that moment, and delete the nodes with the last copies of the data.
 */
export function buildBudget(cluster: QuorateCluster, minAvailable: number): AppliedObject {
  const { name } = cluster.metadata;
  return owned(cluster, POD_DISRUPTION_BUDGET, name, {
    spec: {
      minAvailable,
      selector: { matchLabels: selectorOf(name) },
      unhealthyPodEvictionPolicy: "IfHealthyBudget",
    },
  });
}

/**
 * Builds the network policy. Only members may reach the peer port. Any pod may reach the port of probes and metrics. Any pod may
 * also reach the client port, unless the spec has `allowedClients`. Members always count as clients, because a member with a
 * damaged disk asks the others for the data.
 */
export function buildNetworkPolicy(
  cluster: QuorateCluster,
  { allowedClients }: Pick<DefaultedClusterSpec, "allowedClients">,
  operatorNamespace: string,
): AppliedObject {
  const { name } = cluster.metadata;
  const selector = { matchLabels: selectorOf(name) };
  const own = [
    { podSelector: selector },
    { podSelector: { matchLabels: { "app.kubernetes.io/name": TRANSFER_NAME } } },
    { namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": operatorNamespace } } },
  ];
  return owned(cluster, NETWORK_POLICY, name, {
    spec: {
      podSelector: selector,
      policyTypes: ["Ingress"],
      ingress: [
        ...(allowedClients === undefined
          ? [{ ports: [tcp(CLIENT_PORT), tcp(PROBE_PORT)] }]
          : [
              { ports: [tcp(PROBE_PORT)] },
              { from: [...allowedClients, ...own], ports: [tcp(CLIENT_PORT)] },
            ]),
        { from: [{ podSelector: selector }], ports: [tcp(PEER_PORT)] },
      ],
    },
  });
}

export function tcp(port: number): object {
  return { port, protocol: "TCP" };
}
