/**
 * Signs X.509 certificates and revocation lists, and encodes the AlgorithmIdentifier of a signature
 * (RFC 5758, RFC 4055, RFC 8410).
 */
import { sign, type KeyObject } from "node:crypto";
import { AsnConvert } from "@peculiar/asn1-schema";
import { AlgorithmIdentifier } from "@peculiar/asn1-x509";
import { QuorateError } from "../base/errors.ts";

interface Algorithm {
  /** Null for Ed25519, which does its own hashing. */
  readonly hash: string | null;
  readonly identifier: Partial<AlgorithmIdentifier>;
}

/** ecdsa-with-SHA256, -SHA384, and -SHA512, by OpenSSL's name of the key's curve. */
const ECDSA: Readonly<Record<string, Algorithm>> = {
  prime256v1: { hash: "sha256", identifier: { algorithm: "1.2.840.10045.4.3.2" } },
  secp384r1: { hash: "sha384", identifier: { algorithm: "1.2.840.10045.4.3.3" } },
  secp521r1: { hash: "sha512", identifier: { algorithm: "1.2.840.10045.4.3.4" } },
};
/** sha256WithRSAEncryption. */
const RSA: Algorithm = {
  hash: "sha256",
  identifier: { algorithm: "1.2.840.113549.1.1.11", parameters: null },
};
const ED25519: Algorithm = { hash: null, identifier: { algorithm: "1.3.101.112" } };

function algorithmOf(key: KeyObject): Algorithm {
  const { asymmetricKeyType: type, asymmetricKeyDetails: details } = key;
  const ecdsa = type === "ec" ? ECDSA[details?.namedCurve ?? ""] : undefined;
  if (ecdsa !== undefined) return ecdsa;
  if (type === "rsa") return RSA;
  if (type === "ed25519") return ED25519;
  throw new QuorateError("invalidArgument", "a key must be P-256, P-384, P-521, RSA or Ed25519");
}

/** The AlgorithmIdentifier for signatures by `key`. Throws QuorateError "invalidArgument" for an unsupported kind of key. */
export function signatureAlgorithm(key: KeyObject): AlgorithmIdentifier {
  return new AlgorithmIdentifier(algorithmOf(key).identifier);
}

/** Signs the body of a certificate or a revocation list. */
export function signatureOf(
  body: object,
  key: KeyObject,
): { algorithm: AlgorithmIdentifier; value: ArrayBuffer } {
  const signature = sign(algorithmOf(key).hash, Buffer.from(AsnConvert.serialize(body)), key);
  return { algorithm: signatureAlgorithm(key), value: Uint8Array.from(signature).buffer };
}
