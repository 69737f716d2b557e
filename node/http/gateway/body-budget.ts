/** Limits the memory for incomplete gateway requests. gRPC limits each connection, but HTTP/1.1 clients open many. */
import { QuorateError } from "../../../src/base/errors.ts";

export class BodyBudget {
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Returns the share of the budget for a new request. The share starts at zero bytes. */
  open(): BodyShare {
    return new BodyShare((change) => {
      if (change > 0 && this.#bytes + change > this.#bytesMax) {
        throw new QuorateError("resourceExhausted", "too many unfinished requests");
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
