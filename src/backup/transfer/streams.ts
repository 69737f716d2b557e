/**
 * The stages through which a snapshot streams in a backup or restore. They count, hash, compress, decompress, and verify bytes in
 * bounded memory. A parameter `what` names the snapshot in error messages.
 */
import { type Hash, createHash } from "node:crypto";
import { createGzip } from "node:zlib";
import { DIGEST_BYTES, endsWithDigest } from "../../etcd-files/snapshot-digest.ts";
import { decompress, pipeThrough } from "../../process/decompress.ts";
import { TransferError } from "./result.ts";

type Bytes = AsyncIterable<Uint8Array>;

/**
 * This level gives two thirds of the best compression in a third of the time. Speed matters, because the member has to keep an
 * old view of its store until the backup ends.
 */
const GZIP_LEVEL = 3;
const CHUNK_BYTES = 256 * 1024;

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

/** Decompresses gzip and zstd, and passes uncompressed data through. Throws "SnapshotDamaged" if that fails. */
export function decompressed(source: Bytes, what: string): Bytes {
  return decompress(
    source,
    (problem, cause) => new TransferError("SnapshotDamaged", `${what} ${problem}`, cause),
  );
}

/** Reads a stream to its end and discards the data. */
export async function drain(source: Bytes): Promise<void> {
  const chunks = source[Symbol.asyncIterator]();
  while ((await chunks.next()).done !== true);
}
