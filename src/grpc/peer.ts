/**
 * Tells the server who is at the other end of a connection: its address and its certificate. As in gRPC, a peer is any client of
 * the server, and not only another member.
 */
import type { Socket } from "node:net";
import { type PeerCertificate, TLSSocket } from "node:tls";
import type { OnTurnedAway } from "./service.ts";

/** The address without the prefix that IPv4 addresses have on a listener for IPv4 and IPv6. */
export function plainAddress(address: string): string {
  return address.replace(/^::ffff:(?=\d+\.)/, "");
}

/**
 * `host:port` of the other end, with IPv6 addresses in brackets. It identifies the connection, so a client of a Unix socket,
 * whose host is empty, has the file descriptor in place of a port.
 */
export function addressOf(socket: Socket): string {
  const address = plainAddress(socket.remoteAddress ?? "");
  const port = socket.remotePort ?? (socket as { _handle?: { fd: number } | null })._handle?.fd;
  return `${address.includes(":") ? `[${address}]` : address}:${Math.max(0, port ?? 0)}`;
}

/** Describes a client that has made no request, for `OnTurnedAway`. */
export function unknownCaller(remoteAddress: string): Parameters<OnTurnedAway>[0] {
  return { remoteAddress, path: "", header: () => undefined };
}

export function isSecure(socket: Socket): boolean {
  return socket instanceof TLSSocket;
}

const certificates = new WeakMap<Socket, PeerCertificate>();

/**
 * The verified certificate of the client; null if it showed none. Decoded once for each connection. If the subject has
 * several common names, `CN` is the last one, as in Go.
 */
export function certificateOf(socket: Socket): PeerCertificate | null {
  if (!(socket instanceof TLSSocket) || !socket.authorized) return null;
  const known = certificates.get(socket);
  if (known !== undefined) return known;
  // Null once the socket is destroyed.
  const certificate = socket.getPeerCertificate() as PeerCertificate | null;
  if (certificate === null || Object.keys(certificate).length === 0) return null;
  const { subject } = certificate;
  const names: unknown = subject.CN;
  if (Array.isArray(names)) subject.CN = String(names.at(-1));
  certificates.set(socket, certificate);
  return certificate;
}
