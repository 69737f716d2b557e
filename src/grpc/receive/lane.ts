/**
 * The calls of one method on one connection. Each method has its own lane, so that a renewal, an unlock, or a get never waits
 * behind the connection's imports, lists, or lock requests.
 */
import type { ConnectionShare } from "../connection-share.ts";
import { ASSURED_CALLS_BYTES } from "../limits.ts";

/** A stream waits for the beginning of its call, for the window for the rest of its message, or for any window at all. */
export type Need = "begin" | "rest" | "window";

/** The calls that have most in memory already come first. */
const NEEDS: readonly Need[] = ["begin", "rest", "window"];

export class Lane<Stream extends { need: Need | null }> {
  readonly isUnary: boolean;
  /** False if the lane's calls await other clients, or their service limits them. They then never wait here. */
  readonly mayWait: boolean;
  readonly #share: ConnectionShare;
  /** The memory of the running calls and the admitted messages. `#share` counts the part above `ASSURED_CALLS_BYTES`. */
  #bytes = 0;
  /** Null while no stream waits. */
  #waiting: Record<Need, Set<Stream>> | null = null;

  constructor(share: ConnectionShare, traits: { isUnary: boolean; mayWait: boolean }) {
    this.#share = share;
    this.isUnary = traits.isUnary;
    this.mayWait = traits.mayWait;
  }

  get isWaiting(): boolean {
    return this.#waiting !== null;
  }

  /** Whether a call whose request has arrived may begin without waiting. */
  get hasRoom(): boolean {
    if (this.#waiting !== null && this.#waiting.begin.size > 0) return false;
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
    for (const need of NEEDS) for (const stream of this.#waiting?.[need] ?? []) return stream;
    return undefined;
  }

  /** Sets what a stream of this lane waits for. It keeps its place if that has not changed. */
  setNeed(stream: Stream, need: Need | null): void {
    if (need === stream.need) return;
    const waiting = (this.#waiting ??= { begin: new Set(), rest: new Set(), window: new Set() });
    if (stream.need !== null) waiting[stream.need].delete(stream);
    if (need !== null) waiting[need].add(stream);
    stream.need = need;
    if (NEEDS.every((each) => waiting[each].size === 0)) this.#waiting = null;
  }
}
