/**
 * Copies the labels and annotations that the spec gives for the cluster's objects to the existing ConfigMaps, Secrets, volume
 * claims, and pods. Other objects get them when the operator applies those objects, but these four kinds are not applied again.
 * Pods are updated in place, because a changed template would restart the members.
 */
import { CONFIG_MAP, PERSISTENT_VOLUME_CLAIM, POD, SECRET } from "../../kube/resources.ts";
import type { KubeObject, Resource } from "../../kube/api.ts";
import type { AddedMetadata, QuorateCluster } from "../../api/gen/types.ts";
import type { Action, ObjectMetadata } from "../model/action.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import { isOwned } from "../model/drift.ts";
import { type Inherited, inheritanceChange, inheritedFrom } from "../model/inherited.ts";
import { type Claim, isTerminating } from "../model/kube-types.ts";
import { NOT_PRUNED } from "../model/pruning.ts";

export function planInheritedMetadata({ observed }: ClusterView): Action | null {
  const { cluster, configMaps, secrets, claims, pods } = observed;
  const { spec } = cluster;
  const general = inheritedFrom(spec.inheritedMetadata);
  const secretsMade = [...secrets.values()].filter((secret) => isOwned(secret, cluster));
  const changes = [
    ...changesTo(CONFIG_MAP, configMaps, general),
    ...changesTo(SECRET, secretsMade, general),
    ...[...claims.values()].flatMap((claim) =>
      changesTo(PERSISTENT_VOLUME_CLAIM, [claim], forClaim(spec, claim)),
    ),
    ...changesTo(POD, pods.values(), inheritedFrom(forPods(spec))),
  ];
  return changes.length === 0 ? null : { kind: "metadata", changes };
}

/**
 * Returns the metadata for a claim. It includes the annotations that keep GitOps tools from pruning the claim, which the claim
 * template of an existing StatefulSet may lack. Values that a user has set for those annotations stay.
 */
function forClaim(spec: QuorateCluster["spec"], { metadata }: Claim): Inherited {
  const { labels, annotations } = inheritedFrom(spec.inheritedMetadata, spec.storage);
  return { labels, annotations: { ...without(NOT_PRUNED, metadata.annotations), ...annotations } };
}

/** Returns the inherited labels and annotations that the pod template does not set itself. */
function forPods({ inheritedMetadata, podTemplate }: QuorateCluster["spec"]): AddedMetadata {
  const { labels, annotations } = inheritedMetadata ?? {};
  const own = podTemplate?.metadata;
  return {
    labels: without(labels, own?.labels),
    annotations: without(annotations, own?.annotations),
  };
}

type Entries = Readonly<Record<string, string>>;

function without(entries: Entries = {}, taken: Entries = {}): Entries {
  return Object.fromEntries(Object.entries(entries).filter(([key]) => !(key in taken)));
}

function changesTo(
  resource: Resource,
  objects: Iterable<KubeObject>,
  wanted: Inherited,
): ObjectMetadata[] {
  return [...objects].flatMap((object) => {
    const { name, uid = "" } = object.metadata;
    const change = isTerminating(object) ? null : inheritanceChange(object.metadata, wanted);
    return change === null ? [] : [{ resource, name, uid, change }];
  });
}
