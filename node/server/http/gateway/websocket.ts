/**
 * Serves a WebSocket as a request of the gateway: the client's messages are the body, and each line of the reply is a text
 * message. grpc-websocket-proxy does the same for etcd's gateway.
 */
import type { IncomingMessage } from "node:http";
import { createRequire } from "node:module";
import type { Duplex } from "node:stream";
import { HTTP_STATUS_CODES } from "../../../../src/grpc/node-http.ts";
import type { UnsentShare } from "../../../../src/grpc/send/unsent-share.ts";
import type {
  HttpHead,
  HttpReceiver,
  HttpResponse,
  HttpStream,
  HttpUpgrade,
} from "../../../../src/grpc/service.ts";

/** Pings are ignored while more than this is queued for the client, so that a client that does not read cannot add to it. */
const PONG_QUEUE_BYTES_MAX = 64 * 1024;
/** `ws` keeps its limit as a signed 32-bit number, and takes a negative one for no limit. */
const WS_PAYLOAD_BYTES_MAX = 2 ** 31 - 1;
const NORMAL_CLOSURE = 1000;
const NEWLINE = Buffer.from("\n");

/** The part of the package `ws` that is used here. */
interface WebSocketPackage {
  readonly WebSocketServer: new (options: {
    readonly noServer: true;
    readonly clientTracking: false;
    readonly autoPong: false;
    readonly maxPayload: number;
    readonly handleProtocols: (offered: ReadonlySet<string>) => string | false;
  }) => {
    handleUpgrade(
      request: IncomingMessage,
      socket: Duplex,
      first: Buffer,
      onOpen: (webSocket: WebSocket) => void,
    ): void;
  };
}

interface WebSocket {
  readonly OPEN: number;
  readonly readyState: number;
  readonly bufferedAmount: number;
  on(event: "message" | "ping", listener: (payload: Buffer) => void): void;
  on(event: "close" | "error", listener: () => void): void;
  send(
    payload: Uint8Array,
    options: { readonly binary: false; readonly fin: boolean },
    onSent: () => void,
  ): void;
  pong(payload: Buffer): void;
  close(code: number): void;
  terminate(): void;
  pause(): void;
  resume(): void;
}

export interface WebSocketOptions {
  readonly messageBytesMax: number;
  /** Serves the request whose body is the client's messages. */
  readonly open: (head: HttpHead, stream: HttpStream) => HttpReceiver;
}

/** Completes the handshake, or rejects it with an HTTP status. */
export function acceptWebSocket(
  head: HttpHead,
  { request, socket, first, unsent }: HttpUpgrade,
  { messageBytesMax, open }: WebSocketOptions,
): void {
  // Loaded by the first WebSocket: most members never serve one.
  const { WebSocketServer } = createRequire(import.meta.url)("ws") as WebSocketPackage;
  const server = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    autoPong: false,
    maxPayload: Math.min(messageBytesMax, WS_PAYLOAD_BYTES_MAX),
    // Browsers close the connection if the server selects none of the protocols that they offer.
    handleProtocols: ([protocol]) => (protocol === "Bearer" ? protocol : false),
  });
  server.handleUpgrade(request, socket, first, (webSocket) => {
    new WebSocketStream(webSocket, unsent).serve(toPost(head), open);
  });
}

/** Answers a request for a WebSocket with an HTTP response, and closes the connection. */
export function rejectUpgrade(socket: Duplex, response: HttpResponse): void {
  const body = Buffer.from(response.body);
  const fields = Object.entries(response.headers).map(([name, value]) => `${name}: ${value}\r\n`);
  const reason = HTTP_STATUS_CODES[response.status] ?? "";
  socket.end(
    Buffer.concat([
      Buffer.from(
        `HTTP/1.1 ${response.status} ${reason}\r\n${fields.join("")}` +
          `connection: close\r\ncontent-length: ${body.length}\r\n\r\n`,
      ),
      body,
    ]),
  );
}

/**
 * The POST request that the WebSocket stands for. Browsers cannot set the header Authorization on a WebSocket, so the token
 * may also come as the protocol after `Bearer`, or as the cookie `token`.
 */
function toPost(head: HttpHead): HttpHead {
  const headers = new Map(head.headers);
  // The header has the form `Bearer, TOKEN`.
  const [, token] = (headers.get("sec-websocket-protocol") ?? "").split(/Bearer,(.*)/s);
  if (token !== undefined) headers.set("authorization", `Bearer ${token.trim()}`);
  const cookie = /(?:^|;\s*)token=([^;]*)/.exec(headers.get("cookie") ?? "")?.[1];
  if (cookie !== undefined) headers.set("authorization", `Bearer ${cookie}`);
  return { ...head, method: "POST", headers };
}

class WebSocketStream implements HttpStream {
  readProgress = 0;
  readonly unsent: UnsentShare;
  readonly #webSocket: WebSocket;
  #receiver: HttpReceiver | null = null;
  /** `#onDrained` is called once at most this many bytes are queued. */
  #drainedBytesMax = 0;
  #onDrained: (() => void) | null = null;
  /** The last fragment of the current text message has not been sent yet. */
  #inMessage = false;

  constructor(webSocket: WebSocket, unsent: UnsentShare) {
    this.unsent = unsent;
    this.#webSocket = webSocket;
  }

  get queuedBytes(): number {
    return this.#webSocket.bufferedAmount;
  }

  get #isOpen(): boolean {
    return this.#webSocket.readyState === this.#webSocket.OPEN;
  }

  /** Does nothing, because a WebSocket's connection ends anyway when its only stream ends. */
  reconnect(): boolean {
    return false;
  }

  pauseBody(isPaused: boolean): void {
    if (isPaused) this.#webSocket.pause();
    else this.#webSocket.resume();
  }

  serve(head: HttpHead, open: WebSocketOptions["open"]): void {
    this.#webSocket.on("message", (payload) => {
      this.#receiver?.onData(payload);
      this.#receiver?.onData(NEWLINE);
    });
    this.#webSocket.on("ping", (payload) => {
      if (this.queuedBytes <= PONG_QUEUE_BYTES_MAX) this.#webSocket.pong(payload);
    });
    // After an error `ws` closes the connection with the code that says why.
    this.#webSocket.on("error", () => {});
    this.#webSocket.on("close", () => this.#detach());
    this.#receiver = open(head, this);
    // `open` may have answered already.
    if (!this.#isOpen) this.#detach();
  }

  respond(response: HttpResponse): void {
    this.write(Buffer.from(response.body));
    this.end();
  }

  writeHead(): void {
    // A WebSocket has no place for a status and headers.
  }

  /** Sends `bytes` as a fragment of a text message. A newline at their end completes the message, and is not sent. */
  write(bytes: Uint8Array): void {
    if (!this.#isOpen || bytes.length === 0) return;
    const isLineEnd = bytes.at(-1) === NEWLINE[0];
    this.#send(isLineEnd ? bytes.subarray(0, -1) : bytes, isLineEnd);
  }

  /** Calls back once the queue has shrunk to half of the caller's limit, as every `HttpStream` does. */
  onDrained(queueLimit: number, callback: () => void): void {
    if (!this.#isOpen) return;
    this.#drainedBytesMax = queueLimit / 2;
    if (this.queuedBytes <= this.#drainedBytesMax) callback();
    else this.#onDrained = callback;
  }

  end(): void {
    if (!this.#isOpen) return;
    if (this.#inMessage) this.#send(new Uint8Array(0), /* isLastFragment */ true);
    this.#webSocket.close(NORMAL_CLOSURE);
    this.#detach();
  }

  abort(): void {
    this.#webSocket.terminate();
  }

  #send(payload: Uint8Array, isLastFragment: boolean): void {
    this.#inMessage = !isLastFragment;
    this.#webSocket.send(payload, { binary: false, fin: isLastFragment }, () => this.#onSent());
    this.unsent.countSocket();
  }

  #onSent(): void {
    this.readProgress++;
    const callback = this.#onDrained;
    if (callback === null || !this.#isOpen || this.queuedBytes > this.#drainedBytesMax) return;
    this.#onDrained = null;
    callback();
  }

  /** Tells the receiver, only once, that the request has ended. */
  #detach(): void {
    const receiver = this.#receiver;
    this.#receiver = null;
    this.#onDrained = null;
    if (receiver !== null) queueMicrotask(() => receiver.onClose());
  }
}
