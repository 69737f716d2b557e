/** Passes a large reply of a peer on to the client part by part, so that it is never in memory as a whole. */
import type { ReplySource } from "../../../src/grpc/service.ts";
import type { Relay } from "../../peer/relay.ts";

export class RelayedParts implements ReplySource {
  readonly #relay: Relay;
  readonly #parts: Uint8Array[] = [];
  #missingBytes: number;
  /** Null unless the client waits for the next part. */
  #waiting: ((part: Uint8Array | null) => void) | null = null;
  #isGivenUp = false;

  constructor(relay: Relay, size: number) {
    this.#relay = relay;
    this.#missingBytes = size;
  }

  add(part: Uint8Array): void {
    this.#missingBytes -= part.length;
    if (this.#missingBytes < 0) return this.giveUp();
    if (this.#missingBytes === 0) this.#relay.close();
    if (this.#answer(part)) return;
    this.#parts.push(part);
    this.#relay.pause();
  }

  /** Ends the reply early, when the peer will not send the rest or the client no longer needs it. */
  giveUp(): void {
    this.#isGivenUp = true;
    this.#relay.close();
    this.#answer(null);
  }

  next(): Uint8Array | null | Promise<Uint8Array | null> {
    if (this.#isGivenUp) return null;
    const part = this.#parts.shift();
    if (part !== undefined) return part;
    const arriving = new Promise<Uint8Array | null>((resolve) => (this.#waiting = resolve));
    this.#relay.resume();
    return arriving;
  }

  /** The parts are not reused. */
  onSent(): void {}

  onDropped(): void {
    this.giveUp();
  }

  /** Passes the part to the client if the client is waiting, and returns whether it was. */
  #answer(part: Uint8Array | null): boolean {
    const waiting = this.#waiting;
    this.#waiting = null;
    waiting?.(part);
    return waiting !== null;
  }
}
