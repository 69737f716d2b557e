/** The checks of a certificate that OpenSSL does not make: revocation, allowed names, and the address of a peer. */
import { X509Certificate } from "node:crypto";
import type { PeerCertificate } from "node:tls";
import { WRONG_SOURCE_ADDRESS } from "../../../src/api/event-kinds.ts";
import { withoutZone } from "../../../src/base/urls.ts";
import { plainAddress } from "../../../src/grpc/peer.ts";
import { descendsFrom } from "../../../src/x509/ancestry.ts";
import { alternativeNames, isFor } from "../../../src/x509/hosts.ts";
import { chainOf } from "../../../src/x509/shown.ts";
import { issuerOf, type RevocationList, toSerial } from "../../../src/x509/revocation.ts";
import type { TlsSettings } from "../config/tls.ts";
import type { Material } from "./material.ts";
import { addressesOf, namesOf } from "../../../src/client/lookups.ts";

/** If a DNS lookup has no answer after this long, the next lookup starts in parallel. */
const NEXT_LOOKUP_MS = 100;

/**
 * Whether a connection failed because of the certificate that the other end presented. A port scanner presents none. The pattern
 * matches how Quorate's own reasons begin, in this file and in src/x509.
 */
export function isAboutCertificate(reason: string): boolean {
  return /^(?:the|its|a) (?:certificate|CA) /.test(reason);
}

/** Returns why the other end's certificate is rejected, or null if it is accepted or there is none. */
export function findCertificateError(
  settings: TlsSettings,
  revoked: RevocationList | null,
  leaf: PeerCertificate,
): string | null {
  if (!("raw" in leaf) || leaf.raw === undefined) return null;
  const { allowedNames, allowedHosts } = settings;
  // If the subject has several common names, the last one counts.
  const names: unknown = leaf.subject.CN;
  const name: unknown = Array.isArray(names) ? names.at(-1) : names;
  if (allowedNames.length > 0 && !allowedNames.includes(typeof name === "string" ? name : ""))
    return "its certificate does not have an allowed common name";
  if (allowedHosts.length > 0) {
    const certificate = new X509Certificate(leaf.raw);
    if (!allowedHosts.some((host) => isFor(certificate, host)))
      return "its certificate is not valid for any allowed host name";
  }
  return findRevocation(leaf, revoked);
}

/** Why a certificate is no longer trusted, if it is not revoked. */
export const CA_REMOVED = "its CA is no longer trusted";

/**
 * Returns why a certificate that a handshake has accepted is no longer trusted, or null. Its dates play no part. For peers, a
 * removed CA counts only if the member's own certificates are from the remaining CAs. Otherwise the file is probably a mistake,
 * and the open connections keep the cluster alive.
 */
export function findLostTrust(
  { side }: TlsSettings,
  { revoked, trusted, removed, trustsItself }: Material,
  leaf: PeerCertificate,
): string | null {
  const revocation = findRevocation(leaf, revoked);
  const mayBeAffected = side === "peer" ? trustsItself : removed.length > 0;
  if (revocation !== null || !mayBeAffected) return revocation;
  const chain = chainOf(leaf).map(({ raw }) => new X509Certificate(raw));
  if (side === "client" && !descendsFrom(chain, removed)) return null;
  return descendsFrom(chain, trusted) ? null : CA_REMOVED;
}

/**
 * Names the first revoked serial in a chain, or returns null. As in etcd, every list applies to the certificates that the other
 * end has shown. For any other CA, only the list of that CA's issuer counts, since two issuers may use the same serial.
 */
function findRevocation(leaf: PeerCertificate, revoked: RevocationList | null): string | null {
  if (revoked === null || revoked.serials.size === 0) return null;
  for (const { raw, serialNumber, isAdded } of chainOf(leaf)) {
    const serial = toSerial(serialNumber);
    if (!revoked.serials.has(serial)) continue;
    if (isAdded !== true || revoked.serialsByIssuer.get(issuerOf(raw))?.has(serial) === true)
      return `its certificate with serial ${serial} is revoked`;
  }
  return null;
}

/** Checks a client after its handshake. Returns null to accept it, or the reason against it. */
export function checkClient(
  settings: TlsSettings,
  material: Material,
  leaf: PeerCertificate,
  remoteAddress: string,
): string | null | Promise<string | null> {
  // A handshake that began before a reload was verified with the former CAs.
  const reason =
    findCertificateError(settings, material.revoked, leaf) ??
    findLostTrust(settings, material, leaf);
  if (reason !== null || !settings.checkAddress || leaf.raw === undefined) return reason;
  return findAddressError(new X509Certificate(leaf.raw), remoteAddress);
}

/**
 * Checks the address of a connecting peer, like etcd: if its certificate contains host names or addresses, one of them must be
 * the address that the connection comes from, directly or by DNS.
 */
async function findAddressError(
  certificate: X509Certificate,
  address: string,
): Promise<string | null> {
  const names = alternativeNames(certificate);
  if (names.hosts.length === 0 && names.addressCount === 0) return null;
  const sourceIp = withoutZone(plainAddress(address));
  if (certificate.checkIP(sourceIp) !== undefined) return null;
  if (names.hosts.length > 0 && (await comesFrom(sourceIp, names.hosts))) return null;
  return `${WRONG_SOURCE_ADDRESS} ${sourceIp}`;
}

/**
 * Whether `address` belongs to one of `hosts`, by a reverse lookup of the address or by a lookup of each host. Only the reverse
 * lookup can match a wildcard such as `*.example.com`.
 */
async function comesFrom(address: string, hosts: readonly string[]): Promise<boolean> {
  const endings = hosts.filter((host) => host.startsWith("*.")).map((host) => host.slice(1));
  const exact = hosts.filter((host) => !host.startsWith("*."));
  const isNamed = (name: string): boolean =>
    exact.includes(name) || endings.some((ending) => name.endsWith(ending));
  return await anySucceeds([
    async () => (await namesOf(address)).some(isNamed),
    ...exact.map((host) => async () => {
      return (await addressesOf(host)).some((each) => each.address === address);
    }),
  ]);
}

/**
 * Resolves with whether any check succeeds. Each check starts when the previous one has failed, or has run for `NEXT_LOOKUP_MS`.
 * A slow check keeps running, and its success still counts. It must not hold up the next one, because a certificate may also name
 * a member whose lookup hangs.
 */
async function anySucceeds(checks: readonly (() => Promise<boolean>)[]): Promise<boolean> {
  const anySuccess = Promise.withResolvers<true>();
  const started: Promise<unknown>[] = [];
  for (const check of checks) {
    const timeout = Promise.withResolvers<false>();
    const timer = setTimeout(() => timeout.resolve(false), NEXT_LOOKUP_MS);
    const answer = check().catch(() => false);
    started.push(answer.then((holds) => holds && anySuccess.resolve(true)));
    const holds = await Promise.race([anySuccess.promise, answer, timeout.promise]);
    clearTimeout(timer);
    if (holds) return true;
  }
  // All checks have started. Wait until one of the slow ones succeeds, or all have failed.
  return await Promise.race([anySuccess.promise, Promise.all(started).then(() => false)]);
}
