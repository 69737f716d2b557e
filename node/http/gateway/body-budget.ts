/**
 * Limits the memory for the gateway's incomplete requests, or for its large replies. gRPC limits each connection, but HTTP/1.1
 * clients open many.
 */
import { QuorateError } from "../../../src/base/errors.ts";

export class BodyBudget {
  readonly #bytesMax: number;
  readonly #errorText: string;
  #bytes = 0;

  constructor(bytesMax: number, errorText: string = "too many unfinished requests") {
    this.#errorText = errorText;
    this.#bytesMax = bytesMax;
  }

  /** Returns the share of the budget for a new request. The share starts at zero bytes. */
  open(): BodyShare {
    return new BodyShare((change) => {
      if (change > 0 && this.#bytes + change > this.#bytesMax) {
        throw new QuorateError("resourceExhausted", this.#errorText);
      }
      this.#bytes += change;
    });
  }
}

/** The memory that one request uses. */
export class BodyShare {
  readonly #change: (bytes: number) => void;
  #held = 0;

  /** `change` throws if there is not enough memory left. */
  constructor(change: (bytes: number) => void) {
    this.#change = change;
  }

  /** Sets how many bytes the request uses. Throws if all requests together use too many. */
  hold(bytes: number): void {
    this.#change(bytes - this.#held);
    this.#held = bytes;
  }
}
