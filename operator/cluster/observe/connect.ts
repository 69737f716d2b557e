/** Connects to the members of a cluster as root. */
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
  const { journal, operatorTls, operatorAuth } = clusterNames(name);
  const { journal: stored } = readJournal(
    await kube.get<ConfigMap>(CONFIG_MAP, { namespace, name: journal }),
    cluster,
  );
  const { items } = await kube.list<Pod>(POD, {
    namespace,
    labelSelector: `${CLUSTER_LABEL}=${name}`,
  });
  const pods = new Map(
    items.flatMap((pod) =>
      ordinalOf(name, pod.metadata.name) === null ? [] : [[pod.metadata.name, pod]],
    ),
  );
  const given = stored?.document.accepted.spec.auth?.rootSecretRef.name;
  const secrets = new Map<string, Secret>();
  for (const secretName of [operatorTls, operatorAuth, ...(given === undefined ? [] : [given])]) {
    const secret = await kube.get<Secret>(SECRET, { namespace, name: secretName });
    if (secret !== null) secrets.set(secretName, secret);
  }
  const access = accessOf(cluster, stored, null, pods, secrets);
  return access.members.length === 0 ? null : admins.connect(`${namespace}/${name}`, access);
}
