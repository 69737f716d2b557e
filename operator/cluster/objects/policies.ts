/** Builds the PodDisruptionBudget, the NetworkPolicy, and the ServiceAccount that the operator applies for a cluster's pods. */
import type {
  V1NetworkPolicyPeer,
  V1NetworkPolicyPort,
  V1NetworkPolicySpec,
  V1PodDisruptionBudgetSpec,
  V1ServiceAccount,
} from "@kubernetes/client-node";
import { NETWORK_POLICY, POD_DISRUPTION_BUDGET, SERVICE_ACCOUNT } from "../../kube/resources.ts";
import type { DefaultedClusterSpec, QuorateCluster } from "../../api/gen/types.ts";
import type { AppliedObject } from "../model/action.ts";
import { CLIENT_PORT, PEER_PORT, PROBE_PORT, selectorOf } from "../model/names.ts";
import { TRANSFER_NAME } from "../model/transfer-pod.ts";
import { owned } from "./owned.ts";

/** client-node's own type calls the first field `_from`, which the API server does not know. */
interface IngressRule {
  readonly from?: readonly V1NetworkPolicyPeer[];
  readonly ports: readonly V1NetworkPolicyPort[];
}

export function buildServiceAccount(cluster: QuorateCluster): AppliedObject {
  return owned(cluster, SERVICE_ACCOUNT, cluster.metadata.name, {
    automountServiceAccountToken: false,
  } satisfies V1ServiceAccount);
}

/**
 * Builds the disruption budget. Its selector matches the pods of all members, not only those of voters. With a selector by role,
 * a pod would stop matching when its role changes, and Kubernetes would keep counting that pod as healthy. Matching a learner
 * does no harm: it is never ready, so it does not count.
 *
 * `IfHealthyBudget` also protects pods that are not ready. Without a leader no member is ready. With `AlwaysAllow`, drains could
 * evict all members at that moment, and delete the nodes with the last copies of the data.
 */
export function buildBudget(cluster: QuorateCluster, minAvailable: number): AppliedObject {
  const { name } = cluster.metadata;
  return owned(cluster, POD_DISRUPTION_BUDGET, name, {
    spec: {
      minAvailable,
      selector: { matchLabels: selectorOf(name) },
      unhealthyPodEvictionPolicy: "IfHealthyBudget",
    } satisfies V1PodDisruptionBudgetSpec,
  });
}

/**
 * Builds the network policy, which admits:
 *
 * - to the peer port, only members;
 * - to the port of probes and metrics, any pod;
 * - to the client port, any pod, unless the spec has `allowedClients`. Then it admits those clients, the pods that transfer
 *   backups, the operator's namespace, and the members, because a member with a damaged disk asks the others for the data.
 */
export function buildNetworkPolicy(
  cluster: QuorateCluster,
  { allowedClients }: Pick<DefaultedClusterSpec, "allowedClients">,
  operatorNamespace: string,
): AppliedObject {
  const { name } = cluster.metadata;
  const selector = { matchLabels: selectorOf(name) };
  const builtInClients: V1NetworkPolicyPeer[] = [
    { podSelector: selector },
    { podSelector: { matchLabels: { "app.kubernetes.io/name": TRANSFER_NAME } } },
    { namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": operatorNamespace } } },
  ];
  const clientAndProbeRules: IngressRule[] =
    allowedClients === undefined
      ? [{ ports: [tcp(CLIENT_PORT), tcp(PROBE_PORT)] }]
      : [
          { ports: [tcp(PROBE_PORT)] },
          { from: [...allowedClients, ...builtInClients], ports: [tcp(CLIENT_PORT)] },
        ];
  return owned(cluster, NETWORK_POLICY, name, {
    spec: {
      podSelector: selector,
      policyTypes: ["Ingress"],
      ingress: [
        ...clientAndProbeRules,
        { from: [{ podSelector: selector }], ports: [tcp(PEER_PORT)] },
      ],
    } satisfies Omit<V1NetworkPolicySpec, "ingress"> & { ingress: IngressRule[] },
  });
}

export function tcp(port: number): V1NetworkPolicyPort {
  return { port, protocol: "TCP" };
}
