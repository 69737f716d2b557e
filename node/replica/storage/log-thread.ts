/**
 * Starts the thread that writes the log, and passes writes to it. The thread's own code is in `log-writer-thread.ts`.
 *
 * The two threads communicate through slots in shared memory. This class fills in the slots of a write, and stores the next
 * request number in the slot REQUEST. The thread writes, and then stores the same number in the slot DONE. The bytes come from
 * one of two shared buffers, which the request names by number.
 */
import { Worker } from "node:worker_threads";
import { THREAD_FLAGS, threadScript } from "../../../src/base/thread-script.ts";
import { untilChanged } from "../../../src/base/until-changed.ts";
import type { BufferMessage, LogWriterData } from "./log-writer-thread.ts";
import {
  BUFFER,
  CONTROL_SIZE,
  DONE,
  EIO,
  ERRNO,
  FD,
  FLOATS_BYTE,
  OFFSET,
  REQUEST,
  SIZE,
  START,
  STOP,
  TOOK_MS,
} from "./log-writer-thread.ts";

/** The roles of the two shared buffers, `#batch` and `#copy`. A new buffer replaces the one with the same role. */
const BATCH_ROLE = 0;
const COPY_ROLE = 1;

export interface ThreadWrite {
  /** 0 or a negative system error number. */
  readonly errno: number;
  /** Duration of the write, without the time to pass the request and the result between the threads. */
  readonly tookMs: number;
}

export class LogThread {
  /** The slots: seven integers (`#control`), and then two floats for the file offset and the duration (`#floats`). */
  readonly #memory = new SharedArrayBuffer(CONTROL_SIZE);
  readonly #control = new Int32Array(this.#memory, 0, 7);
  readonly #floats = new Float64Array(this.#memory, FLOATS_BYTE, 2);
  readonly #worker: Worker;
  #isReady = false;
  #hasEnded = false;
  /** The buffer in which the caller builds batches. */
  #batch: SharedArrayBuffer;
  #batchNumber = 0;
  /** A buffer to which writes from other memory are copied. */
  #copy: Uint8Array = new Uint8Array(new SharedArrayBuffer(0));
  #copyNumber = 0;
  #lastBufferNumber = 0;
  #lastRequestNumber = 0;

  /** `spins` is how often the thread polls for the next request before it sleeps. */
  constructor(batch: SharedArrayBuffer, spins: number) {
    const script = threadScript(import.meta.url, "log-writer-thread");
    const workerData: LogWriterData = { logControl: this.#memory, spins };
    // The thread does not inherit the flags of this process, because `--eval` with `--input-type` would end it.
    this.#worker = new Worker(script, { workerData, name: "quorate-log", execArgv: THREAD_FLAGS });
    // The thread's first message says that it is ready. The event "online" comes too early, before the script is loaded.
    this.#worker.once("message", () => (this.#isReady = true));
    // Normally the thread ends only on request. If it crashes, the listener for "error" keeps the error from ending the process,
    // and "exit" follows, which fails the pending write.
    this.#worker.on("error", () => this.#worker.unref());
    this.#worker.on("exit", () => this.#onLost());
    this.#batch = batch;
    this.useBatchBuffer(batch);
  }

  /** Whether the thread is ready for requests. Earlier requests wait until it is. */
  get isReady(): boolean {
    return this.#isReady;
  }

  /** Shares `batch` with the thread, so that writes from it need no copy. */
  useBatchBuffer(batch: SharedArrayBuffer): void {
    this.#batch = batch;
    this.#batchNumber = this.#shareBuffer(batch, BATCH_ROLE);
  }

  /** Writes durably, one request at a time. */
  async write(fd: number, offset: number, bytes: Uint8Array): Promise<ThreadWrite> {
    if (this.#hasEnded) return { errno: EIO, tookMs: 0 };
    const control = this.#control;
    if (bytes.buffer === this.#batch) {
      control[BUFFER] = this.#batchNumber;
      control[START] = bytes.byteOffset;
    } else {
      if (bytes.length > this.#copy.length) {
        const memory = new SharedArrayBuffer(bytes.length);
        this.#copy = new Uint8Array(memory);
        this.#copyNumber = this.#shareBuffer(memory, COPY_ROLE);
      }
      this.#copy.set(bytes);
      control[BUFFER] = this.#copyNumber;
      control[START] = 0;
    }
    control[FD] = fd;
    control[SIZE] = bytes.length;
    this.#floats[OFFSET] = offset;
    const previousRequest = this.#lastRequestNumber;
    this.#sendRequest();
    // Waits in a loop, because the notification of the previous write can arrive this late. That happens if the thread lost the
    // CPU right after it stored that write's result.
    while (Atomics.load(control, DONE) === previousRequest)
      await untilChanged(control, DONE, previousRequest);
    return { errno: control[ERRNO] ?? 0, tookMs: this.#floats[TOOK_MS] ?? 0 };
  }

  async close(): Promise<void> {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    const ended = new Promise((settle) => this.#worker.once("exit", settle));
    this.#control[FD] = STOP;
    this.#sendRequest();
    await ended;
  }

  /** Fails the pending write, if the thread has ended without being asked to. */
  #onLost(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#control[ERRNO] = EIO;
    Atomics.store(this.#control, DONE, this.#lastRequestNumber);
    Atomics.notify(this.#control, DONE);
  }

  /** Shares a buffer with the thread, and returns its number. */
  #shareBuffer(memory: SharedArrayBuffer, role: 0 | 1): number {
    this.#lastBufferNumber += 1;
    const message: BufferMessage = { number: this.#lastBufferNumber, role, memory };
    this.#worker.postMessage(message);
    return this.#lastBufferNumber;
  }

  /** Sends the request in `#control` to the thread. */
  #sendRequest(): void {
    // Wraps after 2^31 requests, as the slots do. Only equality matters.
    this.#lastRequestNumber = (this.#lastRequestNumber + 1) | 0;
    Atomics.store(this.#control, REQUEST, this.#lastRequestNumber);
    Atomics.notify(this.#control, REQUEST);
  }
}
