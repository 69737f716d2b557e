/** Parts of schemas that several custom resources use. */
import type { IntegerNode, ListNode, Node, ObjectNode, Pattern, Rule, StringNode } from "./node.ts";
import { choice, int64, list, map, object, string, time } from "./node.ts";

const DNS_LABEL = "[a-z0-9]([-a-z0-9]*[a-z0-9])?";

export const DURATION: Pattern = {
  regex: "^([0-9]+(\\.[0-9]+)?(ms|s|m|h))+$",
  says: 'must be a duration with its units, such as "100ms", "5m" or "1h30m"',
};

export const QUORATE_VERSION: Pattern = {
  regex:
    "^(0|[1-9][0-9]*)\\.(0|[1-9][0-9]*)\\.(0|[1-9][0-9]*)(-[0-9A-Za-z-]+(\\.[0-9A-Za-z-]+)*)?$",
  says: 'must be major.minor.patch without a leading v, such as "1.4.2" or "1.4.2-1a2b3c4d"',
};

const SHA256: Pattern = {
  regex: "^[0-9a-f]{64}$",
  says: "must be a SHA-256 in lowercase hexadecimal: 64 digits, as sha256sum prints it",
};

/** Checks only the form of the name. The operator checks that the zone exists when it uses the zone. */
const TIME_ZONE: Pattern = {
  regex: "^[A-Z][A-Za-z0-9_+-]*(/[A-Za-z0-9_+-]+){0,2}$",
  says: 'must be the IANA name of a time zone, such as "Etc/UTC" or "Europe/Berlin"',
};

const FOLDER: Pattern = {
  regex: "^[A-Za-z0-9!_.*()-][A-Za-z0-9!_.*()/-]*$",
  says: "must be a path without a leading slash, of letters, digits and !_.*()-",
};

type StringOptions = Partial<Omit<StringNode, "kind" | "doc">>;

export function dnsLabel(doc: string, options: StringOptions = {}): StringNode {
  const pattern = {
    regex: `^${DNS_LABEL}$`,
    says: "must be a name of lowercase letters, digits and hyphens that begins and ends with a letter or digit",
  };
  return string(doc, { pattern, maxLength: 63, minLength: 1, ...options });
}

export function dnsSubdomain(doc: string, options: StringOptions = {}): StringNode {
  const pattern = {
    regex: `^${DNS_LABEL}(\\.${DNS_LABEL})*$`,
    says: "must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit",
  };
  return string(doc, { pattern, maxLength: 253, minLength: 1, ...options });
}

/**
 * Returns the schema of a duration, with `value` as its default. Any additional `rules` must accept strings that are not
 * durations, because the field's pattern already rejects those with a clear message.
 */
export function duration(
  doc: string,
  options: { readonly value: string; readonly rules?: readonly Rule[] },
): StringNode {
  return string(doc, { pattern: DURATION, maxLength: 32, ...options });
}

/** Returns a CEL expression that tests whether a string is a duration. A rule tests this before it calls CEL's `duration()`. */
export function isDuration(expression: string): string {
  return `${expression}.matches(${celString(DURATION.regex)})`;
}

/** A CEL string literal. */
export function celString(text: string): string {
  return `'${text.replaceAll("\\", "\\\\").replaceAll("'", "\\'")}'`;
}

/** Returns a CEL expression that tests whether `self` has exactly one of these fields. */
export function exactlyOne(fields: readonly string[]): string {
  return `[${fields.map((field) => `has(self.${field})`).join(", ")}].filter(given, given).size() == 1`;
}

/**
 * Returns a CEL expression that requires an optional field to be unchanged. The expression belongs on the parent, because a rule
 * on the field itself does not run when the field is added or removed.
 */
export function unchanged(field: string): string {
  return (
    `has(self.${field}) == has(oldSelf.${field}) && ` +
    `(!has(self.${field}) || self.${field} == oldSelf.${field})`
  );
}

export function timeZone(doc: string): StringNode {
  return string(doc, { value: "Etc/UTC", maxLength: 64, pattern: TIME_ZONE });
}

/** A reference to an object in the same namespace. */
export function localReference(
  doc: string,
  options: { readonly required?: true } = {},
): ObjectNode {
  const name = dnsSubdomain("Name of the referenced object, which must be in the same namespace.", {
    required: true,
  });
  return object("LocalReference", doc, { name }, { atomic: true, ...options });
}

/** A relative path in a bucket or on a volume, without "." and "..". */
export function folder(doc: string): StringNode {
  return string(doc, {
    minLength: 1,
    maxLength: 512,
    pattern: FOLDER,
    rules: [
      {
        rule: "!self.split('/').exists(part, part == '..' || part == '.')",
        message: 'must not have "." or ".." as a part: write the path out',
      },
    ],
  });
}

export function labels(doc: string, maxProperties: number): ReturnType<typeof map> {
  return map(doc, string("Value of the label.", { maxLength: 63 }), { maxProperties });
}

export function annotations(doc: string, maxProperties: number): ReturnType<typeof map> {
  return map(doc, string("Value of the annotation.", { maxLength: 4096 }), { maxProperties });
}

/** Fields that say where an archive is, both for the cluster that writes it and for a restore that reads it. */
export const ARCHIVE_PLACE: Readonly<Record<string, Node>> = {
  storeRef: localReference(
    "The QuorateBackupStore that holds the archive. Set exactly one of storeRef and pvc.",
  ),
  pvc: object(
    "ArchiveClaim",
    "A PersistentVolumeClaim in the same namespace that holds the archive.",
    {
      claimName: dnsSubdomain("Name of the PersistentVolumeClaim.", { required: true }),
    },
  ),
  path: folder(
    "Directory of the archive in the bucket or on the volume. Each cluster's files are in a subdirectory with the cluster's name. Defaults to the name of the namespace.",
  ),
  encryptionKeySecretRef: localReference(
    "A Secret whose entry encryption-keys has the archive's encryption keys, one per line. Each key is 32 random bytes in base64 or hexadecimal. New files are encrypted with the first key, and any key can decrypt. If omitted, the archive is not encrypted.",
  ),
};

export const archivePlaceRule: Rule = {
  rule: exactlyOne(["storeRef", "pvc"]),
  message:
    "exactly one of archive.storeRef and archive.pvc must be set: keep one and remove the other",
};

const archivedMoment: ObjectNode = object(
  "ArchivedMoment",
  "A point in time in an archive, which is the continuous backup that a QuorateCluster writes if it has spec.archive.",
  {
    ...ARCHIVE_PLACE,
    path: {
      ...folder(
        "Directory of the archive in the bucket or on the volume, or \"/\" for the root. Each cluster's files are in a subdirectory with the cluster's name. Defaults to the name of the namespace.",
      ),
      // An archiver on machines stores at the root by default.
      pattern: { ...FOLDER, regex: `^/$|${FOLDER.regex}` },
    },
    cluster: dnsLabel(
      "Name of the archived cluster. Defaults to the name of the cluster that is being restored.",
    ),
    clusterID: string(
      "ID of the archived cluster, in hexadecimal. Limits the restore to the data of that cluster and of the earlier clusters that it replaced. When a cluster is restored from its own archive, defaults to its status.clusterID. Otherwise, defaults to any cluster in the directory.",
      {
        pattern: {
          regex: "^[0-9a-f]+$",
          says: "must be a hexadecimal number, as in status.clusterID",
        },
        maxLength: 16,
      },
    ),
    at: object(
      "MomentSpec",
      "The point to restore the data to. Set exactly one of time and revision. Defaults to the latest point in the archive.",
      {
        time: time(
          'The time to restore the data to, such as "2026-12-19T10:14:59Z". Later writes are left out.',
        ),
        revision: int64("The etcd revision to restore the data to. Later writes are left out.", {
          minimum: 1,
        }),
      },
      {
        rules: [
          {
            rule: exactlyOne(["time", "revision"]),
            message:
              "exactly one of archive.at.time and archive.at.revision must be set: keep one, or remove at for the last moment",
          },
        ],
      },
    ),
  },
  { rules: [archivePlaceRule] },
);

const RESTORE_SOURCES = [
  "backupRef",
  "store",
  "pvc",
  "volumeSnapshot",
  "archive",
  "setAside",
] as const;

/**
 * The source of a restore: a QuorateBackup, a file in a store, a file on a volume, a copy of a whole volume, a moment in an
 * archive, or data that was set aside.
 */
export function restoreSource(doc: string, options: { readonly required?: true } = {}): ObjectNode {
  const sha256 = string(
    "Expected SHA-256 checksum of the stored file, in lowercase hexadecimal. If omitted, only the checksum inside the snapshot is verified.",
    { pattern: SHA256, maxLength: 64 },
  );
  const store = object(
    "StoredSnapshot",
    "A snapshot file in the bucket of a QuorateBackupStore, for example from a deleted QuorateBackup or from etcdctl snapshot save.",
    {
      storeRef: localReference("The QuorateBackupStore that holds the snapshot.", {
        required: true,
      }),
      key: string("Object key of the snapshot file, which is its full path in the bucket.", {
        required: true,
        minLength: 1,
        maxLength: 1024,
      }),
      sha256,
    },
  );
  const pvc = object(
    "ClaimedSnapshot",
    "A snapshot file on a PersistentVolumeClaim in the same namespace.",
    {
      claimName: dnsSubdomain("Name of the PersistentVolumeClaim.", { required: true }),
      path: {
        ...folder("Path of the snapshot file, relative to the root of the volume."),
        required: true,
      },
      sha256,
    },
  );
  const message =
    "exactly one of backupRef, store, pvc, volumeSnapshot, archive and setAside must be set: name one source and remove the others";
  return object(
    "RestoreSource",
    `${doc} Set exactly one of ${new Intl.ListFormat("en").format(RESTORE_SOURCES)}.`,
    {
      backupRef: localReference("A completed QuorateBackup to restore."),
      store,
      pvc,
      volumeSnapshot: localReference(
        "A VolumeSnapshot of a member's volume. You can use this source only to create a new cluster, not to restore an existing cluster with a QuorateTask.",
      ),
      archive: archivedMoment,
      setAside: string(
        "The ID of an entry in the cluster's status.setAside. You can use this source only in a QuorateTask.",
        { minLength: 1, maxLength: 253 },
      ),
    },
    { ...options, rules: [{ rule: exactlyOne(RESTORE_SOURCES), message }] },
  );
}

/** The standard list of conditions. */
export function conditions(doc: string): ListNode {
  const condition = object("Condition", "One condition of the object.", {
    type: string("Type of the condition, in CamelCase.", {
      required: true,
      minLength: 1,
      maxLength: 316,
    }),
    status: choice(
      "Status of the condition: True, False, or Unknown.",
      ["True", "False", "Unknown"],
      { required: true },
    ),
    observedGeneration: int64("The metadata.generation that the condition is based on.", {
      minimum: 0,
    }),
    lastTransitionTime: time("When the condition last changed from one status to another.", {
      required: true,
    }),
    reason: string("A CamelCase identifier for the cause of the condition, for programs to read.", {
      required: true,
      minLength: 1,
      maxLength: 1024,
    }),
    message: string("A human-readable description of the cause, and of what to do about it.", {
      required: true,
      maxLength: 32768,
    }),
  });
  return list(doc, condition, { maxItems: 32, keys: ["type"] });
}

/** Returns the schema of `status.observedGeneration`, which readers compare with `metadata.generation`. */
export function observedGeneration(): IntegerNode {
  return int64(
    "The metadata.generation that this status is based on. If it is lower than the current generation, the status does not reflect the latest spec yet.",
    { minimum: 0 },
  );
}

/** Requires an object's name to be a short DNS label that begins with a letter, so that longer names can be derived from it. */
export function nameRule(maxLength: number, why: string): Rule {
  return {
    rule: `self.metadata.name.size() <= ${maxLength} && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')`,
    message:
      `metadata.name must have at most ${maxLength} lowercase letters, digits and hyphens, and begin with a letter: ` +
      `${why}. Choose a shorter name`,
  };
}

/** The longest name of a QuorateBackup or a QuorateTask. It leaves room for derived names, such as that of a Job. */
export const REQUEST_NAME_MAX = 52;
