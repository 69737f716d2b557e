/** Queues the messages of a stream until this member has caught up with the cluster. */
import { API_ERRORS, type ApiError } from "../../src/api/api-errors.ts";
import { copyBytes } from "../../src/base/bytes.ts";
import type { ServerCall } from "../../src/grpc/service.ts";
import { fail } from "../consensus/fail.ts";

/** If more than this many bytes are queued, the stream ends with an error. */
const BYTES_MAX = 64 * 1024;

export class WaitingMessages {
  readonly #call: ServerCall;
  readonly #overflow: ApiError;
  #messages: Uint8Array[] = [];
  #bytes = 0;

  constructor(call: ServerCall, overflow: ApiError = API_ERRORS.tooManyRequests) {
    this.#call = call;
    this.#overflow = overflow;
  }

  add(message: Uint8Array): void {
    this.#bytes += message.length;
    if (this.#bytes > BYTES_MAX) fail(this.#call, this.#overflow);
    else this.#messages.push(copyBytes(message));
  }

  /** Passes the queued messages to `receive` in order, and stops if the call ends. */
  handOver(receive: (message: Uint8Array) => void): void {
    const messages = this.#messages;
    this.#messages = [];
    this.#bytes = 0;
    for (const message of messages) if (!this.#call.ended) receive(message);
  }
}
