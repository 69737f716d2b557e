/**
 * Turns an object as kube-apiserver has stored it into a manifest, so that a user can bring back an old version of the object.
 * `kubectl apply` must accept the manifest, and Kubernetes must not delete the new object right away.
 */
import { type Fields, fieldsAt } from "./tree.ts";

/** Fields of `metadata` that kube-apiserver sets. */
const SERVER_METADATA = [
  "uid",
  "resourceVersion",
  "generation",
  "selfLink",
  "creationTimestamp",
  "deletionTimestamp",
  "deletionGracePeriodSeconds",
  "managedFields",
];
/**
 * Annotations that describe the original object, and are wrong for a new one. With the `pv.kubernetes.io` annotations, a
 * PersistentVolumeClaim would become Lost. With the UID of its old service account, a token's Secret would be deleted.
 */
const SERVER_ANNOTATIONS = [
  "kubectl.kubernetes.io/last-applied-configuration",
  "deployment.kubernetes.io/revision",
  "pv.kubernetes.io/bind-completed",
  "pv.kubernetes.io/bound-by-controller",
  "kubernetes.io/service-account.uid",
];
/** Finalizers that a request to delete the object adds. */
const DELETION_FINALIZERS: readonly unknown[] = ["foregroundDeletion", "orphan"];
/** Labels that hold the UID of the original Job. */
const JOB_UID_LABELS = ["controller-uid", "batch.kubernetes.io/controller-uid"];

/** Changes the object in place so that it can be applied. Returns a sentence for each change that the user would not expect. */
export function makeApplicable(object: Fields): string[] {
  const notes: string[] = [];
  const leaveOut = (path: string, names: readonly string[], why: string): void => {
    const found = remove(fieldsAt(object, ...path.split(".")), names);
    if (found.length > 0) notes.push(`Left out ${path}.${found.join(" and ")}: ${why}.`);
  };
  const metadata = fieldsAt(object, "metadata");
  const spec = fieldsAt(object, "spec");
  const { apiVersion, kind } = object;
  remove(object, ["status"]);
  remove(metadata, SERVER_METADATA);
  remove(fieldsAt(metadata, "annotations"), SERVER_ANNOTATIONS);
  if (Array.isArray(metadata["finalizers"]))
    metadata["finalizers"] = metadata["finalizers"].filter((f) => !DELETION_FINALIZERS.includes(f));
  leaveOut("metadata", ["ownerReferences"], "Kubernetes deletes an object whose owner is gone");
  const isKind = (version: string, name: string): boolean =>
    apiVersion === version && kind === name;
  if (isKind("v1", "Service") && spec["clusterIP"] !== "None")
    leaveOut("spec", ["clusterIP", "clusterIPs"], "another Service may have the address by now");
  if (isKind("v1", "Pod")) {
    leaveOut("spec", ["nodeName"], "Kubernetes deletes a pod whose node is gone");
    leaveOut("spec", ["ephemeralContainers"], "a new pod cannot have any");
  }
  if (isKind("v1", "PersistentVolume"))
    leaveOut("spec.claimRef", ["uid", "resourceVersion"], "a volume without its claim is released");
  if (isKind("batch/v1", "Job") && spec["manualSelector"] !== true) {
    leaveOut("spec", ["selector"], "it names the old Job. The new Job runs again");
    remove(fieldsAt(metadata, "labels"), JOB_UID_LABELS);
    remove(fieldsAt(spec, "template", "metadata", "labels"), JOB_UID_LABELS);
  }
  if (isKind("apiextensions.k8s.io/v1beta1", "CustomResourceDefinition")) upgradeDefinition(object);
  for (const name of ["annotations", "labels", "finalizers"])
    if (Object.keys(metadata[name] ?? {}).length === 0) remove(metadata, [name]);
  return notes;
}

/**
 * Converts a CustomResourceDefinition to v1. kube-apiserver stores definitions as v1beta1, which it no longer serves. v1beta1
 * states the fields that all versions share only once, so they are copied into each version.
 */
function upgradeDefinition(object: Fields): void {
  const spec = fieldsAt(object, "spec");
  object["apiVersion"] = "apiextensions.k8s.io/v1";
  for (const listed of Array.isArray(spec["versions"]) ? spec["versions"] : []) {
    const version = fieldsAt(listed);
    const shared = ["subresources", "additionalPrinterColumns", "selectableFields"];
    for (const name of shared) copy(spec, name, version, name);
    copy(spec, "validation", version, "schema");
    const columns = version["additionalPrinterColumns"];
    for (const column of Array.isArray(columns) ? columns : []) {
      copy(fieldsAt(column), "JSONPath", fieldsAt(column), "jsonPath");
      remove(fieldsAt(column), ["JSONPath"]);
    }
  }
  remove(spec, ["version", "validation"]);
  remove(spec, ["subresources", "additionalPrinterColumns", "selectableFields"]);
  const conversion = fieldsAt(spec, "conversion");
  const webhook: Fields = {};
  copy(conversion, "webhookClientConfig", webhook, "clientConfig");
  copy(conversion, "conversionReviewVersions", webhook, "conversionReviewVersions");
  if (remove(conversion, ["webhookClientConfig", "conversionReviewVersions"]).length > 0)
    conversion["webhook"] = webhook;
}

function copy(from: Fields, name: string, to: Fields, newName: string): void {
  const value = from[name];
  if (value !== undefined) to[newName] = value;
}

/** Deletes the named fields, and returns the names of those that existed. */
function remove(fields: Fields, names: readonly string[]): string[] {
  const existing = names.filter((name) => Object.hasOwn(fields, name));
  for (const name of existing) delete fields[name];
  return existing;
}
