/** Fills a new store in large batches. One batch is collected while the previous one is written. */
import type { Backend, BackendOperation } from "./backend.ts";

export const BATCH_BYTES: number = 1024 * 1024;
const BATCH_RECORDS = 2_000;

export class BatchWriter {
  readonly #backend: Backend;
  #batch: BackendOperation[] = [];
  #batchBytes = 0;
  #writing: Promise<void> = Promise.resolve();

  constructor(backend: Backend) {
    this.#backend = backend;
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.#batch.push({ type: "put", key, value });
    this.#batchBytes += key.length + value.length;
  }

  get isFull(): boolean {
    return this.#batchBytes >= BATCH_BYTES || this.#batch.length >= BATCH_RECORDS;
  }

  /** Waits for the previous batch, whose memory is then free, and begins to write this one. Rejects if that batch has failed. */
  async write(): Promise<void> {
    await this.#writing;
    this.#writing = this.#backend.commit(this.#batch);
    this.#writing.catch(() => {}); // thrown when it is awaited
    this.#batch = [];
    this.#batchBytes = 0;
  }

  /** Writes the rest, and makes the store durable. */
  async finish(): Promise<void> {
    await this.write();
    await this.#writing;
    await this.#backend.flush();
  }
}
