/**
 * HPACK's Huffman code (RFC 7541 appendix B). The code is canonical, so the lengths determine it. The decoder reads four bits
 * at a time: the shortest code has five, so a step yields at most one symbol.
 */
import { ConnectionError, ErrorCode } from "./frame.ts";

/** Length in bits of the code of each byte value, and of EOS. */
// prettier-ignore
const LENGTHS: readonly number[] = [
  13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 30, 28, 28, 28,
  28, 28, 28, 28, 28, 28, 6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6, 5, 5, 5, 6,
  6, 6, 6, 6, 6, 6, 7, 8, 15, 6, 12, 10, 13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7,
  7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19, 13, 14, 6, 15, 5, 6, 5, 6, 5, 6, 6,
  6, 5, 7, 7, 6, 6, 6, 5, 6, 7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13, 28, 20, 22,
  20, 20, 22, 22, 22, 23, 22, 23, 23, 23, 23, 23, 24, 23, 24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23,
  22, 23, 23, 24, 22, 21, 20, 22, 22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23, 21, 21, 22, 21, 23, 22,
  23, 23, 20, 22, 22, 22, 23, 22, 22, 23, 26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25,
  19, 21, 26, 27, 27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27, 27, 20, 24, 20, 21, 22, 21, 21, 23, 22, 22,
  25, 25, 24, 24, 26, 23, 26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26, 30,
];
/** The symbol "end of string", which must not occur in a text. */
const EOS = 256;
/** States are the inner nodes of the code's tree: one fewer than its leaves. */
const STATES = LENGTHS.length - 1;

/** The code of each symbol, in its last `lengthOf(symbol)` bits. */
export const codes: Uint32Array = canonicalCodes();
const FAIL = -1;
/**
 * The decoder's transitions, indexed by `state << 4 | half byte`. The high 16 bits of a step are the next state. The low 16 bits
 * are the decoded symbol plus one, or 0 if no code ends in this half byte. A step is FAIL if the symbol is EOS.
 */
const steps: Int32Array = new Int32Array(STATES * 16);
/** For each state, 1 if a text may end there. The bits since the last symbol must then be padding: fewer than eight ones. */
const mayEndInState: Uint8Array = new Uint8Array(STATES);
buildSteps();

/**
 * Numbers the symbols in the order of their codes' lengths, and by value within one length. Each code is the previous one plus 1,
 * with zeros appended if it is longer. For example, the last code of five bits is 01001, so the first of six bits is 010100.
 */
function canonicalCodes(): Uint32Array {
  const order = LENGTHS.map((_, symbol) => symbol).toSorted(
    (a, b) => lengthOf(a) - lengthOf(b) || a - b,
  );
  const out = new Uint32Array(LENGTHS.length);
  let code = 0;
  let length = 0;
  for (const symbol of order) {
    code = (code << (lengthOf(symbol) - length)) >>> 0;
    length = lengthOf(symbol);
    out[symbol] = code++;
  }
  return out;
}

export function lengthOf(symbol: number): number {
  return LENGTHS[symbol] as number;
}

/** The child of node n for bit b is at [n * 2 + b]. Inner nodes are positive, leaves are -(symbol + 1). */
function buildTree(): Int32Array {
  const children = new Int32Array(STATES * 2);
  let nodes = 1;
  for (let symbol = 0; symbol < LENGTHS.length; symbol++) {
    const length = lengthOf(symbol);
    let node = 0;
    for (let bit = length - 1; bit > 0; bit--) {
      const slot = node * 2 + (((codes[symbol] as number) >>> bit) & 1);
      if (children[slot] === 0) children[slot] = nodes++;
      node = children[slot] as number;
    }
    children[node * 2 + ((codes[symbol] as number) & 1)] = -(symbol + 1);
  }
  return children;
}

function buildSteps(): void {
  const children = buildTree();
  for (let state = 0; state < STATES; state++) {
    for (let halfByte = 0; halfByte < 16; halfByte++) {
      let node = state;
      let symbolPlusOne = 0;
      for (let bit = 3; bit >= 0 && symbolPlusOne !== FAIL; bit--) {
        const child = children[node * 2 + ((halfByte >>> bit) & 1)] as number;
        if (child === -(EOS + 1)) symbolPlusOne = FAIL;
        else if (child < 0) {
          symbolPlusOne = -child;
          node = 0;
        } else node = child;
      }
      steps[(state << 4) | halfByte] = symbolPlusOne === FAIL ? FAIL : (node << 16) | symbolPlusOne;
    }
  }
  // Padding is the beginning of EOS, which is all ones.
  for (let ones = 0, node = 0; ones < 8; ones++) {
    mayEndInState[node] = 1;
    node = children[node * 2 + 1] as number;
  }
}

/** The output buffer, which all calls of `decodeHuffman` reuse. */
let scratch: Buffer = Buffer.allocUnsafeSlow(1024);

/** Returns one character for each byte. Throws COMPRESSION_ERROR for EOS within the text, or invalid padding. */
export function decodeHuffman(bytes: Uint8Array, from: number, end: number): string {
  // The shortest code has five bits.
  const decodedLengthMax = Math.ceil(((end - from) * 8) / 5);
  if (scratch.length < decodedLengthMax) scratch = Buffer.allocUnsafeSlow(decodedLengthMax * 2);
  const out = scratch;
  let length = 0;
  let state = 0;
  for (let at = from; at < end; at++) {
    const byte = bytes[at] as number;
    const high = steps[(state << 4) | (byte >>> 4)] as number;
    if (high === FAIL) throw corrupt();
    if ((high & 0xffff) !== 0) out[length++] = (high & 0xffff) - 1;
    const low = steps[((high >>> 16) << 4) | (byte & 0xf)] as number;
    if (low === FAIL) throw corrupt();
    if ((low & 0xffff) !== 0) out[length++] = (low & 0xffff) - 1;
    state = low >>> 16;
  }
  if (mayEndInState[state] !== 1) throw corrupt();
  return out.toString("latin1", 0, length);
}

function corrupt(): ConnectionError {
  return new ConnectionError(ErrorCode.compressionError, "an invalid Huffman code");
}
