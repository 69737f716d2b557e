/** The command load: writes keys that `quorate snapshot extract` has printed. */
import { QuorateError } from "../../../src/base/errors.ts";
import { decodeLines } from "../../../src/base/text.ts";
import { descriptorOf, isPipe, streamUserBytes } from "../../../src/base/user-file.ts";
import type { Client } from "../../../src/client/client.ts";
import { type KeyLine, parseKeyLine } from "../base/key-lines.ts";
import { type Context, command } from "./context.ts";
import { badArgs } from "./exit.ts";

/** Puts at the same time. */
const PARALLEL = 32;
const PIPE_BYTES_MAX = 1024 ** 3;

async function put(client: Client, { key, value }: KeyLine): Promise<void> {
  await client.kv.put(key, value);
}

/** The content of what can be read only once; null for a file. It stays in memory, since values may be secrets. */
async function keepPiped(
  ctl: Context,
  path: string,
  where: string,
): Promise<readonly Buffer[] | null> {
  const isInput = descriptorOf(path) === 0;
  if (!isInput && !isPipe(path)) return null;
  const pieces: Buffer[] = [];
  let bytes = 0;
  for await (const piece of isInput ? ctl.input.pieces() : streamUserBytes(path)) {
    bytes += piece.length;
    if (bytes > PIPE_BYTES_MAX)
      throw badArgs(
        `${where} has more than 1 GiB, which is not kept in memory: name a file instead`,
      );
    pieces.push(Buffer.from(piece));
  }
  return pieces;
}

async function* keysOf(
  where: string,
  pieces: AsyncIterable<Buffer> | Iterable<Buffer>,
): AsyncGenerator<KeyLine, void, undefined> {
  let number = 0;
  try {
    for await (const text of decodeLines(where, pieces)) {
      number++;
      if (text.trim() !== "") yield parseKeyLine(text, where, number);
    }
  } catch (thrown) {
    const isUnreadable = thrown instanceof QuorateError && thrown.cause !== undefined;
    throw isUnreadable ? badArgs(thrown.message) : thrown;
  }
}

export const LOAD_COMMAND = command({
  words: "load",
  usage: "FILE",
  help: "writes the keys that 'quorate snapshot extract' has printed; - is standard input",
  misuse: "load needs one argument, the file with the keys, or - for standard input",
  async run(ctl, [path]) {
    const where = descriptorOf(path) === 0 ? "standard input" : path;
    const kept = await keepPiped(ctl, path, where);
    const keys = (): AsyncIterable<KeyLine> => keysOf(where, kept ?? streamUserBytes(path));
    // A mistake in the file is found before anything is written.
    let total = 0;
    for await (const _ of keys()) total++;
    if (total === 0) throw new QuorateError("configuration", `${where} has no keys`);
    const client = await ctl.client();
    let written = 0;
    let batch: KeyLine[] = [];
    const write = async (): Promise<void> => {
      await Promise.all(batch.map((line) => put(client, line)));
      written += batch.length;
      batch = [];
    };
    try {
      for await (const line of keys()) {
        if (batch.push(line) === PARALLEL) await write();
      }
      await write();
      if (written !== total)
        throw new QuorateError("aborted", `${where} changed while it was read`);
    } catch (thrown) {
      ctl.warn(`${written} of ${total} keys were written. The command can be repeated.`);
      throw thrown;
    }
    ctl.print(`${written} keys written\n`);
  },
});
