/**
 * Finds the certificate authorities (CAs) of a cluster. The operator has two of its own:
 * - The cluster's CA signs the certificates of clients, and the one that members show to clients.
 * - The peers' CA signs only the certificate that members show to each other.
 *
 * A user or cert-manager may supply further CAs. `trust.ts` decides who trusts which.
 */
import type { Secret } from "./kube-types.ts";
import type { ManagedCertificate } from "./managed-certificates.ts";
import { belongsTo } from "./drift.ts";
import { clusterNames } from "./names.ts";
import type { ObservedState } from "./observed-state.ts";
import { type Pair, certificatesIn, leadsTo, pairIn } from "./pem.ts";
import { publicCaOf } from "./public-ca.ts";

type Secrets = Pick<ObservedState, "cluster" | "secrets">;

export function caSecretOf({ cluster, secrets }: Secrets): Secret | undefined {
  return secrets.get(clusterNames(cluster.metadata.name).authority);
}

/** Returns the Secret of the peers' CA. A Secret with that name and another owner does not count. */
export function peerCaSecretOf({ cluster, secrets }: Secrets): Secret | undefined {
  const secret = secrets.get(clusterNames(cluster.metadata.name).peerAuthority);
  return secret !== undefined && belongsTo(secret, cluster) ? secret : undefined;
}

/**
 * Returns the certificates of the cluster's CA: first the one that signs, and during a rotation also the next or the previous
 * one. Empty if the CA does not exist yet.
 */
export function operatorCas(observed: Secrets): string[] {
  const keys = ["tls.crt", "next.crt", "previous.crt"];
  return keys.flatMap((key) => certificatesIn(caSecretOf(observed), key));
}

/** Returns the cluster's CAs that have a key, first the one that signs. After the loss of its key, only the next one is left. */
export function signingCas(authority: Secret | null | undefined): Pair[] {
  return ["tls", "next"].flatMap((prefix) => pairIn(authority, prefix) ?? []);
}

/** Returns the peers' CA, and then its predecessor, which signs only while members do not trust the current one yet. */
export function peerCas(observed: Secrets): Pair[] {
  return ["tls", "previous"].flatMap((prefix) => pairIn(peerCaSecretOf(observed), prefix) ?? []);
}

/**
 * Returns the CAs of the certificate that a user or cert-manager supplies, from `ca.crt` in the supplied Secrets. If a public CA
 * has signed the certificate, the result depends on who is to trust it:
 * - Members do not trust public CAs, because they would then accept anyone with a public certificate.
 * - Clients trust that public CA too, because they must verify the members.
 */
export function suppliedCas(
  { secrets }: Secrets,
  { trusts, caFrom }: Pick<ManagedCertificate, "trusts" | "caFrom">,
  trustedBy: "members" | "clients",
): string[] {
  if (trusts === null) return [];
  const given = [trusts, caFrom].flatMap((name) =>
    certificatesIn(secrets.get(name ?? ""), "ca.crt"),
  );
  const [certificate, ...intermediates] = certificatesIn(secrets.get(trusts), "tls.crt");
  const publicSigner =
    certificate === undefined ? null : publicCaOf(certificate, [...intermediates, ...given]);
  if (publicSigner === null) return given;
  return trustedBy === "members" ? withoutPublicCas(given) : [...given, publicSigner];
}

export function withoutPublicCas(cas: readonly string[]): string[] {
  return cas.filter((pem) => publicCaOf(pem, cas) === null);
}

/**
 * Recovers the certificate of the cluster's CA after its Secret was deleted. It is the CA in a bundle that has signed the
 * certificate of the operator or of applications. Returns null if there is none, as when the CA has not signed anything yet.
 */
export function lostCa({ cluster, secrets }: Secrets): string | null {
  const { clientTls, operatorTls, serverTls } = clusterNames(cluster.metadata.name);
  const known = [serverTls, operatorTls, clientTls].flatMap((name) =>
    certificatesIn(secrets.get(name), "ca.crt"),
  );
  const signers = [operatorTls, clientTls, serverTls].flatMap((name) =>
    known.filter((ca) => leadsTo(certificatesIn(secrets.get(name), "tls.crt"), [ca])),
  );
  return signers[0] ?? null;
}
