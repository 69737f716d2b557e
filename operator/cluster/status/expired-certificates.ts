/** Certificates that have expired in the Secrets that members and clients mount. */
import { managedCertificatesOf } from "../model/managed-certificates.ts";
import { parse, textOf } from "../model/pem.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import { problemWith } from "../model/external-certificate.ts";
import { REMEDIES } from "../model/remedies.ts";

/**
 * Returns a message about expired certificates. Returns null if none has expired, or if the operator is about to replace all
 * expired certificates.
 */
export function expiredCertificatesMessage(view: ClusterView): string | null {
  const { observed, slots } = view;
  if (slots.every(({ transport }) => (transport ?? "Plaintext") === "Plaintext")) return null;
  const isPaused = observed.cluster.spec.paused === true;
  const messages = managedCertificatesOf(view).flatMap((leaf) => {
    const certificate = parse(textOf(observed.secrets.get(leaf.secret), "tls.crt") ?? "");
    if (certificate === null || observed.now < Date.parse(certificate.validTo)) return [];
    // A person has to act in two cases: the supplied certificate that the operator copies (`from`) is unusable too, or the
    // cluster is paused.
    const remedies = [
      ...(leaf.from !== null && problemWith(view, leaf) !== null
        ? [REMEDIES.renewCertificate(leaf.from)]
        : []),
      ...(isPaused ? [REMEDIES.resume()] : []),
    ];
    const what = `new connections fail, because the certificate in the Secret ${leaf.secret} expired at ${certificate.validTo}`;
    return remedies.length === 0 ? [] : [`${what}: ${remedies.join(", and ")}`];
  });
  return messages.length === 0 ? null : messages.join("; ");
}
