/** How a closed stream ended. */
export const Closing = { unknown: 0, ended: 1, resetByUs: 2 } as const;
export type Closing = (typeof Closing)[keyof typeof Closing];

const SLOTS = 1024;
const MASK = SLOTS - 1;

/**
 * Remembers how the last 1024 closed streams ended. A late frame is ignored if the server reset its stream, and is an error if
 * the stream ended normally (RFC 9113 section 5.1).
 */
export class ClosedStreams {
  /** Stream ids, negative if the server reset the stream. */
  readonly #ids: Int32Array = new Int32Array(SLOTS);
  #next = 0;

  add(streamId: number, byUs: boolean): void {
    this.#ids[this.#next] = byUs ? -streamId : streamId;
    this.#next = (this.#next + 1) & MASK;
  }

  /** Searches the whole list, so it is only for late frames. */
  find(streamId: number): Closing {
    if (this.#ids.includes(-streamId)) return Closing.resetByUs;
    return this.#ids.includes(streamId) ? Closing.ended : Closing.unknown;
  }
}
