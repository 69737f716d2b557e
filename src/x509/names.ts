/** Names in certificates: the subject, and the host names and addresses for which they are valid. */
import { assertDefined } from "../base/assert.ts";
import { contextTag, element, oid, readAll, readOne, sequence, setOfOne, utf8 } from "./der.ts";

const COMMON_NAME = "2.5.4.3";
const ORGANIZATION = "2.5.4.10";
/** The tag numbers of two kinds of GeneralName (RFC 5280 section 4.2.1.6). */
const DNS_NAME_TAG = 2;
const IP_ADDRESS_TAG = 7;

export interface Subject {
  /** Null for none: such a certificate only has alternative names. */
  readonly commonName: string | null;
  readonly organizations: readonly string[];
}

/** Encodes a Name (RFC 5280 section 4.1.2.4). */
export function encodeName({ commonName, organizations }: Subject): Uint8Array {
  const parts = organizations.map((name) => attribute(ORGANIZATION, name));
  if (commonName !== null) parts.push(attribute(COMMON_NAME, commonName));
  return sequence(...parts);
}

/** Returns the encoded names in a certificate (DER). */
export function namesOf(der: Uint8Array): Readonly<Record<"issuer" | "subject", Uint8Array>> {
  const [body] = readAll(readOne(der).content);
  const fields = readAll(assertDefined(body, "a certificate has a body").content);
  // The body begins with: version (optional, with the tag [0]), serial, algorithm, issuer, validity, subject.
  const hasVersion = fields[0]?.tag === contextTag(0, true);
  const [, , issuer, , subject] = fields.slice(hasVersion ? 1 : 0);
  return {
    issuer: assertDefined(issuer, "a certificate has an issuer").whole,
    subject: assertDefined(subject, "a certificate has a subject").whole,
  };
}

function attribute(type: string, value: string): Uint8Array {
  return setOfOne(sequence(oid(type), utf8(value)));
}

/** Encodes host names and IP addresses as GeneralNames. `*.example.org` is a host name. */
export function encodeAlternativeNames(names: readonly string[]): Uint8Array {
  return sequence(
    ...names.map((name) => {
      const address = parseAddress(name);
      return address === null
        ? element(contextTag(DNS_NAME_TAG, false), Buffer.from(name, "latin1"))
        : element(contextTag(IP_ADDRESS_TAG, false), address);
    }),
  );
}

/** The 4 or 16 bytes of an IP address; null if it is not one. IPv6 addresses may be in brackets. */
export function parseAddress(text: string): Uint8Array | null {
  return parseIpv4(text) ?? parseIpv6(text.replace(/^\[(.*)\]$/, "$1"));
}

function parseIpv4(text: string): Uint8Array | null {
  const match = /^(0|[1-9]\d*)\.(0|[1-9]\d*)\.(0|[1-9]\d*)\.(0|[1-9]\d*)$/.exec(text);
  if (match === null) return null;
  const bytes = match.slice(1).map(Number);
  return bytes.every((byte) => byte <= 255) ? Buffer.from(bytes) : null;
}

function parseIpv6(text: string): Uint8Array | null {
  const halves = text.split("::");
  if (!text.includes(":") || halves.length > 2) return null;
  // An IPv4 address can only be at the very end.
  if (/\..*:/.test(text)) return null;
  // The bytes before and after "::". A half is null if it is malformed, and `tail` is undefined if there is no "::".
  const [head, tail] = halves.map(parseGroups);
  if (head === undefined || head === null || tail === null) return null;
  if (tail === undefined) return head.length === 16 ? Buffer.from(head) : null;
  // "::" stands for at least one group of zeros, which has two bytes.
  const zeroBytes = 16 - head.length - tail.length;
  return zeroBytes < 2 ? null : Buffer.from([...head, ...new Uint8Array(zeroBytes), ...tail]);
}

/** The bytes of colon-separated groups, the last of which may be an IPv4 address. */
function parseGroups(text: string): number[] | null {
  const bytes: number[] = [];
  const groups = text === "" ? [] : text.split(":");
  for (const [at, group] of groups.entries()) {
    const ipv4 = at === groups.length - 1 ? parseIpv4(group) : null;
    if (ipv4 !== null) bytes.push(...ipv4);
    else if (/^[0-9a-f]{1,4}$/i.test(group)) {
      const value = Number.parseInt(group, 16);
      bytes.push(value >> 8, value & 0xff);
    } else return null;
  }
  return bytes;
}
