/**
 * Reads the certificates that the other end of a TLS connection has shown, and works around two bugs of Node.js 24.
 * `getPeerCertificate` and `toLegacyObject` crash the process for a curve without a NIST name, such as secp256k1, so they must
 * never see what a stranger has sent. `getPeerX509Certificate` works once, and leaks the memory of every certificate but the
 * leaf.
 */
import { X509Certificate } from "node:crypto";
import type { DetailedPeerCertificate, TLSSocket } from "node:tls";
import { contextTag, readAll, readOne } from "./der.ts";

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
  const fields = session === undefined ? [] : readAll(readOne(session).content);
  const peer = fields.find(({ tag }) => tag === contextTag(3, true));
  return peer === undefined ? null : new X509Certificate(peer.content);
}

/** Returns all shown certificates in the order in which they were sent. Works only once for each socket, and leaks memory. */
export function takeShown(socket: TLSSocket): X509Certificate[] {
  const shown: X509Certificate[] = [];
  for (let at = socket.getPeerX509Certificate(); at !== undefined; at = at.issuerCertificate)
    shown.push(at);
  return shown;
}

/** Makes `getPeerCertificate` return this leaf, whose key must have been checked, and the serials of the others. */
export function keepChain(
  socket: TLSSocket,
  leaf: X509Certificate,
  others: readonly X509Certificate[],
): void {
  const first = leaf.toLegacyObject() as DetailedPeerCertificate;
  let last = first;
  for (const { raw, serialNumber } of others)
    last = last.issuerCertificate = { raw, serialNumber } as DetailedPeerCertificate;
  socket.getPeerCertificate = () => first;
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
