/** Collects the output of a command as bytes. A response can have gigabytes, so it is formatted and printed in pieces. */

/** Output that is formatted only as it is read. A formatter yields `take()` between two rows, whenever the buffer `isFull`. */
export type Pieces = Generator<Uint8Array, void, undefined>;

const PIECE_BYTES = 256 * 1024;
/** Up to this length, a loop is faster than a call into C++. */
const SHORT_TEXT = 48;

const NO_ROOM: Buffer = Buffer.alloc(0);
const NO_VIEW = new DataView(new ArrayBuffer(0));

export class OutputBuffer {
  /** The output is `bytes[0, size)`. To append to it directly, call `reserve` first. */
  bytes: Buffer = NO_ROOM;
  /** The same memory as `bytes`. */
  view: DataView = NO_VIEW;
  size = 0;

  get isFull(): boolean {
    return this.size >= PIECE_BYTES;
  }

  /** Makes room for `count` more bytes, and returns the new `bytes`. */
  reserve(count: number): Buffer {
    if (this.size + count <= this.bytes.length) return this.bytes;
    const larger = Buffer.allocUnsafe(2 * this.size + count + SHORT_TEXT);
    this.bytes.copy(larger, 0, 0, this.size);
    this.view = new DataView(larger.buffer, larger.byteOffset, larger.length);
    return (this.bytes = larger);
  }

  raw(bytes: Uint8Array): this {
    this.reserve(bytes.length).set(bytes, this.size);
    this.size += bytes.length;
    return this;
  }

  ascii(text: string): this {
    const { length } = text;
    const bytes = this.reserve(length);
    const at = this.size;
    if (length > SHORT_TEXT) bytes.write(text, at, "latin1");
    else for (let index = 0; index < length; index++) bytes[at + index] = text.charCodeAt(index);
    this.size += length;
    return this;
  }

  /** Returns a copy of the output, and starts over. */
  take(): Buffer {
    const piece = Buffer.from(this.bytes.subarray(0, this.size));
    this.size = 0;
    return piece;
  }
}
