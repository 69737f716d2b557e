/**
 * Connects to the members of a cluster as root, for the controllers of users and of volume backups. The members' addresses and
 * root's credentials come from the cluster's journal, pods, and Secrets.
 */
import { CONFIG_MAP, POD, SECRET } from "../../kube/resources.ts";
import type { QuorateCluster } from "../../api/gen/types.ts";
import type { KubeApi } from "../../kube/api.ts";
import type { Admin, AdminPool } from "../../members/port.ts";
import { CLUSTER_LABEL, clusterNames, ordinalOf } from "../model/names.ts";
import type { ConfigMap, Pod, Secret } from "../model/kube-types.ts";
import { accessOf } from "./access.ts";
import { readJournal } from "./observe.ts";

/** Returns a connection, or null if no member has an address, as while the cluster hibernates. */
export async function connectAsRoot(
  kube: KubeApi,
  admins: AdminPool,
  cluster: QuorateCluster,
): Promise<Admin | null> {
  const { name, namespace = "" } = cluster.metadata;
  const names = clusterNames(name);
  const configMap = await kube.get<ConfigMap>(CONFIG_MAP, { namespace, name: names.journal });
  const { journal } = readJournal(configMap, cluster);
  const pods = await readMemberPods(kube, cluster);
  const rootSecretName = journal?.document.accepted.spec.auth?.rootSecretRef.name;
  const secretNames: string[] = [names.operatorTls, names.operatorAuth];
  if (rootSecretName !== undefined) secretNames.push(rootSecretName);
  const secrets = new Map<string, Secret>();
  for (const secretName of secretNames) {
    const secret = await kube.get<Secret>(SECRET, { namespace, name: secretName });
    if (secret !== null) secrets.set(secretName, secret);
  }
  // The StatefulSet is not read. `accessOf` would use it only if neither a pod nor the journal told whether TLS is in use.
  const statefulSet = null;
  const access = accessOf(cluster, journal, statefulSet, pods, secrets);
  return access.members.length === 0 ? null : admins.connect(`${namespace}/${name}`, access);
}

/** Resolves to the members' pods by their names. */
export async function readMemberPods(
  kube: KubeApi,
  { metadata: { name, namespace = "" } }: QuorateCluster,
): Promise<Map<string, Pod>> {
  const { items } = await kube.list<Pod>(POD, {
    namespace,
    labelSelector: `${CLUSTER_LABEL}=${name}`,
  });
  // Only the members' pods have a name with an ordinal, such as `kv-0`.
  return new Map(
    items.flatMap((pod) =>
      ordinalOf(name, pod.metadata.name) === null ? [] : [[pod.metadata.name, pod]],
    ),
  );
}
