/** The spec of QuorateCluster. */
import { boolean, choice, int32, object, string } from "./node.ts";
import type { ObjectNode, Rule } from "./node.ts";
import {
  clientService,
  disruption,
  monitoring,
  podTemplate,
  repair,
  scheduling,
  unsafe,
  update,
} from "./cluster-policy.ts";
import { inheritedMetadata, jobTemplate, peerService } from "./cluster-templates.ts";
import { archive } from "./archive.ts";
import { bootstrap } from "./bootstrap.ts";
import { follow } from "./follow.ts";
import { allowedClients, listeners } from "./cluster-access.ts";
import { asQuantity, image, isQuantity, server, storage } from "./cluster-server.ts";
import { tls } from "./cluster-tls.ts";
import { QUORATE_VERSION, localReference } from "./shared.ts";

const QUOTA = "self.server.quotaBackend";

/** Rules about several fields. */
const RULES: readonly Rule[] = [
  {
    rule: "self.replicas == 0 || self.replicas % 2 == 1 || self.unsafe.evenReplicas",
    message:
      "replicas must be odd (1, 3, 5 or 7), or 0 to hibernate: an even number survives no more failures than one member fewer. " +
      "Use an odd number, or set unsafe.evenReplicas",
    fieldPath: ".replicas",
  },
  {
    // If the quota is set and both values are valid quantities, the size must be greater than quota + quota.
    rule:
      `!has(${QUOTA}) || !${isQuantity(QUOTA)} || !${isQuantity("self.storage.size")} || ` +
      `${asQuantity("self.storage.size")}.compareTo(${asQuantity(QUOTA)}.add(${asQuantity(QUOTA)})) > 0`,
    message:
      "storage.size must be more than twice server.quotaBackend, since defragmentation and restores write a second copy: raise storage.size, or " +
      "lower server.quotaBackend",
    fieldPath: ".storage.size",
  },
  {
    rule: "!self.unsafe.plaintext || !has(self.tls)",
    message: "tls and unsafe.plaintext are mutually exclusive: remove one",
    fieldPath: ".tls",
  },
  {
    rule: "!self.unsafe.plaintext || !self.unsafe.acceptPlaintext",
    message:
      "unsafe.acceptPlaintext is for a cluster with TLS, and unsafe.plaintext has none: remove one of them",
    fieldPath: ".unsafe.acceptPlaintext",
  },
  {
    rule: "!has(self.image.digest) || has(self.version)",
    message:
      "image.digest needs version, by which the operator checks upgrades: set it to the version in that image",
    fieldPath: ".version",
  },
  {
    rule: "!has(self.bootstrap) || !has(self.bootstrap.restoreNewest) || has(self.bootstrap.restoreNewest.backups) || has(self.archive)",
    message:
      "bootstrap.restoreNewest has nowhere to look: set archive, or bootstrap.restoreNewest.backups",
    fieldPath: ".bootstrap",
  },
];

export const CLUSTER_SPEC: ObjectNode = object(
  "QuorateClusterSpec",
  "The desired state of the cluster.",
  {
    replicas: int32(
      "Number of members. Must be 1, 3, 5, or 7, unless unsafe.evenReplicas is true. A value of 0 hibernates the cluster, which stops the pods and keeps the volumes until you raise the value again.",
      { value: 3, minimum: 0, maximum: 7 },
    ),
    version: string(
      'Version of Quorate that the members run, such as "0.6.0", or the image tag of one build, such as "0.6.0-1a2b3c4d". You can upgrade by one minor version at a time. Defaults to the version of the operator that created the cluster.',
      { maxLength: 64, pattern: QUORATE_VERSION },
    ),
    image,
    // Update the description when a revision is added to `LAYOUTS` in operator/cluster/objects/layout.ts.
    layoutRevision: string(
      "Version of the pod template that the operator generates for the members: v1, v2, or v3, which is the newest. From v2 on, a temporary extra member does not count when members are spread over nodes and zones. With v3, members also reject revoked certificates of QuorateUsers, and peers whose certificate lacks the members' host name. Changing this field restarts the members. If omitted, a new cluster gets the newest version. An older cluster gets v3 when a certificate is revoked, or when spec.version changes and you supply the peers' certificate.",
      {
        maxLength: 8,
        pattern: {
          regex: "^v[1-9][0-9]*$",
          says: 'must be a layout that the operator knows, such as "v1"',
        },
      },
    ),
    storage,
    server,
    tls,
    auth: object(
      "AuthSpec",
      "Turns on etcd authentication, with users and roles, and keeps it on. The Services for clients select no member of a new or restored cluster until it is on. If omitted, the operator leaves the cluster's authentication settings unchanged.",
      {
        rootSecretRef: localReference(
          "A Secret with the password of the root user in the key password. The operator updates the password when the Secret changes.",
          { required: true },
        ),
      },
    ),
    scheduling,
    podTemplate,
    jobTemplate,
    inheritedMetadata,
    disruption,
    update,
    repair,
    bootstrap,
    archive,
    follow,
    clientService,
    listeners,
    allowedClients,
    peerService,
    monitoring,
    networkPolicy: choice(
      "Whether the operator creates a NetworkPolicy for the members: Enabled or Disabled. The policy allows only members to reach the peer port, and enforces allowedClients.",
      ["Enabled", "Disabled"],
      { value: "Enabled" },
    ),
    unsafe,
    paused: boolean(
      "If true, the operator makes no changes to the cluster, and only updates its status.",
      { value: false },
    ),
  },
  { required: true, rules: RULES },
);
