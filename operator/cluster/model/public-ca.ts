/** Finds the public CA of a certificate, since issuers that use ACME return no CA. */
import { X509Certificate } from "node:crypto";
import { getCACertificates } from "node:tls";

/** Caches the results, since every reconcile asks about the same certificates. */
const answers = new Map<string, string | null>();
const ANSWERS_MAX = 1_000;

/**
 * Returns the public CA (as PEM) to which a certificate leads, or null if there is none. `others` are possible intermediate CAs.
 * CAs that the administrator has added to the operator's trusted ones do not count as public.
 */
export function publicCaOf(certificate: string, others: readonly string[] = []): string | null {
  const question = [certificate, ...others].join("");
  const known = answers.get(question);
  if (known !== undefined) return known;
  const answer = directSignerOf(certificate) ?? signerThrough(certificate, others);
  if (answers.size >= ANSWERS_MAX) answers.clear();
  answers.set(question, answer);
  return answer;
}

function directSignerOf(certificate: string): string | null {
  const added = new Set(getCACertificates("extra"));
  const found = getCACertificates("default").find(
    (root) => !added.has(root) && isSignedBy(certificate, root),
  );
  return found === undefined ? null : `${found.trim()}\n`;
}

/** Returns the public CA to which the certificate leads through the intermediate CAs in `others`, or null if there is none. */
function signerThrough(certificate: string, others: readonly string[]): string | null {
  for (const [index, other] of others.entries()) {
    if (!isSignedBy(certificate, other)) continue;
    const found = publicCaOf(other, others.toSpliced(index, 1));
    if (found !== null) return found;
  }
  return null;
}

function isSignedBy(pem: string, signer: string): boolean {
  try {
    const [certificate, by] = [new X509Certificate(pem), new X509Certificate(signer)];
    return certificate.checkIssued(by) && certificate.verify(by.publicKey);
  } catch {
    return false;
  }
}
