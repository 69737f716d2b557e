/**
 * Adopts the objects that an earlier QuorateCluster with this name has left without an owner. Such objects come from a restore of
 * the namespace, or from a deletion with `--cascade=orphan`. To adopt an object is to give it an owner reference to this cluster.
 *
 * Most objects need nothing from this file, because the operator writes them with server-side apply, which also sets their owner.
 * This file handles the journal, the other ConfigMaps, and the TLS Secrets.
 */
import { isSameJson } from "../../../base/json.ts";
import type { KubeObject, Resource } from "../../../kube/api.ts";
import { CONFIG_MAP, SECRET } from "../../../kube/resources.ts";
import type { Action, ObjectMetadata } from "../../model/action.ts";
import type { ClusterView } from "../../model/cluster-view.ts";
import { isOrphanOf } from "../../model/drift.ts";
import { clusterNames } from "../../model/names.ts";
import { write } from "../../model/step.ts";
import { ownerOf } from "../../objects/owned.ts";
import { specOf } from "../../model/observed-state.ts";
import { planCopyFencing } from "./namespace-copy.ts";

/**
 * Returns the next action that makes the journal belong to this cluster, or null if it does. This comes before all other
 * decisions, since any other write of the journal would also set its owner, and so hide that it needs adoption.
 *
 * - A journal without an owner is adopted by writing it. Its generation and UIDs refer to the earlier objects, so some are
 *   updated.
 * - A journal that has its owner may be a copy from another namespace. The copied members are then fenced.
 *
 * The UIDs of objects that an operation still has to delete are not updated. The operation then finds another UID than it has
 * recorded, regards the object as already recreated, and keeps it.
 */
export function planJournalAdoption(view: ClusterView): Action | null {
  const { cluster, configMaps, claims } = view.observed;
  const { name, namespace = "", generation = 1 } = cluster.metadata;
  const journalMap = configMaps.find(
    ({ metadata }) => metadata.name === clusterNames(name).journal,
  );
  if (journalMap === undefined) return null;
  if (!isOrphanOf(journalMap, cluster)) {
    // The journal records its namespace, so that a copy can be recognized. Journals of earlier releases do not have it yet.
    const hasThisNamespace = view.journal.namespace === namespace;
    return planCopyFencing(view) ?? (hasThisNamespace ? null : write(view, { namespace }));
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

/**
 * Adopts the ConfigMaps and the TLS Secrets. The operator writes them only when their content changes, so they could stay without
 * an owner for long. `kept-secrets.ts` handles those that live as long as the data.
 */
export function planAdoption({ observed }: ClusterView): Action | null {
  const { cluster, configMaps, secrets } = observed;
  const { serverTls, peerTls, clientTls, operatorTls, peerAuthority } = clusterNames(
    cluster.metadata.name,
  );
  const adopt = (resource: Resource, object: KubeObject | undefined): ObjectMetadata[] => {
    if (object === undefined || !isOrphanOf(object, cluster)) return [];
    const { name, uid = "", resourceVersion = "" } = object.metadata;
    const change = { resourceVersion, ownerReferences: [ownerOf(cluster)] };
    return [{ resource, name, uid, change }];
  };
  const changes = [
    ...configMaps.flatMap((map) => adopt(CONFIG_MAP, map)),
    ...[serverTls, peerTls, clientTls, operatorTls, peerAuthority].flatMap((name) =>
      adopt(SECRET, secrets.get(name)),
    ),
  ];
  return changes.length === 0 ? null : { kind: "metadata", changes };
}
