/**
 * Reads the pages of a bbolt file, etcd's database, and checks all bounds. `format.ts` describes the layout of a page. The file
 * is read in blocks of many pages, and the most recent blocks are cached.
 */
import {
  BUCKET_FLAG,
  damaged,
  decodePageHead,
  ELEMENT_BYTES,
  type Meta,
  PAGE_HEAD_BYTES,
  type PageHeader,
  PageFlags,
  readU64,
} from "./format.ts";

export interface ByteSource {
  readonly size: number;
  /** Reads exactly `length` bytes from `offset`, both within the size. The result may be `spare`, which has that length. */
  read(offset: number, length: number, spare?: Buffer): Promise<Buffer>;
}

/** A key with its value. The caller may keep these bytes, unless the scan lends its rows. */
export type BoltRow = readonly [key: Buffer, value: Buffer];

export interface BranchElement {
  readonly key: Buffer;
  readonly page: number;
}

/** Size of one read; a multiple of every page size. */
const BLOCK_BYTES = 256 * 1024;
/** Number of cached blocks. One is not enough: in a file that has long been in use, the children of a branch may be anywhere. */
const BLOCKS_MAX = 32;
/** Limit for a page with its overflow pages. etcd accepts no request whose key and value would need more. */
const LARGE_PAGE_BYTES_MAX = 1024 * 1024 * 1024;

export class PageReader {
  readonly #source: ByteSource;
  readonly #meta: Meta;
  /** By offset, the least recently used first. */
  readonly #blocks = new Map<number, Buffer>();
  readonly #lendsPages: boolean;
  /** If pages are lent: the memory of the last dropped block, and of the last page that crossed the end of a block. */
  #spareBlock: Buffer | null = null;
  #sparePage: Buffer | null = null;

  /** With `lendsPages`, a page is valid only until the next read. New memory costs more than reading the file into it. */
  constructor(source: ByteSource, meta: Meta, lendsPages: boolean = false) {
    this.#lendsPages = lendsPages;
    this.#source = source;
    this.#meta = meta;
  }

  /** Reads a page with its overflow pages. `allowedFlags` are the expected kinds. Throws QuorateError "corruption". */
  async read(
    id: number,
    allowedFlags: number,
  ): Promise<{ readonly head: PageHeader; readonly page: Buffer }> {
    const { pageBytes, pageCount } = this.#meta;
    // Pages 0 and 1 are the meta pages.
    if (!(id >= 2 && id < pageCount))
      throw damaged(`page ${id} is not one of its ${pageCount} pages`);
    const first = await this.#bytes(id * pageBytes, pageBytes);
    const head = decodePageHead(first);
    if (head.id !== id) throw damaged(`page ${id} has the number ${head.id}`);
    const hasExactlyOneFlag = head.flags !== 0 && (head.flags & (head.flags - 1)) === 0;
    if (!hasExactlyOneFlag || (head.flags & allowedFlags) === 0) {
      throw damaged(`page ${id} has the wrong type ${head.flags}`);
    }
    const length = (1 + head.overflow) * pageBytes;
    if (id + head.overflow >= pageCount || length > LARGE_PAGE_BYTES_MAX) {
      throw damaged(`page ${id} extends beyond the end of the file`);
    }
    return { head, page: head.overflow === 0 ? first : await this.#bytes(id * pageBytes, length) };
  }

  async #bytes(offset: number, length: number): Promise<Buffer> {
    const blockAt = offset - (offset % BLOCK_BYTES);
    if (offset + length <= blockAt + BLOCK_BYTES) {
      const block = await this.#block(blockAt);
      return block.subarray(offset - blockAt, offset - blockAt + length);
    }
    if (!this.#lendsPages) return await this.#source.read(offset, length);
    if (this.#sparePage === null || this.#sparePage.length < length)
      this.#sparePage = Buffer.allocUnsafeSlow(2 * length);
    return await this.#source.read(offset, length, this.#sparePage.subarray(0, length));
  }

  async #block(blockAt: number): Promise<Buffer> {
    const cached = this.#blocks.get(blockAt);
    // Deleting and setting the block moves it to the end of the map.
    this.#blocks.delete(blockAt);
    const end = Math.min(blockAt + BLOCK_BYTES, this.#meta.pageCount * this.#meta.pageBytes);
    const block = cached ?? (await this.#readBlock(blockAt, end - blockAt));
    this.#blocks.set(blockAt, block);
    if (this.#blocks.size > BLOCKS_MAX) {
      for (const [oldestAt, oldest] of this.#blocks) {
        this.#blocks.delete(oldestAt);
        if (this.#lendsPages) this.#spareBlock = oldest;
        break;
      }
    }
    return block;
  }

  #readBlock(offset: number, length: number): Promise<Buffer> {
    const spare = this.#spareBlock?.length === length ? this.#spareBlock : undefined;
    this.#spareBlock = null;
    return this.#source.read(offset, length, spare);
  }
}

/** The rows of a leaf, without an object for each. A row is identified by `at`, its number in the leaf. */
export class BoltLeaf {
  readonly page: Buffer;
  readonly count: number;
  /** The rows whose values are buckets. */
  readonly buckets: number[] = [];
  /** The offset of each key and each value, and then of their end. */
  readonly #offsets: number[] = [];

  /**
   * Each element of the page has four 32-bit numbers: flags, the key's distance from the element, the key's size, and the value's
   * size. The value follows the key. Throws QuorateError "corruption".
   */
  constructor({ id, count }: PageHeader, page: Buffer) {
    checkRoom(id, count, page);
    const numbers = new DataView(page.buffer, page.byteOffset, page.length);
    let previousEnd = PAGE_HEAD_BYTES + count * ELEMENT_BYTES;
    for (let index = 0, at = PAGE_HEAD_BYTES; index < count; index++, at += ELEMENT_BYTES) {
      const flags = numbers.getUint32(at, true);
      if (flags > BUCKET_FLAG)
        throw damaged(`page ${id} has an element of the unknown type ${flags}`);
      const keyAt = at + numbers.getUint32(at + 4, true);
      const valueAt = keyAt + numbers.getUint32(at + 8, true);
      const end = valueAt + numbers.getUint32(at + 12, true);
      checkBounds(id, previousEnd, keyAt, end, page);
      previousEnd = end;
      if (valueAt === keyAt) throw damaged(`page ${id} has an empty key`);
      if (flags === BUCKET_FLAG) this.buckets.push(index);
      this.#offsets.push(keyAt, valueAt);
    }
    this.#offsets.push(previousEnd);
    this.page = page;
    this.count = count;
  }

  /** All keys and values, in the order of the rows and without gaps. */
  get content(): Buffer {
    return this.page.subarray(this.keyFrom(0), this.keyFrom(this.count));
  }

  /** Whether each key is above the one before it. */
  get isInOrder(): boolean {
    for (let at = 1; at < this.count; at++) if (!this.#isAbovePrevious(at)) return false;
    return true;
  }

  /** The offset of a key in `page`. */
  keyFrom(at: number): number {
    return this.#offsets[2 * at] as number;
  }

  keyEnd(at: number): number {
    return this.#offsets[2 * at + 1] as number;
  }

  key(at: number): Buffer {
    return this.page.subarray(this.keyFrom(at), this.keyEnd(at));
  }

  value(at: number): Buffer {
    return this.page.subarray(this.keyEnd(at), this.keyFrom(at + 1));
  }

  rows(): BoltRow[] {
    return Array.from({ length: this.count }, (_, at) => [this.key(at), this.value(at)]);
  }

  #isAbovePrevious(at: number): boolean {
    const { page } = this;
    const [previousEnd, end] = [this.keyEnd(at - 1), this.keyEnd(at)];
    let [previous, own] = [this.keyFrom(at - 1), this.keyFrom(at)];
    for (; previous < previousEnd && own < end; previous++, own++) {
      if (page[previous] !== page[own]) return (page[previous] as number) < (page[own] as number);
    }
    return own < end;
  }
}

/**
 * The elements of a branch. Each has the key's distance from the element and the key's size (32 bits each), and the child's page
 * (64 bits). Throws QuorateError "corruption".
 */
export function branchElements({ id, count }: PageHeader, page: Buffer): BranchElement[] {
  checkRoom(id, count, page);
  if (count === 0) throw damaged(`branch page ${id} is empty`);
  const elements: BranchElement[] = [];
  let previousEnd = PAGE_HEAD_BYTES + count * ELEMENT_BYTES;
  for (let index = 0, at = PAGE_HEAD_BYTES; index < count; index++, at += ELEMENT_BYTES) {
    const keyAt = at + page.readUInt32LE(at);
    const end = keyAt + page.readUInt32LE(at + 4);
    checkBounds(id, previousEnd, keyAt, end, page);
    previousEnd = end;
    elements.push({ key: page.subarray(keyAt, end), page: readU64(page, at + 8) });
  }
  return elements;
}

/** The free pages that a freelist page names. Throws QuorateError "corruption". */
export function freePages({ id, count }: PageHeader, page: Buffer): number[] {
  // A count that does not fit into the page header is stored as the first number of the body.
  const isCountInBody = count === 0xffff;
  const total = isCountInBody ? readU64(page, PAGE_HEAD_BYTES) : count;
  const from = PAGE_HEAD_BYTES + (isCountInBody ? 8 : 0);
  if (!(from + total * 8 <= page.length)) throw damaged(`freelist page ${id} is too short`);
  return Array.from({ length: total }, (_, index) => readU64(page, from + index * 8));
}

/** The kinds of pages that make up a bucket's B+tree. */
export const TREE_PAGE_FLAGS: number = PageFlags.branch | PageFlags.leaf;

function checkRoom(id: number, count: number, page: Buffer): void {
  if (PAGE_HEAD_BYTES + count * ELEMENT_BYTES > page.length) {
    throw damaged(`page ${id} is too small for its ${count} elements`);
  }
}

/**
 * Checks that an element's bytes begin where those of the previous element end, and that they end within the page. bbolt writes
 * keys and values without gaps, in the order of the elements, so this check finds damaged sizes.
 */
function checkBounds(
  id: number,
  previousEnd: number,
  from: number,
  end: number,
  page: Buffer,
): void {
  if (from !== previousEnd || end > page.length) {
    throw damaged(`page ${id} has an element in the wrong position`);
  }
}
