/**
 * A stand-in on the main thread for a client's socket that belongs to a network thread. The two threads exchange messages, called
 * records, through shared memory. Writes become records for the network thread, and its records arrive as calls of the `on…`
 * methods.
 */
import { Duplex } from "node:stream";
import type { DetailedPeerCertificate } from "node:tls";
import type { RingSender } from "./byte-ring.ts";
import { Kind, type Opening } from "./protocol.ts";

/** A write completes only when the client has taken all but this many of the bytes written so far. */
const UNTAKEN_BYTES_MAX = 1_048_576;

type Done = (error?: Error | null) => void;

export class ThreadSocket extends Duplex {
  readonly remoteAddress: string;
  readonly remotePort: number;
  readonly tls: Opening["tls"];
  /** How long the network thread has waited for the client's first byte. This counts toward the handshake timeout. */
  readonly waitedMs: number;
  readonly #connection: number;
  readonly #toThread: RingSender;
  readonly #publish: () => void;
  #onBytes: ((chunk: Buffer) => void) | null = null;
  /** Bytes that were written, and that the thread has not yet reported as taken by the client. */
  #untakenBytes = 0;
  /** The callback of the write that waits until the client has taken enough. */
  #pendingWrite: Done | null = null;
  /** The callback of `_final`, which waits until the thread has sent everything. */
  #pendingFinal: Done | null = null;
  #isPaused = false;
  #isClosed = false;

  /** `connection` is the socket's number in the network thread. `publish` lets that thread see the records sent so far. */
  constructor(connection: number, opening: Opening, toThread: RingSender, publish: () => void) {
    super({ allowHalfOpen: false });
    this.#connection = connection;
    this.remoteAddress = opening.remoteAddress;
    this.remotePort = opening.remotePort;
    this.tls = opening.tls;
    this.waitedMs = opening.waitedMs;
    this.#toThread = toThread;
    this.#publish = publish;
  }

  get alpnProtocol(): string | false | null {
    return this.tls?.alpnProtocol ?? null;
  }

  /** Whether the client has shown a verified certificate. */
  get authorized(): boolean {
    return this.tls?.authorized ?? false;
  }

  /** Empty if the client showed none. */
  getPeerCertificate(): DetailedPeerCertificate {
    return (this.tls?.certificate ?? {}) as DetailedPeerCertificate;
  }

  /**
   * From now on, passes arriving bytes to `onBytes` without copying them, so a chunk is valid only until `onBytes` returns. Bytes
   * that have arrived before are still emitted as "data".
   */
  readInPlace(onBytes: (chunk: Buffer) => void): void {
    this.#onBytes = onBytes;
  }

  /** Passes on what the thread has received. */
  onData(payload: Buffer): void {
    // `#onBytes` must not overtake bytes that are still in the stream's buffer.
    if (this.#onBytes !== null && this.readableLength === 0) this.#onBytes(payload);
    else if (!this.push(Buffer.from(payload)) && !this.#isPaused) {
      this.#isPaused = true;
      this.#send(Kind.pause);
    }
  }

  onTaken(bytes: number): void {
    this.#untakenBytes -= bytes;
    const done = this.#pendingWrite;
    if (done === null || this.#untakenBytes > UNTAKEN_BYTES_MAX) return;
    this.#pendingWrite = null;
    done();
  }

  /**
   * Called when the client sends no more. As without threads, this ends the connection. It does so in the next turn, so that a
   * request that arrived just before is answered first.
   */
  onHalfClosed(): void {
    setImmediate(() => this.push(null));
  }

  /** Everything was sent, and the thread has closed its half of the connection. */
  onSent(): void {
    const done = this.#pendingFinal;
    this.#pendingFinal = null;
    done?.();
  }

  onClosed(): void {
    this.#isClosed = true;
    this.destroy();
  }

  /** As for `net.Socket`: closes the connection once everything was sent. node:http calls this after its last reply. */
  destroySoon(): void {
    if (this.writable) this.end();
    if (this.writableFinished) this.destroy();
    else this.once("finish", () => this.destroy());
  }

  /** The WebSocket package `ws` calls this to turn the socket's timeout off. This socket has no timeout. */
  setTimeout(): this {
    return this;
  }

  /** Does nothing, because the thread has already turned on `noDelay` for all sockets. */
  setNoDelay(): this {
    return this;
  }

  override _read(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#send(Kind.resume);
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: Done): void {
    this.#sendBytes(chunk);
    this.#finishWrite(done);
  }

  override _writev(parts: { readonly chunk: Buffer }[], done: Done): void {
    for (const { chunk } of parts) this.#sendBytes(chunk);
    this.#finishWrite(done);
  }

  #sendBytes(chunk: Buffer): void {
    this.#untakenBytes += chunk.length;
    this.#toThread.sendBytes(Kind.data, this.#connection, chunk);
  }

  #finishWrite(done: Done): void {
    this.#publish();
    if (this.#untakenBytes <= UNTAKEN_BYTES_MAX) done();
    else this.#pendingWrite = done;
  }

  override _final(done: Done): void {
    this.#pendingFinal = done;
    this.#send(Kind.end);
  }

  override _destroy(error: Error | null, done: Done): void {
    if (!this.#isClosed) this.#send(Kind.destroy);
    this.#onBytes = null;
    done(error);
  }

  #send(kind: number): void {
    this.#toThread.send(kind, this.#connection);
    this.#publish();
  }
}
