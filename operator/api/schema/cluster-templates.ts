/** Declares the fields of a cluster's spec that customize the objects that the operator creates: metadata, Jobs, and Services. */
import { object, opaque, string } from "./node.ts";
import type { ObjectNode, Rule } from "./node.ts";
import { annotations, celString, labels } from "./shared.ts";

/**
 * The form of a label or annotation key. It is checked in the spec, because the API server would reject an object with an invalid
 * key, and that would block the operator's other work on the cluster.
 */
const KEY_REGEX =
  "^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$";
const LABEL_VALUE = {
  regex: "^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$",
  says: "must be the value of a label: letters, digits, hyphens, underscores and dots, with a letter or digit at both ends",
};
/** Labels by which the operator finds its objects. Users can set other labels with this prefix, such as `part-of`. */
const OWN_LABELS = ["name", "instance", "managed-by", "component"].map(
  (name) => `app.kubernetes.io/${name}`,
);
/** The most labels or annotations in one field. */
const ENTRIES_MAX = 32;

/**
 * Returns the CEL rules for the keys of a map of "labels" or "annotations" (`noun`). A key must be well formed, must not begin
 * with quorate.io/, and must not be one of `reserved`.
 */
function keyRules(noun: string, reserved: readonly string[]): readonly Rule[] {
  const orIsReserved =
    reserved.length === 0 ? "" : ` || key in [${reserved.map(celString).join(",")}]`;
  const reservedText = ["quorate.io/", ...reserved].join(", ");
  return [
    {
      rule: `self.all(key, key.matches(${celString(KEY_REGEX)}))`,
      message: `names of ${noun} have letters, digits, hyphens, underscores and dots, and may have a prefix: example.org/team`,
    },
    {
      rule: `!self.exists(key, key.startsWith('quorate.io/')${orIsReserved})`,
      message: `these ${noun} belong to the operator: ${reservedText}. Use others`,
    },
  ];
}

export function addedLabels(doc: string): ReturnType<typeof labels> {
  const value = string("Value of the label.", { maxLength: 63, pattern: LABEL_VALUE });
  return { ...labels(doc, ENTRIES_MAX), item: value, rules: keyRules("labels", OWN_LABELS) };
}

export function addedAnnotations(doc: string): ReturnType<typeof annotations> {
  return { ...annotations(doc, ENTRIES_MAX), rules: keyRules("annotations", []) };
}

function addedMetadata(doc: string): ObjectNode {
  return object("AddedMetadata", doc, {
    labels: addedLabels("Labels to add."),
    annotations: addedAnnotations("Annotations to add."),
  });
}

export const inheritedMetadata: ObjectNode = addedMetadata(
  "Labels and annotations to add to every object that the operator creates for the cluster. Changing them does not restart members.",
);

export const jobTemplate: ObjectNode = object(
  "JobTemplateSpec",
  "Settings to merge into the backup, verification, and restore Jobs, and into the pod that writes spec.archive. By default, these pods have the same node constraints as the members.",
  {
    metadata: addedMetadata("Labels and annotations of the Jobs and their pods."),
    spec: opaque(
      "A partial PodSpec, with fields such as nodeSelector, tolerations, priorityClassName, and containers. To change the main container, for example its resources, list a container named transfer.",
    ),
  },
);

/** Fields that the client Service, the peer Service, and listeners have in common. */
export const SERVICE_FIELDS: ObjectNode["fields"] = {
  labels: addedLabels("Labels to add to the Service."),
  spec: opaque(
    "A partial ServiceSpec to merge into the Service, with fields such as ipFamilyPolicy, externalTrafficPolicy, and loadBalancerSourceRanges. It cannot change the selector, or the targetPort of a port that the operator defines.",
  ),
};

export const peerService: ObjectNode = object(
  "PeerServiceSpec",
  "Settings for the headless Service <cluster>-peers, which gives each member its DNS name.",
  { ...SERVICE_FIELDS, annotations: addedAnnotations("Annotations to add to the Service.") },
);
