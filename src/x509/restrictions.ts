/** Reads what a certificate is restricted to, as far as `X509Certificate` does not tell it (RFC 5280 section 4). */
import { contextTag, type DerElement, malformed, oid, readAll, readOne, Tag } from "./der.ts";

export interface Restrictions {
  /** Version 1 has no extensions, so it cannot say that it is a CA. */
  readonly isVersion1: boolean;
  /** Whether its signature is one of `STRONG_SIGNATURES`. */
  readonly hasStrongSignature: boolean;
  /** How many CAs may be between this one and a leaf. */
  readonly pathLengthMax: number;
  /** Whether it constrains names or policies, or has a critical extension that is not among `UNDERSTOOD`. */
  readonly hasOthers: boolean;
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
/** Basic constraints, key usage, extended key usage, alternative names, and policies, of which none is required. */
const UNDERSTOOD = setOf("2.5.29.19", "2.5.29.15", "2.5.29.37", "2.5.29.17", "2.5.29.32");
/** Name constraints, policy mappings and policy constraints, which bind even if they are not critical. */
const CONSTRAINTS = setOf("2.5.29.30", "2.5.29.33", "2.5.29.36");

/** Throws QuorateError "invalidArgument" if `der` is not a certificate. */
export function readRestrictions(der: Uint8Array): Restrictions {
  const [body, algorithm] = partsOf(readOne(der));
  const fields = partsOf(body);
  const list = fields.find(({ tag }) => tag === contextTag(3, true));
  const values = new Map<string, Uint8Array>();
  let hasOthers = false;
  for (const extension of list === undefined ? [] : partsOf(readOne(list.content))) {
    const [name, second, third] = partsOf(extension);
    if (name === undefined || second === undefined) throw malformed("an extension is cut off");
    const id = hex(name.whole);
    if (values.has(id)) throw malformed("an extension appears twice");
    values.set(id, (third ?? second).content);
    const isCritical = third !== undefined && second.content[0] !== 0;
    hasOthers ||= CONSTRAINTS.has(id) || (isCritical && !UNDERSTOOD.has(id));
  }
  const [signature] = partsOf(algorithm);
  return {
    isVersion1: fields[0]?.tag === Tag.integer && list === undefined,
    hasStrongSignature: signature !== undefined && STRONG_SIGNATURES.has(hex(signature.whole)),
    pathLengthMax: pathLengthOf(values.get(BASIC_CONSTRAINTS)),
    hasOthers,
  };
}

function pathLengthOf(basicConstraints: Uint8Array | undefined): number {
  if (basicConstraints === undefined) return Infinity;
  const limit = partsOf(readOne(basicConstraints)).find(({ tag }) => tag === Tag.integer);
  if (limit === undefined) return Infinity;
  if ((limit.content[0] ?? 0x80) >= 0x80) throw malformed("a path length is negative");
  return Number.parseInt(hex(limit.content), 16);
}

function partsOf(sequence: DerElement | undefined): DerElement[] {
  if (sequence?.tag !== Tag.sequence) throw malformed("it is not a certificate");
  return readAll(sequence.content);
}
