/** Issues certificate revocation lists (RFC 5280 section 5), for the certificates of QuorateUsers. `revocation.ts` reads them. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { type CertificateAuthority, subjectOf } from "./authority.ts";
import { authorityKeyIdentifier, extension } from "./certificate.ts";
import { contextTag, element, integer, sequence, time } from "./der.ts";
import { signatureAlgorithm, signed } from "./signature.ts";

/** Returns DER. `number` must increase from list to list. */
export function issueRevocationList(
  authority: CertificateAuthority,
  serials: readonly bigint[],
  number: bigint,
  thisUpdate: Date,
  nextUpdate: Date,
): Uint8Array {
  const key = createPrivateKey(authority.key);
  const revoked = serials.map((serial) => sequence(integer(serial), time(thisUpdate)));
  const extensions = sequence(
    extension("2.5.29.35", "nonCritical", authorityKeyIdentifier(key)),
    extension("2.5.29.20", "nonCritical", integer(number)),
  );
  const body = sequence(
    integer(1n), // version 2
    signatureAlgorithm(key),
    subjectOf(new X509Certificate(authority.certificate).raw),
    time(thisUpdate),
    time(nextUpdate),
    ...(revoked.length > 0 ? [sequence(...revoked)] : []),
    element(contextTag(0, true), extensions),
  );
  return signed(body, key);
}
