/**
 * Decides what the Secret of each certificate contains. Pure; `act/issue-certificates.ts` signs and writes.
 *
 * A certificate is either signed by one of the operator's CAs, or supplied by a user or cert-manager and then copied. A
 * certificate of a new CA replaces the present one only when those who verify it trust that CA (`trust.ts`).
 *
 * A "leaf" is a certificate that is not a CA, and a "bundle" is the list of trusted CAs in a Secret's `ca.crt`.
 */
import type { X509Certificate } from "node:crypto";
import { caSecretOf, operatorCas, peerCas, signingCas, suppliedCas } from "./authorities.ts";
import { isTrustedByAll, isTrustedByAnswering } from "./loaded-certificates.ts";
import type { ManagedCertificate } from "./managed-certificates.ts";
import type { ObservedState } from "./observed-state.ts";
import {
  type Pair,
  certificatesIn,
  expiryOf,
  isSignedBy,
  leadsTo,
  pairIn,
  parse,
  renewalTime,
  shareCertificate,
  splitBundle,
  textOf,
} from "./pem.ts";
import { TRUST_ANNOTATION, firstWaitEnd, pemsOf, trustOf, trustRecordOf } from "./trust.ts";

export { managedCertificatesOf } from "./managed-certificates.ts";
export { fingerprint, splitBundle, textOf } from "./pem.ts";

/** Returns the bundle for the leaf's Secret. It is empty if no CA is known yet. */
export function bundleOf(observed: ObservedState, leaf: ManagedCertificate): string {
  return pemsOf(trustOf(observed, leaf)).join("");
}

/** Whether the leaf's Secret differs from what it should contain, and the CAs for its new content exist. */
export function needsIssuing(observed: ObservedState, leaf: ManagedCertificate): boolean {
  const secret = observed.secrets.get(leaf.secret);
  const [trust, pair, held] = [trustOf(observed, leaf), pairOf(observed, leaf), pairIn(secret)];
  if (trust.length === 0) return false;
  if (pair === null) return signerOf(observed, leaf) !== null;
  return (
    held?.certificate !== pair.certificate ||
    held.key !== pair.key ||
    textOf(secret, "ca.crt") !== pemsOf(trust).join("") ||
    secret?.metadata.annotations?.[TRUST_ANNOTATION] !== trustRecordOf(trust, secret)
  );
}

/** Returns the certificate and key that the Secret should have, or null if a new certificate must be signed. */
export function pairOf(observed: ObservedState, leaf: ManagedCertificate): Pair | null {
  const held = pairIn(observed.secrets.get(leaf.secret));
  const parsed = parse(held?.certificate ?? "");
  if (leaf.from !== null) {
    const isAccepted =
      leaf.side === "peer"
        ? isTrustedByAll(observed, "peer", suppliedCas(observed, leaf, "members"))
        : observed.now >= switchTimeOf(observed, leaf);
    const keepsHeld = leaf.isSupplyUnusable === true || (parsed !== null && !isAccepted);
    return keepsHeld ? held : pairIn(observed.secrets.get(leaf.from));
  }
  if (parsed === null) return null;
  const signer = signerOf(observed, leaf);
  if (signer === null) return held;
  const isCurrent = hasExactNames(parsed, leaf.names) && observed.now < renewalTime(parsed);
  return isCurrent && isSignedBy(parsed, signer.certificate) ? held : null;
}

/**
 * Returns from when members may show clients the certificate that the spec asks for, in milliseconds since 1970. `server` is the
 * certificate of the members' client listener.
 */
export function switchTimeOf(observed: ObservedState, server: ManagedCertificate): number {
  if (server.from !== null) {
    const chain = certificatesIn(observed.secrets.get(server.from), "tls.crt");
    return firstWaitEnd(observed, server, (ca) => leadsTo(chain, [ca]));
  }
  // A change from one of the operator's CAs to another has had its wait in the rotation.
  const own = operatorCas(observed);
  return firstWaitEnd(observed, server, (ca) => shareCertificate([ca], own));
}

/**
 * Returns the CA that is to sign for the leaf now. Returns null if no CA would be accepted yet, so that the present certificate
 * has to stay. A certificate that is missing or has expired cannot stay, and gets the CA that is most likely to be accepted.
 */
export function signerOf(observed: ObservedState, leaf: ManagedCertificate): Pair | null {
  const held = splitBundle(pairIn(observed.secrets.get(leaf.secret))?.certificate ?? "");
  const candidates = candidateSigners(observed, leaf);
  const isAccepted = ({ certificate: ca }: Pair): boolean => {
    if (leadsTo(held, [ca])) return true;
    // The next CA of a rotation signs only after it was promoted.
    if (ca === textOf(caSecretOf(observed), "next.crt")) return false;
    return leaf.side === "client" && leaf.isServer
      ? observed.now >= switchTimeOf(observed, leaf)
      : isTrustedByAll(observed, leaf.side, [ca]);
  };
  const accepted = candidates.find(isAccepted);
  if (accepted !== undefined || observed.now < expiryOf(held[0] ?? "")) return accepted ?? null;
  const isTrusted = ({ certificate }: Pair): boolean =>
    isTrustedByAnswering(observed, leaf.side, [certificate]);
  return candidates.find(isTrusted) ?? candidates[0] ?? null;
}

/** Returns the CAs that can sign for the leaf, the preferred one first. */
function candidateSigners(observed: ObservedState, leaf: ManagedCertificate): Pair[] {
  const ofCluster = signingCas(caSecretOf(observed));
  if (leaf.side === "client") return ofCluster;
  // An earlier CA signs for peers only as long as it is in their bundle anyway.
  const trusted = pemsOf(trustOf(observed, leaf));
  return [...peerCas(observed), ...ofCluster].filter(({ certificate }) =>
    shareCertificate([certificate], trusted),
  );
}

function hasExactNames(certificate: X509Certificate, wanted: readonly string[]): boolean {
  // Each entry begins with its type, as in `DNS:localhost, IP Address:127.0.0.1`.
  const entries = (certificate.subjectAltName ?? "").split(", ").filter((entry) => entry !== "");
  const held = new Set(entries.map((entry) => canonicalName(entry.replace(/^[^:]*:/, ""))));
  if (held.size !== new Set(wanted).size) return false;
  return wanted.every((name) => held.has(canonicalName(name)));
}

/** Normalizes an IPv6 address for comparison, because Node prints those in certificates without abbreviations. */
function canonicalName(name: string): string {
  return name.includes(":") ? new URL(`http://[${name}]`).hostname : name;
}
