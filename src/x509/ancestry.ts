/**
 * Tells whether a certificate descends from a trusted CA, by signatures alone. This is for a chain that a handshake has accepted,
 * after the trusted CAs have changed. Dates, usages, and constraints play no part, so it must not replace the handshake's checks.
 */
import type { X509Certificate } from "node:crypto";

/** The most certificates of a chain that are considered. This bounds the work that the other end can cause. */
const CHAIN_LENGTH_MAX = 17;

/** `chain` begins with the leaf. The other certificates may be in any order, and need not belong to it. */
export function descendsFrom(
  chain: readonly X509Certificate[],
  trusted: readonly X509Certificate[],
): boolean {
  const intermediates = chain.slice(1, CHAIN_LENGTH_MAX).filter(({ ca }) => ca);
  // The loop also visits the certificates that it adds.
  const reached = new Set(chain.slice(0, 1));
  for (const each of reached) {
    if (trusted.some((ca) => ca.raw.equals(each.raw) || hasSigned(ca, each))) return true;
    for (const ca of intermediates) if (!reached.has(ca) && hasSigned(ca, each)) reached.add(ca);
  }
  return false;
}

function hasSigned(ca: X509Certificate, certificate: X509Certificate): boolean {
  // A handshake accepts an issuer by Go's rules or by OpenSSL's.
  if (certificate.issuer !== ca.subject && !certificate.checkIssued(ca)) return false;
  try {
    return certificate.verify(ca.publicKey);
  } catch {
    return false; // The CA has an unknown kind of key.
  }
}
