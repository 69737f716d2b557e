/** Builds the metadata that all Kubernetes objects of a cluster share: labels, annotations, and the reference to their owner. */
import { assertDefined } from "../../../src/base/assert.ts";
import { apiVersion } from "../../kube/resources.ts";
import type { AddedMetadata, QuorateCluster } from "../../api/gen/types.ts";
import type { KubeObject, ObjectMeta, OwnerReference, Resource } from "../../kube/api.ts";
import { type AppliedObject } from "../model/action.ts";
import { withAppliedDigest } from "../model/drift.ts";
import { inheritedFrom } from "../model/inherited.ts";
import { labelsOf } from "../model/names.ts";

export function ownerOf({ apiVersion: version, kind, metadata }: QuorateCluster): OwnerReference {
  return {
    apiVersion: version,
    kind,
    name: metadata.name,
    uid: assertDefined(metadata.uid, "a cluster has a uid"),
    controller: true,
    blockOwnerDeletion: true,
  };
}

/**
 * Returns the metadata for an object of the cluster. `own` has labels and annotations for this object alone, which override the
 * inherited ones.
 */
export function metadataOf(
  cluster: QuorateCluster,
  name: string,
  own: AddedMetadata = {},
): ObjectMeta {
  const inherited = inheritedFrom(cluster.spec.inheritedMetadata);
  const annotations = { ...inherited.annotations, ...own.annotations };
  return {
    name,
    namespace: assertDefined(cluster.metadata.namespace, "a cluster has a namespace"),
    labels: { ...inherited.labels, ...own.labels, ...labelsOf(cluster.metadata.name) },
    ownerReferences: [ownerOf(cluster)],
    ...(Object.keys(annotations).length === 0 ? {} : { annotations }),
  };
}

/**
 * Builds an object that the cluster owns. `withAppliedDigest` adds the object's digest as an annotation, from which the operator
 * later sees whether the object must be applied again.
 */
export function owned(
  cluster: QuorateCluster,
  resource: Resource,
  name: string,
  content: object,
  metadata: AddedMetadata = {},
): AppliedObject {
  const object: KubeObject = {
    apiVersion: apiVersion(resource),
    kind: resource.kind,
    metadata: metadataOf(cluster, name, metadata),
    ...content,
  };
  return { resource, object: withAppliedDigest(object) };
}
