/**
 * Passes a peer's large reply to a forwarded call on to the client part by part, so that it is never in memory as a whole.
 *
 * relayed-unary.ts calls `add` with each part that arrives on the relay. The gRPC server calls `next` whenever the client can
 * take a part, and resets the client's stream if it gets null. The relay is paused while parts wait for the client.
 */
import type { ReplySource } from "../../../src/grpc/service.ts";
import type { Relay } from "../../peer/relay.ts";
import type { OutgoingReply } from "../range/response-budget.ts";

export class RelayedParts implements OutgoingReply, ReplySource {
  takenAtMs: number = performance.now();
  readonly #relay: Relay;
  readonly #queuedParts: Uint8Array[] = [];
  #missingBytes: number;
  /** Null unless the client waits for the next part. */
  #resolveNext: ((part: Uint8Array | null) => void) | null = null;
  #isGivenUp = false;

  constructor(relay: Relay, size: number) {
    this.#relay = relay;
    this.#missingBytes = size;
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
  abort(): void {
    this.#isGivenUp = true;
    this.#relay.reset();
    this.#passToWaitingClient(null);
  }

  next(): Uint8Array | null | Promise<Uint8Array | null> {
    if (this.#isGivenUp) return null;
    this.takenAtMs = performance.now();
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
