/**
 * Reads the certificates that the other end of a TLS connection has presented ("shown") in the handshake. The leaf is that end's
 * own certificate, and the others belong to CAs. The checks of certificates, such as those in `chain.ts`, use these functions to
 * work around two bugs that were found in Node.js 24:
 *
 * - `getPeerCertificate` and `toLegacyObject` crash the process if a key is on a curve without a NIST name, such as secp256k1.
 *   They must therefore never see a certificate that has not been checked.
 * - `getPeerX509Certificate` works only once for each socket, and leaks the memory of every certificate but the leaf.
 */
import { X509Certificate } from "node:crypto";
import type { DetailedPeerCertificate, PeerCertificate, TLSSocket } from "node:tls";
import { contextTag, readAll, readOne } from "./der.ts";

/** Recent results of `toLegacyObject`, by fingerprint. Each takes long to make, and a client may connect for every request. */
const descriptions = new Map<string, PeerCertificate>();
const DESCRIPTIONS_MAX = 64;

/** A certificate of the other end's chain. */
export interface ChainLink extends DetailedPeerCertificate {
  /** Set if the other end has not shown this CA, which this end has added to complete the chain. */
  readonly isAdded?: boolean;
}

/** A private field of node:tls's sockets. */
interface SocketHandle {
  readonly ssl?: { getSession?(): Buffer | undefined } | null;
}

/**
 * Returns the other end's own certificate, or null if none was shown. Reads the field `peer` of OpenSSL's session, which leaks
 * nothing.
 */
export function leafOf(socket: TLSSocket & SocketHandle): X509Certificate | null {
  // This uses the private method, because the public one wraps a client's session in a format of its own.
  const session = socket.ssl?.getSession?.();
  // The session is a DER sequence, in which the field `peer` has the tag [3].
  const fields = session === undefined ? [] : readAll(readOne(session).content);
  const peer = fields.find(({ tag }) => tag === contextTag(3, true));
  return peer === undefined ? null : new X509Certificate(peer.content);
}

/** Returns all shown certificates in the order in which they were sent. Works only once for each socket, and leaks memory. */
export function takeShownCertificates(socket: TLSSocket): X509Certificate[] {
  const shown: X509Certificate[] = [];
  for (let at = socket.getPeerX509Certificate(); at !== undefined; at = at.issuerCertificate)
    shown.push(at);
  return shown;
}

/**
 * Replaces the socket's `getPeerCertificate` with a function that cannot crash, and that returns `leaf` with the CAs as its
 * chain of issuers. The caller must have checked the curve of the leaf's key, because the leaf goes through `toLegacyObject`. The
 * CAs do not: they get only their raw bytes and their serial numbers, which the check for revoked certificates needs.
 */
export function overridePeerCertificate(
  socket: TLSSocket,
  leaf: X509Certificate,
  shownCas: readonly X509Certificate[],
  addedCas: readonly X509Certificate[],
): void {
  const first = { ...describe(leaf) } as DetailedPeerCertificate;
  let last = first;
  for (const [at, { raw, serialNumber }] of [...shownCas, ...addedCas].entries()) {
    const issuer = { raw, serialNumber, isAdded: at >= shownCas.length } as ChainLink;
    last.issuerCertificate = issuer;
    last = issuer;
  }
  socket.getPeerCertificate = () => first;
}

function describe(leaf: X509Certificate): PeerCertificate {
  const { fingerprint256 } = leaf;
  const description = descriptions.get(fingerprint256) ?? leaf.toLegacyObject();
  if (descriptions.size >= DESCRIPTIONS_MAX) descriptions.clear();
  descriptions.set(fingerprint256, description);
  return description;
}

/** Lists a result of `getPeerCertificate` and its issuers, the leaf first. Empty if the other end has shown no certificate. */
export function chainOf(leaf: Partial<DetailedPeerCertificate>): ChainLink[] {
  const chain: DetailedPeerCertificate[] = [];
  let at = leaf as DetailedPeerCertificate | undefined;
  // A root certificate is its own issuer.
  while (at?.raw !== undefined && !chain.includes(at)) {
    chain.push(at);
    at = at.issuerCertificate;
  }
  return chain;
}
