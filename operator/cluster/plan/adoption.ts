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
 * Adopts the journal by writing it, which sets its owner. This comes before all other decisions, since any other write would also
 * set the owner, and so hide that the journal needs adoption.
 *
 * The generations and UIDs in an orphaned journal refer to the earlier objects. So if an operation still has to delete an object,
 * it finds another UID, regards the object as already recreated, and keeps it.
 */
export function planJournalAdoption(view: ClusterView): Action | null {
  const { cluster, configMaps, claims } = view.observed;
  const { name, namespace = "", generation = 1 } = cluster.metadata;
  const map = configMaps.find(({ metadata }) => metadata.name === clusterNames(name).journal);
  if (map === undefined) return null;
  if (!isOrphanOf(map, cluster)) {
    // The journal has its owner. If it was copied from another namespace, the copied members are first kept from serving.
    // Journals of earlier releases do not record their namespace yet.
    const isRecorded = view.journal.namespace === namespace;
    return planCopyFencing(view) ?? (isRecorded ? null : write(view, { namespace }));
  }
  const { accepted, operation } = view.journal;
  // A bootstrap checks that the claims from before the cluster are empty. It knows them by their UIDs, which may have changed.
  const priorClaims = [...claims.values()].map(({ metadata }) => metadata.uid ?? "");
  return write(view, {
    accepted: {
      ...accepted,
      // Generation 0 makes the cluster's spec count as newer than the accepted one.
      generation: isSameJson(specOf(cluster), accepted.spec) ? generation : 0,
    },
    operation: operation?.type === "Bootstrap" ? { ...operation, priorClaims } : operation,
  });
}

/** Adopts the objects that are only written when their content changes. `kept-secrets.ts` handles the CA and the passwords. */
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
