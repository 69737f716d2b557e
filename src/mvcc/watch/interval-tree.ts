/**
 * Finds the intervals that contain a key, which `watcher-group.ts` needs to find the watched ranges that a write falls into. The
 * tree is a treap: a search tree, here ordered by start and then by end, that stays balanced because it is also a heap of random
 * priorities. Each node has the greatest end of its subtree, so that a lookup can skip subtrees.
 */
import type { Key } from "../../base/bytes.ts";

interface Node<T> {
  readonly from: Key;
  /** Exclusive; null for no upper bound. */
  readonly end: Key | null;
  readonly item: T;
  readonly priority: number;
  left: Node<T> | null;
  right: Node<T> | null;
  /** Greatest end in the subtree; null for no upper bound. */
  endMax: Key | null;
}

/** Has one item for each interval [from, end). A lookup takes O(log n + hits) if few intervals are nested. */
export class IntervalTree<T> {
  #root: Node<T> | null = null;
  #seed = 0x2545f491;
  size = 0;

  find(from: Key, end: Key | null): T | undefined {
    let node = this.#root;
    while (node !== null) {
      const order = compare(from, end, node);
      if (order === 0) return node.item;
      node = order < 0 ? node.left : node.right;
    }
    return undefined;
  }

  /** The interval must be absent. */
  insert(from: Key, end: Key | null, item: T): void {
    const priority = this.#random();
    const node = { from, end, item, priority, left: null, right: null, endMax: end };
    this.#root = insertInto(this.#root, node);
    this.size++;
  }

  /** The interval must exist. */
  remove(from: Key, end: Key | null): void {
    this.#root = removeFrom(this.#root, from, end);
    this.size--;
  }

  /** Adds the items of all intervals that contain `key` to `into`. */
  collect(key: Key, into: T[]): void {
    collectFrom(this.#root, key, into);
  }

  /** Returns the next priority (xorshift). A fixed seed is enough to balance the tree, and makes it reproducible. */
  #random(): number {
    this.#seed ^= this.#seed << 13;
    this.#seed ^= this.#seed >>> 17;
    this.#seed ^= this.#seed << 5;
    return this.#seed;
  }
}

function collectFrom<T>(node: Node<T> | null, key: Key, into: T[]): void {
  for (let at = node; at !== null; at = at.right) {
    // All intervals of this subtree end at or before the key.
    if (at.endMax !== null && key >= at.endMax) return;
    collectFrom(at.left, key, into);
    // This interval and all to its right start after the key.
    if (key < at.from) return;
    if (at.end === null || key < at.end) into.push(at.item);
  }
}

function compare<T>(from: Key, end: Key | null, node: Node<T>): number {
  if (from !== node.from) return from < node.from ? -1 : 1;
  if (end === node.end) return 0;
  if (end === null) return 1;
  return node.end === null || end < node.end ? -1 : 1;
}

function maxEnd(a: Key | null, b: Key | null): Key | null {
  if (a === null || b === null) return null;
  return a > b ? a : b;
}

/** Sets `endMax` after a change of the node's children. Returns the node. */
function updateEndMax<T>(node: Node<T>): Node<T> {
  let end = node.end;
  if (node.left !== null) end = maxEnd(end, node.left.endMax);
  if (node.right !== null) end = maxEnd(end, node.right.endMax);
  node.endMax = end;
  return node;
}

function insertInto<T>(node: Node<T> | null, added: Node<T>): Node<T> {
  if (node === null) return added;
  if (compare(added.from, added.end, node) < 0) {
    node.left = insertInto(node.left, added);
    return node.left.priority > node.priority ? rotateRight(node, node.left) : updateEndMax(node);
  }
  node.right = insertInto(node.right, added);
  return node.right.priority > node.priority ? rotateLeft(node, node.right) : updateEndMax(node);
}

function removeFrom<T>(node: Node<T> | null, from: Key, end: Key | null): Node<T> | null {
  if (node === null) return null;
  const order = compare(from, end, node);
  if (order === 0) return merge(node.left, node.right);
  if (order < 0) node.left = removeFrom(node.left, from, end);
  else node.right = removeFrom(node.right, from, end);
  return updateEndMax(node);
}

/** All intervals of `left` must be before those of `right`. */
function merge<T>(left: Node<T> | null, right: Node<T> | null): Node<T> | null {
  if (left === null) return right;
  if (right === null) return left;
  if (left.priority > right.priority) {
    left.right = merge(left.right, right);
    return updateEndMax(left);
  }
  right.left = merge(left, right.left);
  return updateEndMax(right);
}

function rotateRight<T>(node: Node<T>, left: Node<T>): Node<T> {
  node.left = left.right;
  left.right = updateEndMax(node);
  return updateEndMax(left);
}

function rotateLeft<T>(node: Node<T>, right: Node<T>): Node<T> {
  node.right = right.left;
  right.left = updateEndMax(node);
  return updateEndMax(right);
}
