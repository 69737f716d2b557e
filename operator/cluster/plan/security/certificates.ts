/**
 * Plans a cluster's certificates. The operator either issues a certificate with the cluster's own CA, which it creates first, or
 * copies a certificate that a user or cert-manager supplies.
 */
import { type Action, stalled } from "../../model/action.ts";
import { isUpToDate, managedCertificatesOf, textOf } from "../../model/certificates.ts";
import { type ClusterView, isWithTls } from "../../model/cluster-view.ts";
import { problemWith } from "../../model/external-certificate.ts";
import { clusterNames } from "../../model/names.ts";

/** One action for each certificate that is to be issued or copied. */
export function planCertificates(view: ClusterView): readonly Action[] {
  const { observed, journal } = view;
  if (!isWithTls(view)) return [];
  const authority = observed.secrets.get(clusterNames(observed.cluster.metadata.name).authority);
  if (textOf(authority, "tls.crt") === null) return [{ kind: "createCa" }];
  // A CA without a key cannot sign, so a rotation replaces it. This happens after the CA's Secret was deleted, because only the
  // CA's certificate can be recovered from the trust bundles.
  if (textOf(authority, "tls.key") === null && textOf(authority, "next.key") === null)
    return [{ kind: "rotateCa", stage: "introduce" }];
  return managedCertificatesOf(view).flatMap((leaf): Action[] => {
    const wrong = problemWith(view, leaf);
    // The supplied certificate is unusable, so members continue with the copy of an earlier one.
    if (wrong !== null && observed.secrets.has(leaf.secret)) return [];
    // No member uses TLS yet, so a missing certificate must not delay other work.
    if (wrong !== null && journal.pinned.transport === "Plaintext") return [];
    if (wrong !== null) return [stalled("AwaitCertificate", wrong)];
    return isUpToDate(observed, leaf) ? [] : [{ kind: "issue", leaf }];
  });
}
