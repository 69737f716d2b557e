/**
 * Decides which connection may send its next large message while memory is short. Streams then have small HTTP/2 flow-control
 * windows, so a large message waits until it is "admitted": it gets enough window for all of its bytes. The server has one
 * `Intake`, which lets clients take turns. `connection-intake.ts` manages the windows of each connection.
 */
import { type Caller, FairQueue } from "../../base/fair-queue.ts";
import { LARGE_MESSAGES_BYTES } from "../limits.ts";

/** Memory is short once the unfinished messages and headers of all connections use this share of `heldBytesMax`. */
const SHORT_SHARE = 1 / 4;

/** The part of `Engine` that is used here. */
interface IntakeHost {
  /** `roomBytes` returns how many bytes of large requests the services can accept now. */
  readonly options: { readonly roomBytes?: () => number };
  readonly counters: { readonly heldBytes: number };
  readonly limits: { readonly heldBytesMax: number };
  /** Makes the engine call `admitWaiting` at the end of this turn of the event loop. */
  wake(): void;
}

/** The part of `ConnectionIntake` that is used here. */
interface Sender {
  readonly caller: Caller;
  readonly isWaiting: boolean;
  shrinkWindows(): void;
  admitNext(roomBytes: number): boolean;
}

export class Intake {
  readonly #engine: IntakeHost;
  readonly #connections: Set<Sender> = new Set();
  /** Connections with large messages that wait. One whose messages have ended stays until its next turn. */
  readonly #waiting = new FairQueue<Sender>();
  /** The connections in `#waiting`, which has each only once. */
  readonly #queued: Set<Sender> = new Set();
  /** Total size of the admitted messages, which clients are sending now. */
  #admittedBytes = 0;

  constructor(engine: IntakeHost) {
    this.#engine = engine;
  }

  /** Whether windows can become small at all. A server without the option `roomBytes` never makes clients wait. */
  get isLimited(): boolean {
    return this.#engine.options.roomBytes !== undefined;
  }

  get isMemoryShort(): boolean {
    const { counters, limits } = this.#engine;
    const shortBytes = limits.heldBytesMax * SHORT_SHARE;
    return this.isLimited && (counters.heldBytes >= shortBytes || this.roomBytes <= 0);
  }

  open(connection: Sender): void {
    this.#connections.add(connection);
  }

  close(connection: Sender): void {
    this.#connections.delete(connection);
  }

  /**
   * Makes the flow-control windows of all connections small, not only those of heavy senders. Many clients that each send a
   * little need as much memory as one that sends much.
   */
  shrinkWindows(): void {
    for (const connection of this.#connections) connection.shrinkWindows();
  }

  /** How many more bytes of large messages may be sent now; 0 or less for none. */
  get roomBytes(): number {
    const { roomBytes } = this.#engine.options;
    if (roomBytes === undefined) return Number.POSITIVE_INFINITY;
    return Math.min(LARGE_MESSAGES_BYTES, roomBytes()) - this.#admittedBytes;
  }

  /** Adds a connection to those that wait for the admission of a message. */
  addWaiting(connection: Sender): void {
    if (!this.#queued.has(connection)) this.#waiting.push(connection.caller, connection);
    this.#queued.add(connection);
    this.#engine.wake();
  }

  /** Counts `bytes` more as admitted, or fewer if negative. */
  countAdmitted(bytes: number): void {
    this.#admittedBytes += bytes;
    if (bytes < 0 && this.#waiting.size > 0) this.#engine.wake();
  }

  /**
   * Goes around the waiting connections and admits one message of each, until a whole round admits none. Called at the end of a
   * turn of the event loop.
   */
  admitWaiting(): void {
    let hasAdmitted = this.#waiting.size > 0;
    while (hasAdmitted) {
      const admitted: Sender[] = [];
      const passed: Sender[] = [];
      for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift())
        (next.admitNext(this.roomBytes) ? admitted : passed).push(next);
      hasAdmitted = admitted.length > 0;
      // Those whose message was too large for now come first in the next round.
      for (const connection of [...passed, ...admitted]) {
        if (connection.isWaiting) this.#waiting.push(connection.caller, connection);
        else this.#queued.delete(connection);
      }
    }
  }
}
