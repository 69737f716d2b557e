/** The stream of `Peer.Forward` that carries one client's call to a peer. */
import type { Client, ClientDuplexStream } from "@grpc/grpc-js";
import { Peer } from "../../src/api/gen/methods.ts";
import {
  decodeForwardResponse,
  encodeForwardRequest,
  type ForwardRequest,
  forwardRequest,
  type ForwardResponse,
} from "../../src/api/gen/peer.ts";
import type { MemberId } from "../../src/raft/types.ts";

export interface RelayListener {
  onResponse(response: ForwardResponse): void;
  /** The stream has ended before `close` was called. The peer may or may not have executed the call. */
  onLost(): void;
}

/** What all relays of a member share. */
export interface RelayPool {
  readonly relays: Set<Relay>;
  /** The size of the requests that have not been written to a connection yet. */
  unsentBytes: number;
}

export class Relay {
  readonly peer: MemberId;
  readonly #pool: RelayPool;
  readonly #listener: RelayListener;
  readonly #stream: ClientDuplexStream<Buffer, ForwardResponse>;
  #unsentBytes = 0;
  #isClosed = false;

  constructor(pool: RelayPool, peer: MemberId, client: Client, listener: RelayListener) {
    this.peer = peer;
    this.#pool = pool;
    this.#listener = listener;
    this.#stream = client.makeBidiStreamRequest(
      Peer.forward.path,
      (bytes: Buffer) => bytes,
      (bytes: Buffer) => decodeForwardResponse(bytes),
    );
    this.#stream.on("data", (response: ForwardResponse) => {
      if (!this.#isClosed) listener.onResponse(response);
    });
    this.#stream.on("error", () => this.#onEnd()).on("end", () => this.#onEnd());
    pool.relays.add(this);
  }

  /** The messages may be reused once this returns. */
  send(fields: Partial<ForwardRequest>): void {
    if (this.#isClosed) return;
    // The messages are copied first, because a service's message is in the buffer that all encoders share.
    const messages = (fields.messages ?? []).map((message) => Buffer.from(message));
    const bytes = Buffer.from(encodeForwardRequest(forwardRequest({ ...fields, messages })));
    this.#count(bytes.length);
    this.#stream.write(bytes, () => {
      if (!this.#isClosed) this.#count(-bytes.length);
    });
  }

  pause(): void {
    if (!this.#isClosed) this.#stream.pause();
  }

  resume(): void {
    this.#stream.resume();
  }

  /**
   * Ends the stream, which cancels the call if it is still running. The stream is not reset, because a server limits resets per
   * second.
   */
  close(): void {
    if (!this.#release()) return;
    this.#stream.end();
    this.#stream.resume();
  }

  /** Gives up a peer that does not answer. */
  abort(): void {
    this.#onEnd();
    this.#stream.cancel();
  }

  #onEnd(): void {
    if (this.#release()) this.#listener.onLost();
  }

  /** Marks the relay as closed. Returns false if it was closed already. */
  #release(): boolean {
    if (this.#isClosed) return false;
    this.#isClosed = true;
    this.#count(-this.#unsentBytes);
    this.#pool.relays.delete(this);
    return true;
  }

  #count(bytes: number): void {
    this.#unsentBytes += bytes;
    this.#pool.unsentBytes += bytes;
  }
}
