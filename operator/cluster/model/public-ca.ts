/**
 * Finds the public CA that signed a certificate, among the CAs that Node trusts. The operator gives clients the CA of a
 * certificate that a user or cert-manager supplies, but issuers that use ACME return a certificate without its CA.
 */
import { X509Certificate } from "node:crypto";
import { getCACertificates } from "node:tls";

/** Caches the results, since every reconcile asks about the same certificates. */
const publicCaCache = new Map<string, string | null>();
const CACHE_ENTRIES_MAX = 1_000;

/**
 * Returns the public CA (as PEM) that signed a certificate, directly or through some of the CAs in `intermediates`, or null if
 * there is none. CAs that the administrator has added to the operator's trusted ones do not count as public.
 */
export function publicCaOf(
  certificate: string,
  intermediates: readonly string[] = [],
): string | null {
  const cacheKey = [certificate, ...intermediates].join("");
  const known = publicCaCache.get(cacheKey);
  if (known !== undefined) return known;
  const publicCa = directSignerOf(certificate) ?? signerThrough(certificate, intermediates);
  if (publicCaCache.size >= CACHE_ENTRIES_MAX) publicCaCache.clear();
  publicCaCache.set(cacheKey, publicCa);
  return publicCa;
}

function directSignerOf(certificate: string): string | null {
  const added = new Set(getCACertificates("extra"));
  const found = getCACertificates("default").find(
    (root) => !added.has(root) && isSignedBy(certificate, root),
  );
  return found === undefined ? null : `${found.trim()}\n`;
}

/** Returns the public CA behind one of the `intermediates` that signed the certificate, or null if there is none. */
function signerThrough(certificate: string, intermediates: readonly string[]): string | null {
  for (const [index, intermediate] of intermediates.entries()) {
    if (!isSignedBy(certificate, intermediate)) continue;
    const found = publicCaOf(intermediate, intermediates.toSpliced(index, 1));
    if (found !== null) return found;
  }
  return null;
}

function isSignedBy(pem: string, signer: string): boolean {
  try {
    const [certificate, issuer] = [new X509Certificate(pem), new X509Certificate(signer)];
    return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
  } catch {
    return false;
  }
}
