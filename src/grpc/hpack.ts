/** HPACK (RFC 7541), the header compression of HTTP/2: a decoder, and an encoder that uses no compression. */
import { ConnectionError, ErrorCode } from "./frame.ts";
import { decodeHuffman } from "./huffman.ts";
import {
  DynamicTable,
  ENTRY_OVERHEAD_BYTES,
  STATIC_COUNT,
  staticName,
  staticValue,
  TABLE_BYTES_MAX,
} from "./hpack-table.ts";

/**
 * Headers that exceed `listBytesMax` fail only their request. Headers of more than this many times that size end the connection.
 */
const OVERSIZE_FACTOR_MAX = 2;
/** The decoder frees its arrays before the next block if they have more fields than this. */
const FIELDS_KEPT_MAX = 256;
/** The instruction that sets the size of the dynamic table to 0 (section 6.3). */
const NO_TABLE = Buffer.of(0b0010_0000);

/**
 * The decoder of one connection. `names[0, count)` and `values[0, count)` are the fields of the last block; the next one
 * overwrites them. Strings are latin1: one character for each byte.
 */
export class HpackDecoder {
  readonly names: string[] = [];
  readonly values: string[] = [];
  count = 0;
  /**
   * Size of the last block's fields, as RFC 9113 section 6.5.2 counts it. Fields above the limit are counted but not stored.
   */
  listBytes = 0;
  readonly #listBytesMax: number;
  readonly #table = new DynamicTable();
  /** The reading position. It is a field of the object, so that reading allocates nothing. */
  #at = 0;

  constructor(listBytesMax: number) {
    this.#listBytesMax = listBytesMax;
  }

  /** Decodes a header block. If it throws COMPRESSION_ERROR, close the connection, because the tables of both sides differ. */
  decode(bytes: Buffer, from: number, end: number): void {
    this.count = 0;
    this.listBytes = 0;
    if (this.names.length > FIELDS_KEPT_MAX) this.names.length = this.values.length = 0;
    this.#at = from;
    // A table size update is allowed only before the first field of a block.
    let mayResize = true;
    while (this.#at < end) {
      const first = bytes[this.#at] as number;
      // The first bits select the representation (section 6): 1 is an indexed field, 01 a literal that is added to the table, 001
      // a table size update, and 000 a literal that is not added. An integer begins in the last bits of the same byte.
      if (first >= 0b1000_0000) {
        const index = this.#integer(bytes, end, 7);
        this.#push(this.#nameAt(index), this.#valueAt(index));
      } else if (first >= 0b0010_0000 && first < 0b0100_0000) {
        if (!mayResize) throw corrupt("a table size update after a field");
        const size = this.#integer(bytes, end, 5);
        if (size > TABLE_BYTES_MAX) throw corrupt(`a table size update to ${size}`);
        this.#table.resize(size);
        continue;
      } else {
        const isAdded = first >= 0b0100_0000;
        this.#literal(bytes, end, isAdded);
      }
      mayResize = false;
    }
  }

  /** Frees the fields of the last block. */
  drop(): void {
    this.names.length = this.values.length = this.count = 0;
  }

  /** Reads a field whose value is spelled out. Its name is a table entry, or is spelled out too if the index is 0. */
  #literal(bytes: Buffer, end: number, isAdded: boolean): void {
    const prefixBits = isAdded ? 6 : 4;
    const index = this.#integer(bytes, end, prefixBits);
    const name = index === 0 ? this.#string(bytes, end) : this.#nameAt(index);
    const value = this.#string(bytes, end);
    if (isAdded) this.#table.insert(name, value);
    this.#push(name, value);
  }

  #push(name: string, value: string): void {
    this.listBytes += name.length + value.length + ENTRY_OVERHEAD_BYTES;
    if (this.listBytes > this.#listBytesMax) {
      if (this.listBytes <= this.#listBytesMax * OVERSIZE_FACTOR_MAX) return;
      throw new ConnectionError(ErrorCode.enhanceYourCalm, "the headers are far too large");
    }
    this.names[this.count] = name;
    this.values[this.count] = value;
    this.count++;
  }

  #nameAt(index: number): string {
    if (index <= STATIC_COUNT && index > 0) return staticName(index);
    return this.#table.name(this.#dynamicAgeOf(index));
  }

  #valueAt(index: number): string {
    if (index <= STATIC_COUNT && index > 0) return staticValue(index);
    return this.#table.value(this.#dynamicAgeOf(index));
  }

  /**
   * Converts an index to the age of an entry in the dynamic table: 0 for the newest. Its indexes follow those of the static
   * table.
   */
  #dynamicAgeOf(index: number): number {
    const age = index - STATIC_COUNT - 1;
    if (index === 0 || age >= this.#table.count) throw corrupt(`no table entry ${index}`);
    return age;
  }

  /**
   * Reads an integer (section 5.1) from the last `prefixBits` bits of the current byte. If they are all ones, continuation bytes
   * add seven bits each. At most four of those are read: a valid block needs no more.
   */
  #integer(bytes: Buffer, end: number, prefixBits: number): number {
    const mask = (1 << prefixBits) - 1;
    let value = (bytes[this.#at++] as number) & mask;
    if (value < mask) return value;
    for (let shift = 0; shift <= 21; shift += 7) {
      if (this.#at >= end) throw corrupt("an integer that ends early");
      const byte = bytes[this.#at++] as number;
      value += (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    throw corrupt("an integer that is too large");
  }

  #string(bytes: Buffer, end: number): string {
    if (this.#at >= end) throw corrupt("a string that ends early");
    const huffman = (bytes[this.#at] as number) >= 0x80;
    const length = this.#integer(bytes, end, 7);
    const from = this.#at;
    if (length > end - from) throw corrupt("a string that ends early");
    this.#at = from + length;
    return huffman
      ? decodeHuffman(bytes, from, this.#at)
      : bytes.toString("latin1", from, this.#at);
  }
}

function corrupt(what: string): ConnectionError {
  return new ConnectionError(ErrorCode.compressionError, what);
}

/**
 * Encodes fields without the dynamic table, so that the result can be sent on any connection. `:status: 200` is encoded as entry
 * 8 of the static table (0x88), and every other field as a literal. Values are latin1.
 *
 * The result is a whole block, and begins with `NO_TABLE`. After a peer has lowered SETTINGS_HEADER_TABLE_SIZE, the next block
 * must begin with a size that fits, even if the table is empty (RFC 9113, section 4.3.1). nghttp2 and Netty otherwise end the
 * connection. Any block can be that next one, 0 fits every setting, and a block may repeat the current size.
 */
export function encodeFields(fields: readonly (readonly [name: string, value: string])[]): Buffer {
  const parts: Buffer[] = [NO_TABLE];
  for (const [name, value] of fields) {
    if (name === ":status" && value === "200") parts.push(Buffer.of(0x88));
    else {
      // The byte 0 begins a literal that is not added to the table, and whose name is spelled out.
      const head: number[] = [0];
      pushLength(head, name.length);
      parts.push(Buffer.from(head), Buffer.from(name, "latin1"));
      const length: number[] = [];
      pushLength(length, value.length);
      parts.push(Buffer.from(length), Buffer.from(value, "latin1"));
    }
  }
  return Buffer.concat(parts);
}

/** Writes the length of a string that is not Huffman-coded, as an integer with a prefix of 7 bits (section 5.1). */
function pushLength(out: number[], value: number): void {
  if (value < 127) {
    out.push(value);
    return;
  }
  out.push(127);
  let rest = value - 127;
  for (; rest >= 128; rest = Math.floor(rest / 128)) out.push((rest % 128) | 128);
  out.push(rest);
}
