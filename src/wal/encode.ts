/** Encodes batches. Data is copied once, and has one checksum. See format.ts for the layout. */
import { assert } from "../base/assert.ts";
import { crc32 } from "../base/checksum.ts";
import type { Entry, Index, Term } from "../raft/types.ts";
import type { BatchSummary, BatchHeader, TermStart } from "./format.ts";
import {
  BLOCK,
  FLAG_OPENS,
  FLAG_RESET,
  HEADER_SIZE,
  MAGIC,
  putU64,
  TERM_FOLLOWS,
  roundUpToBlock,
  VERSION,
} from "./format.ts";

/**
 * Data of at least this size is copied with `fill`, which is then faster than `set`. The buffer is shared between threads, and
 * `set` copies into such memory byte by byte.
 */
const FILL_BYTES_MIN = 256;

/**
 * Builds a batch in a given buffer: call `begin`, `metadata` if the batch opens a segment, `append` as often as needed, then
 * `finish`. The buffer must have room for everything, rounded up to whole blocks.
 */
export class BatchEncoder {
  #bytes: Buffer = Buffer.alloc(0);
  #view: DataView = new DataView(new ArrayBuffer(0));
  /** The offset after the last byte that was written. The header is left free until `finish`. */
  #end = HEADER_SIZE;
  #count = 0;
  #first = 0 as Index;
  /** The term of the previous entry. An entry stores its own term only if it differs. */
  #lastTerm = 0 as Term;
  /** Each change of term within the batch. */
  #termStarts: TermStart[] = [];

  get capacity(): number {
    return this.#bytes.length;
  }

  /** Sets the buffer for the next batches. */
  use(bytes: Uint8Array): void {
    this.#bytes = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  }

  begin(first: Index, previousTerm: Term): void {
    this.#end = HEADER_SIZE;
    this.#count = 0;
    this.#first = first;
    this.#lastTerm = previousTerm;
    this.#termStarts = [];
  }

  metadata(metadata: Uint8Array): void {
    assert(this.#end === HEADER_SIZE, "metadata comes first");
    this.#view.setUint32(this.#end, metadata.length, true);
    this.#bytes.set(metadata, this.#end + 4);
    this.#end += 4 + metadata.length;
  }

  /** Invariant: indexes are contiguous from `first`. */
  append(entries: readonly Entry[]): void {
    const bytes = this.#bytes;
    const view = this.#view;
    let at = this.#end;
    for (const { term, index, kind, data } of entries) {
      assert(index === this.#first + this.#count, "the entries of a batch are contiguous");
      if (term === this.#lastTerm) {
        bytes[at] = kind;
        at += 1;
      } else {
        assert(term > this.#lastTerm, "terms never fall along the log");
        bytes[at] = kind | TERM_FOLLOWS;
        putU64(view, at + 1, term);
        at += 9;
        this.#lastTerm = term;
        this.#termStarts.push({ first: index, term });
      }
      view.setUint32(at, data.length, true);
      if (data.length < FILL_BYTES_MIN) bytes.set(data, at + 4);
      else bytes.fill(data, at + 4, at + 4 + data.length);
      at += 4 + data.length;
      this.#count += 1;
    }
    this.#end = at;
  }

  /**
   * Adds header, checksum and padding. `offset` is where the batch will begin in its segment. The returned bytes are a view of
   * the buffer, in whole blocks.
   */
  finish(head: BatchHeader, offset: number): EncodedBatch {
    const view = this.#view;
    const size = roundUpToBlock(this.#end);
    assert(size <= this.#bytes.length, "a batch fits the buffer it is built in");
    assert((head.flags & FLAG_OPENS) === 0 || offset === 0, "a segment is opened at its start");
    view.setUint32(4, MAGIC, true);
    view.setUint16(8, VERSION, true);
    view.setUint16(10, head.flags, true);
    view.setUint32(12, this.#end - HEADER_SIZE, true);
    putU64(view, 16, head.salt);
    view.setUint32(24, head.generation, true);
    view.setUint32(28, offset / BLOCK, true);
    putU64(view, 32, head.sequence);
    view.setUint32(40, head.previousCrc, true);
    view.setUint32(44, this.#count, true);
    putU64(view, 48, head.first);
    putU64(view, 56, head.previousTerm);
    putU64(view, 64, head.hardState.term);
    view.setBigUint64(72, head.hardState.vote, true);
    putU64(view, 80, head.hardState.commit);
    const crc = crc32(this.#bytes.subarray(4, this.#end));
    view.setUint32(0, crc, true);
    this.#bytes.fill(0, this.#end, size);
    return {
      bytes: this.#bytes.subarray(0, size),
      crc,
      first: head.first,
      previousTerm: head.previousTerm,
      count: this.#count,
      termStarts: this.#termStarts,
      reset: (head.flags & FLAG_RESET) !== 0,
    };
  }
}

export interface EncodedBatch extends BatchSummary {
  readonly bytes: Uint8Array;
  readonly crc: number;
}
