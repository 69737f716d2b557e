/** Reads certificate revocation lists (RFC 5280 section 5). */
import { namesOf } from "./names.ts";
import { type DerElement, malformed, readAll, readOne, readTime, Tag } from "./der.ts";
import { decodePem } from "./pem.ts";

export interface RevocationList {
  /** In the form of `toSerial`. */
  readonly serials: ReadonlySet<string>;
  /** The same serials by the issuer of their list, in the form of `issuerOf`. */
  readonly serialsByIssuer: ReadonlyMap<string, ReadonlySet<string>>;
  /** When the issuer will publish a newer list; null if it does not say. With several lists, the earliest of their times. */
  readonly nextUpdate: Date | null;
}

/**
 * Reads DER, or PEM with one or more lists. Throws QuorateError "invalidArgument" for anything else. Signatures are not verified,
 * because a process that can write a forged list to the file could just as well empty the file.
 */
export function readRevocationList(bytes: Uint8Array): RevocationList {
  const blocks = decodePem("X509 CRL", Buffer.from(bytes).toString("latin1"));
  const serialsByIssuer = new Map<string, Set<string>>();
  let nextUpdate: Date | null = null;
  for (const der of blocks.length > 0 ? blocks : [bytes]) {
    const next = readOneList(der, serialsByIssuer);
    if (next !== null && (nextUpdate === null || next < nextUpdate)) nextUpdate = next;
  }
  const serials = new Set(serialsByIssuer.values().flatMap((each) => each));
  return { serials, serialsByIssuer, nextUpdate };
}

/** Adds the serial numbers of one list to `serialsByIssuer`. Returns its nextUpdate. */
function readOneList(der: Uint8Array, serialsByIssuer: Map<string, Set<string>>): Date | null {
  const list = readOne(der);
  const [body, , signature] = readAll(list.content);
  if (list.tag !== Tag.sequence || body === undefined || signature?.tag !== Tag.bitString) {
    throw malformed("it is not a revocation list");
  }
  const fields = readAll(body.content);
  // version (optional), algorithm, issuer, thisUpdate, nextUpdate (optional), revoked (optional), extensions (optional)
  const hasVersion = fields[0]?.tag === Tag.integer;
  const [algorithm, issuer, thisUpdate, ...optionalFields] = fields.slice(hasVersion ? 1 : 0);
  if (algorithm?.tag !== Tag.sequence || issuer?.tag !== Tag.sequence || !isTime(thisUpdate)) {
    throw malformed("it is not a revocation list");
  }
  const nextUpdate = isTime(optionalFields[0]) ? optionalFields[0] : undefined;
  const revoked = optionalFields[nextUpdate === undefined ? 0 : 1];
  const issuerName = Buffer.from(issuer.whole).toString("hex");
  const serials = serialsByIssuer.get(issuerName) ?? new Set();
  serialsByIssuer.set(issuerName, serials);
  for (const entry of revoked?.tag === Tag.sequence ? readAll(revoked.content) : []) {
    const [serial] = readAll(entry.content);
    if (serial?.tag !== Tag.integer) throw malformed("a revoked certificate has no serial");
    serials.add(toSerial(Buffer.from(serial.content).toString("hex")));
  }
  return nextUpdate === undefined ? null : readTime(nextUpdate);
}

/** Returns the name of the issuer of a certificate (DER), as hexadecimal DER. */
export function issuerOf(certificate: Uint8Array): string {
  return Buffer.from(namesOf(certificate).issuer).toString("hex");
}

function isTime(field: DerElement | undefined): boolean {
  return field?.tag === Tag.utcTime || field?.tag === Tag.generalizedTime;
}

/** A serial number as Node.js prints it: capital hexadecimal digits without leading zeros. */
export function toSerial(hex: string): string {
  return hex.toUpperCase().replace(/^0+(?=.)/, "");
}
