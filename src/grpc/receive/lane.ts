/**
 * The calls of one method on one connection. Each method has its own lane, so that a renewal, an unlock, or a get never waits
 * behind the connection's imports, lists, or lock requests. Within a lane, calls get their turns in the order in which they were
 * opened. A call whose bytes are still on their way does not hold up the later ones.
 */
import { Heap, type HeapEntry, heapEntry } from "../../base/heap.ts";
import type { ConnectionShare } from "../connection-share.ts";
import { ASSURED_CALLS_BYTES } from "../limits.ts";

/** A stream waits for the beginning of its call, or for the window that its message needs. */
export type Need = "begin" | "window";

/** What a lane needs of a stream. `Stream` documents the fields. */
export interface LaneStream<Stream> {
  readonly id: number;
  need: Need | null;
  place: HeapEntry<Stream> | null;
}

export class Lane<Stream extends LaneStream<Stream>> {
  readonly isUnary: boolean;
  /** False if the lane's calls await other clients, or their service limits them. They then never wait here. */
  readonly mayWait: boolean;
  readonly #share: ConnectionShare;
  /** The memory of the running calls and the admitted messages. `#share` counts the part above `ASSURED_CALLS_BYTES`. */
  #bytes = 0;
  readonly #waiting: Heap<Stream> = new Heap();
  /** The messages of streaming calls that have had to wait. Each gets a new place, or else the oldest stream would always win. */
  #messageCount = 0;

  constructor(share: ConnectionShare, traits: { isUnary: boolean; mayWait: boolean }) {
    this.#share = share;
    this.isUnary = traits.isUnary;
    this.mayWait = traits.mayWait;
  }

  get isWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /** Whether a call whose request has arrived may begin without waiting. */
  mayBegin(stream: Stream): boolean {
    const first = this.#waiting.peek();
    if (first !== undefined && first.at < stream.id) return false;
    return this.isAssured(0) || this.#share.hasRoom;
  }

  /** Whether the lane may have `bytes` more, however full the account is. */
  isAssured(bytes: number): boolean {
    return this.#bytes + bytes < ASSURED_CALLS_BYTES;
  }

  /** Counts `bytes` more, or fewer if negative. */
  add(bytes: number): void {
    const countedBefore = Math.max(ASSURED_CALLS_BYTES, this.#bytes);
    this.#bytes += bytes;
    this.#share.add(Math.max(ASSURED_CALLS_BYTES, this.#bytes) - countedBefore);
  }

  /** Returns the stream whose turn it is. */
  peek(): Stream | undefined {
    return this.#waiting.peek()?.item;
  }

  setNeed(stream: Stream, need: Need | null): void {
    const place = (stream.place ??= heapEntry(stream));
    stream.need = need;
    if (need === null) this.#waiting.remove(place);
    else this.#waiting.set(place, this.isUnary ? stream.id : ++this.#messageCount);
  }
}
