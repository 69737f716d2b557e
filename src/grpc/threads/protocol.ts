/**
 * Declares the messages between the main thread ("the event loop") and a network thread, which owns client sockets:
 *
 * - Records carry the bytes and events of connections. They travel through ring buffers in shared memory (`byte-ring.ts`).
 * - Orders, such as to listen on a port, and their answers travel by `postMessage`.
 */
import type { TlsOptions } from "node:tls";

/** Kinds of records. A record names its connection by a number, which the network thread assigns. */
export const Kind = {
  /** From the thread: a new connection. The payload is an `Opening`, as V8 serializes it. */
  open: 1,
  /** Both ways: bytes of the connection. */
  data: 2,
  /** From the thread: the client sends no more. */
  halfClosed: 3,
  /** From the thread: the connection is closed. */
  closed: 4,
  /** From the thread: the socket has sent more data. The payload is the number of bytes since the last report, an int32. */
  taken: 5,
  /** From the thread: a TLS handshake failed. The payload is a `Rejection`, as V8 serializes it. */
  rejected: 6,
  /** From the thread: it could not accept a connection. The payload is the error's text. */
  failed: 7,
  /** From the thread: there were too many connections, so one was refused. */
  refused: 8,
  /** From the thread: it has accepted a socket, whose protocol is not known yet. The event loop only counts it. */
  accepted: 9,
  /** From the thread: an accepted socket has closed, whether or not it was ever announced with `open`. */
  released: 10,
  /**
   * To the thread: send the remaining data, and then close the sending half of the connection, as `socket.end()` does. From the
   * thread: that is done.
   */
  end: 11,
  /** To the thread: close the connection now. */
  destroy: 12,
  /** To the thread: stop reading the connection, or continue. */
  pause: 13,
  resume: 14,
  /** To the thread: close everything and end. */
  stop: 15,
} as const;

export interface Opening {
  /** Number of the listener. */
  readonly listener: number;
  readonly remoteAddress: string;
  readonly remotePort: number;
  /** How long the thread has waited for the first byte. */
  readonly waitedMs: number;
  /** Null for a connection without TLS. */
  readonly tls: {
    readonly authorized: boolean;
    readonly alpnProtocol: string | false | null;
    /** With the chain up to its root, as `TLSSocket.getPeerCertificate(true)` returns it. */
    readonly certificate: object;
  } | null;
}

export interface Rejection {
  readonly listener: number;
  readonly remoteAddress: string;
  readonly reason: string;
}

/** Messages to a thread. Each of them is answered with an `Answer`. */
export type Order =
  | {
      readonly kind: "listen";
      readonly listener: number;
      readonly at: { readonly host?: string; readonly port: number };
      readonly tls: { readonly options: TlsOptions; readonly allowPlaintext: boolean } | null;
    }
  | { readonly kind: "certificates"; readonly options: TlsOptions }
  /** Stops listening. Open connections stay. */
  | { readonly kind: "close" };

/** An error's text and code, or null if the thread did as ordered. */
export type Answer = { readonly message: string; readonly code: string } | null;

/** Returns the number for a new connection. A record has 32 bits for it, so numbers wrap around, and skip those in use. */
export function nextConnection(last: number, open: ReadonlyMap<number, unknown>): number {
  let next = last;
  do next = (next % 0x7fff_ffff) + 1;
  while (open.has(next));
  return next;
}
