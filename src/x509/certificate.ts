/**
 * Encodes X.509 certificates, version 3 (RFC 5280), for the operator's CA and for members' self-signed certificates. It uses the
 * schemas below `@peculiar/x509`, because that package signs only asynchronously, and takes more than twice as long to load.
 */
import { createHash, createPublicKey, type KeyObject } from "node:crypto";
import { isIP } from "node:net";
import { AsnConvert, AsnIntegerBigIntConverter, OctetString } from "@peculiar/asn1-schema";
import * as x509 from "@peculiar/asn1-x509";
import { signatureAlgorithm, signatureOf } from "./signature.ts";

/** What a key may be used for. An authority issues certificates and revocation lists. */
export type KeyUse = "authority" | "server" | "client";

export interface CertificateFields {
  /** Positive, at most 20 bytes, and unique for each issuer. */
  readonly serial: bigint;
  readonly subject: x509.Name;
  readonly issuer: x509.Name;
  readonly notBefore: Date;
  readonly notAfter: Date;
  /** Host names, such as `*.example.org`, and IP addresses. IPv6 addresses may be in brackets. */
  readonly names: readonly string[];
  readonly uses: readonly KeyUse[];
}

const EXTENDED_USE = { server: x509.id_kp_serverAuth, client: x509.id_kp_clientAuth };
const COMMON_NAME = "2.5.4.3";
const ORGANIZATION = "2.5.4.10";

/** Issues a certificate for `publicKey`, signed with the issuer's private key. Returns DER. */
export function issueCertificate(
  fields: CertificateFields,
  publicKey: KeyObject,
  issuerKey: KeyObject,
): Uint8Array {
  const tbsCertificate = new x509.TBSCertificate({
    version: x509.Version.v3,
    serialNumber: encodeSerial(fields.serial),
    signature: signatureAlgorithm(issuerKey),
    issuer: fields.issuer,
    validity: new x509.Validity(fields),
    subject: fields.subject,
    subjectPublicKeyInfo: AsnConvert.parse(spkiOf(publicKey), x509.SubjectPublicKeyInfo),
    extensions: new x509.Extensions(extensions(fields, publicKey, issuerKey)),
  });
  const { algorithm, value } = signatureOf(tbsCertificate, issuerKey);
  const signed = { tbsCertificate, signatureAlgorithm: algorithm, signatureValue: value };
  return Buffer.from(AsnConvert.serialize(new x509.Certificate(signed)));
}

/** Builds a subject. Without a common name, a certificate has only its alternative names. */
export function buildName(
  commonName: string | null,
  organizations: readonly string[] = [],
): x509.Name {
  const part = (type: string, utf8String: string): x509.RelativeDistinguishedName =>
    new x509.RelativeDistinguishedName([
      new x509.AttributeTypeAndValue({ type, value: new x509.AttributeValue({ utf8String }) }),
    ]);
  const parts = organizations.map((name) => part(ORGANIZATION, name));
  return new x509.Name(commonName === null ? parts : [...parts, part(COMMON_NAME, commonName)]);
}

export function encodeSerial(serial: bigint): ArrayBuffer {
  return AsnIntegerBigIntConverter.toASN(serial).valueBlock.toBER();
}

function extensions(
  { subject, names, uses }: CertificateFields,
  publicKey: KeyObject,
  issuerKey: KeyObject,
): x509.Extension[] {
  const cA = uses.includes("authority");
  const extendedUses = uses.flatMap((use) => (use === "authority" ? [] : [EXTENDED_USE[use]]));
  const { keyCertSign, cRLSign, digitalSignature, keyEncipherment } = x509.KeyUsageFlags;
  let usage = cA ? keyCertSign | cRLSign : 0;
  if (extendedUses.length > 0)
    usage |= digitalSignature | (publicKey.asymmetricKeyType === "rsa" ? keyEncipherment : 0);
  const list = [
    extension(x509.id_ce_basicConstraints, new x509.BasicConstraints({ cA }), { critical: true }),
    extension(x509.id_ce_keyUsage, new x509.KeyUsage(usage), { critical: true }),
    extension(x509.id_ce_subjectKeyIdentifier, keyIdentifier(publicKey)),
    authorityKeyIdentifier(issuerKey),
  ];
  if (extendedUses.length > 0)
    list.push(extension(x509.id_ce_extKeyUsage, new x509.ExtendedKeyUsage(extendedUses)));
  const alternatives = new x509.SubjectAlternativeName(names.map(generalName));
  // The extension must be critical if the subject is empty (RFC 5280 section 4.2.1.6).
  if (names.length > 0)
    list.push(
      extension(x509.id_ce_subjectAltName, alternatives, { critical: subject.length === 0 }),
    );
  return list;
}

function generalName(name: string): x509.GeneralName {
  const address = name.replace(/^\[(.*)\]$/, "$1");
  // A certificate cannot name the zone of an address, as in fe80::1%eth0.
  const isAddress = isIP(address) !== 0 && !address.includes("%");
  return new x509.GeneralName(isAddress ? { iPAddress: address } : { dNSName: name });
}

export function extension(
  extnID: string,
  value: object,
  { critical = false } = {},
): x509.Extension {
  const extnValue = new OctetString(AsnConvert.serialize(value));
  return new x509.Extension({ extnID, critical, extnValue });
}

export function authorityKeyIdentifier(issuerKey: KeyObject): x509.Extension {
  const fields = { keyIdentifier: keyIdentifier(createPublicKey(issuerKey)) };
  return extension(x509.id_ce_authorityKeyIdentifier, new x509.AuthorityKeyIdentifier(fields));
}

/** Any short digest is allowed (RFC 5280 section 4.2.1.2), but it must stay the one that existing CAs have. */
function keyIdentifier(publicKey: KeyObject): x509.KeyIdentifier {
  return new x509.KeyIdentifier(
    createHash("sha256").update(spkiOf(publicKey)).digest().subarray(0, 20),
  );
}

function spkiOf(publicKey: KeyObject): Uint8Array {
  return publicKey.export({ type: "spki", format: "der" });
}
