/**
 * Holds the result of a range request between reading it from the store and sending it to the client. Each key of the result is a
 * row. A row's record is its encoded KeyValue, and its field is that record with the tag and length of `RangeResponse.kvs`.
 *
 * 1. Rows are added in the order of the response.
 * 2. Their fields are filled in any order, and stored in buffers called blocks.
 * 3. As the client reads, `take` copies the fields of the next rows into a buffer called a part.
 *
 * A row whose record is in a value file is called filed. It has no block, because `take` reads the record directly into the part.
 * So are the rows from LevelDB for which no memory is left.
 *
 * The response of a transaction also has raw rows, for the bytes between its keys, and rows with another tag.
 */
import type { PackedFields } from "../backend/backend.ts";
import { giveBuffer, takeBuffer } from "../base/buffer-pool.ts";
import { QuorateError } from "../base/errors.ts";
import type { Caller } from "../base/fair-queue.ts";
import { varintSize, writeVarint } from "../base/varint.ts";
import type { FiledRows } from "./filed-rows.ts";

/** The size of a part, unless a single row is larger: well under a millisecond of work, and it stays in the processor's cache. */
export const PART_BYTES: number = 128 * 1024;
/** Tag of RangeResponse.kvs. */
export const TAG_KVS = 0x12;
/** `#places` has three numbers for each row: its block, the offset of its field, and the field's size (0 until it is filled). */
const NUMBERS_PER_ROW = 3;
const BLOCK = 0;
const OFFSET = 1;
const SIZE = 2;
/** The block number of a filed row. */
const FILED = 0xffff_ffff;
/** The memory that `FiledRows` needs for each row. */
const FILED_ROW_BYTES = 16;
const NO_PLACES = new Uint32Array(0);
const NO_BYTES = Buffer.alloc(0);

/** A buffer of fields. It is freed when its last field is taken. */
interface Block {
  readonly bytes: Buffer;
  /** The number of its rows that were not taken yet. */
  rowsLeft: number;
}

/** Thrown when the rows are used after `release`. This ends the read that is still adding rows. */
export class RowsReleased extends Error {}

export class RowFields {
  /** Number and total size of all fields. */
  count = 0;
  bytes = 0;
  /** Number and total size of the fields that were taken. */
  taken = 0;
  takenBytes = 0;
  /** The memory that the rows take. */
  heldBytes = 0;
  /** The block that is being filled. `place` returns offsets into it. */
  open: Buffer = NO_BYTES;
  /** The offset of the free space in `open`. */
  #openAt = 0;
  /** The index of `open` in `#blocks`. */
  #openBlock = -1;
  /** Reads the records of the rows that are in value files. Null until there is such a row. */
  filed: FiledRows | null = null;
  readonly #blocks: (Block | null)[] = [];
  /** Where the field of each row is: see `NUMBERS_PER_ROW`. For a filed row, `OFFSET` has its number in `filed` instead. */
  #places: Uint32Array = NO_PLACES;
  #isReleased = false;
  readonly #onHeld: (bytes: number) => void;
  readonly #heldBytesMax: number;
  readonly #keptBytesMax: number;
  /** The call in whose turns the rows are read; undefined for upkeep. */
  readonly caller: (Caller & { readonly ended?: boolean }) | undefined;
  #sortBytes = 0;
  /** The tag of each row, or 0 if it keeps its first byte. Null unless `setTag` has changed one. */
  #tags: Uint8Array | null = null;

  /** `onHeld` gets each change of `heldBytes`. `heldBytesMax` is for `throwIfTooLarge`, and `keptBytesMax` for `isFull`. */
  constructor(
    onHeld: (bytes: number) => void = () => {},
    heldBytesMax: number = Infinity,
    caller?: Caller & { readonly ended?: boolean },
    keptBytesMax: number = Infinity,
  ) {
    this.caller = caller;
    this.#onHeld = onHeld;
    this.#heldBytesMax = heldBytesMax;
    this.#keptBytesMax = keptBytesMax;
  }

  /** Whether all rows have been taken. */
  get areAllTaken(): boolean {
    return this.taken === this.count;
  }

  /** Whether further rows from LevelDB must be filed. */
  get isFull(): boolean {
    return this.heldBytes > this.#keptBytesMax;
  }

  throwIfReleased(): void {
    if (this.#isReleased) throw new RowsReleased();
  }

  /** Like `throwIfReleased`, but also throws if the caller has left. Only for use while rows are added. */
  throwIfAbandoned(): void {
    if (this.#isReleased || this.caller?.ended === true) throw new RowsReleased();
  }

  /** Ends a read that needs much more memory than a plain list of its keys would. Throws "resourceExhausted". */
  throwIfTooLarge(): void {
    if (this.heldBytes <= this.#heldBytesMax) return;
    throw new QuorateError(
      "resourceExhausted",
      `the reply needs more than ${this.#heldBytesMax} bytes of memory: read less at a time, or raise --response-budget-bytes`,
    );
  }

  /** Counts the memory of a sort in `heldBytes`. Throws if the sort has grown too large. */
  setSortBytes(bytes: number): void {
    this.throwIfReleased();
    this.#addHeldBytes(bytes - this.#sortBytes);
    this.#sortBytes = bytes;
    if (bytes > 0) this.throwIfTooLarge();
  }

  /** Adds a row without its field, and returns its number. */
  addRow(): number {
    if (NUMBERS_PER_ROW * (this.count + 1) > this.#places.length) this.#growPlaces();
    this.#places[NUMBERS_PER_ROW * this.count + SIZE] = 0;
    return this.count++;
  }

  /** Whether the field of `row` has been filled. */
  isFilled(row: number): boolean {
    return this.#places[NUMBERS_PER_ROW * row + SIZE] !== 0;
  }

  /** Makes the field of `row`, for a record of `size` bytes. The caller writes the record into `open`, at the returned offset. */
  place(row: number, size: number): number {
    const at = this.#reserve(row, 1 + varintSize(size) + size);
    return writeTagAndLength(this.open, at, size);
  }

  /** Fills `row` with bytes that get no tag and no length. They may be empty. */
  copyRaw(row: number, bytes: Uint8Array): void {
    if (this.open === NO_BYTES) this.#openNextBlock(bytes.length);
    const at = this.#reserve(row, bytes.length);
    this.open.set(bytes, at);
  }

  /** The size of the fields of the rows [from, end). */
  bytesOf(from: number, end: number): number {
    let bytes = 0;
    for (let row = from; row < end; row++)
      bytes += this.#places[NUMBERS_PER_ROW * row + SIZE] as number;
    return bytes;
  }

  /** Makes `take` give the rows [from, end) this tag of one byte. All rows must have been added. */
  setTag(from: number, end: number, tag: number): void {
    if (tag !== TAG_KVS) (this.#tags ??= new Uint8Array(this.count)).fill(tag, from, end);
  }

  /** Makes the field of `row` from a copy of its record. */
  copy(row: number, record: Uint8Array): void {
    const at = this.place(row, record.length);
    this.open.set(record, at);
  }

  /** Makes `row` a filed row. Its record has `size` bytes, and the number `record` in `filed`. */
  file(row: number, record: number, size: number): void {
    this.#setPlace(row, FILED, record, 1 + varintSize(size) + size);
  }

  /**
   * Fills rows with fields that the store has read. Their buffer, `bytes`, becomes a block.
   *
   * The store was asked for a list of keys, and `rows` has the row number of each of them. `bytes` has the fields of some
   * consecutive keys of that list, beginning at the position `from`. For example, if `from` is 2 and `ends` is [40, 90], then
   * bytes 0 to 39 are the field of the row `rows[2]`, and bytes 40 to 89 are that of `rows[3]`.
   */
  add(rows: ArrayLike<number>, { bytes, from, ends }: PackedFields): void {
    this.throwIfReleased();
    const block = this.#blocks.push({ bytes, rowsLeft: ends.length }) - 1;
    for (let at = 0, begin = 0; at < ends.length; at++) {
      const end = ends[at] as number;
      this.#setPlace(rows[from + at] as number, block, begin, end - begin);
      begin = end;
    }
    this.#addHeldBytes(bytes.buffer.byteLength);
  }

  /**
   * Returns the fields of the next rows, at least one and at most `rowsMax`, in a buffer that the caller passes to `giveBuffer`
   * afterward. All fields must be filled by now. Returns a promise if a record must wait for the disk; further rows may be taken
   * before it settles. Taking the last row calls `release`.
   */
  take(rowsMax: number = this.count): Buffer | Promise<Buffer> {
    this.throwIfReleased();
    const places = this.#places;
    const endRowMax = Math.min(this.count, this.taken + rowsMax);
    // The part gets the rows [taken, endRow): the first one, and further ones as long as they fit.
    let endRow = this.taken + 1;
    let size = places[NUMBERS_PER_ROW * this.taken + SIZE] as number;
    for (; endRow < endRowMax; endRow++) {
      const fieldSize = places[NUMBERS_PER_ROW * endRow + SIZE] as number;
      // An empty raw row never gets a part of its own.
      if (size + fieldSize > PART_BYTES && size > 0 && fieldSize > 0) break;
      size += fieldSize;
    }
    const buffer = takeBuffer(size);
    const firstRow = this.taken;
    let partOffset = 0;
    while (this.taken < endRow) partOffset = this.#takeInto(buffer, partOffset, endRow);
    if (this.#tags !== null) this.#writeTags(this.#tags, buffer, firstRow);
    this.takenBytes += size;
    const loading = this.filed?.finish() ?? null;
    if (this.areAllTaken) this.release();
    const part = buffer.subarray(0, size);
    return loading === null ? part : loading.then(() => part);
  }

  /** Passes over the first rows, whose fields have `bytes` in all. */
  skip(bytes: number): void {
    this.throwIfReleased();
    for (; this.takenBytes < bytes; this.taken++) {
      const block = this.#places[NUMBERS_PER_ROW * this.taken + BLOCK] as number;
      this.takenBytes += this.#places[NUMBERS_PER_ROW * this.taken + SIZE] as number;
      if (block !== FILED) this.#onTaken(block, 1);
    }
  }

  /**
   * Frees the memory, and lets compactions remove the records of filed rows. The caller must call this unless `take` has returned
   * the last row.
   */
  release(): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    this.filed?.release();
    this.filed = null;
    for (const block of this.#blocks.splice(0)) if (block !== null) giveBuffer(block.bytes);
    if (this.#places !== NO_PLACES) giveBuffer(this.#places);
    this.#places = NO_PLACES;
    this.open = NO_BYTES;
    this.#addHeldBytes(-this.heldBytes);
  }

  /**
   * Copies the field of the next row into `part` at `partOffset`, and advances `taken`. The same copy includes further rows, up
   * to but not including `endRow`, as long as their fields directly follow in the block. Returns the offset after the copy.
   */
  #takeInto(part: Buffer, partOffset: number, endRow: number): number {
    const places = this.#places;
    const firstRow = this.taken;
    const blockNumber = places[NUMBERS_PER_ROW * firstRow + BLOCK] as number;
    let size = places[NUMBERS_PER_ROW * firstRow + SIZE] as number;
    let row = firstRow + 1;
    if (blockNumber === FILED) {
      const record = places[NUMBERS_PER_ROW * firstRow + OFFSET] as number;
      // This only queues the read, which `take` performs.
      this.filed?.read(record, part, writeTagAndLength(part, partOffset, recordSizeOf(size)));
      this.taken = row;
      return partOffset + size;
    }
    const blockOffset = places[NUMBERS_PER_ROW * firstRow + OFFSET] as number;
    for (; row < endRow; row++) {
      const followsDirectly =
        places[NUMBERS_PER_ROW * row + BLOCK] === blockNumber &&
        places[NUMBERS_PER_ROW * row + OFFSET] === blockOffset + size;
      if (!followsDirectly) break;
      size += places[NUMBERS_PER_ROW * row + SIZE] as number;
    }
    this.taken = row;
    const block = this.#blocks[blockNumber] as Block;
    block.bytes.copy(part, partOffset, blockOffset, blockOffset + size);
    this.#onTaken(blockNumber, row - firstRow);
    return partOffset + size;
  }

  /** Frees the block if these were its last rows. */
  #onTaken(blockNumber: number, rowCount: number): void {
    const block = this.#blocks[blockNumber] as Block;
    block.rowsLeft -= rowCount;
    if (block.rowsLeft > 0) return;
    this.#blocks[blockNumber] = null;
    this.#addHeldBytes(-block.bytes.buffer.byteLength);
    giveBuffer(block.bytes);
  }

  /** Writes the tags of the rows that were just taken into `part`, from `firstRow` on. */
  #writeTags(tags: Uint8Array, part: Buffer, firstRow: number): void {
    for (let row = firstRow, at = 0; row < this.taken; row++) {
      if (tags[row] !== 0) part[at] = tags[row] as number;
      at += this.#places[NUMBERS_PER_ROW * row + SIZE] as number;
    }
  }

  /** Reserves the bytes of `row` in `open`, and returns their offset. */
  #reserve(row: number, size: number): number {
    if (this.#openAt + size > this.open.length) this.#openNextBlock(size);
    const at = this.#openAt;
    this.#openAt = at + size;
    (this.#blocks[this.#openBlock] as Block).rowsLeft++;
    this.#setPlace(row, this.#openBlock, at, size);
    return at;
  }

  #setPlace(row: number, block: number, offset: number, size: number): void {
    const places = this.#places;
    places[NUMBERS_PER_ROW * row + BLOCK] = block;
    places[NUMBERS_PER_ROW * row + OFFSET] = offset;
    places[NUMBERS_PER_ROW * row + SIZE] = size;
    this.bytes += size;
  }

  #openNextBlock(size: number): void {
    this.throwIfReleased();
    // Each block is four times as large as the one before, up to the size of a part, unless the field needs more.
    this.open = takeBuffer(Math.max(size, Math.min(4 * this.open.length, PART_BYTES)));
    this.#openAt = 0;
    this.#openBlock = this.#blocks.push({ bytes: this.open, rowsLeft: 0 }) - 1;
    this.#addHeldBytes(this.open.length);
  }

  #growPlaces(): void {
    this.throwIfReleased();
    const shorter = this.#places;
    // The pool's buffers have a minimum size, so doubling also works for the empty array at the start.
    this.#places = new Uint32Array(takeBuffer(2 * shorter.byteLength).buffer);
    this.#places.set(shorter);
    const added = this.#places.byteLength - shorter.byteLength;
    if (shorter !== NO_PLACES) giveBuffer(shorter);
    // The memory of `filed` is counted in advance instead of for each row. Doubling has made room for about `count` more rows,
    // and the estimate assumes that all of them will be filed.
    const addedForFiled = this.filed === null ? 0 : this.count * FILED_ROW_BYTES;
    this.#addHeldBytes(added + addedForFiled);
  }

  #addHeldBytes(bytes: number): void {
    this.heldBytes += bytes;
    this.#onHeld(bytes);
  }
}

/** The size of the record in a field of `fieldSize` bytes. */
export function recordSizeOf(fieldSize: number): number {
  let lengthSize = 1;
  while (varintSize(fieldSize - 1 - lengthSize) > lengthSize) lengthSize++;
  return fieldSize - 1 - lengthSize;
}

/** Writes the tag and the length of a field, and returns the offset after them. */
function writeTagAndLength(bytes: Buffer, at: number, size: number): number {
  bytes[at] = TAG_KVS;
  return writeVarint(bytes, at + 1, size);
}

/** Adds the record of each encoded field to `records`, as a view of `fields`. */
export function splitFields(fields: Uint8Array, records: Uint8Array[] = []): Uint8Array[] {
  for (let at = 0; at < fields.length;) {
    let length = 0;
    let byte = 0x80;
    at++; // Skips the tag. The length follows as a varint.
    for (let shift = 1; byte >= 0x80; shift *= 0x80) {
      byte = fields[at++] as number;
      length += (byte & 0x7f) * shift;
    }
    records.push(fields.subarray(at, at + length));
    at += length;
  }
  return records;
}
