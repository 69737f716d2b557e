/** Finds the problems of a certificate that a user or cert-manager supplies. */
import { type X509Certificate, createPrivateKey } from "node:crypto";
import { CERTIFICATE } from "../../kube/resources.ts";
import {
  type ManagedCertificate,
  type Side,
  hostIn,
  isAddress,
  isSignedBy,
  managedCertificatesOf,
  parse,
  splitBundle,
  suppliedCa,
  textOf,
} from "./certificates.ts";
import type { ObservedState } from "./observed-state.ts";
import { clusterNames, podHost, podName } from "./names.ts";
import { type ClusterView, isWithTls } from "./cluster-view.ts";
import { REMEDIES } from "./remedies.ts";

/** The longest accepted chain from a certificate to a trusted CA. */
const CHAIN_MAX = 8;

/** Returns why a supplied certificate cannot be used. Returns null if all are valid, or if none is supplied. */
export function refusedCertificate(view: ClusterView): string | null {
  if (!isWithTls(view)) return null;
  for (const leaf of managedCertificatesOf(view)) {
    const wrong = problemWith(view, leaf);
    if (wrong !== null) return wrong;
  }
  return null;
}

/** Which certificate is missing before the first member can serve TLS; null if none is. */
export function missingCertificate(view: ClusterView): string | null {
  const refused = refusedCertificate(view);
  if (refused !== null) return refused;
  const missing = managedCertificatesOf(view).find(
    ({ secret }) => !view.observed.secrets.has(secret),
  );
  return missing === undefined ? null : `the Secret ${missing.secret} does not exist yet`;
}

/** Caches the problem of each Secret for one observed state, because both the plan and the status ask for it. */
const problems = new WeakMap<ObservedState, Map<string, string | null>>();

export function problemWith(view: ClusterView, leaf: ManagedCertificate): string | null {
  const known = problems.get(view.observed) ?? new Map<string, string | null>();
  problems.set(view.observed, known);
  const before = known.get(leaf.secret);
  if (before !== undefined) return before;
  const found = findProblem(view, leaf);
  known.set(leaf.secret, found);
  return found;
}

/**
 * Returns why members, clients, or the operator would reject a supplied certificate, or null. Such a certificate must not be
 * copied.
 */
function findProblem(view: ClusterView, leaf: ManagedCertificate): string | null {
  const { from, side } = leaf;
  if (from === null) return null;
  const given = view.observed.secrets.get(from);
  const [chain, key] = ["tls.crt", "tls.key"].map((name) => textOf(given, name));
  if (chain == null || key == null) return missing(view, leaf, from);
  // With `isServer`, public CAs are left out. Clients may trust a public CA, but members must not trust one for their peers.
  const bundle = suppliedCa(view.observed, { ...leaf, isServer: side === "peer" });
  if (bundle === null) return unknownCa(view, leaf, from);
  const certificate = parse(chain);
  if (certificate === null) return `tls.crt of the Secret ${from} is not a certificate`;
  const what = wrongWith(certificate, key, view);
  if (what !== null) return `the certificate in the Secret ${from} ${what}`;
  const unnamed = hostsOf(view, side).find((host) => certificate.checkHost(host) === undefined);
  if (unnamed !== undefined)
    return `the certificate in the Secret ${from} is not valid for ${unnamed}, the members' DNS name`;
  return leadsTo(certificate, splitBundle(chain), splitBundle(bundle))
    ? null
    : `the certificate in the Secret ${from} was not signed by a CA in its ca.crt`;
}

function missing(view: ClusterView, leaf: ManagedCertificate, secret: string): string {
  const { observed } = view;
  const what = `the Secret ${secret} does not have tls.crt, tls.key and ca.crt yet`;
  if (!isByCertManager(view, leaf)) return what;
  if (!observed.served.has(CERTIFICATE.kind))
    return `${what}, and cert-manager, which should create it, is not installed`;
  const said = observed.issuance.get(secret);
  return said === undefined ? what : `${what}. cert-manager reports: ${said}`;
}

function unknownCa(view: ClusterView, leaf: ManagedCertificate, secret: string): string {
  // No CA was found without the public ones. So if one is found with them, it is public.
  const isPublic = suppliedCa(view.observed, { ...leaf, isServer: false }) !== null;
  if (isPublic)
    return `a public CA has signed the certificate in the Secret ${secret}. The members would accept any client with a publicly issued certificate as a peer. ${REMEDIES.useOwnCa()}`;
  if (!isByCertManager(view, leaf)) return missing(view, leaf, secret);
  return `the issuer of the Secret ${secret} does not return its CA: ${REMEDIES.nameCaSecret(leaf.side)}`;
}

function isByCertManager({ spec }: ClusterView, { side }: ManagedCertificate): boolean {
  return spec.tls?.[side].issuer.certManager !== undefined;
}

function wrongWith(
  certificate: X509Certificate,
  key: string,
  { observed }: ClusterView,
): string | null {
  if (observed.now >= Date.parse(certificate.validTo)) return `expired at ${certificate.validTo}`;
  if (observed.now < Date.parse(certificate.validFrom))
    return `is not valid before ${certificate.validFrom}`;
  try {
    return certificate.checkPrivateKey(createPrivateKey(key)) ? null : "does not match its tls.key";
  } catch {
    return "has a tls.key that cannot be read";
  }
}

/** Names that clients and the operator, or other members, check in a member's certificate. */
function hostsOf({ observed, journal, spec }: ClusterView, side: Side): string[] {
  const { names, extraNames = [] } = spec.tls?.client ?? {};
  if (side === "client" && names === "ExtraNames")
    return extraNames.filter((host) => !isAddress(host)).map(hostIn);
  const { name, namespace = "" } = observed.cluster.metadata;
  const { clusterDomain } = journal.pinned;
  const own = podHost({ name, namespace }, podName(name, 0), clusterDomain);
  return side === "peer" ? [own] : [own, `${clusterNames(name).clientService}.${namespace}.svc`];
}

/** Whether a chain of signatures leads from the certificate to a trusted one. */
function leadsTo(
  certificate: X509Certificate,
  between: readonly string[],
  trusted: readonly string[],
): boolean {
  let current = certificate;
  for (let step = 0; step < CHAIN_MAX; step++) {
    const link = current;
    if (trusted.some((pem) => isSignedBy(link, pem))) return true;
    const next = parse(between.find((pem) => isSignedBy(link, pem)) ?? "");
    if (next === null || next.fingerprint256 === link.fingerprint256) return false;
    current = next;
  }
  return false;
}
