/**
 * Issues X.509 certificates, which Node.js cannot do itself. The operator issues those of members and users with it, and a member
 * its own for `--auto-tls`.
 */
import {
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  randomBytes,
  type KeyObject,
  X509Certificate,
} from "node:crypto";
import { AsnConvert } from "@peculiar/asn1-schema";
import { Name } from "@peculiar/asn1-x509";
import { buildName, type CertificateFields, issueCertificate, type KeyUse } from "./certificate.ts";
import { namesOf } from "./names.ts";
import { encodePem } from "./pem.ts";

export interface Validity {
  readonly notBefore: Date;
  readonly notAfter: Date;
}

export interface CertificateRequest extends Validity {
  /** Null for none. */
  readonly commonName: string | null;
  readonly organizations?: readonly string[];
  /** Host names and IP addresses for which the certificate is valid. */
  readonly names: readonly string[];
  readonly uses: readonly KeyUse[];
}

/** A certificate with its private key, both PEM. */
export interface KeyPair {
  readonly certificate: string;
  readonly key: string;
  readonly serial: bigint;
}

/** Returns a serial number that is positive and unpredictable, as is usual for CAs. */
function randomSerial(): bigint {
  return BigInt(`0x01${randomBytes(15).toString("hex")}`);
}

function newKey(): { readonly publicKey: KeyObject; readonly privateKey: KeyObject } {
  return generateKeyPairSync("ec", { namedCurve: "P-256" });
}

function toPkcs8(privateKey: KeyObject): string {
  return privateKey.export({ type: "pkcs8", format: "pem" }).toString();
}

function toKeyPair(der: Uint8Array, privateKey: KeyObject, serial: bigint): KeyPair {
  return {
    certificate: encodePem("CERTIFICATE", der),
    key: toPkcs8(privateKey),
    serial,
  };
}

/** Issues a self-signed certificate for `privateKey`, by default a new P-256 key. */
export function issueSelfSigned(
  request: CertificateRequest,
  privateKey: KeyObject = newKey().privateKey,
): KeyPair {
  const publicKey = createPublicKey(privateKey);
  const fields = fieldsOf(request, null);
  return toKeyPair(issueCertificate(fields, publicKey, privateKey), privateKey, fields.serial);
}

/** `issuer` is the name of the CA, or null for a self-signed certificate. */
function fieldsOf(request: CertificateRequest, issuer: Name | null): CertificateFields {
  const subject = buildName(request.commonName, request.organizations);
  return { ...request, serial: randomSerial(), subject, issuer: issuer ?? subject };
}

export class CertificateAuthority {
  /** PEM. */
  readonly certificate: string;
  /** PEM, PKCS #8. */
  readonly key: string;
  /** The issuer of its certificates and revocation lists. */
  readonly subject: Name;
  readonly #privateKey: KeyObject;

  /** Takes certificate and key as PEM, also from other tools. Throws the errors of `node:crypto` if they are invalid. */
  constructor(certificate: string, key: string) {
    this.certificate = certificate;
    this.key = key;
    this.#privateKey = createPrivateKey(key);
    this.subject = AsnConvert.parse(namesOf(new X509Certificate(certificate).raw).subject, Name);
  }

  /** Creates a root certificate with a new key. */
  static create(commonName: string, validity: Validity): CertificateAuthority {
    const uses: KeyUse[] = ["authority"];
    const pair = issueSelfSigned({ ...validity, commonName, names: [], uses });
    return new CertificateAuthority(pair.certificate, pair.key);
  }

  /** Issues a certificate with a new P-256 key. */
  issue(request: CertificateRequest): KeyPair {
    const { publicKey, privateKey } = newKey();
    const { certificate, serial } = this.certify(request, publicKey);
    return { certificate, key: toPkcs8(privateKey), serial };
  }

  /** Issues a certificate, as PEM, for a key that the caller keeps. */
  certify(
    request: CertificateRequest,
    publicKey: KeyObject,
  ): { readonly certificate: string; readonly serial: bigint } {
    const fields = fieldsOf(request, this.subject);
    const der = issueCertificate(fields, publicKey, this.#privateKey);
    return { certificate: encodePem("CERTIFICATE", der), serial: fields.serial };
  }
}
