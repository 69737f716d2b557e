/** Issues the client certificate of a QuorateUser. login.ts stores it in the Secret with which applications log in. */
import type { X509Certificate } from "node:crypto";
import { CertificateAuthority } from "../../src/x509/authority.ts";
import { signingCas } from "../cluster/model/authorities.ts";
import type { Secret } from "../cluster/model/kube-types.ts";
import {
  BACKDATE_MS,
  type Pair,
  certificatesIn,
  isSignedBy,
  leadsTo,
  parse,
  renewalTime,
} from "../cluster/model/pem.ts";

const VALID_MS = 365 * 86_400_000;

/** A Secret is null if it does not exist. */
export interface CertificateSources {
  /** The Secret with the cluster's certificate authority (CA). */
  readonly authority: Secret | null;
  /** The Secret that members mount for their client port. Its `ca.crt` has the CAs that vouch for clients. */
  readonly serverTls: Secret | null;
  /**
   * The Secret with the client certificate that all applications may share. During a rotation of the CA, the signer of that
   * certificate shows which CA is to sign for clients now.
   */
  readonly clientTls: Secret | null;
  /** The certificate that the user was issued earlier; null if there is none, or if it is revoked. */
  readonly held: Pair | null;
}

/**
 * Returns the user's certificate, or issues a new one if that certificate is unusable, is from another CA than the current
 * signer, or is due for renewal. While the CA cannot sign, returns the user's certificate if it is usable, and otherwise null.
 * @param commonName The user's name. Null if the user logs in with a password, so that the certificate names no user.
 */
export function certificateFor(
  { authority, serverTls, clientTls, held }: CertificateSources,
  commonName: string | null,
  now: number,
): Pair | null {
  const parsed = parse(held?.certificate ?? "");
  const isValid =
    parsed !== null && commonNameOf(parsed) === commonName && now < parsed.validToDate.getTime();
  const shared = certificatesIn(clientTls, "tls.crt");
  const signer = signingCas(authority).find(({ certificate }) => leadsTo(shared, [certificate]));
  if (signer === undefined) {
    const trustedCas = certificatesIn(serverTls, "ca.crt");
    return isValid && trustedCas.some((pem) => isSignedBy(parsed, pem)) ? held : null;
  }
  if (isValid && isSignedBy(parsed, signer.certificate) && now < renewalTime(parsed)) return held;
  return new CertificateAuthority(signer.certificate, signer.key).issue({
    commonName,
    organizations: ["quorate"],
    names: [],
    uses: ["client"],
    notBefore: new Date(now - BACKDATE_MS),
    notAfter: new Date(now + VALID_MS),
  });
}

export function commonNameOf({ subject }: X509Certificate): string | null {
  const line = subject.split("\n").find((each) => each.startsWith("CN="));
  return line?.slice("CN=".length) ?? null;
}
