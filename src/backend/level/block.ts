/**
 * Iterates over the records in a block of a LevelDB table file (see doc/table_format.md of LevelDB). Unlike LevelDB's own
 * iterator, this allocates no objects, which matters when a member reads very many records, as it does at startup.
 *
 * A block ends with its restart points, which are 4-byte offsets for a binary search, and then their number. This reader does not
 * use them.
 */
import { QuorateError } from "../../base/errors.ts";
import { KEY_TAIL_BYTES, type LiveTable } from "./manifest.ts";

const TYPE_DELETION = 0;

export interface BlockHandle {
  readonly offset: number;
  readonly size: number;
}

/** After each successful `next`, the fields from `key` to `deleted` describe the current record. */
export class BlockReader {
  /** The record key is in the first `keyLength` bytes. The next record overwrites them. */
  key: Buffer = Buffer.alloc(256);
  keyLength = 0;
  /** The value is in `bytes`, from `valueFrom` to `valueEnd`. */
  bytes: Buffer = Buffer.alloc(0);
  valueFrom = 0;
  valueEnd = 0;
  deleted = false;
  #table: LiveTable | null = null;
  #at = 0;
  /** Where the records of the block end and its restart points begin. */
  #end = 0;

  /** Moves to the beginning of a block, which lies in `bytes`. `table` is only for error messages. */
  enter(table: LiveTable, bytes: Buffer, block: BlockHandle): void {
    this.#table = table;
    this.bytes = bytes;
    this.#end = entriesEnd(bytes, block, () => this.#damaged("cannot read a block"));
    this.#at = block.offset;
  }

  /** Moves to the next record. Returns false at the end of the block. Throws "corruption" if the record cannot be read. */
  next(): boolean {
    if (this.#at >= this.#end) return false;
    const { bytes } = this;
    // A key consists of `shared` bytes of the previous key and `fresh` new bytes. Its last `KEY_TAIL_BYTES` are not part of the
    // record key: LevelDB adds them for the type (put or delete) and the sequence number.
    const shared = this.#varint();
    const fresh = this.#varint();
    const valueLength = this.#varint();
    const keyFrom = this.#at;
    this.valueFrom = keyFrom + fresh;
    this.valueEnd = this.valueFrom + valueLength;
    const length = shared + fresh;
    const fitsInBlock = this.valueEnd <= this.#end;
    const sharedBytesExist = shared <= this.keyLength + KEY_TAIL_BYTES;
    if (!fitsInBlock || !sharedBytesExist || length < KEY_TAIL_BYTES)
      throw this.#damaged("cannot read a record");
    if (length > this.key.length) this.key = Buffer.concat([this.key], 2 * length);
    const { key } = this;
    for (let at = 0; at < fresh; at++) key[shared + at] = bytes[keyFrom + at] as number;
    this.keyLength = length - KEY_TAIL_BYTES;
    this.deleted = key[this.keyLength] === TYPE_DELETION;
    this.#at = this.valueEnd;
    return true;
  }

  /** The sequence number of the current record. Of two records with the same key, the one with the higher number is valid. */
  get sequence(): number {
    // The key's tail has one byte for the type, and then the sequence number in seven bytes, little-endian.
    const tail = this.keyLength;
    return this.key.readUIntLE(tail + 1, 3) + this.key.readUInt32LE(tail + 4) * 2 ** 24;
  }

  #varint(): number {
    const byte = this.bytes[this.#at] as number;
    if (byte < 0x80 && this.#at < this.#end) {
      this.#at++;
      return byte;
    }
    const result = readVarint(this.bytes, this.#at, this.#end);
    if (result === null) throw this.#damaged("cannot read a record");
    this.#at = result.end;
    return result.value;
  }

  #damaged(problem: string): QuorateError {
    return damaged(this.#table, problem);
  }
}

export function damaged(table: LiveTable | null, problem: string): QuorateError {
  return new QuorateError("corruption", `${table?.path ?? "a table"} is damaged: ${problem}`);
}

/** Reads a varint, and returns its value and the offset after it. Returns null if it is cut off, or longer than seven bytes. */
export function readVarint(
  bytes: Buffer,
  from: number,
  end: number,
): { readonly value: number; readonly end: number } | null {
  let value = 0;
  let scale = 1;
  for (let at = from; at < end && scale < 2 ** 49; at++) {
    const byte = bytes[at] as number;
    value += (byte & 0x7f) * scale;
    if (byte < 0x80) return { value, end: at + 1 };
    scale *= 0x80;
  }
  return null;
}

/** Returns where a block's records end and its restart points begin. Throws the result of `fail` if the block is malformed. */
export function entriesEnd(bytes: Buffer, block: BlockHandle, fail: () => QuorateError): number {
  const end = block.offset + block.size;
  if (block.size < 4 || end > bytes.length) throw fail();
  const restartCount = bytes.readUInt32LE(end - 4);
  const restartsFrom = end - 4 - 4 * restartCount;
  if (restartsFrom < block.offset) throw fail();
  return restartsFrom;
}
