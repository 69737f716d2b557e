/**
 * Decides the names, trust bundles, and renewal times of a cluster's certificates. Pure; `act/issue-certificates.ts` signs them.
 *
 * The operator has its own CA for each cluster. A certificate is either signed by that CA, or supplied by a user or cert-manager
 * and then copied. Members reload these files while they run, and report in `GET /boot` which certificates and CAs they use. A
 * new certificate is used only when every member trusts its CA, and an old CA stays trusted until no member uses its
 * certificates.
 *
 * In this file, a "leaf" is a certificate that is not a CA, and a "bundle" is the list of trusted CAs in a Secret's `ca.crt`.
 */
import { X509Certificate } from "node:crypto";
import { decodeLoosely } from "../../../src/base/text.ts";
import type { TlsInUse } from "../../../src/api/boot.ts";
import type { DefaultedClusterSpec, DefaultedIssuerSpec } from "../../api/gen/types.ts";
import type { ObjectMeta } from "../../kube/api.ts";
import type { ObservedState } from "./observed-state.ts";
import { listenerNames } from "./listeners.ts";
import { publicCaOf } from "./public-ca.ts";
import { clusterNames } from "./names.ts";
import { type Secret, isTerminating, unreadySince } from "./kube-types.ts";
import type { ClusterView } from "./cluster-view.ts";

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
  /** The Secret that it is copied from; null if the operator's CA signs it. */
  readonly from: string | null;
  /**
   * The Secret in which a user or cert-manager supplies the members' certificate for `side`; null if there is none. Its CA is
   * trusted beside the operator's. For a server certificate, this equals `from`. A client certificate has it too, although the
   * operator signs those, because the client must verify the members.
   */
  readonly trusts: string | null;
  /** A separate Secret with that CA, for an issuer that does not put its CA into the Secret `trusts`; null if there is none. */
  readonly caFrom: string | null;
  /** The listener that its holder connects to, or serves. */
  readonly side: Side;
  readonly isServer: boolean;
}

/** Certificates are valid from this long before they are signed, since clocks may be slow. */
export const BACKDATE_MS = 3_600_000;
/** The share of a certificate's lifetime after which it is renewed. */
const RENEW_AT = 2 / 3;
/** How long a pod may still see the old content of a Secret. Kubelets update a mounted Secret within a minute or two. */
const STALE_MOUNT_MS = 300_000;

/**
 * Returns the cluster's four certificates: for the members' client listener, for their peer listener, for applications, and for
 * the operator.
 */
export function managedCertificatesOf(
  view: Pick<ClusterView, "spec" | "journal" | "observed">,
): readonly ManagedCertificate[] {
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
  const clientCertificateFields = {
    from: null,
    trusts: serverSource,
    caFrom,
    side: "client",
    isServer: false,
  } as const;
  return [
    {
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
      secret: names.peerTls,
      commonName: null,
      names: memberNames,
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
  const { authority, serverTls, peerTls, clientTls, operatorTls, operatorAuth } = names;
  return [authority, serverTls, peerTls, clientTls, operatorTls, operatorAuth, ...given];
}

/**
 * Returns a value of a Secret as text, whatever the encoding of the file that the Secret was made from. Returns null if the key
 * is missing. For passwords, see passwords.ts.
 */
export function textOf(secret: Secret | undefined, key: string): string | null {
  const encoded = secret?.data?.[key];
  return encoded === undefined ? null : decodeLoosely(Buffer.from(encoded, "base64"));
}

/**
 * Returns the trust bundle (`ca.crt`) for a certificate: the operator's CA, its predecessor or successor, and a supplied CA. The
 * bundle also keeps all its earlier CAs until every member uses its new certificate. Returns null if the operator has no CA yet.
 */
export function bundleOf(observed: ObservedState, leaf: ManagedCertificate): string | null {
  const { secrets } = observed;
  const ownCas = operatorCas(observed);
  if (ownCas.length === 0) return null;
  const supplied = suppliedCa(observed, leaf);
  const earlier = isNewestInUse(observed, leaf) ? null : textOf(secrets.get(leaf.secret), "ca.crt");
  const others = [supplied, earlier].flatMap((part) => splitBundle(part ?? ""));
  return [...new Set([...ownCas, ...others])].join("");
}

/**
 * Returns the CAs to trust for the certificate that a user or cert-manager supplies, or null if none is known. They come from
 * `ca.crt` in the supplied Secrets. If a public CA has signed the certificate, the result depends on the holder of `leaf`:
 * - A member does not trust public CAs, because it would then accept anyone with a public certificate.
 * - A client trusts that public CA too, because it must verify the members.
 */
export function suppliedCa({ secrets }: ObservedState, leaf: ManagedCertificate): string | null {
  if (leaf.trusts === null) return null;
  const givenCas = [leaf.trusts, leaf.caFrom].flatMap((name) =>
    splitBundle(textOf(secrets.get(name ?? ""), "ca.crt") ?? ""),
  );
  const publicSigner = publicSignerOf(textOf(secrets.get(leaf.trusts), "tls.crt") ?? "", givenCas);
  if (publicSigner === null) return joinBundle(givenCas);
  if (leaf.isServer)
    return joinBundle(givenCas.filter((pem) => publicCaOf(pem, givenCas) === null));
  return joinBundle([...givenCas, publicSigner]);
}

function joinBundle(certificates: readonly string[]): string | null {
  return certificates.length === 0 ? null : certificates.join("");
}

/**
 * Returns the public CA that signed a certificate, or null if none did. `chain` has the certificate and then its intermediate
 * CAs, as in `tls.crt`.
 */
function publicSignerOf(chain: string, others: readonly string[]): string | null {
  const [certificate, ...intermediates] = splitBundle(chain);
  return certificate === undefined ? null : publicCaOf(certificate, [...intermediates, ...others]);
}

/**
 * Returns the certificates of the operator's CA: first the one that signs, and during a rotation also the next or the previous
 * one. Empty if the CA does not exist yet.
 */
function operatorCas({ cluster, secrets }: ObservedState): string[] {
  const authority = secrets.get(clusterNames(cluster.metadata.name).authority);
  const keys = ["tls.crt", "next.crt", "previous.crt"];
  return keys.flatMap((key) => splitBundle(textOf(authority, key) ?? ""));
}

/** What the listeners report in `/boot`, without members that do not answer. */
function reportedTls({ members }: ObservedState, side: Side): TlsInUse[] {
  return [...members.values()].flatMap(({ boot }) =>
    boot.known ? (boot.value.tls[side] ?? []) : [],
  );
}

/**
 * Whether some member does not report its certificates, and so may still use old ones: it is cut off, or about to start with
 * older files. A member that has been unready for five minutes does not count, because it reads the current files before it
 * serves again.
 */
function isAnySilent({ pods, members, now }: ObservedState): boolean {
  return [...pods.values()].some((pod) => {
    if (isTerminating(pod) || members.get(pod.metadata.name)?.boot.known === true) return false;
    const unreadySinceMs = unreadySince(pod);
    return unreadySinceMs === null || now - unreadySinceMs < STALE_MOUNT_MS;
  });
}

/** Whether all members already serve with their new certificate on this side, so that older CAs need no longer be trusted. */
function isNewestInUse(observed: ObservedState, { side, trusts }: ManagedCertificate): boolean {
  const { serverTls, peerTls } = clusterNames(observed.cluster.metadata.name);
  const mounted = side === "client" ? serverTls : peerTls;
  // The newest certificate is the supplied one if there is one, and otherwise the one in the Secret that the members mount.
  const expected = parse(textOf(observed.secrets.get(trusts ?? mounted), "tls.crt") ?? "");
  if (expected === null) return false;
  // The spec no longer supplies a certificate, but the Secret still has a copy of one. It is about to be replaced.
  if (trusts === null && !operatorCas(observed).some((pem) => isSignedBy(expected, pem)))
    return false;
  if (isAnySilent(observed)) return false;
  return reportedTls(observed, side).every(
    ({ certificate }) => certificate === fingerprintOf(expected),
  );
}

/** The certificates of a PEM text, each ending with one newline. */
export function splitBundle(text: string): string[] {
  const blocks = text.match(/-----BEGIN CERTIFICATE-----[\s\S]*?-----END CERTIFICATE-----/g) ?? [];
  return blocks.map((block) => `${block.trim()}\n`);
}

/** Whether the Secret has the desired certificate, key and bundle. */
export function isUpToDate(observed: ObservedState, leaf: ManagedCertificate): boolean {
  const secret = observed.secrets.get(leaf.secret);
  if (textOf(secret, "ca.crt") !== bundleOf(observed, leaf)) return false;
  const pair = pairOf(observed, leaf);
  return textOf(secret, "tls.crt") === pair?.certificate && textOf(secret, "tls.key") === pair.key;
}

export interface Pair {
  readonly certificate: string;
  readonly key: string;
}

/**
 * Returns the certificate and key that the Secret should have, or null if a new certificate must be signed. A supplied pair
 * replaces the current one only when every member trusts its CA.
 */
export function pairOf(observed: ObservedState, leaf: ManagedCertificate): Pair | null {
  const held = readPair(observed.secrets.get(leaf.secret));
  if (leaf.from === null) return canKeepSignedCertificate(observed, leaf) ? held : null;
  const given = observed.secrets.get(leaf.from);
  // `held` is the pair in use, and `given` is the Secret with the supplied one. `isKnown` says that all members trust its CA.
  const isKnown = isTrustedByAll(observed, leaf.side, suppliedCa(observed, leaf));
  return held !== null && !isKnown ? held : readPair(given);
}

function readPair(secret: Secret | undefined): Pair | null {
  const [certificate, key] = [textOf(secret, "tls.crt"), textOf(secret, "tls.key")];
  return certificate === null || key === null ? null : { certificate, key };
}

/** Whether every member that verifies certificates trusts these CAs. */
function isTrustedByAll(observed: ObservedState, side: Side, authorities: string | null): boolean {
  if (isAnySilent(observed)) return false;
  const prints = splitBundle(authorities ?? "").map(fingerprint);
  // A listener that reports no CAs does not verify certificates.
  return reportedTls(observed, side).every(
    ({ authorities: trusted }) =>
      trusted.length === 0 || prints.every((print) => trusted.includes(print ?? "")),
  );
}

/**
 * Whether the certificate in the leaf's Secret has the right names, is not due for renewal, and has an acceptable signer.
 *
 * Normally, that signer is the operator's current CA. But if this CA's key is lost, or if members do not trust it yet, it cannot
 * sign a usable replacement. Until it can, any CA in the bundle of the leaf's Secret is acceptable too.
 */
function canKeepSignedCertificate(observed: ObservedState, leaf: ManagedCertificate): boolean {
  const { cluster, secrets, now } = observed;
  const secret = secrets.get(leaf.secret);
  const parsed = parse(textOf(secret, "tls.crt") ?? "");
  if (parsed === null || textOf(secret, "tls.key") === null) return false;
  const authority = secrets.get(clusterNames(cluster.metadata.name).authority);
  const currentCa = textOf(authority, "tls.crt");
  const isCaUsable =
    textOf(authority, "tls.key") !== null && isTrustedByAll(observed, leaf.side, currentCa);
  const otherCas = isCaUsable ? null : textOf(secret, "ca.crt");
  const signers = [currentCa, otherCas].flatMap((part) => splitBundle(part ?? ""));
  if (!signers.some((pem) => isSignedBy(parsed, pem))) return false;
  return hasExactNames(parsed, leaf.names) && now < renewalTime(parsed);
}

function hasExactNames(certificate: X509Certificate, wanted: readonly string[]): boolean {
  // Each entry begins with its type, as in `DNS:localhost, IP Address:127.0.0.1`.
  const entries = (certificate.subjectAltName ?? "").split(", ").filter((entry) => entry !== "");
  const held = new Set(entries.map((entry) => canonicalName(entry.replace(/^[^:]*:/, ""))));
  if (held.size !== new Set(wanted).size) return false;
  return wanted.every((name) => held.has(canonicalName(name)));
}

/** Whether the certificate in `pem` has signed `certificate`. False if `pem` is not a certificate. */
export function isSignedBy(certificate: X509Certificate, pem: string | null): boolean {
  const signer = parse(pem ?? "");
  return signer !== null && certificate.verify(signer.publicKey);
}

/**
 * Recovers the CA's certificate after the CA's Secret was deleted. It is the CA in a leaf's bundle that has signed that leaf.
 * Returns null if there is none, as when the CA has not signed anything yet.
 */
export function lostCa({ cluster, secrets }: ObservedState): string | null {
  const { clientTls, operatorTls, serverTls, peerTls } = clusterNames(cluster.metadata.name);
  for (const name of [operatorTls, clientTls, serverTls, peerTls]) {
    const secret = secrets.get(name);
    const leaf = parse(textOf(secret, "tls.crt") ?? "");
    const bundle = splitBundle(textOf(secret, "ca.crt") ?? "");
    const signer = bundle.find((pem) => leaf !== null && isSignedBy(leaf, pem));
    if (signer !== undefined) return signer;
  }
  return null;
}

/** Normalizes an IPv6 address for comparison, because Node prints those in certificates without abbreviations. */
function canonicalName(name: string): string {
  return name.includes(":") ? new URL(`http://[${name}]`).hostname : name;
}

export function renewalTime(certificate: X509Certificate): number {
  const from = Date.parse(certificate.validFrom);
  const end = Date.parse(certificate.validTo);
  return from + (end - from) * RENEW_AT;
}

export function parse(pem: string): X509Certificate | null {
  try {
    return new X509Certificate(pem);
  } catch {
    return null;
  }
}

/** SHA-256 in lowercase hexadecimal, as in `/boot`; null if `pem` is not a certificate. */
export function fingerprint(pem: string): string | null {
  const parsed = parse(pem);
  return parsed === null ? null : fingerprintOf(parsed);
}

function fingerprintOf({ fingerprint256 }: X509Certificate): string {
  return fingerprint256.replaceAll(":", "").toLowerCase();
}

export function signedAt({ validFrom }: X509Certificate): number {
  return Date.parse(validFrom) + BACKDATE_MS;
}
