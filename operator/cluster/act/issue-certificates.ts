/**
 * Builds the Secrets that the operator fills: its CAs, the certificates and their record, and root's passwords.
 *
 * The CA's Secret has the current CA in `tls.crt` and `tls.key`. During a rotation, it also has the new CA in `next.crt` and
 * `next.key`, or the old CA in `previous.crt`.
 */
import { assertDefined, unreachable } from "../../../src/base/assert.ts";
import { CertificateAuthority } from "../../../src/x509/authority.ts";
import { SECRET } from "../../kube/resources.ts";
import type { QuorateCluster } from "../../api/gen/types.ts";
import type { AppliedObject } from "../model/action.ts";
import { caSecretOf, lostCa, peerCaSecretOf, signingCas } from "../model/authorities.ts";
import { pairOf, signerOf } from "../model/certificates.ts";
import type { ManagedCertificate } from "../model/managed-certificates.ts";
import { BACKDATE_MS, type Pair, pairIn, secretData, textOf } from "../model/pem.ts";
import { TRUST_ANNOTATION, pemsOf, trustOf, trustRecordOf } from "../model/trust.ts";
import { entriesIn, recordData } from "../model/user-certificates.ts";
import { CREATED_WITH_KEY } from "../plan/security/certificates.ts";
import { owned } from "../objects/owned.ts";
import type { ObservedState } from "../model/observed-state.ts";
import { clusterNames } from "../model/names.ts";
import { keptMetadata } from "../plan/security/kept-secrets.ts";
import { PASSWORDS_KEY } from "../model/passwords.ts";

const DAY_MS = 86_400_000;
const CA_DAYS = 3_650;
const LEAF_DAYS = 365;

function newCa({ metadata }: QuorateCluster, now: number, suffix = ""): CertificateAuthority {
  return CertificateAuthority.create(
    `quorate ${metadata.namespace ?? ""}/${metadata.name}${suffix}`,
    {
      notBefore: new Date(now - BACKDATE_MS),
      notAfter: new Date(now + CA_DAYS * DAY_MS),
    },
  );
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
  return keptSecret(
    observed,
    clusterNames(observed.cluster.metadata.name).authority,
    secretData(texts),
  );
}

/** Builds the Secret with a new CA for peers. The CA that it replaces stays in `previous.crt` and `previous.key`. */
export function renewedPeerCa(observed: ObservedState, createdWith: string): AppliedObject {
  const { cluster, now } = observed;
  const { certificate, key } = newCa(cluster, now, " peers");
  const previous = pairIn(peerCaSecretOf(observed));
  const data = secretData({
    "tls.crt": certificate,
    "tls.key": key,
    ...(previous === null
      ? {}
      : { "previous.crt": previous.certificate, "previous.key": previous.key }),
    [CREATED_WITH_KEY]: createdWith,
  });
  return owned(cluster, SECRET, clusterNames(cluster.metadata.name).peerAuthority, {
    type: "Opaque",
    data,
  });
}

/** Builds the record of users' certificates, without the entries that have expired. */
export function certificateRecord(observed: ObservedState): AppliedObject {
  const { userCertificates } = clusterNames(observed.cluster.metadata.name);
  const before = observed.secrets.get(userCertificates);
  const signer = assertDefined(signingCas(caSecretOf(observed))[0], "the CA has a key");
  return keptSecret(
    observed,
    userCertificates,
    recordData(before, entriesIn(before), signer, observed.now),
  );
}

/** Builds a Secret that must live as long as the data. Its owners are therefore the members' claims, and not the cluster. */
function keptSecret(
  observed: ObservedState,
  name: string,
  data: Readonly<Record<string, string>>,
): AppliedObject {
  const secret = owned(observed.cluster, SECRET, name, { type: "Opaque", data });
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
  return keptSecret(
    observed,
    clusterNames(observed.cluster.metadata.name).operatorAuth,
    secretData(texts),
  );
}

/**
 * Builds the Secret with a certificate and its trust bundle. `pairOf` returns the certificate that a user or cert-manager
 * supplies, or the Secret's present one if that can stay. If it returns neither, one of the operator's CAs signs a new
 * certificate.
 */
export function certificateSecret(
  observed: ObservedState,
  leaf: ManagedCertificate,
): AppliedObject {
  const trust = trustOf(observed, leaf);
  const { certificate, key } = pairOf(observed, leaf) ?? sign(observed, leaf);
  const data = secretData({
    "tls.crt": certificate,
    "tls.key": key,
    "ca.crt": pemsOf(trust).join(""),
  });
  const record = trustRecordOf(trust, observed.secrets.get(leaf.secret));
  const annotations = record === undefined ? {} : { [TRUST_ANNOTATION]: record };
  const content = { type: "kubernetes.io/tls", data };
  return owned(observed.cluster, SECRET, leaf.secret, content, { annotations });
}

function sign(observed: ObservedState, leaf: ManagedCertificate): Pair {
  const { now } = observed;
  const signer = assertDefined(signerOf(observed, leaf), "a CA can sign");
  const authority = new CertificateAuthority(signer.certificate, signer.key);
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
  const { cluster, now } = observed;
  const storedCa = caSecretOf(observed);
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
