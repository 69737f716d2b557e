/**
 * Serves HTTP/1.1 on the same port as gRPC. The server detects the protocol of each new connection, and passes those that use
 * HTTP/1.1 to `accept`. node:http then parses their requests.
 */
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { MemoryAccount } from "../base/memory-account.ts";
import type { Crowding } from "./crowding.ts";
import { addressOf, certificateOf, isSecure } from "./peer.ts";
import { FAILED, NOT_FOUND, TOO_LARGE } from "./http-exchange.ts";
import { Http1Connection } from "./http1-connection.ts";
import { Http1Stream } from "./http1-stream.ts";
import { createHttpServer } from "./node-http.ts";
import type { HttpHandler, HttpHead, HttpStreams, HttpUpgrade, Limits } from "./service.ts";

export interface Http1Options {
  /** Answers a request once its whole body has arrived. */
  readonly handler: HttpHandler | null;
  /** Is asked before `handler`. Takes WebSockets, and the requests whose body it reads as it arrives. */
  readonly streams: HttpStreams | null;
  readonly limits: Limits;
  readonly requests: MemoryAccount;
  readonly unsent: MemoryAccount;
  /** Closes idle connections when the server is near its connection limit. */
  readonly crowding: Crowding;
  readonly onError: (error: unknown, where: string) => void;
}

/** The limit of Go's HTTP server. */
const HEADER_BYTES_MAX = 1_048_576 + 4_096;
/** The scheme and host of a target in the form that clients send to proxies (RFC 9112 section 3.2.2). */
const ABSOLUTE_FORM = /^https?:\/\/(?:[^/?]*@)?([^/?]*)\/?/i;

export class Http1 {
  readonly #options: Http1Options;
  readonly #server: Server;
  readonly #connections: Map<Socket, Http1Connection> = new Map();

  constructor(options: Http1Options) {
    this.#options = options;
    const { limits } = options;
    this.#server = createHttpServer(
      {
        maxHeaderSize: Math.min(limits.headerListBytesMax, HEADER_BYTES_MAX),
        headersTimeout: limits.handshakeTimeoutMs,
        requestTimeout: 0,
        // Pools and proxies reuse idle connections, and their request fails if the server closes one at that moment.
        keepAliveTimeout: 0,
        connectionsCheckingInterval: Math.min(limits.handshakeTimeoutMs, 5_000),
        noDelay: true,
        // A client that offers an upgrade to HTTP/2 is served over HTTP/1.1.
        shouldUpgradeCallback: isWebSocket,
      },
      (request, response) => this.#onRequest(request, response),
    );
    // The server never listens itself, and checks `headersTimeout` only after this event.
    this.#server.emit("listening");
    if (options.streams === null) return;
    this.#server.on("upgrade", (request, socket, first: Buffer) => {
      const connection = this.#connections.get(request.socket);
      if (connection === undefined) return; // The socket has closed.
      connection.onUpgrade();
      this.#onUpgrade({ request, socket, first, unsent: connection.unsent });
    });
  }

  /** Serves a socket. `first` are the bytes that were read to detect the protocol. */
  accept(socket: Socket, first: Buffer | null): void {
    socket.pause();
    if (first !== null && first.length > 0) socket.unshift(first);
    this.#server.emit("connection", socket);
    this.#connections.set(
      socket,
      new Http1Connection(socket, this.#options, this.#options.crowding),
    );
    socket.on("close", () => this.#connections.delete(socket));
    socket.resume();
  }

  /** Closes idle connections now, and others after their reply. */
  drain(): void {
    for (const connection of this.#connections.values()) connection.drain();
  }

  /** Closes the connections whose clients have stopped reading while memory is short, and returns their number. */
  sweep(nowMs: number): number {
    let closedCount = 0;
    for (const [socket, connection] of this.#connections) {
      if (!connection.hasStalled(nowMs, this.#options.limits.keepaliveTimeoutMs)) continue;
      socket.destroy();
      closedCount++;
    }
    return closedCount;
  }

  /** Stops the timer of node:http. The caller closes the sockets. */
  close(): void {
    this.#server.close(() => {});
  }

  #onUpgrade(upgrade: HttpUpgrade): void {
    const { request, socket } = upgrade;
    socket.on("error", () => {});
    let taken = false;
    try {
      taken = this.#options.streams?.upgrade(toHead(request), upgrade) ?? false;
    } catch (error) {
      this.#options.onError(error, request.url ?? "");
    }
    if (!taken) socket.destroy();
  }

  #onRequest(request: IncomingMessage, response: ServerResponse): void {
    // Connection errors are the client's problem, and not logged.
    response.on("error", () => {});
    request.on("error", () => {});
    const connection = this.#connections.get(request.socket);
    if (connection === undefined) return; // The socket has closed.
    connection.onRequest(request, response);
    const stream = new Http1Stream(request, response, connection, (error) =>
      this.#options.onError(error, request.url ?? ""),
    );
    try {
      const receiver = this.#options.streams?.open(toHead(request), stream) ?? null;
      if (receiver === null) this.#collectAndHandle(request, stream);
      else stream.attach(receiver);
    } catch (error) {
      this.#options.onError(error, request.url ?? "");
      stream.respond(FAILED);
    }
  }

  /** Collects the body, and calls the handler. Rejects a body that is too large, or that the memory budget cannot hold. */
  #collectAndHandle(request: IncomingMessage, stream: Http1Stream): void {
    const { handler, limits, onError } = this.#options;
    const connection = this.#connections.get(request.socket);
    /** Null after the body was rejected. */
    let chunks: Buffer[] | null = [];
    let bytes = 0;
    request.on("data", (chunk: Buffer) => {
      if (chunks === null) return;
      bytes += chunk.length;
      if (bytes <= limits.messageBytesMax && connection?.hold(chunk.length) === true)
        chunks.push(chunk);
      else {
        chunks = null;
        stream.respond(TOO_LARGE);
      }
    });
    request.on("end", () => {
      if (chunks === null) return;
      if (handler === null) {
        stream.respond(NOT_FOUND);
        return;
      }
      try {
        const body = Buffer.concat(chunks);
        handler({ ...toHead(request), body }, (answer) => stream.respond(answer));
      } catch (error) {
        onError(error, request.url ?? "");
        stream.respond(FAILED);
      }
    });
  }
}

function isWebSocket(request: IncomingMessage): boolean {
  return request.headers.upgrade?.toLowerCase() === "websocket";
}

function toHead(request: IncomingMessage): HttpHead {
  const target = request.url ?? "";
  const headers = headersOf(request);
  // For the target `http://example.com/health`, the host is `example.com`, and the target becomes `/health`.
  const [origin, host] = ABSOLUTE_FORM.exec(target) ?? [];
  if (host !== undefined) headers.set("host", host);
  return {
    method: request.method ?? "",
    target: origin === undefined ? target : `/${target.slice(origin.length)}`,
    headers,
    remoteAddress: addressOf(request.socket),
    certificate: certificateOf(request.socket),
    secure: isSecure(request.socket),
  };
}

function headersOf(request: IncomingMessage): Map<string, string> {
  const out = new Map<string, string>();
  for (const [name, value] of Object.entries(request.headers)) {
    if (value !== undefined) out.set(name, typeof value === "string" ? value : value.join(", "));
  }
  return out;
}
