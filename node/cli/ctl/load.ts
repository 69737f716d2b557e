/** The command load: writes keys that `quorate snapshot extract` has printed. */
import { QuorateError } from "../../../src/base/errors.ts";
import { decodeLines } from "../../../src/base/text.ts";
import { descriptorOf, isPipe, streamUserBytes } from "../../../src/base/user-file.ts";
import { ClientError } from "../../../src/client/client.ts";
import { printable } from "../../../src/reports/report.ts";
import { type KeyLine, parseKeyLine } from "../base/key-lines.ts";
import { type Context, command } from "./context.ts";
import { badArgs } from "./exit.ts";
import { isTooLarge } from "./too-large.ts";

/** How many puts run at the same time. */
const PARALLEL_PUTS = 32;
const PIPE_BYTES_MAX = 1024 ** 3;

interface NumberedLine extends KeyLine {
  readonly number: number;
}

interface Failure {
  readonly line: NumberedLine;
  readonly thrown: unknown;
}

/**
 * Reads standard input or a pipe into memory, because the command needs the content twice. Returns null for a regular file, which
 * can be read again. No temporary file is used, since values may be secrets.
 */
async function readIfPiped(
  ctl: Context,
  path: string,
  inputName: string,
): Promise<readonly Buffer[] | null> {
  const isStandardInput = descriptorOf(path) === 0;
  if (!isStandardInput && !isPipe(path)) return null;
  const pieces: Buffer[] = [];
  let bytes = 0;
  for await (const piece of isStandardInput ? ctl.input.pieces() : streamUserBytes(path)) {
    bytes += piece.length;
    if (bytes > PIPE_BYTES_MAX)
      throw badArgs(
        `${inputName} has more than 1 GiB, which is not kept in memory: name a file instead`,
      );
    pieces.push(Buffer.from(piece));
  }
  return pieces;
}

async function* keysOf(
  inputName: string,
  pieces: AsyncIterable<Buffer> | Iterable<Buffer>,
): AsyncGenerator<NumberedLine, void, undefined> {
  let number = 0;
  try {
    for await (const text of decodeLines(inputName, pieces)) {
      number++;
      if (text.trim() !== "") yield { ...parseKeyLine(text, inputName, number), number };
    }
  } catch (thrown) {
    // An error with a cause comes from reading the file. An invalid line gives an error without a cause.
    const isUnreadable = thrown instanceof QuorateError && thrown.cause !== undefined;
    throw isUnreadable ? badArgs(thrown.message) : thrown;
  }
}

/** Groups lines into batches of parallel puts. A batch never has a key twice, so that the key's last line wins. */
async function* batchesOf(
  lines: AsyncIterable<NumberedLine>,
): AsyncGenerator<readonly NumberedLine[], void, undefined> {
  let batch: NumberedLine[] = [];
  for await (const line of lines) {
    if (batch.length === PARALLEL_PUTS || batch.some(({ key }) => key.equals(line.key))) {
      yield batch;
      batch = [];
    }
    batch.push(line);
  }
  yield batch;
}

/** Describes how far a failed load got, and what to do. `failures` must be in the order of their lines. */
function failureText(
  inputName: string,
  written: number,
  total: number,
  failures: readonly Failure[],
): string {
  // A put that was too large is certain to have failed, even if the client reports its outcome as unknown.
  const maybeWritten = failures.filter(
    ({ thrown }) => thrown instanceof ClientError && thrown.outcomeUnknown && !isTooLarge(thrown),
  ).length;
  const progress = `${written} of ${total} keys were written${maybeWritten > 0 ? `, and ${maybeWritten} more may have been` : ""}.`;
  const [first] = failures;
  if (first === undefined) return `${progress} The command can be repeated.`;
  const line = `line ${first.line.number} of ${inputName}, with the key ${printable(first.line.key)}`;
  return isTooLarge(first.thrown)
    ? `${progress} The member's --max-request-bytes is too small for ${line}. Raise it or remove the line, and repeat the command.`
    : `${progress} The first error was at ${line}. The command can be repeated.`;
}

export const LOAD_COMMAND = command({
  words: "load",
  usage: "FILE",
  help: "writes keys from the output of 'snapshot extract' or 'archive extract'; if FILE is -, reads standard input",
  misuse: "load needs one argument, the file with the keys, or - for standard input",
  async run(ctl, [path]) {
    const inputName = descriptorOf(path) === 0 ? "standard input" : path;
    const pipedBytes = await readIfPiped(ctl, path, inputName);
    const keys = (): AsyncIterable<NumberedLine> =>
      keysOf(inputName, pipedBytes ?? streamUserBytes(path));
    // The whole input is parsed first, so that a mistake in it is found before anything is written.
    let total = 0;
    for await (const _ of keys()) total++;
    if (total === 0) throw new QuorateError("configuration", `${inputName} has no keys`);
    const client = await ctl.client();
    let written = 0;
    const failures: Failure[] = [];
    const put = async (line: NumberedLine): Promise<void> => {
      try {
        await client.kv.put(line.key, line.value);
        written++;
      } catch (thrown) {
        failures.push({ line, thrown });
      }
    };
    try {
      for await (const batch of batchesOf(keys())) {
        await Promise.all(batch.map(put));
        const [first] = failures.sort((a, b) => a.line.number - b.line.number);
        if (first !== undefined) throw first.thrown;
      }
      if (written !== total)
        throw new QuorateError("aborted", `${inputName} changed while it was read`);
    } catch (thrown) {
      ctl.warn(failureText(inputName, written, total, failures));
      throw thrown;
    }
    ctl.print(`${written} keys written\n`);
  },
});
