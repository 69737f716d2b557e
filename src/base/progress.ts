/** Tells how far a long copy has come, how fast it goes, and how long it will take. */
import { size } from "./columns.ts";
import { span } from "./time-text.ts";

/** Begins each line of progress that a command writes to a file or a pipe. */
export const PROGRESS_LEAD = "progress: ";
const LOGGED_EVERY_MS = 10_000;

/** Lets the caller of a long operation show its progress, and abort it. */
export interface ProgressMonitor {
  readonly signal: AbortSignal;
  /** Begins a step, such as "writing". The step ends when it is disposed of, and its `add` throws once `signal` is aborted. */
  begin(label: string, totalBytes: number): Disposable & { add(bytes: number): void };
}

export class ByteProgress {
  /** 0 if it is unknown. */
  totalBytes: number;
  doneBytes = 0;
  readonly #beganMs: number;
  #dueAtMs: number;
  readonly #everyMs: number;

  constructor(totalBytes: number, nowMs: number, everyMs: number = LOGGED_EVERY_MS) {
    this.totalBytes = totalBytes;
    this.#beganMs = nowMs;
    this.#everyMs = everyMs;
    this.#dueAtMs = nowMs + everyMs;
  }

  /** Adds processed bytes. Returns whether it is time for another report. */
  add(bytes: number, nowMs: number): boolean {
    this.doneBytes += bytes;
    if (nowMs < this.#dueAtMs) return false;
    this.#dueAtMs = nowMs + this.#everyMs;
    return true;
  }

  /** Returns a text such as `1.0 GiB of 4.0 GiB, 25 %, 100.0 MiB/s, 31 s left`. */
  text(nowMs: number, sizeText: (bytes: number) => string = size): string {
    const { doneBytes, totalBytes } = this;
    const bytesPerMs = doneBytes / Math.max(1, nowMs - this.#beganMs);
    const rate = `${sizeText(Math.round(1000 * bytesPerMs))}/s`;
    // The total may be an estimate that has turned out too low.
    if (doneBytes === 0 || totalBytes < doneBytes) return `${sizeText(doneBytes)}, ${rate}`;
    const percent = Math.floor((100 * doneBytes) / totalBytes);
    const left = span(1000 * Math.max(1, Math.round((totalBytes - doneBytes) / bytesPerMs / 1000)));
    return `${sizeText(doneBytes)} of ${sizeText(totalBytes)}, ${percent} %, ${rate}, ${left} left`;
  }
}
