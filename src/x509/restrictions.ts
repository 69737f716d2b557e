/**
 * Reads the restrictions of a certificate that `X509Certificate` does not expose (RFC 5280 section 4). chain.ts needs them to
 * verify a chain by the rules of Go's crypto/x509, which etcd uses.
 */
import { contextTag, type DerElement, malformed, oid, readAll, readOne, Tag } from "./der.ts";

export interface Restrictions {
  /** Version 1 has no extensions, so it cannot say that it is a CA. */
  readonly isVersion1: boolean;
  /** Whether its signature is one of `STRONG_SIGNATURES`. */
  readonly hasStrongSignature: boolean;
  /** How many CAs may be between this one and a leaf. */
  readonly pathLengthMax: number;
  /**
   * Whether it has restrictions that chain.ts does not check: constraints on names or policies, or a critical extension that is
   * not among `UNDERSTOOD_EXTENSIONS`.
   */
  readonly hasUncheckedRestrictions: boolean;
  readonly hasExtendedUsage: boolean;
  /** The encoded names, in hexadecimal. */
  readonly issuer: string;
  readonly subject: string;
  /**
   * Why Go would not read the certificate; null if it would. `X509Certificate` treats a malformed extension like a missing one.
   */
  readonly defect: string | null;
}

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
const setOf = (...ids: string[]): ReadonlySet<string> => new Set(ids.map((id) => hex(oid(id))));

/** RSA and ECDSA with SHA-256, SHA-384 or SHA-512, and Ed25519. */
const STRONG_SIGNATURES = setOf(
  ...["11", "12", "13"].map((last) => `1.2.840.113549.1.1.${last}`),
  ...["2", "3", "4"].map((last) => `1.2.840.10045.4.3.${last}`),
  "1.3.101.112",
);
const BASIC_CONSTRAINTS = hex(oid("2.5.29.19"));
/** Basic constraints, key usage, extended key usage, alternative names, and policies. No particular policy is ever required. */
const UNDERSTOOD_EXTENSIONS = setOf(
  "2.5.29.19",
  "2.5.29.15",
  "2.5.29.37",
  "2.5.29.17",
  "2.5.29.32",
);
/** Name constraints, policy mappings and policy constraints, which bind even if they are not critical. */
const CONSTRAINT_EXTENSIONS = setOf("2.5.29.30", "2.5.29.33", "2.5.29.36");
const KEY_USAGE = hex(oid("2.5.29.15"));
const EXTENDED_USAGE = hex(oid("2.5.29.37"));
const ALTERNATIVE_NAMES = hex(oid("2.5.29.17"));
const EC_KEY = hex(oid("1.2.840.10045.2.1"));
/** The extensions that are lists, with the tag of their items: extended key usages, policies, CRL distribution points. */
const ITEM_TAGS: ReadonlyMap<string, number> = new Map([
  [EXTENDED_USAGE, Tag.oid],
  [hex(oid("2.5.29.32")), Tag.sequence],
  [hex(oid("2.5.29.31")), Tag.sequence],
]);
/** Mail addresses, host names, URIs and IP addresses. */
const NAME_TAGS: ReadonlySet<number> = new Set(
  [1, 2, 6, 7].map((number) => contextTag(number, false)),
);

/** Throws QuorateError "invalidArgument" if `der` is not a certificate. */
export function readRestrictions(der: Uint8Array): Restrictions {
  const [body, algorithm] = partsOf(readOne(der));
  const fields = partsOf(body);
  // The field with the tag [3] is the list of extensions.
  const extensions = fields.find(({ tag }) => tag === contextTag(3, true));
  const valuesById = new Map<string, Uint8Array>();
  // The fields are: version (absent in version 1), serial, algorithm, issuer, validity, subject, and public key.
  const startsWithSerial = fields[0]?.tag === Tag.integer;
  const [serial, , issuer, , subject, key] = fields.slice(startsWithSerial ? 0 : 1);
  if (serial === undefined || issuer === undefined || subject === undefined)
    throw malformed("it is not a certificate");
  const [keyType, parameters] = partsOf(partsOf(key)[0]);
  // An integer is negative if its first bit is set.
  const isSerialNegative = (serial.content[0] ?? 0) >= 0x80;
  let defect = isSerialNegative ? "a negative serial" : null;
  if (keyType !== undefined && hex(keyType.whole) === EC_KEY && parameters?.tag !== Tag.oid)
    defect = "a key that spells out its curve instead of naming it";
  let hasOthers = false;
  for (const extension of extensions === undefined ? [] : partsOf(readOne(extensions.content))) {
    // An extension is either [ID, value] or [ID, critical, value], where `critical` is a boolean.
    const [name, second, third] = partsOf(extension);
    if (name === undefined || second === undefined) throw malformed("an extension is cut off");
    const id = hex(name.whole);
    if (valuesById.has(id)) throw malformed("an extension appears twice");
    const value = (third ?? second).content;
    valuesById.set(id, value);
    const isCritical = third !== undefined && second.content[0] !== 0;
    if (!isWellFormed(id, value, isCritical)) defect = "a malformed extension";
    hasOthers ||= CONSTRAINT_EXTENSIONS.has(id) || (isCritical && !UNDERSTOOD_EXTENSIONS.has(id));
  }
  const [signature] = partsOf(algorithm);
  return {
    isVersion1: startsWithSerial && extensions === undefined,
    hasStrongSignature: signature !== undefined && STRONG_SIGNATURES.has(hex(signature.whole)),
    pathLengthMax: pathLengthOf(valuesById.get(BASIC_CONSTRAINTS)),
    hasUncheckedRestrictions: hasOthers,
    hasExtendedUsage: valuesById.has(EXTENDED_USAGE),
    issuer: hex(issuer.whole),
    subject: hex(subject.whole),
    defect,
  };
}

/** Whether an extension's value has the form that Go requires. Only key usage, alternative names, and `ITEM_TAGS` are checked. */
function isWellFormed(id: string, value: Uint8Array, isCritical: boolean): boolean {
  const itemTag = ITEM_TAGS.get(id);
  if (id !== KEY_USAGE && id !== ALTERNATIVE_NAMES && itemTag === undefined) return true;
  const { tag, content } = readOne(value);
  if (id === KEY_USAGE) return tag === Tag.bitString;
  if (tag !== Tag.sequence) return false;
  const tags = readAll(content).map((item) => item.tag);
  // Go rejects a critical list of alternative names if it finds no name of a kind that it knows.
  if (id === ALTERNATIVE_NAMES) return !isCritical || tags.some((each) => NAME_TAGS.has(each));
  return tags.every((each) => each === itemTag);
}

function pathLengthOf(basicConstraints: Uint8Array | undefined): number {
  if (basicConstraints === undefined) return Infinity;
  const limit = partsOf(readOne(basicConstraints)).find(({ tag }) => tag === Tag.integer);
  if (limit === undefined) return Infinity;
  const isNegativeOrEmpty = (limit.content[0] ?? 0x80) >= 0x80;
  if (isNegativeOrEmpty) throw malformed("a path length is negative");
  return Number.parseInt(hex(limit.content), 16);
}

function partsOf(sequence: DerElement | undefined): DerElement[] {
  if (sequence?.tag !== Tag.sequence) throw malformed("it is not a certificate");
  return readAll(sequence.content);
}
