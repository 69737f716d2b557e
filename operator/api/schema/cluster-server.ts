/**
 * Declares the fields of a cluster's spec for the image, the volumes, the members' settings, and the initial data. In the options
 * of a field, `value` is a default that the API server stores, and `implied` is a default that only the operator uses.
 */
import { OWNED_FLAGS } from "../owned-flags.ts";
import { choice, list, map, object, quantity, string } from "./node.ts";
import type { ObjectNode, Rule } from "./node.ts";
import { addedAnnotations, addedLabels } from "./cluster-templates.ts";
import { celString, dnsSubdomain, duration, isDuration, localReference } from "./shared.ts";

/** CEL expression for the quantity in an int-or-string field. */
export function asQuantity(expression: string): string {
  return `quantity(string(${expression}))`;
}

export function isQuantity(expression: string): string {
  return `isQuantity(string(${expression}))`;
}

/**
 * Returns the CEL rules for a size with a minimum. The second rule accepts a value that is not a quantity, so that such a value
 * gets only the error of the first rule. The rules for durations in this file follow the same pattern.
 */
function sizeRules(atLeast: string, why: string): readonly Rule[] {
  return [
    {
      rule: isQuantity("self"),
      message: 'must be a quantity, such as "8Gi": a number and Ki, Mi, Gi or Ti',
    },
    {
      rule: `!${isQuantity("self")} || ${asQuantity("self")}.compareTo(quantity('${atLeast}')) >= 0`,
      message: `must be at least ${atLeast}: ${why}`,
    },
  ];
}

export const ACCESS_MODES = ["ReadWriteOncePod", "ReadWriteOnce"] as const;

/**
 * The rule for adding `storage.accessMode` to an existing cluster: the value must match the mode of the volumes, which is in the
 * status. Only a rule on the whole resource can read the status, so this rule is not part of `storage`.
 */
export const accessModeStays: Rule = {
  rule:
    "!has(self.spec.storage.accessMode) || has(oldSelf.spec.storage.accessMode) || " +
    "!has(self.status) || !has(self.status.accessMode) || self.spec.storage.accessMode == self.status.accessMode",
  message:
    "storage.accessMode must be the mode that the volumes have, which is status.accessMode: " +
    "for another mode, restore a backup into a new cluster",
  fieldPath: ".spec.storage.accessMode",
};

export const image: ObjectNode = object(
  "ImageSpec",
  "The container image of the members. To choose the image's tag, set spec.version.",
  {
    repository: string(
      'Image repository without a tag, such as "registry.example/quorate". Defaults to the repository that the operator is configured with.',
      {
        minLength: 1,
        maxLength: 512,
        pattern: {
          regex: "^([a-z0-9.-]+(:[0-9]+)?/)?[a-z0-9._-]+(/[a-z0-9._-]+)*$",
          says: 'must be a repository without a tag or digest, such as "registry.example/quorate": the tag is spec.version, and the digest is image.digest',
        },
      },
    ),
    digest: string(
      "Digest of the image, as sha256: and 64 hexadecimal digits. If set, nodes pull the image by digest instead of by tag. Requires spec.version, and you must change both together.",
      {
        maxLength: 71,
        pattern: {
          regex: "^sha256:[0-9a-f]{64}$",
          says: "must be sha256: and 64 lowercase hexadecimal digits, as the registry shows it",
        },
      },
    ),
    pullPolicy: choice(
      "Image pull policy: IfNotPresent, Always, or Never. Defaults to IfNotPresent, or to Never for the placeholder repository in the chart's default values, which the Quorate project does not own.",
      ["IfNotPresent", "Always", "Never"],
      { implied: "IfNotPresent" },
    ),
    pullSecrets: list(
      "Secrets for pulling the image.",
      { ...localReference("A Secret of type kubernetes.io/dockerconfigjson.") },
      { maxItems: 8, keys: ["name"] },
    ),
  },
  { value: {} },
);

export const storage: ObjectNode = object(
  "StorageSpec",
  "The persistent volume of each member.",
  {
    size: quantity(
      'Size of each volume, such as "8Gi". Must be at least 256Mi, and more than twice server.quotaBackend. If you raise the size, the volumes grow in place. To apply a smaller size, create a QuorateTask with moveVolumes.',
      {
        required: true,
        rules: sizeRules("256Mi", "a smaller volume has no room for the log and snapshots"),
      },
    ),
    storageClassName: dnsSubdomain(
      "StorageClass of the volumes. To apply a change to existing members, create a QuorateTask with moveVolumes. If omitted, a new cluster uses the default class, and an existing cluster keeps its class.",
    ),
    volumeAttributesClassName: dnsSubdomain(
      "VolumeAttributesClass of the volumes, for example one with more IOPS. A change is applied in place. If omitted, the operator leaves the class unchanged.",
    ),
    accessMode: choice(
      "Access mode of the volumes: ReadWriteOncePod or ReadWriteOnce. A cluster keeps the mode that it was created with, which status.accessMode shows. Defaults to ReadWriteOnce, unless existing volumes have the other mode.",
      ACCESS_MODES,
      { implied: "ReadWriteOncePod" },
    ),
    labels: addedLabels("Labels to add to the PersistentVolumeClaims."),
    annotations: addedAnnotations(
      "Annotations to add to the PersistentVolumeClaims, for example for tools that resize or back up volumes.",
    ),
    retention: object(
      "RetentionSpec",
      "Whether the members' volumes are kept or deleted when you scale down, and when you delete the QuorateCluster.",
      {
        onScaleIn: choice(
          "What happens to a member's PersistentVolumeClaim when scaling down removes the member. Delete deletes the claim. Retain keeps it, and you must delete it before you scale up again.",
          ["Delete", "Retain"],
          {
            value: "Delete",
          },
        ),
        onDelete: choice(
          "What happens to the PersistentVolumeClaims when the QuorateCluster is deleted. Retain keeps them, and a new cluster with the same name reuses their data. Delete deletes them.",
          ["Retain", "Delete"],
          {
            value: "Retain",
          },
        ),
      },
      { value: {} },
    ),
  },
  {
    required: true,
    rules: [
      {
        // Removing the field is allowed, because `kubectl replace` removes the default that earlier releases stored.
        rule: "!has(self.accessMode) || !has(oldSelf.accessMode) || self.accessMode == oldSelf.accessMode",
        message:
          "storage.accessMode cannot be changed: volumes keep their mode; restore a backup into a new cluster",
        fieldPath: ".accessMode",
      },
    ],
  },
);

const autoCompaction: ObjectNode = object(
  "AutoCompactionSpec",
  "Automatic compaction, which limits how long old revisions of keys are kept.",
  {
    mode: choice(
      "How the retention field is interpreted. Periodic keeps history for a length of time, and Revision keeps a number of revisions.",
      ["Periodic", "Revision"],
      { value: "Periodic" },
    ),
    retention: string(
      'How much history to keep. In Periodic mode, this is a duration such as "5m". In Revision mode, it is a number of revisions such as "10000". "0" keeps all history.',
      { value: "5m", minLength: 1, maxLength: 32 },
    ),
  },
  {
    value: {},
    rules: [
      {
        rule: `self.mode != 'Periodic' || self.retention == '0' || ${isDuration("self.retention")}`,
        message:
          'retention must be a duration such as "5m" where mode is Periodic: give it a unit, or set mode to Revision',
        fieldPath: ".retention",
      },
      {
        rule: "self.mode != 'Revision' || self.retention.matches('^(0|[1-9][0-9]{0,17})$')",
        message:
          'retention must be a number of revisions such as "10000" where mode is Revision: set one, or set mode to Periodic',
        fieldPath: ".retention",
      },
    ],
  },
);

/** The smallest size limit for a prefix. A smaller limit would be reached at once. */
export const PREFIX_LIMIT_BYTES_MIN = 1024;

const prefixLimits: ReturnType<typeof list> = list(
  "Size limits for key prefixes, which keep one prefix from filling the whole database. Requires Quorate 0.2 or later. A change restarts the members one at a time, within update.windows if you have set any.",
  object(
    "PrefixLimit",
    "A size limit for one prefix. Above the limit, the cluster rejects writes that add keys under the prefix or make them noticeably larger.",
    {
      prefix: string('The key prefix, such as "/registry/example.com/widgets/".', {
        required: true,
        minLength: 1,
        maxLength: 512,
        // The pattern excludes "," and "$", because members get all limits in the flag --prefix-limits. Commas separate the items
        // of that flag, and the kubelet expands `$(NAME)` in arguments.
        pattern: {
          regex: "^[!-#%-+.-~-]+$",
          says: "must be printable ASCII without spaces, commas, or dollar signs",
        },
      }),
      size: quantity(
        'Maximum total size of the keys and values under the prefix, such as "512Mi". Old revisions do not count. Must be at least 1Ki.',
        {
          required: true,
          minimum: PREFIX_LIMIT_BYTES_MIN,
        },
      ),
    },
  ),
  { maxItems: 32, keys: ["prefix"] },
);

const extraArgs: ReturnType<typeof map> = map(
  'Additional command-line flags for the members. Each key is the name of a flag without the leading hyphens, such as "snapshot-count". Flags that the operator sets are not allowed.',
  string("Value of the flag.", { maxLength: 1024 }),
  {
    maxProperties: 32,
    rules: [
      {
        rule: "self.all(flag, flag.matches('^[a-z][a-z0-9-]{0,63}$'))",
        message: 'names of flags are written without leading hyphens, such as "snapshot-count"',
      },
      {
        rule: `!self.exists(flag, flag in [${OWNED_FLAGS.map(celString).join(",")}])`,
        message:
          "the operator sets names, addresses, membership, TLS, quota, compaction, timing and data directories: remove these flags and " +
          "use the fields of the spec",
      },
    ],
  },
);

const CEL_TO_MILLISECONDS = "getMilliseconds()";

export const server: ObjectNode = object(
  "ServerSpec",
  "Settings of the Quorate server that each member runs.",
  {
    quotaBackend: quantity(
      'Database size at which the cluster raises the NOSPACE alarm and rejects writes, such as "2Gi". Must be at least 16Mi, and less than half of storage.size. For a cluster that starts empty, the default leaves room for a restore: (storage.size - 1Gi) / 4, but at least an eighth of storage.size. For a cluster that gets its data from elsewhere, or was created before 0.6.0, the default is 40% of storage.size.',
      { rules: sizeRules("16Mi", "a smaller database is full at once") },
    ),
    prefixLimits,
    autoCompaction,
    heartbeatInterval: duration(
      'Time between two Raft heartbeats from the leader, as a duration such as "250ms". Must be at least 10ms.',
      { value: "100ms" },
    ),
    electionTimeout: duration(
      'How long a follower waits for the leader before it starts an election, as a duration such as "2s". Must be at least five times heartbeatInterval, and at most 50s.',
      { value: "1s" },
    ),
    extraArgs,
  },
  {
    value: {},
    rules: [
      {
        rule:
          `!${isDuration("self.heartbeatInterval")} || !${isDuration("self.electionTimeout")} || ` +
          `duration(self.electionTimeout).${CEL_TO_MILLISECONDS} >= 5 * duration(self.heartbeatInterval).${CEL_TO_MILLISECONDS}`,
        message:
          "electionTimeout must be at least five times heartbeatInterval: raise it, or lower heartbeatInterval",
        fieldPath: ".electionTimeout",
      },
      {
        rule: `!${isDuration("self.electionTimeout")} || duration(self.electionTimeout) <= duration('50s')`,
        message: "electionTimeout must be at most 50s: lower it",
        fieldPath: ".electionTimeout",
      },
      {
        rule: `!${isDuration("self.heartbeatInterval")} || duration(self.heartbeatInterval) >= duration('10ms')`,
        message: "heartbeatInterval must be at least 10ms: raise it",
        fieldPath: ".heartbeatInterval",
      },
    ],
  },
);
