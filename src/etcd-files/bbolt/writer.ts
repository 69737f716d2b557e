/**
 * Writes a bbolt file, etcd's database, from front to back, without having all of it in memory. A member uses this to export its
 * store in etcd's format (src/etcd-files). Each bucket is a B+tree of rows (keys with values). A node of the tree is a leaf
 * or a branch, and occupies one or more pages. The root leaf lists the buckets.
 *
 * The meta pages come first and contain the size of the file. That size is therefore calculated in advance, from the number and
 * size of the rows. Leaves are filled to a fixed size and rounded up to pages, which gives a close upper bound. Unused pages
 * become free space before the root leaf.
 *
 * ```
 * meta 0 | meta 1 | nodes of the buckets, each branch after its children | free pages | root leaf
 * ```
 */
import { assert, assertDefined } from "../../base/assert.ts";
import {
  BUCKET_BYTES,
  BUCKET_FLAG,
  ELEMENT_BYTES,
  encodeMetaPage,
  encodePageHead,
  PAGE_BYTES,
  PAGE_HEAD_BYTES,
  PageFlags,
  writeU64,
} from "./format.ts";

/**
 * A node is written once its elements, keys and values reach this size. Larger nodes would waste less by rounding up to pages,
 * but bbolt would have to rewrite more for each change.
 */
const NODE_BYTES = 64 * 1024;
/** The leaves of a large bucket grow beyond `NODE_BYTES`, so that the bucket has about this many. */
const LEAVES_WANTED = 512;
/** Leaves stop growing at this size, at which rounding up to pages wastes less than 1%. */
const LEAF_BYTES_MAX = 512 * 1024;
/** With fewer children in each branch, a level would have as many nodes as the one below, and the tree would have no top. */
const CHILDREN_MIN = 2;
/** Size of an empty bucket, which is an empty leaf inside the root. */
const EMPTY_BUCKET_BYTES = BUCKET_BYTES + PAGE_HEAD_BYTES;
const META_PAGES = 2;
/** Maximum number of free pages that one call of `finish` writes. */
const FREE_PAGES_MAX = 64;

/** The most that a bucket will contain. */
export interface BucketPlan {
  readonly name: string;
  readonly count: number;
  /** Total size of keys and values. */
  readonly bytes: number;
  /** bbolt reads keys of any size, though it writes none above `KEY_BYTES_MAX`. */
  readonly keyBytesMax: number;
}

/**
 * A value of which only the length is known when it is added. The writer leaves a gap for it in the page, and the caller fills
 * that gap after `take`.
 */
export interface LateValue {
  readonly length: number;
}

/** Whole pages, valid until the writer is used again. */
export interface Pages<Late extends LateValue> {
  readonly bytes: Buffer;
  /** The places in `bytes` that the caller has to fill. */
  readonly gaps: readonly { readonly value: Late; readonly at: number }[];
}

function leafBytesOf(plan: BucketPlan): number {
  return Math.min(Math.max(NODE_BYTES, Math.floor(plan.bytes / LEAVES_WANTED)), LEAF_BYTES_MAX);
}

/** Upper bound for the pages of a bucket. */
function bucketPagesMax(plan: BucketPlan): number {
  if (plan.count === 0) return 0;
  const bytes = plan.bytes + plan.count * ELEMENT_BYTES;
  let nodes = Math.min(plan.count, Math.floor(bytes / leafBytesOf(plan)) + 1);
  let pages = nodePagesMax(bytes, nodes);
  const entryBytes = ELEMENT_BYTES + plan.keyBytesMax;
  const entriesMin = Math.max(CHILDREN_MIN, Math.ceil(NODE_BYTES / entryBytes));
  // Adds the branches, level by level. A level has one entry for each node of the level below.
  while (nodes > 1) {
    const entries = nodes;
    nodes = Math.ceil(entries / entriesMin);
    pages += nodePagesMax(entries * entryBytes, nodes);
  }
  return pages;
}

/**
 * Upper bound for the pages of `nodes` nodes that contain `bytes` in all. Each node adds a header, and is rounded up to pages.
 */
function nodePagesMax(bytes: number, nodes: number): number {
  return Math.floor((bytes + nodes * (PAGE_HEAD_BYTES + PAGE_BYTES - 1)) / PAGE_BYTES);
}

/** Elements of a node that is not written yet. In a branch, a value is the page of a child. */
interface OpenNode<Late> {
  readonly keys: Uint8Array[];
  readonly values: (Uint8Array | Late | number)[];
  bytes: number;
}

/**
 * For each bucket, call `begin`, `add` for each row, and `end`. Then call `finish` until it returns true. Between these calls,
 * `take` returns the pages that are ready.
 */
export class BoltWriter<Late extends LateValue = never> {
  /** Size of the whole file. */
  readonly fileBytes: number;
  readonly #plans: ReadonlyMap<string, BucketPlan>;
  /** The first page of the root leaf, and the number of its pages. */
  readonly #rootPage: number;
  readonly #rootPageCount: number;
  /** The pages that were not taken yet. The buffer is reused after each `take`, because allocating costs more than filling it. */
  #out: Buffer = Buffer.allocUnsafe(2 * PAGE_BYTES);
  #outBytes = 0;
  #gaps: { readonly value: Late; readonly at: number }[] = [];
  #nextPage: number = META_PAGES;
  /** The open nodes of the current bucket, from the leaf up. */
  #levels: OpenNode<Late>[] = [];
  #bucket: BucketPlan | null = null;
  /** The size at which a leaf of the current bucket is full. */
  #leafBytes = 0;
  /** The rows that the current bucket has so far, and their size. */
  #rowCount = 0;
  #rowBytes = 0;
  #lastKey: Uint8Array | null = null;
  /** Root page by bucket, 0 for an empty one. */
  readonly #roots = new Map<string, number>();

  /** The names must differ. */
  constructor(plans: readonly BucketPlan[]) {
    this.#plans = new Map(plans.map((plan) => [plan.name, plan]));
    assert(this.#plans.size === plans.length, "a bucket is planned once");
    const rootBytes = plans.reduce(
      (sum, { name }) => sum + ELEMENT_BYTES + Buffer.byteLength(name) + EMPTY_BUCKET_BYTES,
      0,
    );
    this.#rootPageCount = nodePagesMax(rootBytes, 1);
    this.#rootPage = plans.reduce((sum, plan) => sum + bucketPagesMax(plan), 0) + META_PAGES;
    const pageCount = this.#rootPage + this.#rootPageCount;
    this.fileBytes = pageCount * PAGE_BYTES;
    const meta = { pageBytes: PAGE_BYTES, root: this.#rootPage, freelist: null, pageCount };
    for (const transaction of [0, 1]) this.#extend(1).set(encodeMetaPage({ ...meta, transaction }));
  }

  /** Size of what `take` would return. */
  get readyBytes(): number {
    return this.#outBytes;
  }

  /** Returns the pages since the last call. */
  take(): Pages<Late> {
    const pages = { bytes: this.#out.subarray(0, this.#outBytes), gaps: this.#gaps };
    this.#outBytes = 0;
    this.#gaps = [];
    return pages;
  }

  /** Starts a bucket: the next rows belong to it. */
  begin(name: string): void {
    assert(this.#bucket === null, "one bucket is written at a time");
    assert(!this.#roots.has(name), "a bucket is written once");
    this.#bucket = assertDefined(this.#plans.get(name), "a bucket was planned");
    this.#leafBytes = leafBytesOf(this.#bucket);
    this.#levels = [];
    this.#rowCount = 0;
    this.#rowBytes = 0;
    this.#lastKey = null;
  }

  /** Adds the next row, in ascending key order. The writer keeps references to both until their node is written. */
  add(key: Uint8Array, value: Uint8Array | Late): void {
    assert(this.#bucket !== null, "a bucket has begun");
    assert(key.length > 0 && key.length <= this.#bucket.keyBytesMax, "a key is as planned");
    const inOrder = this.#lastKey === null || Buffer.compare(this.#lastKey, key) < 0;
    assert(inOrder, "keys come in their order");
    this.#lastKey = key;
    this.#rowCount++;
    this.#rowBytes += key.length + value.length;
    this.#append(0, key, value, key.length + value.length);
  }

  /** Ends the current bucket. */
  end(): void {
    const bucket = assertDefined(this.#bucket, "a bucket has begun");
    const asPlanned = this.#rowCount <= bucket.count && this.#rowBytes <= bucket.bytes;
    assert(asPlanned, "a bucket holds no more than was planned");
    this.#roots.set(bucket.name, this.#closeLevels());
    this.#bucket = null;
  }

  /** Writes the next part of the free space, or at last the root leaf. Returns true once the file is complete. */
  finish(): boolean {
    assert(this.#bucket === null, "the last bucket has ended");
    assert(this.#roots.size === this.#plans.size, "every planned bucket was written");
    assert(this.#nextPage <= this.#rootPage, "the plan bounds the pages");
    const free = Math.min(this.#rootPage - this.#nextPage, FREE_PAGES_MAX);
    if (free > 0) {
      this.#extend(free).fill(0);
      this.#nextPage += free;
      return false;
    }
    const root: OpenNode<Late> = { keys: [], values: [], bytes: 0 };
    for (const [name, page] of [...this.#roots].toSorted(byName)) {
      const key = Buffer.from(name);
      const value = bucketValue(page);
      root.keys.push(key);
      root.values.push(value);
      root.bytes += ELEMENT_BYTES + key.length + value.length;
    }
    this.#write(root, this.#rootPageCount, PageFlags.leaf);
    return true;
  }

  /** Adds an element to the open node of a level, and writes the node if it is full. Level 0 has the leaves. */
  #append(level: number, key: Uint8Array, value: Uint8Array | Late | number, bytes: number): void {
    const node = (this.#levels[level] ??= { keys: [], values: [], bytes: 0 });
    node.keys.push(key);
    node.values.push(value);
    node.bytes += ELEMENT_BYTES + bytes;
    const isFull =
      level === 0
        ? node.bytes >= this.#leafBytes
        : node.bytes >= NODE_BYTES && node.keys.length >= CHILDREN_MIN;
    if (isFull) this.#close(level);
  }

  /** Writes the open node of a level, and adds its first key and its page to the branch above. */
  #close(level: number): void {
    const node = assertDefined(this.#levels[level], "a level is open");
    this.#levels[level] = { keys: [], values: [], bytes: 0 };
    const pages = Math.ceil((PAGE_HEAD_BYTES + node.bytes) / PAGE_BYTES);
    const firstKey = Buffer.from(assertDefined(node.keys[0], "a node has keys"));
    const page = this.#nextPage;
    this.#write(node, pages, level === 0 ? PageFlags.leaf : PageFlags.branch);
    this.#append(level + 1, firstKey, page, firstKey.length);
  }

  /** Writes the nodes that are still open, from the leaf up. Returns the bucket's root page, or 0 if the bucket is empty. */
  #closeLevels(): number {
    for (let level = 0; level < this.#levels.length; level++) {
      const node = assertDefined(this.#levels[level], "levels are contiguous");
      const isTop = level === this.#levels.length - 1;
      const [firstValue] = node.values;
      // A top branch with a single child is not written. That child is the bucket's root.
      if (level > 0 && isTop && node.keys.length === 1 && typeof firstValue === "number")
        return firstValue;
      if (node.keys.length > 0) this.#close(level);
    }
    return 0;
  }

  /** Adds pages to the output, and returns them. They may contain anything. */
  #extend(pages: number): Buffer {
    const from = this.#outBytes;
    this.#outBytes += pages * PAGE_BYTES;
    if (this.#outBytes > this.#out.length) {
      const grown = Buffer.allocUnsafeSlow(2 * this.#outBytes);
      this.#out.copy(grown, 0, 0, from);
      this.#out = grown;
    }
    return this.#out.subarray(from, this.#outBytes);
  }

  /**
   * Writes a node to the next pages: the page header, one element of fixed size for each key, and then the keys and values. An
   * element has the distance from itself to its key, and the key's size. In a branch, the child's page follows them. In a leaf,
   * flags precede them and the value's size follows.
   */
  #write(node: OpenNode<Late>, pages: number, flags: number): void {
    const count = node.keys.length;
    const nodeAt = this.#outBytes;
    const bytes = this.#extend(pages);
    encodePageHead(bytes, { id: this.#nextPage, flags, count, overflow: pages - 1 });
    const isRoot = this.#nextPage === this.#rootPage;
    let elementAt = PAGE_HEAD_BYTES;
    let keyAt = elementAt + count * ELEMENT_BYTES;
    const numbers = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    for (let position = 0; position < count; position++) {
      const key = node.keys[position] as Uint8Array;
      const value = node.values[position] ?? 0;
      // A number is the page of a child, so this is an element of a branch.
      if (typeof value === "number") {
        numbers.setUint32(elementAt, keyAt - elementAt, true);
        numbers.setUint32(elementAt + 4, key.length, true);
        writeU64(bytes, value, elementAt + 8);
      } else {
        numbers.setUint32(elementAt, isRoot ? BUCKET_FLAG : 0, true);
        numbers.setUint32(elementAt + 4, keyAt - elementAt, true);
        numbers.setUint32(elementAt + 8, key.length, true);
        numbers.setUint32(elementAt + 12, value.length, true);
        if (value instanceof Uint8Array) bytes.set(value, keyAt + key.length);
        else this.#gaps.push({ value, at: nodeAt + keyAt + key.length });
      }
      bytes.set(key, keyAt);
      keyAt += key.length + (typeof value === "number" ? 0 : value.length);
      elementAt += ELEMENT_BYTES;
    }
    bytes.fill(0, keyAt);
    this.#nextPage += pages;
  }
}

function byName([a]: readonly [string, number], [b]: readonly [string, number]): number {
  return Buffer.compare(Buffer.from(a), Buffer.from(b));
}

/** Encodes a bucket's value in the root leaf. `page` is the bucket's root page, or 0 for an empty bucket. */
function bucketValue(page: number): Buffer {
  const value = Buffer.alloc(page === 0 ? EMPTY_BUCKET_BYTES : BUCKET_BYTES);
  if (page === 0) {
    const head = { id: 0, flags: PageFlags.leaf, count: 0, overflow: 0 };
    encodePageHead(value.subarray(BUCKET_BYTES), head);
  } else {
    writeU64(value, page, 0);
  }
  return value;
}
