/** Issues certificate revocation lists (RFC 5280 section 5), for the certificates of QuorateUsers. `revocation.ts` reads them. */
import { createPrivateKey } from "node:crypto";
import { AsnConvert } from "@peculiar/asn1-schema";
import * as x509 from "@peculiar/asn1-x509";
import type { CertificateAuthority } from "./authority.ts";
import { authorityKeyIdentifier, encodeSerial, extension } from "./certificate.ts";
import { signatureAlgorithm, signatureOf } from "./signature.ts";

/** Returns DER. `number` must increase from list to list. */
export function issueRevocationList(
  authority: CertificateAuthority,
  serials: readonly bigint[],
  number: bigint,
  thisUpdate: Date,
  nextUpdate: Date,
): Uint8Array {
  const key = createPrivateKey(authority.key);
  const revocationDate = new x509.Time(thisUpdate);
  const revoked = serials.map(
    (serial) =>
      new x509.RevokedCertificate({ userCertificate: encodeSerial(serial), revocationDate }),
  );
  const tbsCertList = new x509.TBSCertList({
    version: x509.Version.v2,
    signature: signatureAlgorithm(key),
    issuer: authority.subject,
    thisUpdate: revocationDate,
    nextUpdate: new x509.Time(nextUpdate),
    ...(revoked.length > 0 && { revokedCertificates: revoked }),
    crlExtensions: [
      authorityKeyIdentifier(key),
      extension(x509.id_ce_cRLNumber, new x509.CRLNumber(Number(number))),
    ],
  });
  const { algorithm, value } = signatureOf(tbsCertList, key);
  const signed = { tbsCertList, signatureAlgorithm: algorithm, signature: value };
  return Buffer.from(AsnConvert.serialize(new x509.CertificateList(signed)));
}
