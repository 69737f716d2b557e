/**
 * Writes log lines to a file descriptor or a file, in batches and in the background. Lines that cannot be written in
 * time are dropped and counted, so that a full disk or a closed terminal never blocks a member. (pino's own destination
 * can block for ever in its last flush.)
 */
import { openSync, write, writeSync } from "node:fs";
import { QuorateError, codeOf } from "../../../src/base/errors.ts";

const BATCH_BYTES = 4096;
const BUFFER_BYTES_MAX = 8 * 1024 * 1024;
const BATCH_MS = 250;
/** Pause before the next attempt, when a pipe or terminal is full. */
const RETRY_MS = 100;
const FLUSH_TRIES_MAX = 10;

export class LogOutput {
  readonly descriptor: number;
  #lines: string[] = [];
  #bytes = 0;
  #timer: NodeJS.Timeout | null = null;
  #writing = false;
  /** How many lines were dropped. */
  dropped = 0;

  /** Throws "configuration" if the file cannot be written. */
  constructor(output: number | string) {
    try {
      this.descriptor = typeof output === "number" ? output : openSync(output, "a");
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      throw new QuorateError("configuration", `--log-outputs: ${reason}`, error);
    }
  }

  write(line: string): void {
    if (this.#bytes + line.length > BUFFER_BYTES_MAX) {
      this.dropped++;
      return;
    }
    this.#lines.push(line);
    this.#bytes += line.length;
    if (this.#bytes >= BATCH_BYTES) this.#startWrite();
    else this.#timer ??= setTimeout(() => this.#startWrite(), BATCH_MS).unref();
  }

  /** Writes the buffered lines synchronously before the process ends. Gives up soon if the reader is blocked. */
  flush(): void {
    let rest = this.#take();
    for (let tries = 0; rest.length > 0 && tries < FLUSH_TRIES_MAX;) {
      try {
        rest = rest.subarray(writeSync(this.descriptor, rest));
      } catch (error) {
        if (!isBusy(error)) return;
        tries++;
        // Sleeps without returning to the event loop.
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_MS);
      }
    }
  }

  #take(): Buffer {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    const bytes = Buffer.from(this.#lines.join(""));
    this.#lines = [];
    this.#bytes = 0;
    return bytes;
  }

  #startWrite(): void {
    if (this.#writing || this.#lines.length === 0) return;
    const lineCount = this.#lines.length;
    this.#writing = true;
    this.#write(this.#take(), lineCount);
  }

  #write(bytes: Buffer, lineCount: number): void {
    write(this.descriptor, bytes, (error, written) => {
      if (error !== null && isBusy(error)) {
        setTimeout(() => this.#write(bytes, lineCount), RETRY_MS).unref();
      } else if (error === null && written < bytes.length) {
        this.#write(bytes.subarray(written), lineCount);
      } else {
        if (error !== null) this.dropped += lineCount;
        this.#writing = false;
        this.#startWrite();
      }
    });
  }
}

function isBusy(error: unknown): boolean {
  return codeOf(error) === "EAGAIN";
}
