/**
 * Passes a peer's large reply to a forwarded call on to the client part by part, so that it is never in memory as a whole.
 *
 * relayed-unary.ts calls `add` with each part that arrives on the relay. The gRPC server calls `next` whenever the client can
 * take a part, and ends the client's call with `failure` if it gets null. The relay is paused while parts wait for the client.
 */
import { API_ERRORS } from "../../../../src/api/api-errors.ts";
import type { MemoryAccount } from "../../../../src/base/memory-account.ts";
import type { ConnectionShare } from "../../../../src/grpc/connection-share.ts";
import { UNREAD } from "../../../../src/grpc/send/lost-reply.ts";
import { type Failure, type LongReply, Status } from "../../../../src/grpc/service.ts";
import type { Relay } from "../../../replica/peer/relay.ts";

const LOST: Failure = { status: Status.unavailable, text: API_ERRORS.timeoutConnectionLost.text };

export class RelayedParts implements LongReply {
  readonly size: number;
  readonly account: MemoryAccount;
  failure: Failure = LOST;
  readonly heldBytes: number;
  readonly #relay: Relay;
  readonly #queuedParts: Uint8Array[] = [];
  #missingBytes: number;
  /** Null unless the client waits for the next part. */
  #resolveNext: ((part: Uint8Array | null) => void) | null = null;
  #isGivenUp = false;

  constructor(relay: Relay, size: number, share: ConnectionShare) {
    this.size = size;
    this.account = share.account;
    this.heldBytes = share.bytes;
    this.#relay = relay;
    this.#missingBytes = size;
  }

  get progress(): number | null {
    return this.#resolveNext === null ? this.#missingBytes : null;
  }

  add(part: Uint8Array): void {
    this.#missingBytes -= part.length;
    if (this.#missingBytes < 0) return this.abort();
    if (this.#missingBytes === 0) this.#relay.close();
    if (this.#passToWaitingClient(part)) return;
    this.#queuedParts.push(part);
    this.#relay.pause();
  }

  /** Ends the reply early, when the peer will not send the rest or the client no longer needs it. */
  abort(failure: Failure = LOST): void {
    if (!this.#isGivenUp) this.failure = failure;
    this.#isGivenUp = true;
    this.#queuedParts.length = 0;
    this.#relay.reset();
    this.#passToWaitingClient(null);
  }

  evict(): void {
    this.abort(UNREAD);
  }

  next(): Uint8Array | null | Promise<Uint8Array | null> {
    if (this.#isGivenUp) return null;
    const part = this.#queuedParts.shift();
    if (part !== undefined) return part;
    const arriving = new Promise<Uint8Array | null>((resolve) => (this.#resolveNext = resolve));
    this.#relay.resume();
    return arriving;
  }

  /** The parts are not reused. */
  onSent(): void {}

  onDropped(): void {
    this.abort();
  }

  /** Passes the part to the client if the client is waiting, and returns whether it was. */
  #passToWaitingClient(part: Uint8Array | null): boolean {
    const resolve = this.#resolveNext;
    this.#resolveNext = null;
    resolve?.(part);
    return resolve !== null;
  }
}
