/** Describes how the members, and the Job that copies the initial data, reach the cluster that this one follows. */

/** Recorded in the journal, since the members' template has these as flags. */
export interface FollowedCluster {
  readonly source: "etcd" | "quorate";
  readonly endpoints: readonly string[];
  /** Name in its certificates; null: the host of each URL. */
  readonly serverName: string | null;
  /** Null: members trust the certificate authorities of their image, and have no certificate. */
  readonly tls: {
    readonly secretName: string;
    /** Whether the Secret has a client certificate beside the authorities. */
    readonly hasCertificate: boolean;
  } | null;
  /** Null: the certificate is that of a root user, or there is no authentication. */
  readonly user: { readonly secretName: string; readonly name: string } | null;
  /** Null: reads are answered however old the data are. */
  readonly maxStaleness: string | null;
}
