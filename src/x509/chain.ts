/**
 * Gives a certificate chain that OpenSSL has rejected a second chance, by the rules of Go's crypto/x509. etcd uses those rules,
 * so certificates that work with etcd should work here too. TLS servers and clients call `findRejection` after the handshake.
 * Go accepts more than OpenSSL in these ways:
 *
 * - It ignores a leaf's keyUsage and nsCertType, and honors anyExtendedKeyUsage.
 * - It tries every CA whose name fits, while OpenSSL stops at the first.
 * - It accepts a leaf that has the same subject as its CA, which OpenSSL mistakes for a self-signed certificate.
 *
 * Node.js reports only the last of OpenSSL's errors, which may hide others. It is therefore not safe to ignore particular errors.
 * Instead, the whole chain is verified again. A chain stays rejected if it uses anything that is not checked here, such as name
 * constraints.
 *
 * The shown certificates are those that the other end has sent in the handshake. A path is a sequence of certificates from the
 * leaf to a trusted one, in which each is signed by the next.
 */
import { X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import { decodePem } from "./pem.ts";
import { readRestrictions } from "./restrictions.ts";
import { overridePeerCertificate, leafOf, takeShownCertificates } from "./shown.ts";

export type Role = "server" | "client";

export interface Rejection {
  /** Which certificate is wrong, why, and what to do. */
  readonly reason: string;
  /** Whether no chain of signatures leads to a trusted certificate. With other CAs, the chain may be valid. */
  readonly isUnknownIssuer: boolean;
  /** Set if a certificate has expired or is not valid yet. Says whether the other end showed it, or it is a trusted one. */
  readonly invalidDatesIn?: "shown" | "trusted";
}

const EXTENDED_USAGE = { server: "1.3.6.1.5.5.7.3.1", client: "1.3.6.1.5.5.7.3.2" } as const;
const ANY_EXTENDED_USAGE = "2.5.29.37.0";
const RSA_BITS_MIN = 2048;
const ACCEPTED_CURVES: ReadonlySet<string> = new Set(["prime256v1", "secp384r1", "secp521r1"]);
/** The most shown CAs that are considered. This bounds the work that the other end can cause before it is authenticated. */
const SHOWN_CAS_MAX = 16;
/** The most signatures that are verified for one chain, for the same reason. */
const SIGNATURES_MAX = 32;
/**
 * Because of a bug in Node.js, reading the shown certificates (`takeShownCertificates`) leaks the memory of all but the leaf.
 * This is the most memory that rejected chains may leak. Beyond it, `verifyShown` reads only the leaf.
 */
const LEAK_BYTES_MAX = 32 * 2 ** 20;
let leakedBytes = 0;
/**
 * The intermediate CAs of accepted chains, by fingerprint. Once `LEAK_BYTES_MAX` is reached, these are used instead of the
 * intermediate CAs that the other end shows.
 */
const knownIntermediates = new Map<string, X509Certificate>();
/** A name in an error message is cut to this length. */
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

/**
 * Returns why the chain of the other end, which has the given role, is not accepted; null if it is. Call this after the socket's
 * handshake. Does not check host names.
 */
export function findRejection(
  socket: TLSSocket,
  trusted: readonly X509Certificate[],
  role: Role,
): Rejection | null {
  if (socket.authorized) return null;
  let rejection: Rejection | null;
  try {
    rejection = verifyShown(socket, trusted, role);
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    rejection = { reason: `a certificate is damaged (${why}): reissue it`, isUnknownIssuer: false };
  }
  if (rejection === null) return null;
  return { ...rejection, reason: `${rejection.reason} (${String(socket.authorizationError)})` };
}

/** Verifies the chain that the other end has shown, and returns null if it is valid. Throws if a certificate is malformed. */
function verifyShown(
  socket: TLSSocket,
  trusted: readonly X509Certificate[],
  role: Role,
): Rejection | null {
  // Reading the shown CAs leaks their memory, so that stops when too much has leaked.
  const readsShownCas = leakedBytes < LEAK_BYTES_MAX;
  const [leaf = null, ...shownCas] = readsShownCas
    ? takeShownCertificates(socket)
    : [leafOf(socket)].filter((each) => each !== null);
  if (leaf === null) return { reason: "no certificate was shown", isUnknownIssuer: false };
  // A parsed certificate takes about three times its size plus 4 KiB.
  const chainLeakBytes = shownCas.reduce((sum, { raw }) => sum + 3 * raw.length + 4096, 0);
  leakedBytes += chainLeakBytes;
  const intermediates = readsShownCas
    ? shownCas.slice(0, SHOWN_CAS_MAX)
    : [...knownIntermediates.values()];
  let firstRejection: Rejection | null = null;
  for (const path of findPaths(leaf, intermediates, trusted)) {
    const rejection = findPathError(path, role, Date.now());
    firstRejection ??= rejection;
    if (rejection !== null) continue;
    // This path is valid. An accepted chain leaks too, but only rejected chains count toward the limit.
    leakedBytes -= chainLeakBytes;
    for (const each of path.slice(1, -1)) knownIntermediates.set(each.fingerprint256, each);
    // From now on, the socket's `getPeerCertificate` returns this chain.
    overridePeerCertificate(
      socket,
      leaf,
      shownCas,
      path.slice(1).filter((each) => !shownCas.includes(each)),
    );
    return null;
  }
  if (firstRejection !== null) return firstRejection;
  // No path leads to a trusted certificate. A wrong usage is reported first, because trusting another CA would not fix it.
  const usageError = findUsageError(leaf, role);
  const named = `the certificate ${quoted(leaf.subject)}`;
  if (usageError !== null) return { reason: `${named} ${usageError}`, isUnknownIssuer: false };
  const advice = readsShownCas
    ? ", or append the intermediate CAs to the certificate"
    : "; after too many rejected chains, this process no longer reads their intermediate CAs";
  return {
    reason: `${named} is from ${quoted((shownCas.at(-1) ?? leaf).issuer)}, which is not a trusted CA: trust that CA${advice}`,
    isUnknownIssuer: true,
  };
}

/**
 * Keeps the chain of a client that OpenSSL has accepted, because Node.js lets it be read only once (see `shown.ts`). The socket's
 * `getPeerCertificate` then returns all certificates that the client has sent and the trusted CAs above them, so that each can be
 * checked for revocation. Returns a reason to reject the client after all, or null.
 */
export function keepAccepted(
  socket: TLSSocket,
  trusted: readonly X509Certificate[],
): string | null {
  const chain = takeShownCertificates(socket);
  const [leaf, ...shownCas] = chain;
  if (leaf === undefined) return "no certificate was shown";
  for (const each of chain) {
    if (hasUnknownCurve(each))
      return `the certificate ${quoted(each.subject)} ${findKeyError(each)}`;
    // A self-signed certificate has no CA above it. Any other one's CA is appended, and this loop then visits that CA too.
    if (each.checkIssued(each)) continue;
    const issuer = trusted.find(
      (ca) => each.checkIssued(ca) && findTimeError(ca, Date.now()) === null,
    );
    if (issuer !== undefined && !chain.includes(issuer)) chain.push(issuer);
  }
  overridePeerCertificate(socket, leaf, shownCas, chain.slice(1 + shownCas.length));
  return null;
}

/**
 * Whether the key is on a curve that Go does not know, so that Go cannot read the certificate. Go does read a certificate with an
 * unknown kind of key, for which `publicKey` throws here.
 */
function hasUnknownCurve(certificate: X509Certificate): boolean {
  try {
    const curve = certificate.publicKey.asymmetricKeyDetails?.namedCurve;
    // Go knows secp224r1 (P-224), although `findKeyError` does not accept it.
    return curve !== undefined && curve !== "secp224r1" && !ACCEPTED_CURVES.has(curve);
  } catch {
    return false;
  }
}

/** Returns the paths from the leaf to a trusted certificate that can be found by verifying up to `SIGNATURES_MAX` signatures. */
function findPaths(
  leaf: X509Certificate,
  intermediates: readonly X509Certificate[],
  trusted: readonly X509Certificate[],
): X509Certificate[][] {
  if (trusted.some((each) => each.raw.equals(leaf.raw))) return [[leaf]];
  const paths: X509Certificate[][] = [];
  let signaturesTried = 0;
  const extend = (path: readonly X509Certificate[], last: X509Certificate): void => {
    const { issuer } = last;
    const hasSignedLast = (ca: X509Certificate): boolean => {
      if (ca.subject !== issuer) return false;
      signaturesTried += 1;
      if (signaturesTried > SIGNATURES_MAX) return false;
      const wouldLoop = path.some((below) => isSameHolder(below, ca));
      return !wouldLoop && last.verify(ca.publicKey);
    };
    for (const each of trusted.filter(hasSignedLast)) paths.push([...path, each]);
    for (const each of intermediates.filter(hasSignedLast)) extend([...path, each], each);
  };
  extend([leaf], leaf);
  return paths;
}

/** Whether two certificates have the same subject, alternative names, and key. As in Go, a path never contains both. */
function isSameHolder(a: X509Certificate, b: X509Certificate): boolean {
  return (
    a.subject === b.subject &&
    a.subjectAltName === b.subjectAltName &&
    a.publicKey.equals(b.publicKey)
  );
}

/** Returns why a path is not valid, or null. `findPaths` has verified its signatures already. */
function findPathError(
  path: readonly X509Certificate[],
  role: Role,
  nowMs: number,
): Rejection | null {
  const named = (depth: number): string =>
    `the ${depth === 0 ? "certificate" : "CA"} ${quoted(path[depth]?.subject)}`;
  const rejectAt = (depth: number, error: string): Rejection => ({
    reason: `${named(depth)} ${error}`,
    isUnknownIssuer: false,
  });
  for (const [depth, certificate] of path.entries()) {
    const above = path[depth + 1];
    const timeError = findTimeError(certificate, nowMs);
    if (timeError !== null)
      return {
        ...rejectAt(depth, timeError),
        invalidDatesIn: above === undefined ? "trusted" : "shown",
      };
    const error =
      findKeyError(certificate) ??
      findUsageError(certificate, role) ??
      findPositionError(certificate, depth, above);
    if (error !== null) return rejectAt(depth, error);
  }
  // `hasUncheckedRestrictions` means constraints or critical extensions that this file does not check.
  const constrainedDepth = path.findIndex(
    ({ raw }) => readRestrictions(raw).hasUncheckedRestrictions,
  );
  if (constrainedDepth < 0) return null;
  return rejectAt(
    constrainedDepth,
    `has constraints or critical extensions, with which only OpenSSL's rules apply: reissue ${named(0)} within them, with a subject of its own, keyUsage digitalSignature, extendedKeyUsage ${role}Auth and no nsCertType`,
  );
}

/** Returns why the certificate is not valid at `nowMs`, or null. A date that cannot be read fails, as its comparison is false. */
function findTimeError({ validFrom, validTo }: X509Certificate, nowMs: number): string | null {
  if (!(Date.parse(validFrom) <= nowMs))
    return `is not valid before ${validFrom}: check the clocks`;
  return nowMs < Date.parse(validTo) ? null : `expired at ${validTo}: reissue it`;
}

/** Returns why the certificate's key is too weak or of a kind that is not accepted, or null. */
export function findKeyError({ publicKey }: X509Certificate): string | null {
  const { asymmetricKeyType: type, asymmetricKeyDetails: details } = publicKey;
  const { modulusLength = 0, namedCurve = "" } = details ?? {};
  if (type === "ed25519" || (type === "ec" && ACCEPTED_CURVES.has(namedCurve))) return null;
  if (type === "rsa" && modulusLength >= RSA_BITS_MIN) return null;
  const kind =
    type === "rsa" ? `an RSA key of ${modulusLength} bits` : `a key of type ${namedCurve || type}`;
  return `has ${kind}: reissue it with RSA of at least ${RSA_BITS_MIN} bits, or with P-256`;
}

/**
 * Returns why the extended key usage forbids the role, or null. A CA's extended key usage also limits the certificates below it.
 */
function findUsageError(certificate: X509Certificate, role: Role): string | null {
  // Despite its name, this is the extended key usage.
  const usages = certificate.keyUsage as readonly string[] | undefined;
  if (usages === undefined && readRestrictions(certificate.raw).hasExtendedUsage)
    return "has a malformed extension: reissue it";
  const allowsRole =
    usages === undefined ||
    usages.includes(EXTENDED_USAGE[role]) ||
    usages.includes(ANY_EXTENDED_USAGE);
  return allowsRole
    ? null
    : `is not for ${role}s: reissue it with ${role}Auth in its extendedKeyUsage`;
}

/**
 * Returns why the certificate cannot be at this position in a path, or null. `depth` is 0 for the leaf. `above` is its issuer,
 * and is undefined for the trusted certificate at the end of the path, whose own signature does not matter.
 */
function findPositionError(
  certificate: X509Certificate,
  depth: number,
  above: X509Certificate | undefined,
): string | null {
  const { isVersion1, hasStrongSignature, pathLengthMax, issuer, defect } = readRestrictions(
    certificate.raw,
  );
  if (defect !== null) return `has ${defect}: reissue it`;
  const isTrusted = above === undefined;
  if (!isTrusted && issuer !== readRestrictions(above.raw).subject)
    return "encodes the name of its issuer differently than the issuer does: reissue it";
  if (!isTrusted && !hasStrongSignature)
    return "has a weak or unusual signature, such as SHA-1: reissue it with SHA-256";
  if (depth === 0) return null;
  // A certificate of version 1 has no extensions, so it cannot say that it is a CA. It counts as one if it is a trusted root.
  const isOldRoot = isTrusted && isVersion1 && certificate.subject === certificate.issuer;
  if (!certificate.ca && !isOldRoot)
    return "may not issue certificates: reissue it with basicConstraints CA:TRUE and keyUsage keyCertSign";
  const casBelow = depth - 1;
  return casBelow <= pathLengthMax
    ? null
    : `allows only ${pathLengthMax} CAs below it: reissue it with a larger pathlen`;
}

/** Quotes a name for a message. Node.js gives undefined for an empty name. */
function quoted(name: string | undefined): string {
  return `'${(name ?? "").replaceAll("\n", ", ").slice(0, NAME_LENGTH_MAX)}'`;
}
