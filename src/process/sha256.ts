/**
 * Computes the SHA-256 of a snapshot that is sent to a client or restored. A long stream is hashed on another thread, because a
 * processor without SHA instructions takes longer to hash a snapshot than to read and send it.
 */
import { createHash } from "node:crypto";
import { Worker } from "node:worker_threads";
import { QuorateError } from "../base/errors.ts";
import { THREAD_FLAGS, threadScript } from "../base/thread-script.ts";
import type { Sha256Task } from "./sha256-thread.ts";

/** Hashing fewer bytes takes less time than starting a thread. */
export const THREAD_BYTES_MIN: number = 16 * 1024 * 1024;
/**
 * Bytes go to the thread through slots of shared memory. The thread may fall behind by all slots: several milliseconds of work.
 */
const SLOT_BYTES = 256 * 1024;
const SLOTS = 8;

/** Calls must not overlap. */
export interface Sha256 extends Disposable {
  /** `bytes` must not change until this resolves. */
  update(bytes: Uint8Array): Promise<void>;
  digest(): Promise<Uint8Array>;
}

/** Returns a hash for a stream of about `expectedBytes` bytes. The size decides whether a thread is used. */
export function openSha256(expectedBytes: number): Sha256 {
  if (expectedBytes >= THREAD_BYTES_MIN) return new ThreadSha256();
  const hash = createHash("sha256");
  return {
    update: (next) => Promise.resolve(void hash.update(next)),
    digest: () => Promise.resolve(hash.digest()),
    [Symbol.dispose]: () => {},
  };
}

class ThreadSha256 implements Sha256 {
  /** A ring of slots. The thread gets each when it is full. */
  readonly #memory = Buffer.from(new SharedArrayBuffer(SLOTS * SLOT_BYTES));
  readonly #worker: Worker;
  /** The offsets in `#memory` at which the current slot begins, and up to which it is filled. */
  #slotStart = 0;
  #filledTo = 0;
  /** How many tasks the thread has not answered yet. Each of them occupies a slot. */
  #unanswered = 0;
  /** Resolved by the thread's next answer, which is null for a hashed slot, or the digest. */
  #answer: PromiseWithResolvers<Uint8Array | null> | null = null;
  #error: QuorateError | null = null;

  constructor() {
    const script = threadScript(import.meta.url, "sha256-thread");
    // The flags of this process may not suit a thread: `--eval` with `--input-type` ends it.
    const options = {
      workerData: this.#memory.buffer,
      name: "quorate-sha256",
      execArgv: THREAD_FLAGS,
    };
    this.#worker = new Worker(script, options);
    this.#worker.on("message", (answer: Uint8Array | null) => {
      this.#unanswered--;
      this.#answer?.resolve(answer);
    });
    this.#worker.on("error", (error) => {
      this.#error = new QuorateError("internal", "could not compute a SHA-256 checksum", error);
      this.#answer?.resolve(null);
    });
  }

  async update(bytes: Uint8Array): Promise<void> {
    for (let at = 0; at < bytes.length;) {
      while (this.#unanswered >= SLOTS) await this.#nextAnswer();
      const slotEnd = this.#slotStart + SLOT_BYTES;
      const room = slotEnd - this.#filledTo;
      const part = bytes.subarray(at, at + room);
      // `fill` is used because `set` would copy into shared memory byte by byte.
      this.#memory.fill(part, this.#filledTo, this.#filledTo + part.length);
      this.#filledTo += part.length;
      at += part.length;
      // The slot is not full, so all bytes are copied. A later call fills the slot further and sends it.
      if (this.#filledTo < slotEnd) break;
      this.#post([this.#slotStart, this.#filledTo]);
      const nextSlotStart = this.#filledTo % this.#memory.length;
      this.#slotStart = this.#filledTo = nextSlotStart;
    }
  }

  async digest(): Promise<Uint8Array> {
    this.#post([this.#slotStart, this.#filledTo]);
    while (this.#unanswered > 0) await this.#nextAnswer();
    // A null task asks the thread for the digest.
    this.#post(null);
    for (;;) {
      // The answer is null if the thread has failed. The next round then rejects.
      const digest = await this.#nextAnswer();
      if (digest !== null) return digest;
    }
  }

  [Symbol.dispose](): void {
    void this.#worker.terminate();
  }

  #post(task: Sha256Task): void {
    this.#unanswered++;
    this.#worker.postMessage(task, []);
  }

  /** Rejects once the thread has failed. */
  #nextAnswer(): Promise<Uint8Array | null> {
    if (this.#error !== null) return Promise.reject(this.#error);
    this.#answer = Promise.withResolvers();
    return this.#answer.promise;
  }
}
