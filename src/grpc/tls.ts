/**
 * TLS for the gRPC server's listeners. A new connection goes through these steps:
 *
 * 1. It waits in a `HandshakeQueue`, which then gives it to the TLS server from `createTlsListener` for the handshake.
 * 2. If clients need a certificate, its chain is verified (`takeOverVerification`).
 * 3. `admitClient` runs the caller's own check, `checkClient`. If that passes, the connection is served.
 */
import { constants, type X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import {
  createServer,
  type SecureContextOptions,
  type Server,
  type TlsOptions,
  type TLSSocket,
} from "node:tls";
import { FairQueue, type Share } from "../base/fair-queue.ts";
import { findRejection, keepAccepted, parseCertificates } from "../x509/chain.ts";
import type { Crowding } from "./crowding.ts";
import { addressOf } from "./peer.ts";
import { joinLargeWrites } from "./send/joined-writes.ts";

export interface TlsListenerOptions {
  /** Certificate, key, CAs, versions, ciphers, and whether clients must show a certificate. */
  readonly options: TlsOptions;
  /** Called after each handshake. Returns null to accept the client, or the reason against it. The promise must not reject. */
  readonly checkClient: ((socket: TLSSocket) => string | null | Promise<string | null>) | null;
  /** Called for failed handshakes and for clients that `checkClient` did not accept. */
  readonly onRejected: ((remoteAddress: string, reason: string) => void) | null;
  /** Also accepts plaintext on the same port, while clients are being moved to TLS. */
  readonly allowPlaintext: boolean;
  /** Called for each plaintext connection. The function that it returns is called when the connection ends. */
  readonly onPlaintext: ((remoteAddress: string) => () => void) | null;
}

/**
 * Sessions are not resumed, because a resumed one would still accept a certificate that was revoked since, or whose CA was
 * removed. Renegotiation (TLS 1.2) is off because no client needs it.
 */
const SECURE_OPTIONS = constants.SSL_OP_NO_RENEGOTIATION | constants.SSL_OP_NO_TICKET;

/** The reason for a connection without a handshake, such as a health check. */
export const SENT_NOTHING = "the client sent nothing";
/** The reason if a client closes its connection without an alert. It may reject the certificate, or may just have exited. */
export const LEFT_HANDSHAKE =
  "it hung up at the TLS handshake, and may not trust the member's certificate";

/**
 * A handshake takes a few milliseconds of the event loop, so an iteration begins only one. It begins one more for each
 * `LONG_QUEUE` that wait, so that thousands of clients can reconnect before they time out.
 */
const HANDSHAKES_PER_ITERATION_MAX = 4;
const LONG_QUEUE = 200;
/** The handshake's timeout is counted in this many timer steps. A pause of the event loop, however long, counts as one step. */
const DEADLINE_STEPS = 10;

/**
 * Starts few handshakes in each event-loop iteration, so that a thousand clients that reconnect do not delay the calls of others.
 * Hosts take turns. Closes a connection whose handshake takes longer than `timeoutMs`.
 */
export class HandshakeQueue {
  readonly #listener: Server;
  readonly #crowding: Crowding;
  readonly #timeoutMs: number;
  /** For each TCP socket, what to call after its handshake. */
  readonly #onSecure: WeakMap<Socket, () => void> = new WeakMap();
  /** The sockets that have left the queue. */
  readonly #startedSockets: WeakSet<Socket> = new WeakSet();
  readonly #waiting = new FairQueue<Socket>();
  #isNextIterationScheduled = false;
  /**
   * Whether the queue can tell which handshake has ended. It needs Node's private field `_parent`, which leads from a TLS socket
   * to its TCP socket. Without that field, the queue closes no socket, and only the listener's own timeout ends a handshake.
   */
  #seesHandshakesEnd = true;

  constructor(listener: Server, crowding: Crowding, timeoutMs: number) {
    this.#listener = listener;
    this.#crowding = crowding;
    this.#timeoutMs = timeoutMs;
    listener.on("secureConnection", (socket) => {
      const onSecure = this.#onSecure.get(Reflect.get(socket, "_parent") as Socket);
      this.#seesHandshakesEnd = onSecure !== undefined;
      onSecure?.();
    });
  }

  /** `socket` must be paused, with all its data unread. */
  push(socket: Socket): void {
    // Near the connection limit, `Crowding` closes idle sockets. A socket counts as idle until its handshake has ended. If the
    // queue cannot see that end, no socket counts as idle, because it may be in use.
    const isIdle = (): boolean => this.#seesHandshakesEnd;
    const stopWatching = this.#crowding.watch(socket, isIdle);
    const clearDeadline = this.#startDeadline(socket);
    this.#onSecure.set(socket, () => {
      stopWatching();
      clearDeadline();
    });
    this.#waiting.push({ remoteAddress: addressOf(socket) }, socket);
    if (!this.#isNextIterationScheduled) this.#startHandshakes();
  }

  heaviest(): Share | null {
    return this.#waiting.heaviest();
  }

  /**
   * Starts the handshake's timeout, and returns a function that stops it. It counts steps, because after a pause of the event
   * loop a single timer would fire before the bytes that have arrived meanwhile are read.
   */
  #startDeadline(socket: Socket): () => void {
    let stepsLeft = DEADLINE_STEPS;
    const timer = setInterval(() => {
      // Time in the queue does not count, because it is not the client's fault.
      if (!this.#startedSockets.has(socket) || !this.#seesHandshakesEnd) return;
      if (--stepsLeft === 0) socket.destroy(new Error("TLS handshake timeout"));
    }, this.#timeoutMs / DEADLINE_STEPS).unref();
    const clear = (): void => {
      clearInterval(timer);
      socket.off("close", clear);
    };
    socket.once("close", clear);
    return clear;
  }

  #startHandshakes(): void {
    const count = Math.min(
      1 + Math.floor(this.#waiting.size / LONG_QUEUE),
      HANDSHAKES_PER_ITERATION_MAX,
    );
    for (let left = count; left > 0;) {
      const socket = this.#waiting.shift();
      if (socket === undefined) break;
      if (socket.destroyed) continue;
      this.#startedSockets.add(socket);
      this.#listener.emit("connection", socket);
      left--;
    }
    // Sockets that are added in this iteration wait for the next one.
    this.#isNextIterationScheduled = true;
    setImmediate(() => {
      this.#isNextIterationScheduled = false;
      if (this.#waiting.size > 0) this.#startHandshakes();
    });
  }
}

/** A private field of node:tls's servers. */
interface ServerInternals {
  readonly _sharedCreds?: { readonly context?: { setAllowPartialTrustChain?(): void } };
}

/** The CAs of each listener, for the checks of a client's chain that follow OpenSSL's. */
const trustedCas = new WeakMap<Server, readonly X509Certificate[]>();

/** Uses certificates and CAs for all further handshakes. */
export function setCertificates(listener: Server, options: SecureContextOptions): void {
  listener.setSecureContext({ ...options, secureOptions: SECURE_OPTIONS });
  trustedCas.set(listener, parseCertificates([options.ca ?? []].flat().join("\n")));
  // As in Go, an intermediate CA may be trusted without the CA that signed it. Node.js has that option only for clients.
  (listener as ServerInternals)._sharedCreds?.context?.setAllowPartialTrustChain?.();
}

/**
 * Creates a server that calls `onSocket` after each accepted handshake. It does not listen itself: a `HandshakeQueue` gives it
 * the sockets. `deadlineMs` limits `checkClient`. It also limits the handshake, in case the queue cannot time that out.
 */
export function createTlsListener(
  tls: TlsListenerOptions,
  deadlineMs: number,
  onSocket: (socket: TLSSocket) => void,
): Server {
  const { onRejected } = tls;
  const listener = createServer({
    ...tls.options,
    // Node.js would copy the option `ALPNProtocols` into its pool of buffers for each socket, which then keeps 64 KiB in memory.
    ALPNCallback: ({ protocols }) => ["h2", "http/1.1"].find((each) => protocols.includes(each)),
    handshakeTimeout: deadlineMs,
    noDelay: true,
  });
  setCertificates(listener, tls.options);
  const savedAddressOf = saveAddresses(listener);
  const reject = (socket: TLSSocket, reason: string): void => {
    const savedAddress = savedAddressOf(socket);
    onRejected?.(savedAddress ?? addressOf(socket), reason);
    socket.destroy();
  };
  const needsCertificate =
    tls.options.requestCert === true && tls.options.rejectUnauthorized !== false;
  const findChainError = needsCertificate ? takeOverVerification(listener) : null;
  listener.on("secureConnection", (socket) => {
    socket.on("error", ignore);
    if (findChainError !== null) {
      const reason = findChainError(socket);
      if (reason !== undefined) return reject(socket, reason);
      socket.authorized = true;
    }
    joinLargeWrites(socket);
    admitClient(tls, deadlineMs, socket, onSocket, reject);
  });
  listener.on("tlsClientError", (error, socket) => reject(socket, reasonOf(error, socket)));
  return listener;
}

/**
 * Saves the remote address of each connection, because a destroyed socket no longer has one. Returns a function that looks up the
 * address of a TLS socket, by way of the TCP socket below it.
 */
function saveAddresses(listener: Server): (socket: TLSSocket) => string | undefined {
  const addresses = new WeakMap<object, string>();
  listener.on("connection", (socket: Socket) => addresses.set(socket, addressOf(socket)));
  return (socket) => {
    const tcpSocket: unknown = Reflect.get(socket, "_parent");
    return typeof tcpSocket === "object" && tcpSocket !== null
      ? addresses.get(tcpSocket)
      : undefined;
  };
}

/**
 * Gives Quorate the last word on the certificate chains of clients. Returns a function to call after a handshake, which returns
 * the reason to reject the client, or undefined. OpenSSL still verifies each chain first:
 * - If OpenSSL accepts the chain, `keepAccepted` saves it for the check of revocations, and may find a reason to reject it after
 *   all. `findRejection` has no objection to such a chain.
 * - If OpenSSL rejects the chain, `findRejection` verifies it again by Go's rules, as etcd would, and may accept it.
 */
function takeOverVerification(listener: Server): (socket: TLSSocket) => string | undefined {
  const keepAcceptedResults = new WeakMap<TLSSocket, string | null>();
  const currentCas = (): readonly X509Certificate[] => trustedCas.get(listener) ?? [];
  // The keys are of no interest. `keylog` is the only event that reveals every socket before its handshake ends.
  listener.on("keylog", (_line, socket) =>
    keepOpenIfRejected(socket, () =>
      keepAcceptedResults.set(socket, keepAccepted(socket, currentCas())),
    ),
  );
  return (socket) =>
    keepAcceptedResults.get(socket) ?? findRejection(socket, currentCas(), "client")?.reason;
}

/**
 * Keeps Node.js from closing the connection if OpenSSL rejects its chain. The public way, `rejectUnauthorized: false`, would also
 * drop the alert that tells a client without a certificate that it needs one. If OpenSSL accepts the chain, `onAccepted` runs
 * before Node.js handles it.
 */
function keepOpenIfRejected(socket: TLSSocket & SocketInternals, onAccepted: () => void): void {
  // One handshake can emit `keylog` several times.
  if (socket._rejectUnauthorized === false) return;
  socket._rejectUnauthorized = false;
  socket.prependOnceListener("secure", () => {
    if (socket.ssl?.verifyError?.() === null) onAccepted();
  });
}

/** Private fields of node:tls's sockets. */
interface SocketInternals {
  _rejectUnauthorized?: boolean;
  readonly ssl?: { verifyError?(): Error | null } | null;
}

/** Runs `checkClient` after a handshake, and passes the socket to `onSocket` or to `reject`. */
function admitClient(
  { checkClient }: TlsListenerOptions,
  deadlineMs: number,
  socket: TLSSocket,
  onSocket: (socket: TLSSocket) => void,
  reject: (socket: TLSSocket, reason: string) => void,
): void {
  const result = checkClient === null ? null : checkClient(socket);
  if (result === null) onSocket(socket);
  else if (typeof result === "string") reject(socket, result);
  else admitAfterCheck(result, deadlineMs, socket, onSocket, reject);
}

function admitAfterCheck(
  result: Promise<string | null>,
  deadlineMs: number,
  socket: TLSSocket,
  onSocket: (socket: TLSSocket) => void,
  reject: (socket: TLSSocket, reason: string) => void,
): void {
  const timer = setTimeout(
    () => reject(socket, "the check of its certificate took too long"),
    deadlineMs,
  );
  void result.then((reason) => {
    clearTimeout(timer);
    if (socket.destroyed) return;
    if (reason === null) onSocket(socket);
    else reject(socket, reason);
  });
}

function reasonOf(error: Error, socket: TLSSocket): string {
  // If the client's certificate is the cause, OpenSSL's reason says more than the connection error.
  const result: unknown = socket.authorizationError;
  if (typeof result === "string") return result;
  if ("reason" in error) return String(error.reason);
  // The TLS socket counts only decrypted bytes. Without the TCP socket below it, the client is taken for a health check.
  const tcpSocket = Reflect.get(socket, "_parent") as Socket | undefined;
  if ((tcpSocket?.bytesRead ?? 0) === 0) return SENT_NOTHING;
  return "code" in error && error.code === "ECONNRESET" ? LEFT_HANDSHAKE : error.message;
}

/** Socket errors need no handling, because the event `close` follows. */
function ignore(): void {}
