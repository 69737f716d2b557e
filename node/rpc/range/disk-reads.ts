/**
 * Limits how many bytes are read from disk at a time for short ranges, such as the get of one key. The size of a reply is not
 * known in advance, so each read counts as `expectedBytes`. Clients that have to wait take turns.
 */

/** Bounds of `expectedBytes`. The first replies after a start may be large. */
const EXPECTED_BYTES_START = 1024 * 1024;
const EXPECTED_BYTES_MAX = 8 * 1024 * 1024;
const EXPECTED_DECAY = 0.9;
/** Data that is read from disk together arrives together, and blocks the event loop while it is copied. */
const READING_BYTES_MAX = 8 * 1024 * 1024;

export class DiskReads {
  /** The probable size of the next reply that is read from disk: that of the largest recent one. */
  expectedBytes: number = EXPECTED_BYTES_START;
  #readingBytes = 0;
  /** The number of reads in progress by client. */
  readonly #reading: Map<string, number> = new Map();
  /** The callbacks of `onMayRead` by client. The clients take turns. */
  readonly #readers: Map<string, (() => void)[]> = new Map();

  /**
   * Whether a short range may be read from disk now. If not, use `onMayRead`. `client` is the address of a connection. Each
   * client may always have one read in progress, so that it does not wait for clients with many reads.
   */
  mayRead(client: string): boolean {
    return this.#readingBytes < READING_BYTES_MAX || !this.#reading.has(client);
  }

  /** Calls back once, when enough reads have ended and it is the turn of `client`. */
  onMayRead(client: string, callback: () => void): void {
    const own = this.#readers.get(client);
    if (own === undefined) this.#readers.set(client, [callback]);
    else own.push(callback);
  }

  /** Counts a read until the returned function is called. */
  beginRead(client: string): () => void {
    const bytes = this.expectedBytes;
    this.#readingBytes += bytes;
    this.#reading.set(client, (this.#reading.get(client) ?? 0) + 1);
    return () => {
      this.#readingBytes -= bytes;
      const left = (this.#reading.get(client) ?? 1) - 1;
      if (left > 0) this.#reading.set(client, left);
      else this.#reading.delete(client);
      while (this.#readingBytes < READING_BYTES_MAX && this.#readers.size > 0) this.#nextReader();
    };
  }

  #nextReader(): void {
    const [next] = this.#readers;
    if (next === undefined) return;
    const [client, callbacks] = next;
    this.#readers.delete(client);
    const callback = callbacks.shift();
    if (callbacks.length > 0) this.#readers.set(client, callbacks);
    callback?.();
  }

  /** Updates `expectedBytes` after a reply of this size was read from disk. */
  onRead(bytes: number): void {
    const expected = Math.max(bytes, this.expectedBytes * EXPECTED_DECAY);
    this.expectedBytes = Math.min(expected, EXPECTED_BYTES_MAX);
  }
}
