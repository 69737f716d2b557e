/**
 * An HTTP/2 request that is not gRPC, with its reply. The request is first offered to `HttpStreams`, the service that reads
 * bodies as they arrive. If that service returns no receiver, the whole body is collected and passed to the `HttpHandler`.
 */
import type { PeerCertificate } from "node:tls";
import { CONNECTION_FIELDS, ErrorCode } from "./frame.ts";
import { encodeFields } from "./hpack.ts";
import type { RequestHead } from "./receive/request-head.ts";
import type { UnsentShare } from "./send/unsent-share.ts";
import type {
  HttpHandler,
  HttpHead,
  HttpReceiver,
  HttpResponse,
  HttpStream,
  HttpStreams,
} from "./service.ts";
import type { Stream, StreamConsumer } from "./stream.ts";

/** What an exchange needs from its connection. */
export interface ExchangeHost {
  readonly unsent: UnsentShare;
  readonly remoteAddress: string;
  readonly certificate: PeerCertificate | null;
  readonly secure: boolean;
  readonly bodyBytesMax: number;
  /** Counts `bytes` more memory for this stream. Returns false, and counts nothing, if that is too much. */
  hold(stream: Stream, bytes: number): boolean;
  readonly intake: { review(stream: Stream): void };
  onError(error: unknown, where: string): void;
  /** Asks the client to use a new connection, if this one is at least that old. See `ServerCall.reconnect`. */
  reconnect(ageMsLeast: number): boolean;
}

export const NOT_FOUND: HttpResponse = {
  status: 404,
  headers: { "content-type": "text/plain; charset=utf-8" },
  body: "404 page not found\n",
};
export const TOO_LARGE: HttpResponse = {
  status: 413,
  headers: { "content-type": "text/plain; charset=utf-8" },
  body: "request body too large\n",
};
export const TOO_SLOW: HttpResponse = {
  status: 408,
  headers: { "content-type": "text/plain; charset=utf-8" },
  body: "request body took too long\n",
};
export const FAILED: HttpResponse = {
  status: 500,
  headers: { "content-type": "text/plain; charset=utf-8" },
  body: "internal server error\n",
};

/** While memory is short, a request's body gets this much flow-control window at a time. */
const WINDOW_BYTES = 1_048_576;

export class HttpExchange implements StreamConsumer, HttpStream {
  readonly #host: ExchangeHost;
  readonly #stream: Stream;
  readonly #head: RequestHead;
  readonly #handler: HttpHandler | null;
  readonly #streamingService: HttpStreams | null;
  /** Takes the body as it arrives; null if the body is collected in `#body` instead. */
  #receiver: HttpReceiver | null = null;
  #body: Buffer[] = [];
  #bodyBytes = 0;
  #headSent = false;
  /** The reply is complete, or the client has gone. */
  #isFinished = false;
  /** `#onDrained` is called when the stream's queue has shrunk to this many bytes. */
  #drainThresholdBytes = 0;
  #onDrained: (() => void) | null = null;

  constructor(
    host: ExchangeHost,
    stream: Stream,
    head: RequestHead,
    service: { readonly http: HttpHandler | null; readonly streams?: HttpStreams | null },
  ) {
    this.#host = host;
    this.#stream = stream;
    this.#head = head;
    this.#handler = service.http;
    this.#streamingService = service.streams ?? null;
  }

  reconnect(ageMsLeast: number): boolean {
    return this.#host.reconnect(ageMsLeast);
  }

  get unsent(): UnsentShare {
    return this.#host.unsent;
  }

  get queuedBytes(): number {
    return this.#stream.queuedBytes;
  }

  get readProgress(): number {
    return this.#stream.readProgress;
  }

  pauseBody(isPaused: boolean): void {
    const stream = this.#stream;
    stream.isPaused = isPaused;
    if (!stream.remoteEnded && !stream.gone) this.#host.intake.review(stream);
  }

  /** Offers the request to the streaming service, if there is one. */
  begin(): void {
    const streams = this.#streamingService;
    if (streams === null) return;
    this.#callService(() => {
      this.#receiver = streams.open(this.#buildRequestHead(), this);
    });
    // If the service answered inside `open`, then `#finish` ran before `#receiver` was set, and could not close it.
    if (this.#isFinished) this.#closeReceiver();
  }

  onData(bytes: Buffer, from: number, end: number): void {
    if (this.#isFinished) return;
    if (this.#receiver !== null) {
      this.#callService(() => this.#receiver?.onData(bytes.subarray(from, end)));
      return;
    }
    this.#bodyBytes += end - from;
    if (this.#bodyBytes > this.#host.bodyBytesMax || !this.#host.hold(this.#stream, end - from)) {
      this.#body = [];
      this.respond(TOO_LARGE);
      return;
    }
    this.#body.push(Buffer.from(bytes.subarray(from, end)));
  }

  onRemoteEnd(): void {
    if (this.#isFinished) return;
    const handler = this.#handler;
    if (this.#receiver !== null) this.#callService(() => this.#receiver?.onEnd());
    else if (handler === null) this.respond(NOT_FOUND);
    else {
      const body = this.#body.length === 1 ? (this.#body[0] as Buffer) : Buffer.concat(this.#body);
      this.#body = [];
      this.#callService(() =>
        handler({ ...this.#buildRequestHead(), body }, (response) => this.respond(response)),
      );
    }
  }

  onLost(): void {
    this.#finish();
  }

  /**
   * The bytes that the client has yet to send, up to `WINDOW_BYTES`; 0 if the body's length is unknown. The connection uses this
   * to decide how much flow-control window the stream needs.
   */
  get missingBytes(): number {
    const { contentLength, bodyBytes } = this.#stream;
    return contentLength === null ? 0 : Math.min(contentLength - bodyBytes, WINDOW_BYTES);
  }

  /** Fails the request, because its body has stopped arriving while other requests wait for memory. */
  onOverdue(): void {
    this.respond(TOO_SLOW);
  }

  onCutOff(): void {
    this.abort();
  }

  abort(): void {
    this.#stream.reset(ErrorCode.internalError);
    this.#finish();
  }

  onQueueShrunk(): void {
    const callback = this.#onDrained;
    if (callback === null || this.#isFinished || this.queuedBytes > this.#drainThresholdBytes)
      return;
    this.#onDrained = null;
    this.#callService(callback);
  }

  respond(response: HttpResponse): void {
    if (this.#isFinished || this.#headSent) return;
    const body =
      typeof response.body === "string" ? Buffer.from(response.body, "utf8") : response.body;
    const bodiless = body.length === 0 || this.#head.verb === "HEAD";
    this.#writeHead(response.status, response.headers, body.length, bodiless);
    if (!bodiless) {
      this.#stream.writeBody(body);
      this.#stream.finish("data");
    }
    this.#finish();
  }

  writeHead(status: number, headers: Readonly<Record<string, string>>): void {
    if (this.#isFinished || this.#headSent) return;
    this.#writeHead(status, headers, /* length */ null, /* endStream */ false);
  }

  write(bytes: Uint8Array): void {
    if (!this.#isFinished && this.#headSent && bytes.length > 0) this.#stream.writeBody(bytes);
  }

  /** Calls back once, when the queue has shrunk to half of `limitBytes`. The other half is room for the next writes. */
  onDrained(limitBytes: number, callback: () => void): void {
    if (this.#isFinished) return;
    this.#drainThresholdBytes = limitBytes / 2;
    if (this.queuedBytes <= this.#drainThresholdBytes) callback();
    else this.#onDrained = callback;
  }

  /** Ends a reply that began with `writeHead`. `finish("data")` ends the stream with an empty DATA frame, without trailers. */
  end(): void {
    if (this.#isFinished || !this.#headSent) return;
    this.#stream.finish("data");
    this.#finish();
  }

  #buildRequestHead(): HttpHead {
    const { names, values } = this.#head;
    const headers = new Map<string, string>();
    for (const [at, name] of names.entries()) {
      const value = values[at] ?? "";
      const earlierValues = headers.get(name);
      const separator = name === "cookie" ? "; " : ", ";
      headers.set(
        name,
        earlierValues === undefined ? value : `${earlierValues}${separator}${value}`,
      );
    }
    const authority = headers.get(":authority");
    if (authority !== undefined && !headers.has("host")) headers.set("host", authority);
    const { remoteAddress, certificate, secure } = this.#host;
    const { verb: method, path: target } = this.#head;
    return { method, target, headers, remoteAddress, certificate, secure };
  }

  #writeHead(
    status: number,
    headers: Readonly<Record<string, string>>,
    length: number | null,
    endStream: boolean,
  ): void {
    this.#headSent = true;
    const fields: (readonly [string, string])[] = [[":status", String(status)]];
    for (const [name, value] of Object.entries(headers)) {
      const lower = name.toLowerCase();
      // A handler that serves HTTP/1.1 as well may set fields that HTTP/2 does not allow.
      if (!CONNECTION_FIELDS.has(lower) && lower !== "content-length") fields.push([lower, value]);
    }
    if (length !== null) fields.push(["content-length", String(length)]);
    this.#stream.writeHeaders(encodeFields(fields), endStream);
  }

  #finish(): void {
    this.#isFinished = true;
    this.#body = [];
    this.#onDrained = null;
    this.#closeReceiver();
  }

  /** Calls `onClose` in a microtask, so that the service is not called back from within its own call to this object. */
  #closeReceiver(): void {
    const receiver = this.#receiver;
    this.#receiver = null;
    if (receiver !== null) queueMicrotask(() => receiver.onClose());
  }

  /** Runs code of a service. If it throws, reports the error and replies with status 500, or ends a reply that has begun. */
  #callService(run: () => void): void {
    try {
      run();
    } catch (error) {
      this.#host.onError(error, this.#head.path);
      if (this.#headSent) this.end();
      else this.respond(FAILED);
    }
  }
}
