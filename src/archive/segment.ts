/**
 * Encodes and decodes segments. A segment is a file with consecutive entries of the committed log, which an archiver writes. It
 * also has marks. Error messages call a segment a "part" of a log, and a mark a "timestamp". The format may change only by adding
 * a version. All integers are big-endian.
 *
 *     0 u32 magic       "QLOG"
 *     4 u32 version     1
 *     8 u64 cluster id
 *    16 u64 count       of entries; may be 0, and then the segment has only marks
 *    24 48 bytes        the entry before the first: u64 index | u64 term | hash
 *    72 48 bytes        the last entry, in the same form
 *   120 u64 revision    of the store at the last mark \
 *   128 u64 time        of the first mark              > 0 without marks; times are milliseconds since 1970
 *   136 u64 time        of the last mark              /
 *   144 u64 length      of the content before its compression
 *   152     content, with zstd: entries | marks
 *   ...  32 bytes       SHA-256 of everything before
 *
 *   mark:  u64 index | u64 revision | u64 time     at this time, this entry was the last one of the cluster
 *   entry: u64 term | u32 length | data
 *
 * The format has no field for `Mark.isUntimed`. Instead, such a mark is written three times in a row, which older readers treat
 * as one ordinary mark.
 *
 * Several archivers may write the same log, and each may end its segments at different entries. The hash of an entry is the
 * SHA-256 of its index, its term, and its data, so it does not depend on the segment. A reader can therefore check that any two
 * segments belong to the same log where they meet. Term and hash are zero if the archiver did not know the entry.
 */
import { createHash, hash } from "node:crypto";
import { constants, zstdCompressSync, zstdDecompressSync } from "node:zlib";
import type { LogRecord } from "../api/gen/log.ts";
import { assert } from "../base/assert.ts";
import { QuorateError } from "../base/errors.ts";
import { EncodedEntries, ENTRY_HEAD_BYTES, MARK_BYTES } from "./encoded-entries.ts";
import { SEALED_MAGIC } from "./sealing.ts";

/** An entry of the log, known by its hash. */
export interface LogPosition {
  readonly index: number;
  /** 0 if unknown. */
  readonly term: number;
  /** Zeros if unknown. */
  readonly hash: Buffer;
}

/**
 * A mark records that at the time `unixMs`, the entry `index` was the last one of the cluster. Entries have no timestamps, so a
 * restore to a point in time relies on marks. Members send them as `LogMark`.
 */
export interface Mark {
  readonly index: number;
  /** The revision of the store after that entry. */
  readonly revision: number;
  readonly unixMs: number;
  /** Set if it is unknown when the entries up to this one were written. `unixMs` then only keeps the marks in order. */
  readonly isUntimed?: true;
}

/** What a segment says about itself. Each index in it is a safe integer. */
export interface SegmentHead {
  readonly clusterId: bigint;
  readonly count: number;
  /** The entry before the first. */
  readonly previous: LogPosition;
  readonly last: LogPosition;
  /** The revision of the store at the last mark; 0 without marks. */
  readonly revision: number;
  /** The times of the first and the last mark; 0 without marks. */
  readonly firstMs: number;
  readonly lastMs: number;
  /** The size of the entries and marks before compression. */
  readonly contentBytes: number;
}

export interface Segment {
  readonly head: SegmentHead;
  /** Views of one buffer. */
  readonly entries: readonly LogRecord[];
  /** In the order of their entries and times. */
  readonly marks: readonly Mark[];
}

export const SEGMENT_HEAD_BYTES = 152;
export const HASH_BYTES = 32;
export const UNKNOWN_HASH: Buffer = Buffer.alloc(HASH_BYTES);

const MAGIC = 0x514c4f47;
const VERSION = 1;
/**
 * How many times a mark without a time is written. Two copies would be ambiguous, because earlier releases may write the same
 * mark twice in a tail.
 */
const UNTIMED_COPIES = 3;
const POSITION_BYTES = 16 + HASH_BYTES;
/** An upper bound of a segment's content: an entry holds only one request, and the archiver closes a segment much earlier. */
const CONTENT_BYTES_MAX = 1024 * 1024 * 1024;
/** The highest possible compression ratio: a block of zstd takes at least four bytes, and holds at most 128 KiB. */
const ZSTD_FACTOR_MAX = 32 * 1024;
/** The cheapest level of zstd. gzip would take ten times as long, which is more than all other work of the archiver. */
const ZSTD_OPTIONS = { params: { [constants.ZSTD_c_compressionLevel]: 1 }, chunkSize: 256 * 1024 };

/** Encodes a segment with the entries after `previous`, and their marks. */
export function encodeSegment(
  clusterId: bigint,
  previous: LogPosition,
  entries: readonly LogRecord[],
  marks: readonly Mark[],
): Buffer {
  return finishSegment(clusterId, previous, EncodedEntries.of(entries), marks);
}

/** Like `encodeSegment`, for entries that are already encoded. */
export function finishSegment(
  clusterId: bigint,
  previous: LogPosition,
  entries: EncodedEntries,
  marks: readonly Mark[],
): Buffer {
  const content = entries.contentWith(
    marks.flatMap((mark) =>
      Array.from({ length: mark.isUntimed === true ? UNTIMED_COPIES : 1 }, () => mark),
    ),
  );
  assert(content.length <= CONTENT_BYTES_MAX, "a segment is closed before it is too large");
  const compressed = zstdCompressSync(content, ZSTD_OPTIONS);
  const bytes = Buffer.alloc(SEGMENT_HEAD_BYTES + compressed.length + HASH_BYTES);
  bytes.writeUInt32BE(MAGIC, 0);
  bytes.writeUInt32BE(VERSION, 4);
  bytes.writeBigUInt64BE(clusterId, 8);
  writeU64(bytes, entries.count, 16);
  writePosition(bytes, previous, 24);
  writePosition(bytes, positionAfter(previous, entries.count, entries.last), 72);
  writeU64(bytes, marks.at(-1)?.revision ?? 0, 120);
  writeU64(bytes, marks[0]?.unixMs ?? 0, 128);
  writeU64(bytes, marks.at(-1)?.unixMs ?? 0, 136);
  writeU64(bytes, content.length, 144);
  bytes.set(compressed, SEGMENT_HEAD_BYTES);
  const end = bytes.length - HASH_BYTES;
  bytes.set(hash("sha256", bytes.subarray(0, end), "buffer"), end);
  return bytes;
}

/**
 * Decodes the head from the first `SEGMENT_HEAD_BYTES` of a segment. Throws "corruption" if the bytes are not a segment, and
 * "configuration" if it is encrypted or a newer release wrote it. Only `decodeSegment` checks the head against the checksum.
 */
export function decodeSegmentHead(bytes: Buffer): SegmentHead {
  if (bytes.subarray(0, SEALED_MAGIC.length).equals(SEALED_MAGIC))
    throw new QuorateError("configuration", "it is encrypted: 'quorate archive fetch' decrypts it");
  if (bytes.length < SEGMENT_HEAD_BYTES || bytes.readUInt32BE(0) !== MAGIC)
    throw damaged("this is not an archived part of a log");
  const version = bytes.readUInt32BE(4);
  if (version !== VERSION)
    throw new QuorateError(
      "configuration",
      `this part of a log has format version ${version}, but this release reads version ${VERSION}: use the release that wrote it`,
    );
  const head: SegmentHead = {
    clusterId: bytes.readBigUInt64BE(8),
    count: readU64(bytes, 16),
    previous: readPosition(bytes, 24),
    last: readPosition(bytes, 72),
    revision: readU64(bytes, 120),
    firstMs: readU64(bytes, 128),
    lastMs: readU64(bytes, 136),
    contentBytes: readU64(bytes, 144),
  };
  if (head.last.index !== head.previous.index + head.count)
    throw damaged("its entry counts are inconsistent");
  return head;
}

/** Decodes a whole segment, and checks every byte. Throws like `decodeSegmentHead`. */
export function decodeSegment(bytes: Buffer): Segment {
  const head = decodeSegmentHead(bytes);
  const end = bytes.length - HASH_BYTES;
  if (end < SEGMENT_HEAD_BYTES) throw damaged("it was cut off");
  if (!hash("sha256", bytes.subarray(0, end), "buffer").equals(bytes.subarray(end)))
    throw damaged("it does not match the checksum at its end: it was changed or cut off");
  const compressed = bytes.subarray(SEGMENT_HEAD_BYTES, end);
  const { contentBytes } = head;
  if (contentBytes > Math.min(CONTENT_BYTES_MAX, compressed.length * ZSTD_FACTOR_MAX))
    throw damaged(`it claims to hold ${contentBytes} bytes`);
  return decodeContent(head, decompress(compressed, contentBytes));
}

/**
 * Decodes the uncompressed content, or throws "corruption". Exported for tests, which cannot get damaged content past the
 * checksum in `decodeSegment`.
 */
export function decodeContent(head: SegmentHead, content: Buffer): Segment {
  const { previous, count, last } = head;
  if (count > content.length / ENTRY_HEAD_BYTES) throw damaged("it is too short for its entries");
  const entries: LogRecord[] = [];
  let at = 0;
  for (let decoded = 0; decoded < count; decoded++) {
    const from = at + ENTRY_HEAD_BYTES;
    if (from > content.length) throw damaged("it ends within an entry");
    const length = content.readUInt32BE(at + 8);
    if (length > content.length - from) throw damaged("it ends within an entry");
    entries.push({ term: readU64(content, at), data: content.subarray(from, from + length) });
    at = from + length;
  }
  if ((content.length - at) % MARK_BYTES !== 0) throw damaged("it ends within a timestamp");
  const marks = readMarks(content.subarray(at));
  checkOrder(head, entries, marks);
  const reached = positionAfter(previous, count, entries.at(-1));
  if (reached.term !== last.term || !reached.hash.equals(last.hash))
    throw damaged("its last entry is not the one that it declares");
  return { head, entries, marks };
}

/** Returns the position of `last`, the last of `count` entries after `previous`. Without entries, returns `previous`. */
export function positionAfter(
  previous: LogPosition,
  count: number,
  last: LogRecord | null | undefined,
): LogPosition {
  return last == null ? previous : positionOf(previous.index + count, last);
}

export function positionOf(index: number, { term, data }: LogRecord): LogPosition {
  const head = Buffer.allocUnsafe(16);
  writeU64(head, index, 0);
  writeU64(head, term, 8);
  return { index, term, hash: createHash("sha256").update(head).update(data).digest() };
}

/** Returns the error for bytes that differ from what was written. The caller adds the name of the file. */
export function damaged(reason: string): QuorateError {
  return new QuorateError("corruption", reason);
}

function decompress(compressed: Buffer, length: number): Buffer {
  let content: Buffer;
  try {
    // One byte more than expected, so that a longer content is an error too. The limit must not be 0.
    content = zstdDecompressSync(compressed, { maxOutputLength: length + 1 });
  } catch (error) {
    throw new QuorateError("corruption", "it cannot be decompressed", error);
  }
  if (content.length !== length) throw damaged(`it holds ${content.length} bytes, not ${length}`);
  return content;
}

function checkOrder(
  { previous, last }: SegmentHead,
  entries: readonly LogRecord[],
  marks: readonly Mark[],
): void {
  let term = previous.term;
  for (const entry of entries) {
    if (entry.term < term) throw damaged("its terms decrease");
    term = entry.term;
  }
  let previousMark: Mark = { index: previous.index, revision: 0, unixMs: 0 };
  for (const mark of marks) {
    const goesBackward =
      mark.index < previousMark.index ||
      mark.revision < previousMark.revision ||
      mark.unixMs < previousMark.unixMs;
    if (goesBackward || mark.index > last.index) throw damaged("its times are out of order");
    previousMark = mark;
  }
}

/** Decodes the marks. Identical marks in a row become one, which is untimed if there are at least `UNTIMED_COPIES` of them. */
function readMarks(bytes: Buffer): Mark[] {
  const marks: Mark[] = [];
  for (let at = 0; at < bytes.length;) {
    const first = bytes.subarray(at, at + MARK_BYTES);
    let copies = 0;
    for (; first.equals(bytes.subarray(at, at + MARK_BYTES)); at += MARK_BYTES) copies++;
    const mark = readMark(first);
    marks.push(copies < UNTIMED_COPIES ? mark : { ...mark, isUntimed: true });
  }
  return marks;
}

function readMark(bytes: Buffer): Mark {
  return { index: readU64(bytes, 0), revision: readU64(bytes, 8), unixMs: readU64(bytes, 16) };
}

function writePosition(
  bytes: Buffer,
  { index, term, hash: digest }: LogPosition,
  at: number,
): void {
  writeU64(bytes, index, at);
  writeU64(bytes, term, at + 8);
  bytes.set(digest, at + 16);
}

function readPosition(bytes: Buffer, at: number): LogPosition {
  return {
    index: readU64(bytes, at),
    term: readU64(bytes, at + 8),
    hash: Buffer.from(bytes.subarray(at + 16, at + POSITION_BYTES)),
  };
}

/** Returns the offset after the number. */
function writeU64(bytes: Buffer, value: number, at: number): number {
  return bytes.writeBigUInt64BE(BigInt(value), at);
}

function readU64(bytes: Buffer, at: number): number {
  const value = Number(bytes.readBigUInt64BE(at));
  if (!Number.isSafeInteger(value)) throw damaged("it has an impossible number");
  return value;
}
