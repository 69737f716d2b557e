/**
 * Builds the Secrets that the operator fills: its CA, the certificates, and root's passwords.
 *
 * The CA's Secret has the current CA in `tls.crt` and `tls.key`. During a rotation, it also has the new CA in `next.crt` and
 * `next.key`, or the old CA in `previous.crt`.
 */
import { assertDefined, unreachable } from "../../../src/base/assert.ts";
import { CertificateAuthority } from "../../../src/x509/authority.ts";
import { SECRET } from "../../kube/resources.ts";
import type { QuorateCluster } from "../../api/gen/types.ts";
import type { AppliedObject } from "../model/action.ts";
import {
  BACKDATE_MS,
  type ManagedCertificate,
  type Pair,
  bundleOf,
  lostCa,
  pairOf,
  textOf,
} from "../model/certificates.ts";
import { owned } from "../objects/owned.ts";
import type { ObservedState } from "../model/observed-state.ts";
import { clusterNames } from "../model/names.ts";
import { keptMetadata } from "../plan/security/kept-secrets.ts";
import { PASSWORDS_KEY } from "../model/passwords.ts";

const DAY_MS = 86_400_000;
const CA_DAYS = 3_650;
const LEAF_DAYS = 365;

function secretOf(
  cluster: QuorateCluster,
  name: string,
  type: string,
  texts: Readonly<Record<string, string>>,
): AppliedObject {
  const data = Object.fromEntries(
    Object.entries(texts).map(([key, text]) => [key, Buffer.from(text).toString("base64")]),
  );
  return owned(cluster, SECRET, name, { type, data });
}

function newCa({ metadata }: QuorateCluster, now: number): CertificateAuthority {
  return CertificateAuthority.create(`quorate ${metadata.namespace ?? ""}/${metadata.name}`, {
    notBefore: new Date(now - BACKDATE_MS),
    notAfter: new Date(now + CA_DAYS * DAY_MS),
  });
}

/**
 * Builds the Secret with a new CA. If an older CA was lost, its certificates are still in use. The new CA is then introduced as
 * in a rotation, so that members trust it before they get certificates from it.
 */
export function createdCa(observed: ObservedState): AppliedObject {
  const { certificate, key } = newCa(observed.cluster, observed.now);
  const lostCertificate = lostCa(observed);
  return caSecret(
    observed,
    lostCertificate === null
      ? { "tls.crt": certificate, "tls.key": key }
      : { "tls.crt": lostCertificate, "next.crt": certificate, "next.key": key },
  );
}

function caSecret(observed: ObservedState, texts: Readonly<Record<string, string>>): AppliedObject {
  return keptSecret(observed, clusterNames(observed.cluster.metadata.name).authority, texts);
}

/** Builds a Secret that must live as long as the data. Its owners are therefore the members' claims, and not the cluster. */
function keptSecret(
  observed: ObservedState,
  name: string,
  texts: Readonly<Record<string, string>>,
): AppliedObject {
  const secret = secretOf(observed.cluster, name, "Opaque", texts);
  const { metadata } = secret.object;
  Object.assign(metadata, keptMetadata(observed, metadata.annotations));
  return secret;
}

/** The Secret with all passwords that root may have now. */
export function passwordSecret(
  observed: ObservedState,
  passwords: readonly string[],
): AppliedObject {
  const texts = { [PASSWORDS_KEY]: JSON.stringify(passwords) };
  return keptSecret(observed, clusterNames(observed.cluster.metadata.name).operatorAuth, texts);
}

/**
 * Builds the Secret with a certificate and its trust bundle. `pairOf` returns the certificate that a user or cert-manager
 * supplies, or the Secret's present one if that can stay. If it returns neither, the operator's CA signs a new certificate.
 */
export function certificateSecret(
  observed: ObservedState,
  leaf: ManagedCertificate,
): AppliedObject {
  const { cluster } = observed;
  const bundle = assertDefined(bundleOf(observed, leaf), "there is a CA");
  const pair = pairOf(observed, leaf) ?? sign(observed, leaf);
  const texts = { "tls.crt": pair.certificate, "tls.key": pair.key, "ca.crt": bundle };
  return secretOf(cluster, leaf.secret, "kubernetes.io/tls", texts);
}

function sign({ cluster, secrets, now }: ObservedState, leaf: ManagedCertificate): Pair {
  const storedCa = secrets.get(clusterNames(cluster.metadata.name).authority);
  // If the current CA's key was lost, only the new CA can sign.
  const signerName = textOf(storedCa, "tls.key") === null ? "next" : "tls";
  const authority = new CertificateAuthority(
    assertDefined(textOf(storedCa, `${signerName}.crt`), "the CA has a certificate"),
    assertDefined(textOf(storedCa, `${signerName}.key`), "the CA has a key"),
  );
  return authority.issue({
    commonName: leaf.commonName,
    organizations: ["quorate"],
    names: leaf.names,
    uses: leaf.isServer ? ["server", "client"] : ["client"],
    notBefore: new Date(now - BACKDATE_MS),
    notAfter: new Date(now + LEAF_DAYS * DAY_MS),
  });
}

/**
 * Builds the CA's Secret for the next stage of a rotation. `introduce` trusts a new CA as well, `promote` signs with it, and
 * `retire` stops trusting the old one.
 */
export function rotatedCa(
  observed: ObservedState,
  stage: "introduce" | "promote" | "retire",
): AppliedObject {
  const { cluster, secrets, now } = observed;
  const storedCa = secrets.get(clusterNames(cluster.metadata.name).authority);
  const text = (key: string): string => assertDefined(textOf(storedCa, key), `the CA has ${key}`);
  const key = textOf(storedCa, "tls.key");
  // The current CA has no key if it was lost, and only its certificate was recovered (see `createdCa`).
  const currentCa = { "tls.crt": text("tls.crt"), ...(key === null ? {} : { "tls.key": key }) };
  switch (stage) {
    case "introduce": {
      const next = newCa(cluster, now);
      return caSecret(observed, {
        ...currentCa,
        "next.crt": next.certificate,
        "next.key": next.key,
      });
    }
    case "promote":
      return caSecret(observed, {
        "tls.crt": text("next.crt"),
        "tls.key": text("next.key"),
        "previous.crt": currentCa["tls.crt"],
      });
    case "retire":
      return caSecret(observed, currentCa);
    default:
      return unreachable(stage);
  }
}
