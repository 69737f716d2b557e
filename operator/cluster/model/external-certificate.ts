/**
 * Finds the problems of a certificate that a user or cert-manager supplies in a Secret. The operator copies a supplied
 * certificate into a Secret of its own, but only if it has no problem. In this file, a `leaf` describes one of the operator's
 * Secrets: `leaf.secret` is its name, and `leaf.from` names the supplied Secret, or is null if the operator issues the
 * certificate. `leaf.side` says whether the certificate is for the connections of clients or for those of peers.
 */
import { type X509Certificate, createPrivateKey } from "node:crypto";
import { CERTIFICATE } from "../../kube/resources.ts";
import { suppliedCas } from "./authorities.ts";
import { type ManagedCertificate, managedCertificatesOf } from "./managed-certificates.ts";
import { leadsTo, parse, splitBundle, textOf } from "./pem.ts";
import { voucherCas } from "./trust.ts";
import type { ObservedState } from "./observed-state.ts";
import { type ClusterView, isWithTls } from "./cluster-view.ts";
import { REMEDIES } from "./remedies.ts";

/** Returns why a supplied certificate cannot be used. Returns null if all are valid, or if none is supplied. */
export function suppliedCertificateProblem(view: ClusterView): string | null {
  if (!isWithTls(view)) return null;
  for (const leaf of managedCertificatesOf(view)) {
    const problem = problemWith(view, leaf);
    if (problem !== null) return problem;
  }
  return null;
}

/** Returns which Secret of `tls.client.trustedCAs` has no CA that members may trust, or null if all have one. */
export function trustedCaProblem(view: ClusterView): string | null {
  if (!isWithTls(view)) return null;
  const [{ vouchers }] = managedCertificatesOf(view);
  const name = vouchers.secrets.find((each) => voucherCas(view.observed, each).length === 0);
  return name === undefined
    ? null
    : `spec.tls.client.trustedCAs names the Secret ${name}, which is missing or has no usable CA: ${REMEDIES.supplyTrustedCa()}`;
}

/** Which certificate is missing before the first member can serve TLS; null if none is. */
export function missingCertificate(view: ClusterView): string | null {
  const problem = suppliedCertificateProblem(view);
  if (problem !== null) return problem;
  const missing = managedCertificatesOf(view).find(
    ({ secret }) => !view.observed.secrets.has(secret),
  );
  return missing === undefined ? null : `the Secret ${missing.secret} does not exist yet`;
}

/** Caches the problem of each Secret for one observed state, because both the plan and the status ask for it. */
const problems = new WeakMap<ObservedState, Map<string, string | null>>();

/** Like `findProblem`, with a cache. */
export function problemWith(view: ClusterView, leaf: ManagedCertificate): string | null {
  const problemsBySecret = problems.get(view.observed) ?? new Map<string, string | null>();
  problems.set(view.observed, problemsBySecret);
  const cached = problemsBySecret.get(leaf.secret);
  if (cached !== undefined) return cached;
  const found = findProblem(view, leaf);
  problemsBySecret.set(leaf.secret, found);
  return found;
}

/**
 * Returns why members, clients, or the operator would reject a supplied certificate. Returns null if it is usable, or if none is
 * supplied.
 */
function findProblem(view: ClusterView, leaf: ManagedCertificate): string | null {
  const { from, side } = leaf;
  if (from === null) return null;
  const suppliedSecret = view.observed.secrets.get(from);
  const [chain, key] = ["tls.crt", "tls.key"].map((name) => textOf(suppliedSecret, name));
  if (chain == null || key == null) return incompleteSecretMessage(view, leaf, from);
  // Clients may trust a public CA. Members must not, because anyone with a certificate from that CA could then act as a peer.
  const trustedCas = suppliedCas(view.observed, leaf, side === "peer" ? "members" : "clients");
  if (trustedCas.length === 0) return noTrustedCaMessage(view, leaf, from);
  const certificate = parse(chain);
  if (certificate === null) return `tls.crt of the Secret ${from} is not a certificate`;
  const defect = validityOrKeyProblem(certificate, key, view);
  if (defect !== null) return `the certificate in the Secret ${from} ${defect}`;
  const uncoveredHost = leaf.requiredHosts.find(
    (host) => certificate.checkHost(host) === undefined,
  );
  if (uncoveredHost !== undefined)
    return `the certificate in the Secret ${from} is not valid for ${uncoveredHost}, the members' DNS name`;
  return leadsTo(splitBundle(chain), trustedCas)
    ? null
    : `the certificate in the Secret ${from} was not signed by a CA in its ca.crt`;
}

function incompleteSecretMessage(
  view: ClusterView,
  leaf: ManagedCertificate,
  secret: string,
): string {
  const { observed } = view;
  const what = `the Secret ${secret} does not have tls.crt, tls.key and ca.crt yet`;
  if (!isByCertManager(view, leaf)) return what;
  if (!observed.served.has(CERTIFICATE.kind))
    return `${what}, and cert-manager, which should create it, is not installed`;
  const certManagerReport = observed.issuance.get(secret);
  return certManagerReport === undefined
    ? what
    : `${what}. cert-manager reports: ${certManagerReport}`;
}

function noTrustedCaMessage(view: ClusterView, leaf: ManagedCertificate, secret: string): string {
  // The caller has found no private CA, so any CA that is found here is public.
  const isPublic = suppliedCas(view.observed, leaf, "clients").length > 0;
  if (isPublic)
    return `a public CA has signed the certificate in the Secret ${secret}. The members would accept any client with a publicly issued certificate as a peer. ${REMEDIES.useOwnCa()}`;
  if (!isByCertManager(view, leaf)) return incompleteSecretMessage(view, leaf, secret);
  return `the issuer of the Secret ${secret} does not return its CA: ${REMEDIES.nameCaSecret(leaf.side)}`;
}

function isByCertManager({ spec }: ClusterView, { side }: ManagedCertificate): boolean {
  return spec.tls?.[side].issuer.certManager !== undefined;
}

function validityOrKeyProblem(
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
