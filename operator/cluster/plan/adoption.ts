/**
 * Adopts the objects that an earlier QuorateCluster with this name has left without an owner. Such objects come from a restore of
 * the namespace, or from a deletion with `--cascade=orphan`. Objects that the operator applies need no adoption, because applying
 * them sets their owner.
 */
import { isSameJson } from "../../base/json.ts";
import type { KubeObject, Resource } from "../../kube/api.ts";
import { CONFIG_MAP, SECRET } from "../../kube/resources.ts";
import type { Action, ObjectMetadata } from "../model/action.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import { isOrphanOf } from "../model/drift.ts";
import { clusterNames } from "../model/names.ts";
import { write } from "../model/step.ts";
import { ownerOf } from "../objects/owned.ts";
import { specOf } from "../model/observed-state.ts";
import { planCopyFencing } from "./namespace-copy.ts";

/**
 * Adopts the journal. This comes before all other decisions, since any write would give the journal an owner and so hide that it
 * needs adoption. The generations and UIDs in the journal refer to the earlier objects. An operation that had to delete an object
 * takes one with another UID for its successor, and keeps it.
 */
export function planJournalAdoption(view: ClusterView): Action | null {
  const { cluster, configMaps, claims } = view.observed;
  const { name, namespace = "", generation = 1 } = cluster.metadata;
  const map = configMaps.find(({ metadata }) => metadata.name === clusterNames(name).journal);
  if (map === undefined) return null;
  if (!isOrphanOf(map, cluster)) {
    const isRecorded = view.journal.namespace === namespace;
    return planCopyFencing(view) ?? (isRecorded ? null : write(view, { namespace }));
  }
  const { accepted, operation } = view.journal;
  const priorClaims = [...claims.values()].map(({ metadata }) => metadata.uid ?? "");
  return write(view, {
    accepted: {
      ...accepted,
      generation: isSameJson(specOf(cluster), accepted.spec) ? generation : 0,
    },
    operation: operation?.type === "Bootstrap" ? { ...operation, priorClaims } : operation,
  });
}

/** Adopts the objects that are only written when their content changes. For the CA and the passwords see kept-secrets.ts. */
export function planAdoption({ observed }: ClusterView): Action | null {
  const { cluster, configMaps, secrets } = observed;
  const { serverTls, peerTls, clientTls, operatorTls } = clusterNames(cluster.metadata.name);
  const adopt = (resource: Resource, object: KubeObject | undefined): ObjectMetadata[] => {
    if (object === undefined || !isOrphanOf(object, cluster)) return [];
    const { name, uid = "", resourceVersion = "" } = object.metadata;
    const change = { resourceVersion, ownerReferences: [ownerOf(cluster)] };
    return [{ resource, name, uid, change }];
  };
  const changes = [
    ...configMaps.flatMap((map) => adopt(CONFIG_MAP, map)),
    ...[serverTls, peerTls, clientTls, operatorTls].flatMap((name) =>
      adopt(SECRET, secrets.get(name)),
    ),
  ];
  return changes.length === 0 ? null : { kind: "metadata", changes };
}
