/**
 * The stages through which a snapshot streams in a backup or restore. They count, hash, compress, decompress, and verify bytes in
 * bounded memory. A parameter `what` names the snapshot in error messages.
 */
import { type Hash, createHash } from "node:crypto";
import { Readable, pipeline } from "node:stream";
import { createGunzip, createGzip } from "node:zlib";
import { DIGEST_BYTES, endsWithDigest } from "../../etcd-files/snapshot-digest.ts";
import { TransferError } from "./result.ts";

type Bytes = AsyncIterable<Uint8Array>;

/**
 * This level gives two thirds of the best compression in a third of the time. Speed matters, because the member has to keep an
 * old view of its store until the backup ends.
 */
const GZIP_LEVEL = 3;
const CHUNK_BYTES = 256 * 1024;
const GZIP_MAGIC: readonly [number, number] = [0x1f, 0x8b];

/** Counts and hashes the bytes that pass through. */
export class Meter {
  readonly #hash: Hash = createHash("sha256");
  bytes = 0;

  async *through(source: Bytes): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const chunk of source) {
      this.#hash.update(chunk);
      this.bytes += chunk.length;
      yield chunk;
    }
  }

  /** Returns the hash in lowercase hexadecimal. May be called only once, after the last bytes. */
  sha256(): string {
    return this.#hash.digest("hex");
  }
}

/**
 * Passes an uncompressed snapshot through. Throws "SnapshotDamaged" at the end unless the last bytes are the SHA-256 of all
 * others, so the reader must not use the snapshot before the end.
 */
export async function* checkedSnapshot(
  source: Bytes,
  what: string,
): AsyncGenerator<Uint8Array, void, undefined> {
  const hash = createHash("sha256");
  let bytes = 0;
  // The last `DIGEST_BYTES` bytes so far. They may be the checksum itself, so they are hashed only when more bytes follow.
  let tail: Uint8Array = new Uint8Array();
  for await (const chunk of source) {
    bytes += chunk.length;
    // A long chunk has the whole new tail, so the old tail can be hashed. A short chunk is joined to the old tail instead.
    const replacesTail = chunk.length >= DIGEST_BYTES;
    const unhashed = replacesTail ? chunk : Buffer.concat([tail, chunk]);
    if (replacesTail) hash.update(tail);
    const tailOffset = Math.max(0, unhashed.length - DIGEST_BYTES);
    hash.update(unhashed.subarray(0, tailOffset));
    tail = Buffer.from(unhashed.subarray(tailOffset));
    yield chunk;
  }
  if (!endsWithDigest(bytes) || !hash.digest().equals(tail))
    throw new TransferError(
      "SnapshotDamaged",
      `${what} is damaged or truncated: its checksum does not match`,
    );
}

export function compressed(source: Bytes): Bytes {
  const gzip = createGzip({ level: GZIP_LEVEL, chunkSize: CHUNK_BYTES });
  return pipeThrough(source, gzip);
}

/** Decompresses gzip, recognized by its first bytes; passes other data through. Throws "SnapshotDamaged" for incomplete gzip. */
export async function* decompressed(
  source: Bytes,
  what: string,
): AsyncGenerator<Uint8Array, void, undefined> {
  const chunks = source[Symbol.asyncIterator]();
  const first = await readAtLeast(chunks, GZIP_MAGIC.length);
  const all = prepend(first, chunks);
  const isGzip = first[0] === GZIP_MAGIC[0] && first[1] === GZIP_MAGIC[1];
  if (!isGzip) return yield* all;
  const gunzip = createGunzip({ chunkSize: CHUNK_BYTES });
  try {
    yield* pipeThrough(all, gunzip);
  } catch (thrown) {
    const code = thrown instanceof Error && "code" in thrown ? String(thrown.code) : "";
    const isGzipError = code.startsWith("Z_") || code === "ERR_TRAILING_JUNK_AFTER_STREAM_END";
    if (!isGzipError) throw thrown;
    const reason = thrown instanceof Error ? thrown.message : code;
    throw new TransferError("SnapshotDamaged", `${what} is not valid gzip: ${reason}`, thrown);
  }
}

async function readAtLeast(chunks: AsyncIterator<Uint8Array>, bytes: number): Promise<Buffer> {
  let first: Buffer = Buffer.alloc(0);
  while (first.length < bytes) {
    const next = await chunks.next();
    if (next.done === true) break;
    first = Buffer.concat([first, next.value]);
  }
  return first;
}

async function* prepend(
  first: Uint8Array,
  rest: AsyncIterator<Uint8Array>,
): AsyncGenerator<Uint8Array, void, undefined> {
  try {
    if (first.length > 0) yield first;
    for (let next = await rest.next(); next.done !== true; next = await rest.next())
      yield next.value;
  } finally {
    await rest.return?.();
  }
}

/**
 * Returns the output of `transform`. Errors reach the reader of that output, so the pipeline's callback ignores them. Errors of
 * the source are passed on unchanged.
 */
function pipeThrough(source: Bytes, transform: NodeJS.ReadWriteStream): Bytes {
  const stream = pipeline(Readable.from(source, { objectMode: false }), transform, () => {});
  return stream as unknown as Bytes;
}

/** Reads a stream to its end and discards the data. */
export async function drain(source: Bytes): Promise<void> {
  const chunks = source[Symbol.asyncIterator]();
  while ((await chunks.next()).done !== true);
}
