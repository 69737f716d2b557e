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
  readonly reservedBytes: number;
  need: Need | null;
  place: HeapEntry<Stream> | null;
}

export class Lane<Stream extends LaneStream<Stream>> {
  readonly isUnary: boolean;
  /** False if the lane's calls await other clients, or their service limits them. They then never wait here. */
  readonly mayWait: boolean;
  /** The room of the admitted messages in the account `requests`. */
  reservedBytes = 0;
  readonly #share: ConnectionShare;
  /** The memory of the running calls. `#share` counts the part above `ASSURED_CALLS_BYTES`. */
  #bytes = 0;
  /** Null while no stream waits. */
  #waiting: Record<Need, Heap<Stream>> | null = null;
  /** How many of the calls that wait to begin have an admitted message. */
  #admittedCount = 0;
  /** The messages of streaming calls that have had to wait. Each gets a new place, or else the oldest stream would always win. */
  #messageCount = 0;

  constructor(share: ConnectionShare, traits: { isUnary: boolean; mayWait: boolean }) {
    this.#share = share;
    this.isUnary = traits.isUnary;
    this.mayWait = traits.mayWait;
  }

  get isWaiting(): boolean {
    return this.#waiting !== null;
  }

  /** Whether the lane may begin a call, however full the account is. */
  get isAssured(): boolean {
    return this.#bytes < ASSURED_CALLS_BYTES;
  }

  /** The first waiting stream, if it needs a window. */
  get nextToAdmit(): Stream | undefined {
    const first = this.#waiting?.window.peek();
    return first !== undefined && first.at < this.#firstPlace("begin") ? first.item : undefined;
  }

  /**
   * The first call that waits to begin, if it is its turn. It passes an earlier message only if calls that wait to begin have
   * room in `requests`, because that message may need their room.
   */
  get nextToBegin(): Stream | undefined {
    if (this.#admittedCount === 0 && this.nextToAdmit !== undefined) return undefined;
    return this.#waiting?.begin.peek()?.item;
  }

  /** Whether a call whose request has arrived may begin without waiting. */
  mayBegin({ id }: Stream): boolean {
    if (this.isWaiting && Math.min(this.#firstPlace("begin"), this.#firstPlace("window")) < id)
      return false;
    return this.isAssured || this.#share.hasRoom;
  }

  #firstPlace(need: Need): number {
    return this.#waiting?.[need].peek()?.at ?? Infinity;
  }

  /** Counts `bytes` more, or fewer if negative. */
  add(bytes: number): void {
    const countedBefore = Math.max(ASSURED_CALLS_BYTES, this.#bytes);
    this.#bytes += bytes;
    this.#share.add(Math.max(ASSURED_CALLS_BYTES, this.#bytes) - countedBefore);
  }

  /** The stream's `reservedBytes` must not change while it waits to begin. */
  setNeed(stream: Stream, need: Need | null): void {
    const waiting = (this.#waiting ??= { begin: new Heap(), window: new Heap() });
    const place = (stream.place ??= heapEntry(stream));
    if (stream.need !== null) waiting[stream.need].remove(place);
    if (need !== null) waiting[need].set(place, this.isUnary ? stream.id : ++this.#messageCount);
    if (stream.reservedBytes > 0)
      this.#admittedCount += Number(need === "begin") - Number(stream.need === "begin");
    stream.need = need;
    if (waiting.begin.size + waiting.window.size === 0) this.#waiting = null;
  }
}
