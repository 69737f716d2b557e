/**
 * Decides when the store is flushed, which makes its writes durable. The WAL must keep all entries since the last flush, so their
 * size, number, and age are limited.
 */

export const FLUSH_BYTES: number = 8 * 1024 * 1024;
/**
 * In the first second after a flush, the limit is 32 MiB instead of 8 MiB. Large values reach the limit quickly, but they go to
 * value files, and add only a short summary to LevelDB. Without the higher limit, frequent flushes would make many small tables
 * that LevelDB must merge.
 */
const RAISED_LIMIT_MS = 1_000;
const RAISED_LIMIT_FACTOR = 4;
/** Limits the time of a restart after a crash, which applies these operations again in about 30 µs each. */
const FLUSH_OPERATIONS = 16_000;
export const FLUSH_INTERVAL_MS = 30_000;

export class FlushPolicy {
  /** Bytes and operations committed since the last flush started. */
  bytes = 0;
  operations = 0;
  /** The time of the first call of `due` after the last flush started. */
  #intervalStartMs: number | null = null;
  /** Whether a flush has started since the last call of `due`. */
  #hasFlushStarted = false;

  /** Whether a flush is due at the monotonic time `nowMs`. The interval begins with the first call after a flush started. */
  due(nowMs: number): boolean {
    if (this.#intervalStartMs === null || this.#hasFlushStarted) this.#intervalStartMs = nowMs;
    this.#hasFlushStarted = false;
    const elapsedMs = nowMs - this.#intervalStartMs;
    const bytesMax = elapsedMs < RAISED_LIMIT_MS ? RAISED_LIMIT_FACTOR * FLUSH_BYTES : FLUSH_BYTES;
    const hasReachedLimit = this.bytes >= bytesMax || this.operations >= FLUSH_OPERATIONS;
    return hasReachedLimit || elapsedMs >= FLUSH_INTERVAL_MS;
  }

  /** Called when a flush starts. It is not given the time, so the next call of `due` begins the new interval. */
  onFlushStarted(): void {
    this.bytes = 0;
    this.operations = 0;
    this.#hasFlushStarted = true;
  }
}
