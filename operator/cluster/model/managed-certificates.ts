/** Describes the certificates that the operator writes into Secrets: their names, and where they come from. */
import { durationMs } from "../../../src/process/duration.ts";
import type { DefaultedClusterSpec, DefaultedIssuerSpec } from "../../api/gen/types.ts";
import type { ObjectMeta } from "../../kube/api.ts";
import type { ClusterView } from "./cluster-view.ts";
import { listenerNames } from "./listeners.ts";
import { clusterNames, podHost, podName } from "./names.ts";

/** One of a member's two listeners. */
export type Side = "client" | "peer";

/**
 * A certificate that the operator writes into a Secret. For example, if a user supplies the certificate of the members' client
 * listener in the Secret `my-tls`, and leaves the rest to the operator:
 *
 * | certificate for | `side` | `isServer` | `from` | `trusts` |
 * | --- | --- | --- | --- | --- |
 * | the client listener | client | true | my-tls | my-tls |
 * | the peer listener | peer | true | null | null |
 * | applications, and the operator | client | false | null | my-tls |
 */
export interface ManagedCertificate {
  readonly secret: string;
  /** Common name of the subject, which is a user name for members; null if it has none. */
  readonly commonName: string | null;
  readonly names: readonly string[];
  /** The hosts for which the members' certificate on this side must be valid. */
  readonly requiredHosts: readonly string[];
  /** The Secret that it is copied from; null if the operator's CA signs it. */
  readonly from: string | null;
  /**
   * The Secret in which a user or cert-manager supplies the members' certificate for `side`; null if there is none. For
   * a server certificate, this equals `from`. A client certificate has it too, although the
   * operator signs those, because the client must verify the members.
   */
  readonly trusts: string | null;
  /** A separate Secret with that CA, for an issuer that does not put its CA into the Secret `trusts`; null if there is none. */
  readonly caFrom: string | null;
  /** The listener that its holder connects to, or serves. */
  readonly side: Side;
  readonly isServer: boolean;
  /** The supplied CAs that vouch for clients: that of `tls.client.issuer`, and those in these Secrets. */
  readonly vouchers: { readonly issuer: boolean; readonly secrets: readonly string[] };
  /** How long clients get for each step of a change of the CA. */
  readonly overlapMs: number;
  /** Set if the certificate in `from` must not be copied, so that the Secret keeps its present one. */
  readonly isSupplyUnusable?: true;
}

/** The certificates for the members' client listener, for their peer listener, for applications, and for the operator. */
export type ManagedCertificates = readonly [
  server: ManagedCertificate,
  peer: ManagedCertificate,
  client: ManagedCertificate,
  operator: ManagedCertificate,
];

export function managedCertificatesOf(
  view: Pick<ClusterView, "spec" | "journal" | "observed">,
): ManagedCertificates {
  const { observed, spec, journal } = view;
  const { name, namespace = "" } = observed.cluster.metadata;
  const names = clusterNames(name);
  const domain = journal.pinned.clusterDomain;
  const services = [names.clientService, names.peerService];
  // Each pod has a DNS name below the peer Service, which the wildcard covers.
  const memberNames = services
    .flatMap((service) => [`${service}.${namespace}.svc`, `${service}.${namespace}.svc.${domain}`])
    .flatMap((host) => (host.startsWith(names.peerService) ? [host, `*.${host}`] : [host]));
  const clientListenerNames = [
    ...clientNames(view, memberNames),
    ...(spec.tls?.client.extraNames ?? []),
    ...listenerNames(spec, Math.max(spec.replicas, journal.size)),
  ];
  const serverSource = sourceOf(name, "server", spec.tls?.client.issuer);
  const peerSource = sourceOf(name, "peer", spec.tls?.peer.issuer);
  const caFrom = spec.tls?.client.issuer.certManager?.caSecretRef?.name ?? null;
  const peerCaFrom = spec.tls?.peer.issuer.certManager?.caSecretRef?.name ?? null;
  // A cluster that has never served TLS has no clients to wait for.
  const hasClients = journal.clusterId !== null && journal.pinned.transport !== "Plaintext";
  const common = {
    requiredHosts: requiredHostsOf(view, "client"),
    vouchers: vouchersOf(spec),
    overlapMs: hasClients ? durationMs(spec.tls?.authorityOverlap ?? "0s") : 0,
  };
  const clientCertificateFields = {
    ...common,
    from: null,
    trusts: serverSource,
    caFrom,
    side: "client",
    isServer: false,
  } as const;
  return [
    {
      ...common,
      secret: names.serverTls,
      commonName: null,
      names: clientListenerNames,
      from: serverSource,
      trusts: serverSource,
      caFrom,
      side: "client",
      isServer: true,
    },
    {
      ...common,
      secret: names.peerTls,
      commonName: null,
      names: memberNames,
      requiredHosts: requiredHostsOf(view, "peer"),
      from: peerSource,
      trusts: peerSource,
      caFrom: peerCaFrom,
      side: "peer",
      isServer: true,
    },
    {
      secret: names.clientTls,
      commonName: null,
      names: [`${name}.client`],
      ...clientCertificateFields,
    },
    { secret: names.operatorTls, commonName: "root", names: [], ...clientCertificateFields },
  ];
}

/**
 * Returns the host names for which a member's certificate must be valid, because clients and the operator, or other members,
 * check them. The first pod's name stands for those of all pods. With `spec.tls.client.names: ExtraNames`, the client side needs
 * only the DNS names in `extraNames`.
 */
function requiredHostsOf(
  { observed, journal, spec }: Pick<ClusterView, "spec" | "journal" | "observed">,
  side: Side,
): string[] {
  const { names, extraNames = [] } = spec.tls?.client ?? {};
  if (side === "client" && names === "ExtraNames")
    // `hostIn` turns a wildcard into a host name that it matches.
    return extraNames.filter((host) => !isAddress(host)).map(hostIn);
  const { name, namespace = "" } = observed.cluster.metadata;
  const { clusterDomain } = journal.pinned;
  const firstPodHost = podHost({ name, namespace }, podName(name, 0), clusterDomain);
  return side === "peer"
    ? [firstPodHost]
    : [firstPodHost, `${clusterNames(name).clientService}.${namespace}.svc`];
}

function vouchersOf({ tls }: DefaultedClusterSpec): ManagedCertificate["vouchers"] {
  const listed = tls?.client.trustedCAs ?? [];
  return {
    issuer: listed.some(({ issuer }) => issuer !== undefined),
    secrets: listed.flatMap(({ secretRef }) => secretRef?.name ?? []),
  };
}

/** Returns the names in the certificate that members show to clients, without the names that the spec adds. */
function clientNames(
  { spec, observed }: Pick<ClusterView, "spec" | "observed">,
  serviceHosts: readonly string[],
): readonly string[] {
  const { name, namespace = "" } = observed.cluster.metadata;
  const { clientService } = clusterNames(name);
  const local = [clientService, `${clientService}.${namespace}`, "localhost", "127.0.0.1", "::1"];
  switch (spec.tls?.client.names) {
    case "ExtraNames":
      return [];
    case "Services":
      return serviceHosts;
    default:
      return [...serviceHosts, ...local];
  }
}

/** Returns the names that the operator accepts for a member. One of them must be in the member's certificate. */
export function serverNamesOf(
  { name, namespace = "" }: ObjectMeta,
  spec: Pick<DefaultedClusterSpec, "tls"> | undefined,
): readonly string[] {
  const own = `${clusterNames(name).clientService}.${namespace}.svc`;
  return [own, ...(spec?.tls?.client.extraNames ?? []).map((each) => hostIn(each))];
}

/** Whether a name for a certificate is an IP address. */
export function isAddress(name: string): boolean {
  return /^[0-9.]+$|:/.test(name);
}

/**
 * Returns a host for which a certificate with this name is valid. Any label fits a wildcard: `*.example.com` gives
 * `quorate.example.com`.
 */
export function hostIn(name: string): string {
  return name.replace(/^\*\./, "quorate.");
}

/** The Secret that a user or cert-manager maintains; null if the operator issues the certificate. */
export function sourceOf(
  cluster: string,
  side: "server" | "peer",
  issuer: DefaultedIssuerSpec | undefined,
): string | null {
  if (issuer?.secretRef !== undefined) return issuer.secretRef.name;
  return issuer?.certManager === undefined ? null : `${cluster}-${side}-issued`;
}

/** Names of all Secrets that the operator reads. */
export function secretNames(cluster: string, spec: DefaultedClusterSpec): readonly string[] {
  const names = clusterNames(cluster);
  const given = [
    sourceOf(cluster, "server", spec.tls?.client.issuer),
    sourceOf(cluster, "peer", spec.tls?.peer.issuer),
    spec.tls?.client.issuer.certManager?.caSecretRef?.name ?? null,
    spec.tls?.peer.issuer.certManager?.caSecretRef?.name ?? null,
    spec.auth?.rootSecretRef.name ?? null,
  ].filter((name) => name !== null);
  return [...tlsSecretNames(cluster), names.operatorAuth, ...vouchersOf(spec).secrets, ...given];
}

/** Names of the Secrets that the operator keeps for TLS. The cluster's CA comes last. */
export function tlsSecretNames(cluster: string): readonly string[] {
  const names = clusterNames(cluster);
  const leaves = [names.serverTls, names.peerTls, names.clientTls, names.operatorTls];
  return [...leaves, names.userCertificates, names.peerAuthority, names.authority];
}
