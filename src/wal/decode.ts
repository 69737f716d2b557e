/** Decodes batches without trusting their bytes. See format.ts for the layout. */
import { crc32 } from "../base/checksum.ts";
import { QuorateError } from "../base/errors.ts";
import type { Entry, EntryKind, Index, MemberId, Term } from "../raft/types.ts";
import { makeEntry } from "../raft/types.ts";
import type { BatchSummary, BatchHeader, TermStart } from "./format.ts";
import {
  BLOCK,
  FLAG_OPENS,
  FLAG_RESET,
  getU64,
  HEADER_SIZE,
  MAGIC,
  TERM_FOLLOWS,
  roundUpToBlock,
  VERSION,
} from "./format.ts";

/** Where a batch is expected. Its header must agree. */
export interface BatchLocation {
  /** The log's salt. Null until it is known, and then any salt is accepted. */
  readonly salt: number | null;
  /** The number of the file, as in its name. A reused file still has batches with its earlier numbers, which are not data. */
  readonly generation: number;
  readonly offset: number;
  /** Bytes between `offset` and the file's end. */
  readonly room: number;
}

/** A header that agrees with its location. Its checksum is not verified yet. */
export interface ParsedHeader extends BatchHeader {
  readonly crc: number;
  readonly version: number;
  readonly count: number;
  /** Bytes of header and payload, without padding. */
  readonly size: number;
}

/** The header at the start of `bytes`, which must have at least HEADER_SIZE bytes; null if no batch begins at this location. */
export function parseHeader(bytes: Uint8Array, location: BatchLocation): ParsedHeader | null {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (view.getUint32(4, true) !== MAGIC) return null;
  if (view.getUint32(24, true) !== location.generation) return null;
  if (view.getUint32(28, true) !== location.offset / BLOCK) return null;
  const salt = getU64(view, 16);
  if (location.salt !== null && salt !== location.salt) return null;
  const size = HEADER_SIZE + view.getUint32(12, true);
  if (size > location.room) return null;
  return {
    crc: view.getUint32(0, true),
    version: view.getUint16(8, true),
    flags: view.getUint16(10, true),
    salt,
    generation: location.generation,
    sequence: getU64(view, 32),
    previousCrc: view.getUint32(40, true),
    count: view.getUint32(44, true),
    first: getU64(view, 48) as Index,
    previousTerm: getU64(view, 56) as Term,
    hardState: {
      term: getU64(view, 64) as Term,
      vote: view.getBigUint64(72, true) as MemberId,
      commit: getU64(view, 80) as Index,
    },
    size,
  };
}

/** Whether the batch's checksum is correct. `bytes` must start with the header and have at least `header.size` bytes. */
export function hasValidChecksum(bytes: Uint8Array, header: ParsedHeader): boolean {
  return crc32(bytes.subarray(4, header.size)) === header.crc;
}

/**
 * Estimates the size of a torn batch, one whose write a crash has interrupted, only for a log message. Returns 0 if probably no
 * batch was begun here. A batch counts as begun if most of its header fields agree with the location, since one of them may be
 * damaged.
 */
export function tornSize(bytes: Uint8Array, location: BatchLocation, sequence: number): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  let agreeingFields = 0;
  if (view.getUint32(4, true) === MAGIC) agreeingFields += 1;
  if (getU64(view, 16) === location.salt) agreeingFields += 1;
  if (view.getUint32(24, true) === location.generation) agreeingFields += 1;
  if (view.getUint32(28, true) * BLOCK === location.offset) agreeingFields += 1;
  if (getU64(view, 32) === sequence) agreeingFields += 1;
  // Of these five fields, a leftover batch of an older generation agrees in three: the magic, the salt, and the offset. A batch
  // of this generation with one damaged field agrees in four.
  if (agreeingFields < 4) return 0;
  return Math.min(roundUpToBlock(HEADER_SIZE + view.getUint32(12, true)), location.room);
}

/** The error for a batch with a valid checksum but an invalid layout, which means a bug or a forged checksum. */
function malformed(): QuorateError {
  return new QuorateError("logCorruption", "a log batch with a good checksum is malformed");
}

/**
 * Returns the metadata, which identifies the member and its cluster. Only the first batch of a segment has it, so the result is
 * null for other batches. `bytes` starts with the header.
 */
export function readMetadata(bytes: Uint8Array, header: ParsedHeader): Uint8Array | null {
  if ((header.flags & FLAG_OPENS) === 0) return null;
  const end = entriesStart(bytes, header);
  return bytes.subarray(HEADER_SIZE + 4, end);
}

function entriesStart(bytes: Uint8Array, header: ParsedHeader): number {
  if ((header.flags & FLAG_OPENS) === 0) return HEADER_SIZE;
  if (header.size < HEADER_SIZE + 4) throw malformed();
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const start = HEADER_SIZE + 4 + view.getUint32(HEADER_SIZE, true);
  if (start > header.size) throw malformed();
  return start;
}

/** Steps through the entries of a verified batch without creating an object for each. */
class EntryCursor {
  readonly #view: DataView;
  readonly #end: number;
  #next: number;
  term: Term;
  kind = 0;
  dataStart = 0;
  dataEnd = 0;

  constructor(bytes: Uint8Array, header: ParsedHeader) {
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    this.#end = header.size;
    this.#next = entriesStart(bytes, header);
    this.term = header.previousTerm;
  }

  /** Moves to the next entry. An entry is a tag (1 byte), an optional term (8 bytes), a length (4 bytes), and the data. */
  step(): void {
    let at = this.#next;
    if (at + 5 > this.#end) throw malformed();
    const tag = this.#view.getUint8(at);
    this.kind = tag & ~TERM_FOLLOWS;
    at += 1;
    if ((tag & TERM_FOLLOWS) !== 0) {
      if (at + 12 > this.#end) throw malformed();
      this.term = getU64(this.#view, at) as Term;
      at += 8;
    }
    this.dataStart = at + 4;
    this.dataEnd = this.dataStart + this.#view.getUint32(at, true);
    if (this.dataEnd > this.#end) throw malformed();
    this.#next = this.dataEnd;
  }

  assertAtEnd(): void {
    if (this.#next !== this.#end) throw malformed();
  }
}

/** Returns which indexes and terms a verified batch holds, without the entries' data. `LogMap` is built from these summaries. */
export function readSummary(bytes: Uint8Array, header: ParsedHeader): BatchSummary {
  const termStarts: TermStart[] = [];
  const cursor = new EntryCursor(bytes, header);
  let term = header.previousTerm;
  for (let i = 0; i < header.count; i++) {
    cursor.step();
    if (cursor.term === term) continue;
    if (cursor.term < term) throw malformed();
    term = cursor.term;
    termStarts.push({ first: (header.first + i) as Index, term });
  }
  cursor.assertAtEnd();
  return {
    first: header.first,
    previousTerm: header.previousTerm,
    count: header.count,
    termStarts,
    reset: (header.flags & FLAG_RESET) !== 0,
  };
}

/** The entries in [from, end) of a verified batch. Their data are views of `bytes`. */
export function readEntries(
  bytes: Uint8Array,
  header: ParsedHeader,
  from: Index,
  end: Index,
): readonly Entry[] {
  const entries: Entry[] = [];
  const cursor = new EntryCursor(bytes, header);
  const countBeforeEnd = Math.min(header.count, end - header.first);
  for (let i = 0; i < countBeforeEnd; i++) {
    cursor.step();
    const index = (header.first + i) as Index;
    if (index < from) continue;
    const data = bytes.subarray(cursor.dataStart, cursor.dataEnd);
    entries.push(makeEntry(cursor.term, index, toKind(cursor.kind), data));
  }
  return entries;
}

function toKind(value: number): EntryKind {
  if (value === 0 || value === 1) return value;
  throw malformed();
}

/** Throws "configuration" if another version of the format was used. */
export function assertVersion(name: string, header: ParsedHeader): void {
  if (header.version === VERSION) return;
  throw new QuorateError(
    "configuration",
    `log file ${name} has format ${header.version}, this build reads format ${VERSION}`,
  );
}
