/**
 * The output of the commands that work on files, such as `quorate snapshot status`: results on standard output in one of three
 * formats, and progress on standard error.
 */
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
 * Shows the progress of a long operation, if standard error is a terminal. Declare it with `using`, which clears the line at the
 * end.
 */
export class Progress implements Disposable {
  readonly #io: CommandIo;
  readonly #label: string;
  #totalBytes: number;
  #doneBytes = 0;
  #shownAtMs = -Infinity;
  #isLineShown = false;

  /** `total` in bytes. */
  constructor(io: CommandIo, label: string, total: number) {
    this.#io = io;
    this.#label = label;
    this.#totalBytes = total;
  }

  /** Sets the total bytes, for an operation that learns its size after it has begun. */
  expect(total: number): void {
    this.#totalBytes = total;
  }

  /** Adds processed bytes. Throws if the command was aborted. */
  add(bytes: number): void {
    this.#io.signal.throwIfAborted();
    this.#doneBytes += bytes;
    const now = performance.now();
    if (!this.#io.isTerminal || now - this.#shownAtMs < SHOWN_EVERY_MS) return;
    this.#shownAtMs = now;
    this.#isLineShown = true;
    const doneShare = this.#doneBytes / Math.max(1, this.#totalBytes);
    const percent = Math.min(100, Math.floor(doneShare * 100));
    const text = `${this.#label}: ${sizeText(this.#doneBytes)} of ${sizeText(this.#totalBytes)}, ${percent} %`;
    // The text is cut to the terminal's width. If it wrapped, only its last line could be cleared.
    const columns = columnsOf(this.#io.stderr) ?? Number.POSITIVE_INFINITY;
    this.#io.stderr.write(CLEAR_LINE + text.slice(0, columns - 1));
  }

  [Symbol.dispose](): void {
    if (this.#isLineShown) this.#io.stderr.write(CLEAR_LINE);
    this.#isLineShown = false;
  }
}

const SHOWN_EVERY_MS = 200;
