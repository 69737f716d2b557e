/** Issues the client certificate of a QuorateUser. reconcile-user.ts stores it in the Secret with which applications log in. */
import type { X509Certificate } from "node:crypto";
import { CertificateAuthority } from "../../src/x509/authority.ts";
import {
  BACKDATE_MS,
  type Pair,
  isSignedBy,
  parse,
  renewalTime,
  splitBundle,
  textOf,
} from "../cluster/model/certificates.ts";
import type { Secret } from "../cluster/model/kube-types.ts";

const VALID_MS = 365 * 86_400_000;

export interface CertificateSources {
  /** The Secret with the cluster's certificate authority (CA); null if it does not exist. */
  readonly authority: Secret | null;
  /**
   * The Secret with the client certificate that all applications may share. Its `ca.crt` has the trusted CAs. During a rotation
   * of the CA, the signer of its certificate shows which CA is to sign for clients now.
   */
  readonly clientTls: Secret;
  /** The user's Secret, with the certificate that was issued earlier; null if it does not exist. */
  readonly userSecret: Secret | null;
}

/**
 * Returns the user's certificate, or issues a new one if that certificate is unusable, is from another CA than the current
 * signer, or is due for renewal. While the CA cannot sign, returns the user's certificate if it is usable, and otherwise null.
 * @param commonName The user's name. Null if the user logs in with a password, so that the certificate names no user.
 */
export function certificateFor(
  { authority, clientTls, userSecret: held }: CertificateSources,
  commonName: string | null,
  now: number,
): Pair | null {
  const heldPair = pairIn(held);
  const heldCertificate = parse(heldPair?.certificate ?? "");
  const trustedCas = splitBundle(textOf(clientTls, "ca.crt") ?? "");
  const isUsable =
    heldCertificate !== null &&
    hasCommonName(heldCertificate, commonName) &&
    now < Date.parse(heldCertificate.validTo) &&
    trustedCas.some((pem) => isSignedBy(heldCertificate, pem));
  const signer = signerOf(authority, clientTls);
  if (signer === null) return isUsable ? heldPair : null;
  if (
    isUsable &&
    isSignedBy(heldCertificate, signer.certificate) &&
    now < renewalTime(heldCertificate)
  )
    return heldPair;
  return signer.issue({
    commonName,
    organizations: ["quorate"],
    names: [],
    uses: ["client"],
    notBefore: new Date(now - BACKDATE_MS),
    notAfter: new Date(now + VALID_MS),
  });
}

/** Returns when the certificate expires, in milliseconds since 1970. */
export function expiryOf({ certificate }: Pair): number {
  return Date.parse(parse(certificate)?.validTo ?? "");
}

function pairIn(secret: Secret | null): Pair | null {
  if (secret === null) return null;
  const [certificate, key] = [textOf(secret, "tls.crt"), textOf(secret, "tls.key")];
  return certificate === null || key === null ? null : { certificate, key };
}

function hasCommonName({ subject }: X509Certificate, commonName: string | null): boolean {
  const line = subject.split("\n").find((each) => each.startsWith("CN="));
  return (line?.slice("CN=".length) ?? null) === commonName;
}

/**
 * Returns the CA that has signed the shared client certificate, or null if the operator does not have that CA's key. The CA's
 * Secret has the current CA in `tls.*` and, during a rotation, the new CA in `next.*`.
 */
function signerOf(authority: Secret | null, clientTls: Secret): CertificateAuthority | null {
  const sharedCertificate = parse(textOf(clientTls, "tls.crt") ?? "");
  if (authority === null || sharedCertificate === null) return null;
  for (const prefix of ["tls", "next"]) {
    const certificate = textOf(authority, `${prefix}.crt`);
    const key = textOf(authority, `${prefix}.key`);
    if (certificate !== null && key !== null && isSignedBy(sharedCertificate, certificate))
      return new CertificateAuthority(certificate, key);
  }
  return null;
}
