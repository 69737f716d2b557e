/** An HTTP/1.1 request with its reply, behind the same interface as one over HTTP/2. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { assert } from "../base/assert.ts";
import type { Http1Connection } from "./http1-connection.ts";
import type { UnsentShare } from "./send/unsent-share.ts";
import type { HttpReceiver, HttpResponse, HttpStream } from "./service.ts";

export class Http1Stream implements HttpStream {
  readProgress = 0;
  readonly #request: IncomingMessage;
  readonly #response: ServerResponse;
  readonly #connection: Http1Connection;
  readonly #onError: (error: unknown) => void;
  #receiver: HttpReceiver | null = null;
  /** Bytes that were passed to `write`, and that node:http has not flushed yet. */
  #queuedBytes = 0;
  /** Bytes that are still to be written of the HTTP chunk that `beginChunk` began; 0 outside such a chunk. */
  #chunkBytesLeft = 0;
  /** `#onDrained` is called when the queue has shrunk to this many bytes. */
  #drainedAtBytes = 0;
  #onDrained: (() => void) | null = null;

  constructor(
    request: IncomingMessage,
    response: ServerResponse,
    connection: Http1Connection,
    onError: (error: unknown) => void,
  ) {
    this.#connection = connection;
    this.#request = request;
    this.#response = response;
    this.#onError = onError;
  }

  get unsent(): UnsentShare {
    return this.#connection.unsent;
  }

  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** Asks the client to use a new connection, if this one is at least `ageMsMin` old. Returns whether it has asked. */
  reconnect(ageMsMin: number): boolean {
    return this.#connection.reconnect(this.#response, ageMsMin);
  }

  pauseBody(isPaused: boolean): void {
    if (isPaused) this.#request.pause();
    else this.#request.resume();
  }

  /** Passes the body to `receiver`. */
  attach(receiver: HttpReceiver): void {
    this.#receiver = receiver;
    this.#request.on("data", (chunk: Buffer) => this.#guard(() => this.#receiver?.onData(chunk)));
    this.#request.on("end", () => this.#guard(() => this.#receiver?.onEnd()));
    // "close" comes after the reply, or when the connection is lost.
    this.#response.on("close", () => {
      this.#receiver = null;
      this.#onDrained = null;
      receiver.onClose();
    });
  }

  respond(answer: HttpResponse): void {
    if (this.#response.headersSent || this.#response.destroyed) return;
    const body = typeof answer.body === "string" ? Buffer.from(answer.body, "utf8") : answer.body;
    const headers = { ...answer.headers, "content-length": String(body.length) };
    this.#response.writeHead(answer.status, headers);
    if (this.#request.complete || this.#response.shouldKeepAlive) {
      this.#response.end(body);
      return;
    }
    // Ending this reply closes the connection. While the client is still sending, that would reset the connection and lose the
    // reply. So the reply ends only after the request has.
    this.#response.write(body);
    this.#request.resume().on("end", () => this.end());
  }

  writeHead(status: number, headers: Readonly<Record<string, string>>): void {
    if (this.#response.headersSent || this.#response.destroyed) return;
    this.#response.writeHead(status, headers);
    this.#response.flushHeaders();
  }

  write(bytes: Uint8Array): void {
    if (this.#response.writableEnded || this.#response.destroyed || bytes.length === 0) return;
    this.#queuedBytes += bytes.length;
    this.#response.write(bytes, () => this.#onWritten(bytes.length));
    this.unsent.countSocket();
    if (this.#chunkBytesLeft === 0) return;
    this.#chunkBytesLeft -= bytes.length;
    assert(this.#chunkBytesLeft >= 0, "a chunk has the size that was announced");
    if (this.#chunkBytesLeft > 0) return;
    // The chunk is complete. End it, and let node:http frame the next writes again.
    this.#response.write("\r\n");
    this.#response.chunkedEncoding = true;
  }

  /**
   * Makes the next writes, which must have `bytes` in all, one HTTP chunk. node:http would make each write a chunk of its own,
   * but some clients expect a whole JSON message in each chunk.
   */
  beginChunk(bytes: number): void {
    // HTTP/1.0 has no chunks.
    if (!this.#response.chunkedEncoding || this.#response.destroyed) return;
    // Turns off the framing of node:http, and writes the chunk's size line here instead.
    this.#response.chunkedEncoding = false;
    this.#response.write(`${bytes.toString(16)}\r\n`);
    this.#chunkBytesLeft = bytes;
  }

  /** Calls back once, when the queue has shrunk to half of `limitBytes`. The other half is room for the next writes. */
  onDrained(limitBytes: number, callback: () => void): void {
    if (this.#response.destroyed) return;
    this.#drainedAtBytes = limitBytes / 2;
    if (this.#queuedBytes <= this.#drainedAtBytes) callback();
    else this.#onDrained = callback;
  }

  end(): void {
    if (!this.#response.destroyed) this.#response.end();
  }

  abort(): void {
    this.#response.destroy();
  }

  #onWritten(count: number): void {
    this.#queuedBytes -= count;
    this.readProgress++;
    const callback = this.#onDrained;
    if (callback === null || this.#response.destroyed || this.#queuedBytes > this.#drainedAtBytes)
      return;
    this.#onDrained = null;
    this.#guard(callback);
  }

  /** Runs a callback of the service. If that throws, reports the error and aborts the reply. */
  #guard(run: () => void): void {
    try {
      run();
    } catch (error) {
      this.#onError(error);
      this.#response.destroy();
    }
  }
}
