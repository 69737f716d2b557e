/** Describes how the members, and the Job that copies the initial data, reach the cluster that this one follows. */

/** Recorded in the journal, since the members' template has these as flags. */
export interface FollowedCluster {
  readonly source: "etcd" | "quorate";
  readonly endpoints: readonly string[];
  /** The name in the followed cluster's certificates. If it is null, the host of each URL is used. */
  readonly serverName: string | null;
  /** If this is null, members trust the CAs of their image, and show no client certificate. */
  readonly tls: {
    readonly secretName: string;
    /** Whether the Secret has a client certificate in addition to the CAs. */
    readonly hasCertificate: boolean;
  } | null;
  /** Null if the client certificate is that of a root user, or if there is no authentication. */
  readonly user: { readonly secretName: string; readonly name: string } | null;
  /** Null if reads are answered however old the data is. */
  readonly maxStaleness: string | null;
}
