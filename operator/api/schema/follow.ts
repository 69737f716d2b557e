/** Declares `spec.follow` and `status.follow`, for a cluster that is a continuously updated copy of another cluster. */
import { choice, int64, list, object, string, time } from "./node.ts";
import type { Node, ObjectNode, Pattern } from "./node.ts";
import { dnsSubdomain, duration, exactlyOne, localReference } from "./shared.ts";

const CLIENT_URL: Pattern = {
  regex: "^https?://([A-Za-z0-9._-]+|\\[[0-9a-fA-F:]+\\]):[0-9]{1,5}$",
  says: 'must be a client URL with its port, such as "https://10.0.0.5:2379"',
};

function endpoints(options: { readonly required?: true } = {}): Node {
  return list(
    'Client URLs of the members of the source cluster, each with its port, such as "https://10.0.0.5:2379".',
    string("Client URL of one member of the source cluster.", {
      pattern: CLIENT_URL,
      minLength: 1,
      maxLength: 512,
    }),
    { minItems: 1, maxItems: 16, ...options },
  );
}

/** The fields for logging in to the source cluster. They are the same for an etcd source and for a Quorate source. */
const ACCESS: Readonly<Record<string, Node>> = {
  tlsSecretRef: localReference(
    "A Secret for TLS connections to the source cluster. It has the key ca.crt, and also tls.crt and tls.key if the source requires client certificates. If the source has authentication enabled and userSecretRef is omitted, the certificate must belong to a user with the root role.",
  ),
  serverName: dnsSubdomain(
    "The name to expect in the source cluster's certificates. Defaults to the host of each URL.",
  ),
  userSecretRef: localReference(
    "A Secret with the keys username and password, for a user of the source cluster who has the root role.",
  ),
};

const etcd: ObjectNode = object(
  "FollowedEtcd",
  "An etcd cluster to copy, for example to migrate from it. Requires etcd 3.4 or later.",
  {
    endpoints: endpoints({ required: true }),
    ...ACCESS,
  },
);

const cluster: ObjectNode = object(
  "FollowedCluster",
  "A Quorate cluster to copy, as a standby or a read replica. Set exactly one of clusterRef and endpoints.",
  {
    clusterRef: localReference(
      "The QuorateCluster to copy, in the same namespace. The operator finds its addresses and certificates, so omit tlsSecretRef, serverName, and userSecretRef.",
    ),
    endpoints: endpoints(),
    ...ACCESS,
    maxStaleness: duration(
      'How far this copy can lag behind the source cluster before it rejects serializable reads, as a duration such as "5s". Use at least "2s", or "0s" for no limit.',
      { value: "0s" },
    ),
  },
  {
    rules: [
      {
        rule: exactlyOne(["clusterRef", "endpoints"]),
        message:
          "exactly one of follow.cluster.clusterRef and follow.cluster.endpoints must be set: keep one and remove the other",
      },
      {
        rule: "!has(self.clusterRef) || !(has(self.tlsSecretRef) || has(self.serverName) || has(self.userSecretRef))",
        message:
          "follow.cluster.clusterRef needs no certificate, name or user: remove tlsSecretRef, serverName and userSecretRef, or set endpoints instead",
      },
    ],
  },
);

export const follow: ObjectNode = object(
  "FollowSpec",
  "Makes a new cluster a read-only copy of another cluster, called the source. The copy receives every change until you make it writable, for example with kubectl quorate switch. Set exactly one of etcd and cluster. If this field is set, bootstrap has no effect.",
  { etcd, cluster },
  {
    rules: [
      {
        rule: exactlyOne(["etcd", "cluster"]),
        message:
          "exactly one of follow.etcd and follow.cluster must be set: keep one and remove the other",
      },
    ],
  },
);

export const FOLLOW_STATUS: ObjectNode = object(
  "FollowStatus",
  "The state of replication from the source cluster in spec.follow. A new phase or message is written at once, and the other fields at most once a minute. Run kubectl quorate follow for current values.",
  {
    phase: choice(
      "Phase of replication from the source cluster. Seeding: the first member receives a snapshot. Following: the cluster receives changes. TooFarBehind: the source no longer has the next changes, so a new snapshot is needed. Diverged: the two clusters have different data. Switching: writes are about to move to this cluster. Done: this cluster accepts writes.",
      ["Seeding", "Following", "TooFarBehind", "Diverged", "Switching", "Done"],
      { required: true },
    ),
    revision: int64(
      "The latest etcd revision that this cluster has received from the source cluster.",
      { minimum: 0 },
    ),
    asOf: time("The time up to which this cluster has every write of the source cluster."),
    lagSeconds: int64(
      "How many seconds this cluster was behind the source cluster when this status was last updated.",
      {
        minimum: 0,
      },
    ),
    hashEqualAt: time(
      "When hashes of the data in this cluster and in the source cluster were last found equal.",
    ),
    message: string("A description of the current problem with replication, if there is one.", {
      maxLength: 32768,
    }),
  },
);
