/**
 * Verifies a chain that OpenSSL has rejected, by the rules of Go's crypto/x509, with which etcd's users have tested their
 * certificates. Go ignores a leaf's key usage and Netscape type, honors anyExtendedKeyUsage, and tries every CA whose name fits.
 * OpenSSL stops at the first CA, and takes a leaf with the subject of its CA for a self-signed one.
 *
 * Node.js reports only the last of OpenSSL's errors, which may hide others. So no error is ever excused: the whole chain is
 * verified again, and whatever is not checked here, such as name constraints, leaves it rejected.
 */
import { X509Certificate } from "node:crypto";
import type { DetailedPeerCertificate, TLSSocket } from "node:tls";
import { decodePem } from "./pem.ts";
import { readRestrictions } from "./restrictions.ts";

export type Role = "server" | "client";

export interface Rejection {
  /** Which certificate is wrong, why, and what to do. */
  readonly reason: string;
  /** No signatures lead to a trusted certificate. With other CAs, the chain may be valid. */
  readonly isUnknownIssuer: boolean;
}

const EXTENDED_USAGE = { server: "1.3.6.1.5.5.7.3.1", client: "1.3.6.1.5.5.7.3.2" } as const;
const ANY_EXTENDED_USAGE = "2.5.29.37.0";
const RSA_BITS_MIN = 2048;
const CURVES: ReadonlySet<string> = new Set(["prime256v1", "secp384r1", "secp521r1"]);
/** Both bound the work that the other end can cause before it has proved anything. */
const CHAIN_MAX = 16;
const SIGNATURES_MAX = 32;
/** Of a name in a message. */
const NAME_LENGTH_MAX = 200;

/** The message of an error of OpenSSL without its codes, and what to do if a certificate is too weak. */
export function openSslReason(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const reason = "reason" in error ? String(error.reason) : error.message;
  if (!/key too small|md too weak/.test(reason)) return reason;
  const what = reason === "ca key too small" ? "the CA" : "the certificate";
  return `${what} is too weak (${reason}): reissue it with RSA of at least ${RSA_BITS_MIN} bits or with P-256, and with SHA-256`;
}

/** The certificates in PEM texts. Damaged ones are left out, so they are not trusted. */
export function parseCertificates(pem: string): X509Certificate[] {
  return decodePem("CERTIFICATE", pem).flatMap((der) => {
    try {
      return [new X509Certificate(der)];
    } catch {
      return [];
    }
  });
}

/** The certificate of the other end and those above it; empty if it has shown none. */
export function chainOf(leaf: Partial<DetailedPeerCertificate>): DetailedPeerCertificate[] {
  const chain: DetailedPeerCertificate[] = [];
  let at = leaf as DetailedPeerCertificate | undefined;
  // A root certificate is its own issuer.
  while (at?.raw !== undefined && !chain.includes(at)) {
    chain.push(at);
    at = at.issuerCertificate;
  }
  return chain;
}

/**
 * Why the chain of the other end, which has the given role, is not accepted; null if it is. For a socket after its handshake.
 * Does not check host names.
 */
export function findRejection(
  socket: TLSSocket,
  trusted: readonly X509Certificate[],
  role: Role,
): Rejection | null {
  if (socket.authorized) return null;
  let rejection: Rejection | null;
  try {
    const shown = chainOf(socket.getPeerCertificate(true)).slice(0, CHAIN_MAX);
    const chain = shown.map(({ raw }) => new X509Certificate(raw));
    rejection = verifyChain(chain, trusted, role, Date.now());
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    rejection = { reason: `a certificate is damaged (${why}): reissue it`, isUnknownIssuer: false };
  }
  if (rejection === null) return null;
  return { ...rejection, reason: `${rejection.reason} (${String(socket.authorizationError)})` };
}

/** `shown` begins with the leaf. Throws if a certificate is malformed. */
function verifyChain(
  shown: readonly X509Certificate[],
  trusted: readonly X509Certificate[],
  role: Role,
  nowMs: number,
): Rejection | null {
  const [leaf, ...others] = shown;
  if (leaf === undefined) return { reason: "no certificate was shown", isUnknownIssuer: false };
  let first: string | null = null;
  for (const path of pathsOf(leaf, others, trusted)) {
    const reason = findPathError(path, role, nowMs);
    if (reason === null) return null;
    first ??= reason;
  }
  // No other CA would help against a wrong usage.
  const usage = findUsageError(leaf, role);
  if (usage !== null) first ??= `the certificate ${quoted(leaf.subject)} ${usage}`;
  if (first !== null) return { reason: first, isUnknownIssuer: false };
  const top = others.at(-1) ?? leaf;
  return {
    reason: `the certificate ${quoted(leaf.subject)} is from ${quoted(top.issuer)}, which is not a trusted CA: trust that CA, or append the intermediate CAs to the certificate, in order`,
    isUnknownIssuer: true,
  };
}

/** All sequences from the leaf to a trusted certificate in which each is signed by the next. */
function pathsOf(
  leaf: X509Certificate,
  others: readonly X509Certificate[],
  trusted: readonly X509Certificate[],
): X509Certificate[][] {
  if (trusted.some((each) => each.raw.equals(leaf.raw))) return [[leaf]];
  const paths: X509Certificate[][] = [];
  let signatures = 0;
  const extend = (path: readonly X509Certificate[], last: X509Certificate): void => {
    const { issuer } = last;
    const hasSigned = (each: X509Certificate): boolean =>
      each.subject === issuer &&
      !path.some(({ raw }) => raw.equals(each.raw)) &&
      ++signatures <= SIGNATURES_MAX &&
      last.verify(each.publicKey);
    for (const each of trusted.filter(hasSigned)) paths.push([...path, each]);
    for (const each of others.filter(hasSigned)) extend([...path, each], each);
  };
  extend([leaf], leaf);
  return paths;
}

function findPathError(path: readonly X509Certificate[], role: Role, nowMs: number): string | null {
  const named = (depth: number): string =>
    `the ${depth === 0 ? "certificate" : "CA"} ${quoted(path[depth]?.subject)}`;
  for (const [depth, certificate] of path.entries()) {
    const error =
      findTimeError(certificate, nowMs) ??
      findKeyError(certificate) ??
      findUsageError(certificate, role) ??
      findPlaceError(certificate, depth, depth === path.length - 1);
    if (error !== null) return `${named(depth)} ${error}`;
  }
  const constrained = path.findIndex(({ raw }) => readRestrictions(raw).hasOthers);
  if (constrained < 0) return null;
  return `${named(constrained)} has constraints or critical extensions, with which only OpenSSL's rules apply: reissue ${named(0)} within them, with a subject of its own, keyUsage digitalSignature, extendedKeyUsage ${role}Auth and no nsCertType`;
}

/** Each comparison is false for a date that cannot be read. */
function findTimeError({ validFrom, validTo }: X509Certificate, nowMs: number): string | null {
  if (!(Date.parse(validFrom) <= nowMs))
    return `is not valid before ${validFrom}: check the clocks`;
  return nowMs < Date.parse(validTo) ? null : `expired at ${validTo}: reissue it`;
}

export function findKeyError({ publicKey }: X509Certificate): string | null {
  const { asymmetricKeyType: type, asymmetricKeyDetails: details } = publicKey;
  const { modulusLength = 0, namedCurve = "" } = details ?? {};
  if (type === "ed25519" || (type === "ec" && CURVES.has(namedCurve))) return null;
  if (type === "rsa" && modulusLength >= RSA_BITS_MIN) return null;
  const kind =
    type === "rsa" ? `an RSA key of ${modulusLength} bits` : `a key of type ${namedCurve || type}`;
  return `has ${kind}: reissue it with RSA of at least ${RSA_BITS_MIN} bits, or with P-256`;
}

/** A CA's extended key usage limits the certificates below it. */
function findUsageError(certificate: X509Certificate, role: Role): string | null {
  // Despite its name, this is the extended key usage.
  const usages = certificate.keyUsage as readonly string[] | undefined;
  return usages === undefined ||
    usages.includes(EXTENDED_USAGE[role]) ||
    usages.includes(ANY_EXTENDED_USAGE)
    ? null
    : `is not for ${role}s: reissue it with ${role}Auth in its extendedKeyUsage`;
}

/** Checks what depends on the place in the path. The signature of a trusted certificate does not matter. */
function findPlaceError(
  certificate: X509Certificate,
  depth: number,
  isTrusted: boolean,
): string | null {
  const { isVersion1, hasStrongSignature, pathLengthMax } = readRestrictions(certificate.raw);
  if (!isTrusted && !hasStrongSignature)
    return "has a weak or unusual signature, such as SHA-1: reissue it with SHA-256";
  if (depth === 0) return null;
  const isOldRoot = isTrusted && isVersion1 && certificate.subject === certificate.issuer;
  if (!certificate.ca && !isOldRoot)
    return "may not issue certificates: reissue it with basicConstraints CA:TRUE and keyUsage keyCertSign";
  return depth - 1 <= pathLengthMax
    ? null
    : `allows only ${pathLengthMax} CAs below it: reissue it with a larger pathlen`;
}

/** Node.js has no text for an empty name. */
function quoted(name: string | undefined): string {
  return `'${(name ?? "").replaceAll("\n", ", ").slice(0, NAME_LENGTH_MAX)}'`;
}
