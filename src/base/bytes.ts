/**
 * Functions for bytes and keys.
 *
 * A `Key` is a latin1 string with one character for each byte. So `<` compares bytes, a Map accepts it, and V8 stores one byte
 * for each character. It is not text: bytes are never decoded as UTF-8 to make a key.
 */
import type { Brand } from "./brand.ts";

/** A user's key as a latin1 string, one character for each byte. */
export type Key = Brand<string, "Key">;

export const EMPTY: Uint8Array = new Uint8Array(0);

/**
 * Node's `latin1Slice` is used because, unlike `toString`, it takes any Uint8Array, which saves an object for each key. Node does
 * not document it, so there is a fallback.
 */
const sliceLatin1: (this: Uint8Array, from: number, end: number) => string =
  Buffer.prototype.latin1Slice ??
  function (this: Uint8Array, from: number, end: number): string {
    return Buffer.from(this.buffer, this.byteOffset, this.length).toString("latin1", from, end);
  };

export function toKey(bytes: Uint8Array): Key {
  return keyIn(bytes, 0, bytes.length);
}

/** Returns the bytes from `from` up to, but not including, `end` as a key. */
export function keyIn(bytes: Uint8Array, from: number, end: number): Key {
  return sliceLatin1.call(bytes, from, end) as Key;
}

export function fromKey(key: Key): Uint8Array {
  return Buffer.from(key, "latin1");
}

/** The smallest key greater than `key`. */
export function successor(key: Key): Key {
  return `${key}\0` as Key;
}

/**
 * Returns the exclusive end of the range of all keys that start with `prefix`. Trailing 0xFF bytes are removed, and the last
 * remaining byte is increased: "ab" and "ab\xFF" both give "ac". Returns null if the range has no end, because the prefix is
 * empty or has only 0xFF bytes.
 */
export function prefixEnd(prefix: Key): Key | null {
  for (let at = prefix.length - 1; at >= 0; at--) {
    const code = prefix.charCodeAt(at);
    if (code < 0xff) return (prefix.slice(0, at) + String.fromCharCode(code + 1)) as Key;
  }
  return null;
}

/** Compares unsigned bytes: negative, zero or positive. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  return Buffer.compare(a, b);
}

export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && Buffer.compare(a, b) === 0;
}

/** A copy with memory of its own, outside Node's shared pool. */
export function copyBytes(view: Uint8Array): Buffer {
  const owned = Buffer.allocUnsafeSlow(view.byteLength);
  owned.set(view);
  return owned;
}
