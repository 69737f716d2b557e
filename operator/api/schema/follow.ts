/** Declares the fields of the spec and the status for a cluster that copies another cluster and stays up to date with it. */
import { choice, int64, list, object, string, time } from "./node.ts";
import type { Node, ObjectNode, Pattern } from "./node.ts";
import { dnsSubdomain, duration, exactlyOne, localReference } from "./shared.ts";

const CLIENT_URL: Pattern = {
  regex: "^https?://([A-Za-z0-9._-]+|\\[[0-9a-fA-F:]+\\]):[0-9]{1,5}$",
  says: 'must be a client URL with its port, such as "https://10.0.0.5:2379"',
};

function endpoints(options: { readonly required?: true } = {}): Node {
  return list(
    "Client URLs of the source cluster's members.",
    string("A client URL.", { pattern: CLIENT_URL, minLength: 1, maxLength: 512 }),
    { minItems: 1, maxItems: 16, ...options },
  );
}

/** The fields for logging in to the source cluster. They are the same for an etcd source and for a Quorate source. */
const ACCESS: Readonly<Record<string, Node>> = {
  tlsSecretRef: localReference(
    "A Secret with the key ca.crt, and with tls.crt and tls.key if the source cluster requires client certificates. If the source has authentication enabled and userSecretRef is omitted, the certificate must belong to a user with the root role.",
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
  "Follows an etcd cluster of version 3.4 or later.",
  {
    endpoints: endpoints({ required: true }),
    ...ACCESS,
  },
);

const cluster: ObjectNode = object(
  "FollowedCluster",
  "Follows a Quorate cluster.",
  {
    clusterRef: localReference(
      "A QuorateCluster in the same namespace. The operator finds its addresses and certificates.",
    ),
    endpoints: endpoints(),
    ...ACCESS,
    maxStaleness: duration(
      "For read replicas, the maximum age of the data. Reads are rejected while the data is older. Use at least 2s, or 0s for no limit.",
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
  "Makes a new cluster a read-only copy of a source cluster. The copy stays up to date until it takes over from the source. If this field is set, bootstrap has no effect.",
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
  "How closely the cluster follows its source. Updated at most once a minute. Run kubectl quorate follow for current values.",
  {
    phase: choice(
      "Phase of the copy. While Seeding, the first member receives a snapshot. While Following, the cluster receives changes. TooFarBehind means that the source no longer has the next changes, so a new snapshot is needed. Diverged means that the two clusters have different data. While Switching, writes are about to move to this cluster. Done means that this cluster accepts writes.",
      ["Seeding", "Following", "TooFarBehind", "Diverged", "Switching", "Done"],
      { required: true },
    ),
    revision: int64("The latest revision that this cluster has received.", { minimum: 0 }),
    asOf: time("This cluster has everything that was written to the source up to this time."),
    lagSeconds: int64("The number of seconds from asOf to the last update of this status.", {
      minimum: 0,
    }),
    hashEqualAt: time("When the data of both clusters were last compared and found equal."),
    message: string("A description of the current problem, if there is one.", { maxLength: 32768 }),
  },
);
