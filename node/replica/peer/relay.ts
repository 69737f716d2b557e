/**
 * A member that is impaired or behind forwards the calls of its clients to a peer. A relay is the stream of `Peer.Forward` that
 * carries one such call.
 */
import type { Client, ClientDuplexStream, Interceptor, ServiceError } from "@grpc/grpc-js";
import { Peer } from "../../../src/api/gen/methods.ts";
import {
  decodeForwardResponse,
  encodeForwardRequest,
  type ForwardRequest,
  forwardRequest,
  type ForwardResponse,
} from "../../../src/api/gen/peer.ts";
import type { MemoryAccount } from "../../../src/base/memory-account.ts";
import { cancelCall } from "../../../src/client/cancel.ts";
import { ChecksumError, StreamChecker } from "./checksum.ts";
import { requestFor } from "./dialer.ts";
import { grpcJs } from "./grpc-js.ts";

export interface RelayListener {
  onResponse(response: ForwardResponse): void;
  /** Called once, however the relay ends. */
  onClosed(): void;
  /** Follows `onClosed` if the stream has broken. The peer may or may not have executed the call. */
  onLost(): void;
  /** The connection has failed. This also comes after `close`, because a client often gives up before that is known. */
  onDisconnected(): void;
  /** A response was damaged in transit. The stream breaks. */
  onDamaged(): void;
}

/** The memory of a request in grpc-js, apart from its bytes. */
const WRITE_BYTES = 128;
/** Waiting requests are joined up to this size. A larger one is written alone. */
const MERGED_BYTES_MAX = 64 * 1024;

export class Relay {
  /** The memory of the requests that have not been written to a connection yet. It also counts in the account. */
  unsentBytes = 0;
  readonly #account: MemoryAccount;
  readonly #client: Client;
  readonly #checker = new StreamChecker();
  readonly #listener: RelayListener | null;
  readonly #stream: ClientDuplexStream<Buffer, ForwardResponse>;
  /** The encoded requests that wait for the current write. */
  readonly #waiting: Buffer[] = [];
  #isWriting = false;
  #isClosed = false;
  #isPaused = false;
  /** Delivers the response that arrived during a pause. grpc-js reads no further response until then. */
  #deliverHeld: (() => void) | null = null;

  constructor(account: MemoryAccount, client: Client, listener: RelayListener | null) {
    this.#account = account;
    this.#client = client;
    this.#listener = listener;
    this.#stream = client.makeBidiStreamRequest(
      Peer.forward.path,
      (bytes: Buffer) => bytes,
      (bytes: Buffer) => this.#decode(bytes),
      { interceptors: [this.#holdWhilePaused] },
    );
    this.#stream.on("data", (response: ForwardResponse) => {
      if (!this.#isClosed) listener?.onResponse(response);
    });
    this.#stream.on("end", () => this.#onEnd());
    this.#stream.on("error", ({ code }: ServiceError) => {
      if (code === grpcJs().status.UNAVAILABLE) listener?.onDisconnected();
      this.#onEnd();
    });
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** Sends a request to the peer. The caller may reuse the bytes of `fields.messages` once this returns. */
  send(fields: Partial<ForwardRequest>): void {
    if (this.#isClosed) return;
    // The messages are copied first, because a service's message is in the buffer that all encoders share.
    const messages = (fields.messages ?? []).map((message) => Buffer.from(message));
    const encoded = encodeForwardRequest(forwardRequest({ ...fields, messages }));
    this.#addUnsentBytes(WRITE_BYTES + encoded.length);
    if (this.#isWriting) this.#waiting.push(Buffer.from(encoded));
    else this.#write(encoded, 1);
  }

  pause(): void {
    if (!this.#isClosed) this.#isPaused = true;
  }

  resume(): void {
    const deliverHeld = this.#deliverHeld;
    this.#isPaused = false;
    this.#deliverHeld = null;
    // The caller may be in the middle of sending, so the response is not delivered before this returns.
    if (deliverHeld !== null) queueMicrotask(deliverHeld);
  }

  /**
   * Ends the stream, which cancels the call if it is still running. The peer still sends what it has queued. Short calls end
   * this way, because a server limits resets per second. Requests that wait for an earlier write are dropped.
   */
  close(): void {
    if (!this.#release()) return;
    this.#stream.end();
  }

  /** Cancels the call, and makes the peer drop the responses that it has queued. */
  reset(): void {
    if (this.#release()) cancelCall(this.#stream);
  }

  /** Gives up on a peer that does not answer. Unlike `reset`, this calls the listener's `onLost`. */
  abort(): void {
    this.#onEnd();
    cancelCall(this.#stream);
  }

  /**
   * Holds a response back while the relay is paused, which stops grpc-js from reading. The stream's own `pause` is not used,
   * because grpc-js would read 16 more responses of any size, for each client that does not read.
   */
  readonly #holdWhilePaused: Interceptor = (options, nextCall) => {
    const onReceiveMessage = (response: unknown, deliver: (response: unknown) => void): void => {
      if (this.#isPaused) this.#deliverHeld = () => deliver(response);
      else deliver(response);
    };
    return new (grpcJs().InterceptingCall)(nextCall(options), {
      start: (metadata, _, next) => next(metadata, { onReceiveMessage }),
    });
  };

  /** Writes `count` requests as one. */
  #write(encoded: Uint8Array, count: number): void {
    const countedBytes = count * WRITE_BYTES + encoded.length;
    this.#isWriting = true;
    this.#stream.write(requestFor(this.#client, encoded), () => {
      if (this.#isClosed) return;
      this.#isWriting = false;
      this.#addUnsentBytes(-countedBytes);
      if (this.#waiting.length > 0) this.#writeWaiting();
    });
  }

  /**
   * grpc-js needs an iteration of the event loop for each write, so a busy member would fall ever further behind a client's lease
   * renewals. Requests are therefore joined, which protobuf decodes as one request with all their messages.
   */
  #writeWaiting(): void {
    let bytes = 0;
    const excessAt = this.#waiting.findIndex(({ length }) => (bytes += length) > MERGED_BYTES_MAX);
    const merged = this.#waiting.splice(0, excessAt < 0 ? Infinity : Math.max(1, excessAt));
    this.#write(Buffer.concat(merged), merged.length);
  }

  /** If this throws, grpc-js cancels the stream. No later response may be passed on, because one is missing before it. */
  #decode(bytes: Buffer): ForwardResponse {
    try {
      return decodeForwardResponse(this.#checker.check(bytes));
    } catch (error) {
      if (error instanceof ChecksumError) this.#listener?.onDamaged();
      this.#onEnd();
      throw error;
    }
  }

  #onEnd(): void {
    if (this.#release()) this.#listener?.onLost();
  }

  /** Marks the relay as closed. Returns false if it was closed already. */
  #release(): boolean {
    if (this.#isClosed) return false;
    this.#isClosed = true;
    this.#waiting.length = 0;
    this.#addUnsentBytes(-this.unsentBytes);
    this.resume();
    this.#listener?.onClosed();
    return true;
  }

  #addUnsentBytes(bytes: number): void {
    this.unsentBytes += bytes;
    this.#account.add(bytes);
  }
}
