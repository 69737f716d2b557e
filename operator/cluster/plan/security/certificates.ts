/**
 * Plans a cluster's certificates. The operator either issues a certificate with one of its own CAs, which it creates first, or
 * copies a certificate that a user or cert-manager supplies.
 */
import { type Action, stalled } from "../../model/action.ts";
import { caSecretOf, peerCaSecretOf, signingCas } from "../../model/authorities.ts";
import { needsIssuing } from "../../model/certificates.ts";
import { type ClusterView, isWithTls } from "../../model/cluster-view.ts";
import { problemWith } from "../../model/external-certificate.ts";
import { templateSource } from "../../model/journal.ts";
import { managedCertificatesOf } from "../../model/managed-certificates.ts";
import { clusterNames } from "../../model/names.ts";
import { fingerprint, pairIn, parse, renewalTime, textOf } from "../../model/pem.ts";
import { entriesIn, isCertificateRecord, isObsolete } from "../../model/user-certificates.ts";
import { mountsRevocations } from "../../objects/arguments.ts";

/** The key in the Secret of the peers' CA that has the fingerprint of the cluster's CA with which it was created. */
export const CREATED_WITH_KEY = "created-with";

/** Creates the cluster's CA. */
export function planCa(view: ClusterView): Action | null {
  if (!isWithTls(view)) return null;
  const authority = caSecretOf(view.observed);
  if (textOf(authority, "tls.crt") === null) return { kind: "createCa" };
  // A CA without a key cannot sign, so a rotation replaces it. This happens after the CA's Secret was deleted, because only the
  // CA's certificate can be recovered from the trust bundles.
  return signingCas(authority).length === 0 ? { kind: "rotateCa", stage: "introduce" } : null;
}

/**
 * Creates the peers' CA, and replaces it whenever the cluster gets a new CA. Only members have to follow that change, so it has
 * no phases: `model/trust.ts` keeps the old CA trusted until no member needs it.
 */
export function planPeerCa(view: ClusterView): Action | null {
  const { observed } = view;
  const [, peer] = managedCertificatesOf(view);
  const createdWith = fingerprint(signingCas(caSecretOf(observed)).at(-1)?.certificate ?? "");
  if (!isWithTls(view) || peer.from !== null || createdWith === null) return null;
  const secret = peerCaSecretOf(observed);
  const current = parse(pairIn(secret)?.certificate ?? "");
  const isCurrent =
    current !== null &&
    observed.now < renewalTime(current) &&
    textOf(secret, CREATED_WITH_KEY) === createdWith;
  return isCurrent ? null : { kind: "renewPeerCa", createdWith };
}

/** Creates the record of users' certificates if members mount its revocation list, and removes entries that have expired. */
export function planCertificateRecord(view: ClusterView): Action | null {
  const { cluster, secrets, now } = view.observed;
  if (!isWithTls(view) || signingCas(caSecretOf(view.observed)).length === 0) return null;
  const { name } = cluster.metadata;
  const record = secrets.get(clusterNames(name).userCertificates);
  const isDue =
    record !== undefined && isCertificateRecord(record, name)
      ? entriesIn(record).some((entry) => isObsolete(entry, now))
      : mountsRevocations(templateSource(view.journal));
  return isDue ? { kind: "writeCertificateRecord" } : null;
}

/** One action for each certificate that is to be issued or copied. */
export function planCertificates(view: ClusterView): readonly Action[] {
  const { observed, journal } = view;
  if (!isWithTls(view) || signingCas(caSecretOf(observed)).length === 0) return [];
  return managedCertificatesOf(view).flatMap((wanted): Action[] => {
    const wrong = problemWith(view, wanted);
    const hasPair = pairIn(observed.secrets.get(wanted.secret)) !== null;
    // While no member uses TLS, a missing certificate must not delay other work.
    if (wrong !== null && !hasPair)
      return journal.pinned.transport === "Plaintext" ? [] : [stalled("AwaitCertificate", wrong)];
    // If the supplied certificate is unusable, members continue with the copy of an earlier one. Their bundle is still updated.
    const leaf = wrong === null ? wanted : { ...wanted, isSupplyUnusable: true as const };
    return needsIssuing(observed, leaf) ? [{ kind: "issue", leaf }] : [];
  });
}
