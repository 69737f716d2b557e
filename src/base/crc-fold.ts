/**
 * Speeds up the CRCs of `checksum.ts` by first shortening ("folding") the message to a few hundred bytes that have the same CRC.
 * Node.js does not use the processor's CRC instructions, and a CRC by tables takes a fifth of the time of a large write or list.
 *
 * Adding (XORing) a multiple of the CRC's polynomial to a message does not change its CRC. Take x^300 + x^155 + x^117 + x^89 + 1,
 * a multiple for CRC-32. Its highest exponent, 300, is its degree. Its eighth power is a multiple too, and has the same terms
 * with eight times the exponents, so the exponents can count bytes instead of bits. Adding it at the right place zeroes one byte,
 * and XORs that byte into the four bytes that lie `degree - exponent` later: 145, 183, 211, and 300. If that is done for one byte
 * after the other, only the last 300 bytes remain.
 *
 * This needs no table and works on 16 bytes at a time (Sam Russell, "Chorba: A novel CRC32 implementation", 2024). JavaScript has
 * no vectors, so that loop is WebAssembly.
 */

/** Node's type declarations lack `WebAssembly`. */
declare const WebAssembly: {
  readonly Module: new (code: Uint8Array) => object;
  readonly Instance: new (module: object) => { readonly exports: Exports };
};

interface Exports {
  readonly memory: { readonly buffer: ArrayBuffer };
  /**
   * "Adds" in the sense of XOR. Computes `byte[to + n] ^= byte[at + n + exponent]` for each exponent except the highest. `n`
   * ascends from 0 up to `end - at`, which is rounded up to a multiple of `STEP_BYTES`.
   */
  readonly add: (to: number, at: number, end: number) => void;
}

/** The CRC of `bytes` as an unsigned integer. `before` is the result for the bytes before, 0 at the start. */
export type Crc = (bytes: Uint8Array, before?: number) => number;

const VECTOR_BYTES = 16;
const STEP_BYTES = 4 * VECTOR_BYTES;
/** A long message is folded in chunks. The WebAssembly memory has the shortened message at 0, then zeros, and the chunk here. */
const CHUNK_AT = 1024;
const CHUNK_BYTES = 32 * 1024;
/** Below this length, shortening saves nothing. */
const FOLDED_BYTES_MIN = 1536;
/**
 * A `Crc` starts its register at the inverse of `before`, so this value starts it at zero. A shortened message needs that,
 * because `fold` has already mixed the real `before` into it.
 */
const ZERO_REGISTER = 0xffff_ffff;

/** The encodings of the WebAssembly instructions that `assemble` uses. */
const CODE = {
  get: (local: number): number[] => [0x20, local],
  set: (local: number): number[] => [0x21, local],
  constant: (value: number): number[] => [0x41, ...leb128(value)],
  addInt: [0x6a],
  lessThan: [0x49],
  load: (local: number, offset: number): number[] => [
    0x20,
    local,
    0xfd,
    0x00,
    0,
    ...leb128(offset),
  ],
  store: (offset: number): number[] => [0xfd, 0x0b, 0, ...leb128(offset)],
  xor: [0xfd, 0x51],
  loop: [0x03, 0x40],
  repeatIf: [0x0d, 0],
  close: [0x0b],
};

/**
 * Returns a faster version of `crc`. The `exponents` must meet these conditions:
 * - The sum of x^e over all of them is a multiple of the CRC's polynomial.
 * - They descend, and are below 480, so that the shortened message and the zeros fit before `CHUNK_AT`.
 * - The first exceeds the second by at least 16, so that a vector does not depend on itself.
 */
export function folding(crc: Crc, exponents: readonly [number, ...number[]]): Crc {
  // Undefined until the first long message, and null if the WebAssembly cannot run.
  let folder: Folder | null | undefined;
  return (bytes, before = 0) => {
    if (bytes.length < FOLDED_BYTES_MIN) return crc(bytes, before);
    if (folder === undefined) folder = tryCreateFolder(exponents);
    if (folder === null) return crc(bytes, before);
    if (bytes.length <= CHUNK_BYTES) return crc(folder.fold(bytes, before), ZERO_REGISTER);
    // Fold one chunk at a time. What is left is too short to fold, or is empty if `at` has passed the end.
    let sum = before;
    let at = 0;
    for (; bytes.length - at >= FOLDED_BYTES_MIN; at += CHUNK_BYTES)
      sum = crc(folder.fold(bytes.subarray(at, at + CHUNK_BYTES), sum), ZERO_REGISTER);
    return crc(bytes.subarray(at), sum);
  };
}

/**
 * Returns a `Folder`, or null if its WebAssembly cannot run. V8 needs SSE4.1 for that, which some virtual machines hide, and
 * gigabytes of address space, which `ulimit -v` may deny.
 */
function tryCreateFolder(exponents: readonly [number, ...number[]]): Folder | null {
  try {
    return new Folder(exponents);
  } catch {
    return null;
  }
}

class Folder {
  readonly #xorInto: Exports["add"];
  readonly #memory: Uint8Array;
  readonly #buffer: Buffer;
  readonly #words: DataView;
  /** The shortened message. Its length is the degree, the highest of the exponents. */
  readonly #shortened: Uint8Array;

  constructor([degree, ...lower]: readonly [number, ...number[]]) {
    const { memory, add } = new WebAssembly.Instance(new WebAssembly.Module(assemble(lower)))
      .exports;
    this.#xorInto = add;
    this.#memory = new Uint8Array(memory.buffer);
    this.#buffer = Buffer.from(memory.buffer);
    this.#words = new DataView(memory.buffer);
    this.#shortened = new Uint8Array(memory.buffer, 0, degree);
  }

  /**
   * Returns the shortened chunk, with the CRC `before` mixed in. The result is valid until the next call. The chunk's tail is its
   * last `degree` bytes, and its body is the rest:
   *
   * ```
   * 0           degree        CHUNK_AT          tailAt   end
   * | shortened | ...   zeros | body            | tail   |
   * ```
   *
   * The top of this file describes how a byte is XORed into later bytes. The code does the same from the other side: each byte
   * takes in the bytes that lie `degree - exponent` before it. That is why `#xorInto` reads from `degree` bytes before the bytes
   * that it computes.
   */
  fold(chunk: Uint8Array, before: number): Uint8Array {
    const memory = this.#memory;
    const degree = this.#shortened.length;
    const end = CHUNK_AT + chunk.length;
    const tailAt = end - degree;
    // `set` has the least overhead, but it copies from shared memory one byte at a time.
    if (chunk.buffer instanceof SharedArrayBuffer) this.#buffer.fill(chunk, CHUNK_AT, end);
    else memory.set(chunk, CHUNK_AT);
    // Continuing from an earlier CRC is the same as XORing its register into the first four bytes.
    this.#words.setInt32(CHUNK_AT, this.#words.getInt32(CHUNK_AT, true) ^ ~before, true);
    // The shortened message starts as a copy of the tail.
    memory.copyWithin(0, tailAt, end);
    // Compute the body in place. Its first bytes take in the zeros before the chunk.
    this.#xorInto(CHUNK_AT, CHUNK_AT - degree, tailAt - degree);
    // Compute the tail, in its copy. It must take in only bytes of the body, so the original tail is zeroed first.
    memory.fill(0, tailAt, end);
    this.#xorInto(0, tailAt - degree, tailAt);
    return this.#shortened;
  }
}

/** The module of `Exports`, in the binary format of the WebAssembly Core Specification 2.0, chapter 5. */
function assemble(exponents: readonly number[]): Uint8Array {
  const [to, at, end] = [0, 1, 2];
  const { get, set, constant, addInt, lessThan, load, store, xor, loop, repeatIf, close } = CODE;
  const vectorAt = (offset: number): number[] => [
    ...get(to),
    ...load(to, offset),
    ...exponents.flatMap((exponent) => [...load(at, offset + exponent), ...xor]),
    ...store(offset),
  ];
  const offsets = Array.from({ length: STEP_BYTES / VECTOR_BYTES }, (_, n) => n * VECTOR_BYTES);
  const advance = [to, at].flatMap((local) => [
    get(local),
    constant(STEP_BYTES),
    addInt,
    set(local),
  ]);
  const step = [...offsets.map(vectorAt), ...advance, get(at), get(end), lessThan, repeatIf];
  const noLocals = [0];
  const body = [noLocals, loop, ...step, close, close].flat();
  // Each section has its ID, its size, the number of its items, and the items. The module exports one function, which takes three
  // i32 (0x7f) and returns nothing, and one memory with a fixed size of one page.
  const sections = {
    types: [1, ...sized([1, 0x60, 3, 0x7f, 0x7f, 0x7f, 0])],
    functions: [3, ...sized([1, 0])],
    memories: [5, ...sized([1, 0x01, 1, 1])],
    exports: [7, ...sized([2, ...named("memory"), 0x02, 0, ...named("add"), 0x00, 0])],
    code: [10, ...sized([1, ...sized(body)])],
  };
  return Uint8Array.from([...Buffer.from("\0asm"), 1, 0, 0, 0, ...Object.values(sections).flat()]);
}

function named(name: string): number[] {
  return sized([...Buffer.from(name)]);
}

function sized(bytes: readonly number[]): number[] {
  return [...leb128(bytes.length), ...bytes];
}

/** Encodes a number below 2^13 in LEB128, always with two bytes. */
function leb128(value: number): number[] {
  return [0x80 | (value & 0x7f), value >> 7];
}
