/**
 * The output of the commands that work on files, such as `quorate snapshot status`: results on standard output in one of three
 * formats, and progress on standard error.
 */
import { ByteProgress, PROGRESS_LEAD, type ProgressMonitor } from "../../../src/base/progress.ts";
import { columnsOf } from "../../../src/base/terminal-text.ts";
import * as flag from "../../../src/process/flag.ts";
import { CLEAR_LINE, type CommandIo } from "../base/command-io.ts";
import { drawTable } from "../base/table.ts";
import { sizeText } from "../base/size-text.ts";

const FORMATS = ["simple", "table", "json"] as const;
export type Format = (typeof FORMATS)[number];

/** The flags for the output format, under the names that etcd's tools use. */
export const FORMAT_FLAGS = {
  "write-out": flag.choice(FORMATS, "simple", "output format: simple, table or json", {
    short: "w",
    placeholder: "FORM",
  }),
  output: flag.choice(FORMATS, null, "same as --write-out", { short: "o", placeholder: "FORM" }),
};

export function formatOf(flags: flag.FlagValues<typeof FORMAT_FLAGS>): Format {
  return flags.output ?? flags["write-out"];
}

export interface Result {
  readonly header: readonly string[];
  readonly rows: readonly (readonly string[])[];
  /** Contains 64-bit ids as strings. */
  readonly json: object;
}

export function printResult(io: CommandIo, format: Format, { header, rows, json }: Result): void {
  switch (format) {
    case "json":
      io.stdout.write(`${JSON.stringify(json)}\n`);
      return;
    case "table":
      io.stdout.write(drawTable(header, rows, columnsOf(io.stdout)));
      return;
    default:
      for (const row of rows) io.stdout.write(`${row.join(", ")}\n`);
  }
}

/**
 * Shows the progress of a long operation on standard error: in one line of a terminal, or in a new line now and then. Declare
 * it with `using`, which clears the terminal's line at the end.
 */
export class Progress implements Disposable {
  readonly #io: CommandIo;
  readonly #label: string;
  readonly #progress: ByteProgress;
  #isLineShown = false;

  /** `total` in bytes. */
  constructor(io: CommandIo, label: string, total: number) {
    this.#io = io;
    this.#label = label;
    const everyMs = io.isTerminal ? SHOWN_EVERY_MS : undefined;
    this.#progress = new ByteProgress(total, performance.now(), everyMs);
  }

  /** Sets the total bytes, for an operation that learns its size after it has begun. */
  expect(total: number): void {
    this.#progress.totalBytes = total;
  }

  /** Adds processed bytes. Throws if the command was aborted. */
  add(bytes: number): void {
    const { signal, isTerminal, stderr } = this.#io;
    signal.throwIfAborted();
    const nowMs = performance.now();
    const isDue = this.#progress.add(bytes, nowMs) || (isTerminal && !this.#isLineShown);
    if (!isDue) return;
    const text = `${this.#label}: ${this.#progress.text(nowMs, sizeText)}`;
    if (!isTerminal) return void stderr.write(`${PROGRESS_LEAD}${text}\n`);
    this.#isLineShown = true;
    // The text is cut to the terminal's width. If it wrapped, only its last line could be cleared.
    stderr.write(CLEAR_LINE + text.slice(0, (columnsOf(stderr) ?? Number.POSITIVE_INFINITY) - 1));
  }

  [Symbol.dispose](): void {
    if (this.#isLineShown) this.#io.stderr.write(CLEAR_LINE);
    this.#isLineShown = false;
  }
}

const SHOWN_EVERY_MS = 200;

export function monitorOf(io: CommandIo): ProgressMonitor {
  return { signal: io.signal, begin: (label, totalBytes) => new Progress(io, label, totalBytes) };
}
