/**
 * Keeps the labels and annotations of `spec.inheritedMetadata` up to date on existing ConfigMaps, Secrets, volume claims, and
 * pods. The operator applies its other objects again when the spec changes, which updates their metadata too. It does not do that
 * with these four kinds, so they are patched here. Changing the pod template instead would restart the members.
 */
import { CONFIG_MAP, PERSISTENT_VOLUME_CLAIM, POD, SECRET } from "../../../kube/resources.ts";
import type { KubeObject, Resource } from "../../../kube/api.ts";
import type { AddedMetadata, QuorateCluster } from "../../../api/gen/types.ts";
import type { Action, ObjectMetadata } from "../../model/action.ts";
import type { ClusterView } from "../../model/cluster-view.ts";
import { isOwned } from "../../model/drift.ts";
import { type Inherited, inheritanceChange, inheritedFrom } from "../../model/inherited.ts";
import { type Claim, isTerminating } from "../../model/kube-types.ts";
import { NOT_PRUNED } from "../../model/pruning.ts";

export function planInheritedMetadata({ observed }: ClusterView): Action | null {
  const { cluster, configMaps, secrets, claims, pods } = observed;
  const { spec } = cluster;
  const fromSpec = inheritedFrom(spec.inheritedMetadata);
  const ownedSecrets = [...secrets.values()].filter((secret) => isOwned(secret, cluster));
  const changes = [
    ...changesTo(CONFIG_MAP, configMaps, fromSpec),
    ...changesTo(SECRET, ownedSecrets, fromSpec),
    ...[...claims.values()].flatMap((claim) =>
      changesTo(PERSISTENT_VOLUME_CLAIM, [claim], metadataForClaim(spec, claim)),
    ),
    ...changesTo(POD, pods.values(), inheritedFrom(metadataForPods(spec))),
  ];
  return changes.length === 0 ? null : { kind: "metadata", changes };
}

/**
 * Returns the metadata for a claim. It includes the annotations that keep GitOps tools from pruning the claim, which the claim
 * template of an existing StatefulSet may lack. Values that a user has set for those annotations stay.
 */
function metadataForClaim(spec: QuorateCluster["spec"], { metadata }: Claim): Inherited {
  const { labels, annotations } = inheritedFrom(spec.inheritedMetadata, spec.storage);
  return {
    labels,
    annotations: { ...withoutKeys(NOT_PRUNED, metadata.annotations), ...annotations },
  };
}

/** Returns the inherited labels and annotations that the pod template does not set itself. */
function metadataForPods({
  inheritedMetadata,
  podTemplate,
}: QuorateCluster["spec"]): AddedMetadata {
  const { labels, annotations } = inheritedMetadata ?? {};
  const ofTemplate = podTemplate?.metadata;
  return {
    labels: withoutKeys(labels, ofTemplate?.labels),
    annotations: withoutKeys(annotations, ofTemplate?.annotations),
  };
}

type Entries = Readonly<Record<string, string>>;

function withoutKeys(entries: Entries = {}, excluded: Entries = {}): Entries {
  return Object.fromEntries(Object.entries(entries).filter(([key]) => !(key in excluded)));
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
