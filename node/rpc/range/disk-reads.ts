/**
 * Limits how many bytes are read from disk at a time for short ranges, such as the get of one key. The size of a reply is not
 * known in advance, so each read counts as `expectedBytes`. Clients that have to wait take turns.
 */

/** The initial and the highest value of `expectedBytes`. It starts high, because the first replies may be large. */
const EXPECTED_BYTES_START = 1024 * 1024;
const EXPECTED_BYTES_MAX = 8 * 1024 * 1024;
/** After a large reply, `expectedBytes` shrinks by this factor with each smaller one. */
const EXPECTED_DECAY = 0.9;
/** Data that is read from disk together arrives together, and blocks the event loop while it is copied. */
const READING_BYTES_MAX = 8 * 1024 * 1024;

export class DiskReads {
  /** The probable size of the next reply that is read from disk: that of the largest recent one. */
  expectedBytes: number = EXPECTED_BYTES_START;
  #readingBytes = 0;
  /** The number of reads in progress by client. */
  readonly #readCounts: Map<string, number> = new Map();
  /** The callbacks of `onMayRead` by client. The order of the map is the order of the clients' turns. */
  readonly #waiting: Map<string, (() => void)[]> = new Map();

  /**
   * Whether a short range may be read from disk now. If not, use `onMayRead`. `client` is the address of a connection. Each
   * client may always have one read in progress, so that it does not wait for clients with many reads.
   */
  mayRead(client: string): boolean {
    return this.#readingBytes < READING_BYTES_MAX || !this.#readCounts.has(client);
  }

  /** Calls back once, when enough reads have ended and it is the turn of `client`. */
  onMayRead(client: string, callback: () => void): void {
    const callbacks = this.#waiting.get(client);
    if (callbacks === undefined) this.#waiting.set(client, [callback]);
    else callbacks.push(callback);
  }

  /** Counts a read until the returned function is called. */
  beginRead(client: string): () => void {
    const bytes = this.expectedBytes;
    this.#readingBytes += bytes;
    this.#readCounts.set(client, (this.#readCounts.get(client) ?? 0) + 1);
    return () => {
      this.#readingBytes -= bytes;
      const left = (this.#readCounts.get(client) ?? 1) - 1;
      if (left > 0) this.#readCounts.set(client, left);
      else this.#readCounts.delete(client);
      while (this.#readingBytes < READING_BYTES_MAX && this.#waiting.size > 0)
        this.#wakeNextClient();
    };
  }

  /** Calls one callback of the first client. If that client has more, it moves to the end of the map. */
  #wakeNextClient(): void {
    const [next] = this.#waiting;
    if (next === undefined) return;
    const [client, callbacks] = next;
    this.#waiting.delete(client);
    const callback = callbacks.shift();
    if (callbacks.length > 0) this.#waiting.set(client, callbacks);
    callback?.();
  }

  /** Updates `expectedBytes` after a reply of this size was read from disk. */
  onRead(bytes: number): void {
    const expected = Math.max(bytes, this.expectedBytes * EXPECTED_DECAY);
    this.expectedBytes = Math.min(expected, EXPECTED_BYTES_MAX);
  }
}
