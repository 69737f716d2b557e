/** Decompresses a stream, such as a snapshot, whose first bytes name its compression. */
import { Readable, pipeline } from "node:stream";
import { createGunzip, createZstdDecompress } from "node:zlib";
import { codeOf } from "../base/errors.ts";

type Bytes = AsyncIterable<Uint8Array>;

/** So many bytes tell the compression. */
export const MAGIC_BYTES = 6;
const CHUNK_BYTES = 256 * 1024;

/** The first bytes of each format, in hexadecimal. A file of zstd may begin with a skippable frame, as those of pzstd do. */
const MAGICS: Readonly<Record<string, RegExp>> = {
  gzip: /^1f8b/,
  zstd: /^(?:28b52ffd|5.2a4d18)/,
  xz: /^fd377a585a00/,
  bzip2: /^425a68/,
  lz4: /^(?:04224d18|02214c18)/,
  lzip: /^4c5a4950/,
  lzop: /^894c5a4f/,
  snappy: /^ff060000734e/,
  compress: /^1f9d/,
  zip: /^504b0304/,
  "7-Zip": /^377abcaf271c/,
};

const DECOMPRESSORS: Readonly<Record<string, typeof createGunzip | typeof createZstdDecompress>> = {
  gzip: createGunzip,
  zstd: createZstdDecompress,
};

/** Returns the name of the compression of a stream that begins with `first`, or null if it has none. */
export function compressionOf(first: Buffer): string | null {
  const hex = first.toString("hex", 0, MAGIC_BYTES);
  return Object.keys(MAGICS).find((name) => MAGICS[name]?.test(hex)) ?? null;
}

/**
 * Decompresses gzip and zstd, and passes uncompressed data through. For another compression, and for damaged or incomplete data,
 * throws the result of `fail`, whose `problem` continues a sentence about the stream.
 */
export async function* decompress(
  source: Bytes,
  fail: (problem: string, cause?: unknown) => Error,
): AsyncGenerator<Uint8Array, void, undefined> {
  const chunks = source[Symbol.asyncIterator]();
  const first = await readAtLeast(chunks, MAGIC_BYTES);
  const all = prepend(first, chunks);
  const name = compressionOf(first);
  if (name === null) return yield* all;
  const create = DECOMPRESSORS[name];
  if (create === undefined) {
    await chunks.return?.();
    throw fail(
      `is compressed with ${name}, but only gzip and zstd can be read: decompress it first`,
    );
  }
  try {
    yield* pipeThrough(all, create({ chunkSize: CHUNK_BYTES }));
  } catch (thrown) {
    if (codeOf(thrown) === "ZSTD_error_frameParameter_windowTooLarge")
      throw fail(
        "needs too much memory to be read: decompress it first, with zstd -d --long=31",
        thrown,
      );
    if (!/^(?:Z_|ZSTD_|ERR_TRAILING_JUNK)/.test(codeOf(thrown) ?? "")) throw thrown;
    throw fail(`is not valid ${name}: ${(thrown as Error).message}`, thrown);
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
export function pipeThrough(source: Bytes, transform: NodeJS.ReadWriteStream): Bytes {
  const stream = pipeline(Readable.from(source, { objectMode: false }), transform, () => {});
  return stream as unknown as Bytes;
}
