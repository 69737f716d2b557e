/**
 * The server: accepts connections, detects TLS, HTTP/2 and HTTP/1.1, and passes each connection to the code for its protocol.
 *
 * A new connection goes through these steps:
 * 1. It is counted, or closed if there are too many (`#acceptSocket`).
 * 2. On a TLS port, it waits in a `HandshakeQueue` for its handshake. If the port also accepts plaintext, `#detectTls` first
 *    looks at the client's first bytes.
 * 3. After a handshake, `createTlsListener` checks the client's certificate.
 * 4. The protocol is the one that the handshake has negotiated (`#serveSecure`), or else is told from the first bytes
 *    (`#detectHttp`).
 * 5. HTTP/2 gets a `Connection` (`#serveHttp2`), and HTTP/1.1 goes to `Http1`.
 */
import { createServer as createTcpServer, type Server as TcpServer, type Socket } from "node:net";
import { type SecureContextOptions, type Server as TlsServer, TLSSocket } from "node:tls";
import type { Share } from "../base/fair-queue.ts";
import {
  type ListenAddress,
  type ListenMode,
  listenOn,
  listenShared,
  type TcpAddress,
} from "./accept.ts";
import { Connection, type ConnectionTraffic } from "./connection.ts";
import { Crowding } from "./crowding.ts";
import { type Counters, Engine, type EngineOptions } from "./engine.ts";
import { CLIENT_PREFACE } from "./frame.ts";
import { Http1 } from "./http1.ts";
import { streamsMaxOf } from "./limits.ts";
import { decryptInPlace, readInPlace } from "./receive/in-place.ts";
import { HTTP_METHODS } from "./node-http.ts";
import { closeAfter, detectTls, TLS_HANDSHAKE } from "./detect-tls.ts";
import { addressOf, unknownCaller } from "./peer.ts";
import { keepAlive } from "./tcp-keepalive.ts";
import {
  createTlsListener,
  HandshakeQueue,
  setCertificates,
  type TlsListenerOptions,
} from "./tls.ts";

const PREFACE = Buffer.from(CLIENT_PREFACE, "latin1");
/** Bounds for the interval of the sweep, in which every connection checks its timeouts. */
const SWEEP_MS_MAX = 1_000;
const SWEEP_MS_MIN = 10;
/** Within those bounds, the shortest timeout is checked this many times before it runs out. */
const SWEEPS_PER_TIMEOUT = 4;
/** How long `close` waits for clients to close their half of the connections. */
const CLOSE_MS_MAX = 100;
/** Between two calls of `takeTraffic`, the traffic of at most this many closed connections is kept. */
const CLOSED_TRAFFIC_MAX = 2_000;

/**
 * libuv accepts one connection from each listener in an iteration of the event loop. With a single listener, clients that connect
 * for each request would get only one request through per iteration. Their writes could then never share a sync of the log.
 */
const LISTENERS_PER_ADDRESS = 8;

export interface GrpcServerOptions extends EngineOptions {
  /** Whether many clients may connect at once. The server then has several listeners, and reads TLS in slices. */
  readonly manyClients?: boolean;
  /** Called with the client's address when its connection has closed, unless the server is shutting down. */
  readonly onDisconnected?: (remoteAddress: string) => void;
}

export class GrpcServer {
  readonly counters: Counters;
  /** The state that all HTTP/2 connections share. */
  readonly #engine: Engine;
  /** Closes idle connections when the server is near its connection limit. */
  readonly #crowding: Crowding;
  readonly #http1: Http1;
  readonly #connections: Set<Connection> = new Set();
  /**
   * All open sockets, each with a function to call when it closes, or null. Only a plaintext connection to a TLS port has such a
   * function, which the listener's option `onPlaintext` has returned.
   */
  readonly #sockets: Map<Socket, (() => void) | null> = new Map();
  readonly #listeners: (TcpServer | TlsServer)[] = [];
  readonly #tlsListeners: TlsServer[] = [];
  readonly #handshakeQueues: HandshakeQueue[] = [];
  readonly #hasManyClients: boolean;
  readonly #onDisconnected: GrpcServerOptions["onDisconnected"];
  #sweeper: NodeJS.Timeout | null = null;
  /** Set by both `drain` and `close`. From then on, new connections are rejected. */
  #draining = false;
  /** The traffic of the connections that have closed since the last `takeTraffic`. Null before its first call. */
  #closedTraffic: ConnectionTraffic[] | null = null;
  /** Called when the last socket has closed. */
  readonly #onAllClosed: Set<() => void> = new Set();

  constructor(options: GrpcServerOptions) {
    this.#engine = new Engine(options);
    this.#hasManyClients = options.manyClients === true;
    this.#onDisconnected = options.onDisconnected;
    this.counters = this.#engine.counters;
    this.#crowding = new Crowding(options.limits, () => this.counters.connections);
    this.#http1 = new Http1({
      handler: options.http,
      streams: options.streams ?? null,
      limits: options.limits,
      requests: this.#engine.intake.limits.requests,
      unsent: this.#engine.unsent,
      crowding: this.#crowding,
      onError: options.onError,
    });
  }

  /** The memory of unfinished messages, of the headers of open calls, and of calls that wait to begin. */
  get heldBytes(): number {
    return this.#engine.intake.limits.requests.bytes;
  }

  /**
   * Listens on one more address, without TLS if `tls` is null. Port 0 selects a free one. Resolves with the port, which is 0 for
   * a Unix socket.
   */
  async listen(at: ListenAddress, tls: TlsListenerOptions | null): Promise<{ port: number }> {
    const port = await this.#openListeners(at, tls);
    this.#startSweeper();
    return { port };
  }

  /** Sends all output now, instead of at the end of the event-loop iteration. */
  flush(): void {
    this.#engine.flush();
  }

  /** What each HTTP/2 connection has carried since the last call, including those that have closed. */
  takeTraffic(): readonly ConnectionTraffic[] {
    const all = this.#closedTraffic ?? [];
    this.#closedTraffic = [];
    for (const connection of this.#connections) {
      const traffic = connection.takeTraffic();
      if (traffic !== null) all.push(traffic);
    }
    return all;
  }

  /** Finds the oldest connection that has reached its limit of open streams. Its client holds back further calls. */
  fullConnection(): { readonly remoteAddress: string; readonly streams: number } | null {
    for (const { isAtStreamLimit, remoteAddress } of this.#connections)
      if (isAtStreamLimit) return { remoteAddress, streams: streamsMaxOf(this.#engine.limits) };
    return null;
  }

  /** Returns the host with the most handshakes that wait for the event loop; null if none waits. */
  heaviestInHandshakes(): Share | null {
    const shares = this.#handshakeQueues.flatMap((queue) => queue.heaviest() ?? []);
    return shares.toSorted((a, b) => b.items - a.items)[0] ?? null;
  }

  /** Returns the client's address for each open connection. */
  remoteAddresses(): string[] {
    return Array.from(this.#sockets.keys(), addressOf);
  }

  /** Uses new certificates for all further handshakes. */
  setSecureContext(context: SecureContextOptions): void {
    for (const listener of this.#tlsListeners) setCertificates(listener, context);
  }

  /** Asks the HTTP/2 client of a TLS socket to leave. Its open calls continue. */
  drainConnection(socket: TLSSocket): void {
    for (const connection of this.#connections) if (connection.uses(socket)) connection.drain();
  }

  /** Stops listening, asks clients to leave, and waits up to `graceMs` for their calls. Then it closes all connections. */
  async drain(graceMs: number): Promise<void> {
    if (!this.#draining) {
      this.#draining = true;
      for (const listener of this.#listeners) listener.close();
      this.#http1.drain();
      for (const connection of this.#connections) connection.drain();
      this.flush();
    }
    await this.#allClosed(graceMs);
    await this.close();
  }

  /** Ends all calls and closes all connections. */
  async close(): Promise<void> {
    this.#draining = true;
    for (const listener of this.#listeners) listener.close();
    this.flush();
    this.#http1.close();
    for (const connection of this.#connections) connection.close();
    this.flush();
    if (this.#connections.size > 0) await this.#allClosed(CLOSE_MS_MAX);
    for (const socket of this.#sockets.keys()) socket.destroy();
    if (this.#sweeper !== null) clearInterval(this.#sweeper);
    this.#sweeper = null;
    this.#engine.deadlines.close();
    await this.#allClosed(null);
    // Runs the last `onClose` callbacks.
    this.flush();
  }

  /** Resolves when no socket is open, or after `timeoutMs`. */
  async #allClosed(timeoutMs: number | null): Promise<void> {
    if (this.#sockets.size === 0) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = timeoutMs === null ? undefined : setTimeout(resolve, timeoutMs);
    this.#onAllClosed.add(resolve);
    await promise;
    clearTimeout(timer);
    this.#onAllClosed.delete(resolve);
  }

  async #openListeners(wanted: ListenAddress, tls: TlsListenerOptions | null): Promise<number> {
    const create = tls === null ? () => this.#createPlainListener() : this.#tlsListenerFactory(tls);
    const add = async (at: ListenAddress, mode: ListenMode): Promise<number> => {
      const listener = create();
      this.#listeners.push(listener);
      const port = await listenOn(listener, at, mode);
      listener.on("error", (error) => this.#engine.options.onError(error, "listener"));
      return port;
    };
    const addAll = async (at: TcpAddress): Promise<void> => {
      for (let count = 0; count < LISTENERS_PER_ADDRESS; count++) await add(at, "reusePort");
    };
    // `listenShared` opens several listeners on one port. It returns null if the system does not allow that.
    const sharedPort =
      this.#hasManyClients && "port" in wanted ? await listenShared(wanted, addAll) : null;
    return sharedPort ?? (await add(wanted, "asGiven"));
  }

  #createPlainListener(): TcpServer {
    const listener = createTcpServer({ noDelay: true }, (socket) => {
      if (this.#acceptSocket(socket)) this.#detectHttp(socket, this.#startDeadline(socket));
    });
    return listener;
  }

  /** Returns a function that creates a listener. All these listeners share the certificates and the queue of handshakes. */
  #tlsListenerFactory(tls: TlsListenerOptions): () => TcpServer {
    const secure = createTlsListener(tls, this.#engine.limits.handshakeTimeoutMs, (socket) =>
      this.#serveSecure(socket),
    );
    this.#tlsListeners.push(secure);
    const { tlsHandshakeTimeoutMs } = this.#engine.limits;
    const queue = new HandshakeQueue(secure, this.#crowding, tlsHandshakeTimeoutMs);
    this.#handshakeQueues.push(queue);
    return () =>
      createTcpServer({ noDelay: true, pauseOnConnect: true }, (socket) => {
        if (!this.#acceptSocket(socket)) return;
        if (tls.allowPlaintext) this.#detectTls(socket, queue, tls);
        else queue.push(socket);
      });
  }

  #serveSecure(socket: TLSSocket): void {
    if (socket.alpnProtocol === "h2") this.#serveHttp2(socket, null);
    else if (socket.alpnProtocol === "http/1.1") this.#http1.accept(socket, null);
    else this.#detectHttp(socket, this.#startDeadline(socket));
  }

  /** On a port that accepts both TLS and plaintext, tells the two apart by the client's first bytes. */
  #detectTls(socket: Socket, queue: HandshakeQueue, { onPlaintext }: TlsListenerOptions): void {
    const clearDeadline = this.#startDeadline(socket);
    detectTls(socket, (isTls) => {
      if (isTls) {
        clearDeadline(); // The handshake has its own deadline.
        queue.push(socket);
        return;
      }
      this.#sockets.set(socket, onPlaintext?.(addressOf(socket)) ?? null);
      this.#detectHttp(socket, clearDeadline);
    });
  }

  /** Closes `socket` after the handshake timeout, unless the returned function is called before. */
  #startDeadline(socket: Socket): () => void {
    return closeAfter(socket, this.#engine.limits.handshakeTimeoutMs, this.#crowding);
  }

  /** Counts a new socket. Returns false, and closes it, if there are too many or the server is shutting down. */
  #acceptSocket(socket: Socket): boolean {
    const { counters, limits } = this.#engine;
    if (this.#sockets.size >= limits.connectionsMax || this.#draining) {
      counters.connectionsRefused++;
      socket.on("error", ignore);
      socket.destroy();
      return false;
    }
    counters.connections++;
    counters.connectionsAccepted++;
    keepAlive(socket);
    this.#track(socket, null);
    return true;
  }

  /** Keeps the socket in `#sockets` until it closes, and then calls `onSocketClosed`. */
  #track(socket: Socket, onSocketClosed: (() => void) | null): void {
    this.#sockets.set(socket, onSocketClosed);
    socket.on("error", ignore);
    const address = addressOf(socket); // A closed socket no longer knows it.
    socket.once("close", () => {
      this.#sockets.get(socket)?.();
      const wasTracked = this.#sockets.delete(socket);
      if (wasTracked && !this.#draining) this.#onDisconnected?.(address);
      this.#engine.counters.connections--;
      if (this.#sockets.size === 0) for (const resolve of this.#onAllClosed) resolve();
    });
  }

  /** Detects HTTP/2 by its preface, and HTTP/1.1 by its method. */
  #detectHttp(socket: Socket, clearDeadline: () => void): void {
    let seen: Buffer = Buffer.alloc(0);
    const onData = (chunk: Buffer): void => {
      seen = seen.length === 0 ? chunk : Buffer.concat([seen, chunk]);
      const count = Math.min(seen.length, PREFACE.length);
      const isHttp2 = PREFACE.subarray(0, count).equals(seen.subarray(0, count));
      const isHttp1 = isHttp2 ? false : startsLikeHttp1(seen); // null if it is too early to tell
      const needsMoreBytes = (isHttp2 && count < PREFACE.length) || isHttp1 === null;
      if (needsMoreBytes) return;
      clearDeadline();
      socket.off("data", onData);
      if (isHttp2) this.#serveHttp2(socket, seen);
      else if (isHttp1) this.#http1.accept(socket, seen);
      else {
        const reason =
          seen[0] === TLS_HANDSHAKE ? "it uses TLS on a plain port" : "it sends no HTTP";
        this.#engine.options.onTurnedAway?.(unknownCaller(addressOf(socket)), reason);
        socket.destroy();
      }
    };
    socket.on("data", onData);
    socket.resume();
  }

  /**
   * Serves HTTP/2. `first` has the bytes that were already read to detect the protocol. Where the socket allows it, further bytes
   * are read "in place": into one reused buffer, instead of a new buffer for each read.
   */
  #serveHttp2(socket: Socket, first: Buffer | null): void {
    let connection: Connection | null = null;
    const replacement = readInPlace(socket, (chunk) => connection?.receive(chunk));
    // To read in place, a plain socket is replaced by a new socket object for the same connection.
    if (replacement !== null) {
      const onSocketClosed = this.#sockets.get(socket) ?? null;
      this.#sockets.delete(socket);
      this.#track(replacement, onSocketClosed);
    }
    connection = this.#openConnection(replacement ?? socket, first);
    // Peers never wait for the reads of clients.
    if (socket instanceof TLSSocket)
      decryptInPlace(socket, (chunk) => connection.receive(chunk), this.#hasManyClients);
  }

  #openConnection(socket: Socket, first: Buffer | null): Connection {
    const connection = new Connection(this.#engine, socket, (closed) =>
      this.#onConnectionClosed(closed),
    );
    this.#connections.add(connection);
    if (first !== null) connection.receive(first);
    if (this.#draining) connection.drain();
    return connection;
  }

  #onConnectionClosed(connection: Connection): void {
    this.#connections.delete(connection);
    if (this.#closedTraffic === null || this.#closedTraffic.length >= CLOSED_TRAFFIC_MAX) return;
    const traffic = connection.takeTraffic();
    if (traffic !== null) this.#closedTraffic.push(traffic);
  }

  #startSweeper(): void {
    const { handshakeTimeoutMs, keepaliveIntervalMs, keepaliveTimeoutMs } = this.#engine.limits;
    const shortestMs = Math.min(handshakeTimeoutMs, keepaliveIntervalMs, keepaliveTimeoutMs);
    const everyMs = Math.max(SWEEP_MS_MIN, Math.min(SWEEP_MS_MAX, shortestMs / SWEEPS_PER_TIMEOUT));
    this.#sweeper ??= setInterval(() => {
      // The clock caches its time. Make it read the time again.
      this.#engine.clock.expire();
      const nowMs = this.#engine.clock.now();
      for (const connection of this.#connections) connection.sweep(nowMs);
      this.counters.slowReaders += this.#http1.sweep(nowMs);
    }, everyMs).unref();
  }
}

const METHODS_HTTP1: ReadonlySet<string> = new Set(HTTP_METHODS);
const METHOD_BYTES_MAX = Math.max(...HTTP_METHODS.map((method) => method.length));

/** Whether the bytes begin with an HTTP method and a space; null if there are too few to decide. */
function startsLikeHttp1(seen: Buffer): boolean | null {
  const space = seen.indexOf(0x20);
  if (space >= 0) return METHODS_HTTP1.has(seen.toString("latin1", 0, space));
  return seen.length <= METHOD_BYTES_MAX ? null : false;
}

/** Socket errors need no handling, because the event `close` follows. */
function ignore(): void {}
