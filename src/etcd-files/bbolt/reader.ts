/**
 * Reads a bbolt file, which is etcd's database, to import etcd's snapshots and data directories (`src/etcd-files`). It checks
 * the file as bbolt's own check does: each page has the expected kind and is referred to once, its keys are in order and within
 * the range of its parent, and all other pages are free.
 */
import {
  BUCKET_BYTES,
  damaged,
  decodeMeta,
  decodePageHead,
  type Meta,
  PAGE_HEAD_BYTES,
  PageFlags,
  readU64,
} from "./format.ts";
import {
  BoltLeaf,
  branchElements,
  type ByteSource,
  freePages,
  TREE_PAGE_FLAGS,
  PageReader,
} from "./pages.ts";
import { QuorateError } from "../../base/errors.ts";

/** A file begins with two meta pages, which give its page size and root page. Only this many bytes of each have content. */
const META_READ_BYTES = 80;
/** `readMeta` needs no more of a file. */
export const BEGINNING_BYTES: number = 65536 + META_READ_BYTES;
const TAR_SIGNATURE = { at: 257, text: "ustar" };
/** Deeper than the tree of any file that fits on a disk. */
const DEPTH_MAX = 64;

interface BucketRoot {
  /** The bucket's root page, or 0 if its only leaf is stored in `inline`. */
  readonly page: number;
  readonly inline: Buffer;
}

/** A page to visit. Its keys must be in the range from `from` to `end` (exclusive). */
interface Visit {
  readonly page: number;
  readonly from: Buffer | null;
  readonly end: Buffer | null;
  readonly depth: number;
}

export class BoltFile {
  readonly meta: Meta;
  readonly #source: ByteSource;

  /** Throws QuorateError "corruption" if it is not a bbolt file, or is shorter than its meta says. */
  static async open(source: ByteSource): Promise<BoltFile> {
    const meta = await readMeta(source);
    const bytes = meta.pageCount * meta.pageBytes;
    if (!(bytes <= source.size)) {
      throw damaged(`it has ${source.size} bytes instead of ${bytes}: it was cut off`);
    }
    return new BoltFile(source, meta);
  }

  private constructor(source: ByteSource, meta: Meta) {
    this.#source = source;
    this.meta = meta;
  }

  /** Starts to read the whole file. Rejects with "corruption". With `lendsRows`, rows are valid only until the next read. */
  async scan(lendsRows: boolean = false): Promise<BoltScan> {
    return await BoltScan.begin(new PageReader(this.#source, this.meta, lendsRows), this.meta);
  }
}

/** Reads the whole file once: call `leaves` for each bucket, then `finish`. Damage is thrown as "corruption". */
export class BoltScan {
  readonly #reader: PageReader;
  readonly #meta: Meta;
  /** A bit for each page that was reached. */
  readonly #reached: Uint8Array;
  readonly #buckets = new Map<string, BucketRoot>();
  readonly #unread: Set<string>;
  /** The size of the pages that were reached so far. */
  bytesRead = 0;

  static async begin(reader: PageReader, meta: Meta): Promise<BoltScan> {
    const scan = new BoltScan(reader, meta);
    for await (const leaf of scan.#walk(meta.root)) {
      for (const [at, [key, value]] of leaf.rows().entries()) {
        if (leaf.buckets[at] !== at)
          throw damaged(`its root contains '${key.toString()}', which is not a bucket`);
        scan.#buckets.set(key.toString("latin1"), rootOf(key, Buffer.from(value)));
        scan.#unread.add(key.toString("latin1"));
      }
    }
    return scan;
  }

  private constructor(reader: PageReader, meta: Meta) {
    this.#reader = reader;
    this.#meta = meta;
    this.#reached = new Uint8Array(Math.ceil(meta.pageCount / 8));
    this.#reached[0] = 0b11; // the meta pages
    this.#unread = new Set();
  }

  get buckets(): readonly string[] {
    return [...this.#buckets.keys()];
  }

  /** Returns the leaves of a bucket in key order; none if the bucket does not exist. Each bucket can be read once. */
  async *leaves(bucket: string): AsyncGenerator<BoltLeaf> {
    const root = this.#buckets.get(bucket);
    if (root === undefined) return;
    if (!this.#unread.delete(bucket)) throw new Error("a scan reads a bucket once");
    const leaves = root.page === 0 ? [inlineLeaf(root.inline)] : this.#walk(root.page);
    for await (const leaf of leaves) {
      if (leaf.buckets.length > 0) throw damaged(`bucket '${bucket}' contains another bucket`);
      yield leaf;
    }
  }

  /** Reads the other buckets, and checks that each page is either in use or free. */
  async finish(): Promise<void> {
    for (const bucket of this.#unread) {
      const leaves = this.leaves(bucket);
      // Reading the rows checks the bucket's pages. The rows themselves are not needed.
      while ((await leaves.next()).done !== true);
    }
    const { freelist, pageCount } = this.#meta;
    if (freelist === null) return; // all pages that no other page refers to are free
    const { head, page: bytes } = await this.#reader.read(freelist, PageFlags.freelist);
    this.#markReached(freelist, head.overflow);
    for (const free of freePages(head, bytes)) {
      // Pages 0 and 1 are the meta pages, which are never free.
      if (!(free >= 2 && free < pageCount))
        throw damaged(`its freelist contains the invalid page ${free}`);
      this.#markReached(free, 0);
    }
    for (let page = 0; page < pageCount; page++) {
      if (!this.#isReached(page)) throw damaged(`page ${page} is neither in use nor free`);
    }
  }

  /** The leaves below a page, in key order. */
  async *#walk(root: number): AsyncGenerator<BoltLeaf> {
    const stack: Visit[] = [{ page: root, from: null, end: null, depth: 0 }];
    for (let visit = stack.pop(); visit !== undefined; visit = stack.pop()) {
      const { head, page: bytes } = await this.#reader.read(visit.page, TREE_PAGE_FLAGS);
      this.#markReached(visit.page, head.overflow);
      if (head.flags === PageFlags.leaf) {
        yield checkedLeaf(visit, new BoltLeaf(head, bytes));
        continue;
      }
      if (visit.depth >= DEPTH_MAX) throw damaged("its tree is too deep");
      // The keys stay on the stack while other pages are read.
      const elements = branchElements(head, Buffer.from(bytes));
      checkOrder(visit, elements);
      // Pushes the last child first, so that the children are visited in key order.
      for (let place = elements.length - 1; place >= 0; place--) {
        const element = elements[place];
        if (element === undefined) continue;
        const end = elements[place + 1]?.key ?? visit.end;
        stack.push({ page: element.page, from: element.key, end, depth: visit.depth + 1 });
      }
    }
  }

  /** Records that a page and its overflow pages are accounted for. Throws if one of them was reached before. */
  #markReached(page: number, overflow: number): void {
    this.bytesRead += (1 + overflow) * this.#meta.pageBytes;
    for (let at = page; at <= page + overflow; at++) {
      if (this.#isReached(at)) throw damaged(`page ${at} is in use twice`);
      this.#reached[at >> 3] = (this.#reached[at >> 3] ?? 0) | (1 << (at & 7));
    }
  }

  #isReached(page: number): boolean {
    return ((this.#reached[page >> 3] ?? 0) & (1 << (page & 7))) !== 0;
  }
}

/**
 * Returns the newer of the valid meta pages. The second one begins one page into the file, but only a meta tells the page size.
 * So if the first one is damaged, every possible page size is tried. Rejects with "corruption" if neither is valid.
 */
export async function readMeta(source: ByteSource): Promise<Meta> {
  const found: Meta[] = [];
  const readAt = async (offset: number): Promise<void> => {
    if (offset + META_READ_BYTES > source.size) return;
    const meta = decodeMeta(await source.read(offset, META_READ_BYTES));
    if (meta !== null) found.push(meta);
  };
  await readAt(0);
  // The file in a tar archive begins at a multiple of 512, so its first meta would pass for a second one.
  if (found.length === 0 && (await isTar(source)))
    throw new QuorateError("corruption", "this is a tar archive: unpack it first");
  const pageSizes =
    found[0] === undefined
      ? [512, 1024, 2048, 4096, 8192, 16384, 32768, 65536]
      : [found[0].pageBytes];
  for (const size of pageSizes) await readAt(size);
  const [newest] = found.toSorted((a, b) => b.transaction - a.transaction);
  if (newest !== undefined) return newest;
  throw new QuorateError("corruption", "this is not an etcd database, or its beginning is damaged");
}

async function isTar(source: ByteSource): Promise<boolean> {
  const { at, text } = TAR_SIGNATURE;
  if (source.size < at + text.length) return false;
  return (await source.read(at, text.length)).toString("latin1") === text;
}

function rootOf(key: Buffer, value: Buffer): BucketRoot {
  if (value.length < BUCKET_BYTES) throw damaged(`bucket '${key.toString()}' has no root`);
  return { page: readU64(value, 0), inline: value.subarray(BUCKET_BYTES) };
}

function inlineLeaf(page: Buffer): BoltLeaf {
  if (page.length < PAGE_HEAD_BYTES) throw damaged("an inline bucket is too short");
  const head = decodePageHead(page);
  if (head.flags !== PageFlags.leaf || head.overflow !== 0) {
    throw damaged("an inline bucket is not a leaf");
  }
  return checkedLeaf({ page: 0, from: null, end: null, depth: 0 }, new BoltLeaf(head, page));
}

function checkedLeaf(visit: Visit, leaf: BoltLeaf): BoltLeaf {
  if (!leaf.isInOrder) throw outOfOrder(visit);
  // Only the first and the last key can be outside the range.
  const outer = [0, leaf.count - 1].slice(0, leaf.count).map((at) => ({ key: leaf.key(at) }));
  checkOrder(visit, outer);
  return leaf;
}

function outOfOrder({ page }: Visit): QuorateError {
  return damaged(`page ${page} has keys out of order`);
}

/** Checks that keys ascend and are in the range that the parent has for this page. */
function checkOrder(visit: Visit, elements: readonly { readonly key: Buffer }[]): void {
  let previous: Buffer | null = null;
  for (const { key } of elements) {
    // The first key may equal the start of the range. Every other key must be above the one before it.
    const isInOrder =
      previous === null
        ? visit.from === null || Buffer.compare(visit.from, key) <= 0
        : Buffer.compare(previous, key) < 0;
    if (!isInOrder) throw outOfOrder(visit);
    previous = key;
  }
  if (previous !== null && visit.end !== null && Buffer.compare(previous, visit.end) >= 0) {
    throw damaged(`page ${visit.page} has keys that belong to the next page`);
  }
}
