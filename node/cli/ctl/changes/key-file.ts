/** Reads a file of any size with a key in each line. */
import { crc32 } from "node:zlib";
import { type Key, toKey } from "../../../../src/base/bytes.ts";
import { QuorateError } from "../../../../src/base/errors.ts";
import { decodeLines } from "../../../../src/base/text.ts";
import { descriptorOf, isPipe, streamUserBytes } from "../../../../src/base/user-file.ts";
import { type KeyLine, parseKeyLine } from "../../base/key-lines.ts";
import { badArgs } from "../exit.ts";
import type { Input } from "../input.ts";

const PIPE_BYTES_MAX = 1024 ** 3;

type Lines = () => AsyncIterable<KeyLine>;

/**
 * Parses the whole input, so that a mistake in it is found before anything is written. The result then reads it again, and yields
 * each key once, with its last line.
 */
export async function openKeyFile(input: Input, path: string): Promise<AsyncIterable<KeyLine>> {
  const inputName = inputNameOf(path);
  const pipedBytes = await readIfPiped(input, path, inputName);
  const lines: Lines = () => keysOf(inputName, pipedBytes ?? streamUserBytes(path));
  // The keys may not fit into memory, but their checksums do.
  const checksums: number[] = [];
  for await (const { key } of lines()) checksums.push(crc32(key));
  if (checksums.length === 0) throw new QuorateError("configuration", `${inputName} has no keys`);
  return lastLines(inputName, lines, checksums, await findLastPositions(lines, checksums));
}

/** Returns the position of the last line of each key that may occur more than once. */
async function findLastPositions(
  lines: Lines,
  checksums: readonly number[],
): Promise<ReadonlyMap<Key, number>> {
  const sorted = Uint32Array.from(checksums).sort();
  const repeated = new Set(sorted.filter((checksum, at) => checksum === sorted[at - 1]));
  const positions = new Map<Key, number>();
  if (repeated.size === 0) return positions;
  let position = 0;
  for await (const { key } of lines()) {
    if (repeated.has(crc32(key))) positions.set(toKey(key), position);
    position++;
  }
  return positions;
}

async function* lastLines(
  inputName: string,
  lines: Lines,
  checksums: readonly number[],
  lastPositions: ReadonlyMap<Key, number>,
): AsyncGenerator<KeyLine, void, undefined> {
  const changed = new QuorateError("aborted", `${inputName} changed while it was read`);
  let position = 0;
  for await (const line of lines()) {
    if (crc32(line.key) !== checksums[position]) throw changed;
    if ((lastPositions.get(toKey(line.key)) ?? position) === position) yield line;
    position++;
  }
  if (position !== checksums.length) throw changed;
}

/**
 * Reads standard input or a pipe into memory, because the command needs the content twice. Returns null for a regular file, which
 * can be read again. No temporary file is used, since values may be secrets.
 */
async function readIfPiped(
  input: Input,
  path: string,
  inputName: string,
): Promise<readonly Buffer[] | null> {
  if (descriptorOf(path) !== 0 && !isPipe(path)) return null;
  return await readWhole(input, path, (bytes) => {
    if (bytes > PIPE_BYTES_MAX)
      throw badArgs(
        `${inputName} has more than 1 GiB, which is not kept in memory: name a file instead`,
      );
  });
}

/** Reads a file, a pipe, or standard input. `checkSize` gets the number of bytes so far, and throws if they are too many. */
export async function readWhole(
  input: Input,
  path: string,
  checkSize: (bytes: number) => void,
): Promise<Buffer[]> {
  const pieces: Buffer[] = [];
  let bytes = 0;
  for await (const piece of descriptorOf(path) === 0 ? input.pieces() : streamUserBytes(path)) {
    checkSize((bytes += piece.length));
    pieces.push(Buffer.from(piece));
  }
  return pieces;
}

export function inputNameOf(path: string): string {
  return descriptorOf(path) === 0 ? "standard input" : path;
}

async function* keysOf(
  inputName: string,
  pieces: AsyncIterable<Buffer> | Iterable<Buffer>,
): AsyncGenerator<KeyLine, void, undefined> {
  let number = 0;
  try {
    for await (const text of decodeLines(inputName, pieces)) {
      number++;
      if (text.trim() !== "") yield parseKeyLine(text, inputName, number);
    }
  } catch (thrown) {
    // An error with a cause comes from reading the file. An invalid line gives an error without a cause.
    const isUnreadable = thrown instanceof QuorateError && thrown.cause !== undefined;
    throw isUnreadable ? badArgs(thrown.message) : thrown;
  }
}
