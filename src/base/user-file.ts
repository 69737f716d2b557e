/**
 * Reads the files that users bring. Each may also be a pipe, or standard input under the name `-`. Errors have the code
 * "configuration" and begin with `where`, such as `--cert-file=server.pem`.
 */
import { closeSync, createReadStream, fstatSync, openSync, readSync, statSync } from "node:fs";
import { readFile, stat } from "node:fs/promises";
import { QuorateError, codeOf } from "./errors.ts";

/** The largest files are revocation lists of large CAs. A device such as /dev/urandom has no end. */
const FILE_BYTES_MAX = 64 * 1024 * 1024;
const READ_BYTES = 64 * 1024;
const RETRY_MS = 10;

/**
 * What was read from each pipe, by its descriptor or path. A pipe gives its content only once, but certificates, keys and
 * passwords are reread.
 */
const pipeContents = new Map<number | string, Buffer>();
/** Reads of named pipes that are in progress. Callers share one read, since two readers would each get only a part. */
const pendingPipeReads = new Map<string, Promise<Buffer>>();

/** Shared by all synchronous reads, since a folder of configuration can have very many small files. */
let readBuffer: Buffer | undefined;

/** Certificates, keys and revocation lists: see `decodePemFile`. */
export function readUserPem(path: string, where: string = path): Buffer {
  return decodePemFile(readUserBytes(path, where));
}

/**
 * Returns a PEM file in a form that OpenSSL can read, and anything else, such as DER, unchanged. PEM is ASCII, so it needs no
 * decoder: all other bytes belong to comments or to the file's encoding, and are dropped. Two blocks share a line if `cat` joined
 * them and the first file has no newline at its end.
 */
export function decodePemFile(bytes: Uint8Array): Buffer {
  const ascii = Buffer.from(bytes)
    .toString("latin1")
    .replaceAll(/[^\t\n\r -~]/g, "");
  if (!ascii.includes("-----BEGIN ")) return Buffer.from(bytes);
  return Buffer.from(ascii.replaceAll(/\r+\n?|(?<=-----)(?=-----BEGIN )/g, "\n"));
}

/** Returns the file's bytes without decoding them. Blocks until a pipe ends. */
export function readUserBytes(path: string, where: string = path): Buffer {
  const descriptor = descriptorOf(path);
  const cached = pipeContents.get(descriptor ?? path);
  if (cached !== undefined) return cached;
  try {
    if (!isPipe(path)) return readPath(path === "-" ? "/dev/stdin" : path, where);
    // An open descriptor is read directly, because opening /dev/fd/N fails for a socket, and for the pipe of another user.
    const bytes = descriptor === null ? readPath(path, where) : readToEnd(descriptor, where);
    return cachePipeContent(descriptor ?? path, where, bytes);
  } catch (error) {
    throw toUnreadableError(where, error);
  }
}

/** Like `readUserBytes`, but asynchronous, so that a slow disk or a named pipe does not block the serving of requests. */
export async function rereadUserBytes(path: string, where: string = path): Promise<Buffer> {
  if (descriptorOf(path) !== null || pipeContents.has(path)) return readUserBytes(path, where);
  try {
    const stats = await stat(path);
    if (stats.isFIFO()) return await readNamedPipe(path, where);
    const isRegularWithinLimit = stats.isFile() && stats.size <= FILE_BYTES_MAX;
    return isRegularWithinLimit ? await readFile(path) : readUserBytes(path, where);
  } catch (error) {
    throw toUnreadableError(where, error);
  }
}

async function readNamedPipe(path: string, where: string): Promise<Buffer> {
  const read = async (): Promise<Buffer> => {
    const parts: Buffer[] = [];
    for await (const part of createReadStream(path, { end: FILE_BYTES_MAX }))
      parts.push(part as Buffer);
    const bytes = Buffer.concat(parts);
    if (bytes.length > FILE_BYTES_MAX) throw tooLarge(where);
    return cachePipeContent(path, where, bytes);
  };
  if (!pipeContents.has(path) && !pendingPipeReads.has(path))
    pendingPipeReads.set(
      path,
      read().finally(() => pendingPipeReads.delete(path)),
    );
  // If no read is pending, an earlier one has finished, and `readUserBytes` returns its content from the cache.
  return await (pendingPipeReads.get(path) ?? readUserBytes(path, where));
}

function cachePipeContent(pipe: number | string, where: string, bytes: Buffer): Buffer {
  if (bytes.length === 0)
    throw new QuorateError(
      "configuration",
      `${where} is a pipe with nothing in it: the command that writes it failed, or it was read before`,
    );
  pipeContents.set(pipe, bytes);
  return bytes;
}

/** Streams a file or pipe of any size. Nothing is cached, so a pipe can be read only once. Not for standard input. */
export async function* streamUserBytes(path: string): AsyncGenerator<Buffer, void, undefined> {
  try {
    yield* createReadStream(path) as AsyncIterable<Buffer>;
  } catch (error) {
    throw toUnreadableError(path, error);
  }
}

/** Whether the path names something that can be read only once, and only from its start. False if there is nothing. */
export function isPipe(path: string): boolean {
  const descriptor = descriptorOf(path);
  try {
    const stats = descriptor === null ? statSync(path) : fstatSync(descriptor);
    return stats.isFIFO() || stats.isSocket() || (descriptor !== null && stats.isCharacterDevice());
  } catch {
    // The attempt to open it reports the cause.
    return false;
  }
}

/** The open file that the path stands for, such as 63 for the `/dev/fd/63` of a process substitution; otherwise null. */
export function descriptorOf(path: string): number | null {
  if (path === "-" || path === "/dev/stdin") return 0;
  const digits = /^\/(?:dev|proc\/self)\/fd\/(\d+)$/.exec(path)?.[1];
  return digits === undefined ? null : Number(digits);
}

/** Converts an error of the file system, which becomes the cause. Returns other errors as they are. */
function toUnreadableError(where: string, error: unknown): unknown {
  const code = codeOf(error);
  if (error instanceof QuorateError || code === null) return error;
  return new QuorateError("configuration", `${where} cannot be read (${code})`, error);
}

function readPath(path: string, where: string): Buffer {
  const descriptor = openSync(path, "r");
  try {
    return readToEnd(descriptor, where);
  } finally {
    closeSync(descriptor);
  }
}

function readToEnd(descriptor: number, where: string): Buffer {
  const buffer = (readBuffer ??= Buffer.alloc(READ_BYTES));
  const parts: Buffer[] = [];
  for (let total = 0; total <= FILE_BYTES_MAX;) {
    const count = readSome(descriptor, buffer);
    if (count === 0) return Buffer.concat(parts);
    parts.push(Buffer.from(buffer.subarray(0, count)));
    total += count;
  }
  throw tooLarge(where);
}

function tooLarge(where: string): QuorateError {
  return new QuorateError("configuration", `${where} is too large: the limit is 64 MiB`);
}

/**
 * Reads the next bytes, and polls until there are some. Standard input is non-blocking once `process.stdin` was used, or if the
 * parent process left it that way.
 */
function readSome(descriptor: number, buffer: Buffer): number {
  for (;;) {
    try {
      return readSync(descriptor, buffer);
    } catch (error) {
      if (codeOf(error) !== "EAGAIN") throw error;
      // Sleeps synchronously: nothing notifies this array, so the wait always times out.
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_MS);
    }
  }
}
