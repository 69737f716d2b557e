/**
 * Collects what a connection sends at the end of the event-loop iteration. Frames are written into pooled buffers, called
 * segments. So all replies of an iteration take one write and need no buffers of their own. Large payloads are not copied into a
 * segment. The output is therefore a list of pieces: ranges of segments, and those payloads between them.
 */
import type { Socket } from "node:net";
import { PlainSocket } from "../plain-socket.ts";

/** Holds a full frame, and usually all replies of an iteration to one of many connections. */
const SEGMENT_BYTES = 32_768;
/** The most free segments that the pool keeps, which is 16 MiB. All connections share the pool. */
const POOL_SEGMENTS_MAX = 512;

const freeSegments: Buffer[] = [];
const NO_SEGMENT: Buffer = Buffer.alloc(0);

function takeSegment(): Buffer {
  return freeSegments.pop() ?? Buffer.allocUnsafeSlow(SEGMENT_BYTES);
}

/** Empties the pool, to give memory back while the process is idle. */
export function dropFreeSegments(): void {
  freeSegments.length = 0;
}

function returnSegment(segment: Buffer): void {
  if (freeSegments.length < POOL_SEGMENTS_MAX) freeSegments.push(segment);
}

export class OutputBuffer {
  /** The current segment. Write at the offset that `reserve` returns. */
  bytes: Buffer = NO_SEGMENT;
  #length = 0;
  /** Offset in `bytes` of the current piece, which is not in `#pieces` yet. */
  #pieceFrom = 0;
  /** The finished pieces, in order. */
  #pieces: Uint8Array[] = [];
  /** The segments before the current one. Finished pieces refer to them. */
  #fullSegments: Buffer[] = [];
  #piecesBytes = 0;
  /** Segments that the socket may still read. */
  readonly #inFlight: Buffer[] = [];
  /** Returns those segments if no flush follows. Otherwise a connection would keep them while it is silent. */
  #onWritten: ((error?: Error | null) => void) | undefined;

  /** Bytes not yet given to the socket. */
  get size(): number {
    return this.#piecesBytes + this.#length - this.#pieceFrom;
  }

  /** Reserves `count` bytes, at most a segment, and returns their offset in `bytes`. All of them must be written. */
  reserve(count: number): number {
    if (this.#length + count > this.bytes.length) this.#nextSegment();
    const at = this.#length;
    this.#length = at + count;
    return at;
  }

  /** Adds bytes without a copy. They must not change afterwards. */
  append(owned: Uint8Array): void {
    this.#endPiece();
    this.#pieces.push(owned);
    this.#piecesBytes += owned.length;
  }

  /** Gives everything to the socket in one write. Returns the number of bytes. */
  flushTo(socket: Socket): number {
    const { size } = this;
    // Once the socket's queue is empty, it no longer needs the segments of earlier flushes.
    if (this.#inFlight.length > 0 && socket.writableLength === 0) this.#returnInFlightSegments();
    if (size === 0) return 0;
    this.#onWritten ??= (error) => {
      if (!error && socket.writableLength === 0) this.#returnInFlightSegments();
    };
    if (this.#pieces.length === 0) this.#writeSegment(socket, size);
    else this.#writePieces(socket);
    this.bytes = NO_SEGMENT;
    this.#length = 0;
    this.#pieceFrom = 0;
    // The socket has taken everything already, so it does not need the segments any more.
    if (socket.writableLength === 0) this.#returnInFlightSegments();
    return size;
  }

  /** Drops everything. Segments that a closing socket may still read do not return to the pool. */
  discard(): void {
    this.bytes = NO_SEGMENT;
    this.#length = 0;
    this.#pieceFrom = 0;
    this.#pieces = [];
    this.#fullSegments = [];
    this.#piecesBytes = 0;
    this.#inFlight.length = 0;
  }

  /** Writes an output that consists only of the first `size` bytes of the current segment. */
  #writeSegment(socket: Socket, size: number): void {
    // A `PlainSocket` can write straight to the kernel. Only the bytes that the kernel has not taken go through Node's stream.
    const taken = socket instanceof PlainSocket ? socket.writeNow(this.bytes, size) : 0;
    if (taken < size) socket.write(this.bytes.subarray(taken, size), this.#onWritten);
    this.#inFlight.push(this.bytes);
  }

  #writePieces(socket: Socket): void {
    this.#endPiece();
    // Skip the bytes that the kernel takes at once. The count turns negative after them, and later pieces are written whole.
    let bytesToSkip = socket instanceof PlainSocket ? socket.writePiecesNow(this.#pieces) : 0;
    socket.cork();
    for (const piece of this.#pieces) {
      if (bytesToSkip < piece.length)
        socket.write(bytesToSkip > 0 ? piece.subarray(bytesToSkip) : piece, this.#onWritten);
      bytesToSkip -= piece.length;
    }
    socket.uncork();
    this.#inFlight.push(...this.#fullSegments);
    if (this.bytes.length > 0) this.#inFlight.push(this.bytes);
    this.#pieces = [];
    this.#fullSegments = [];
    this.#piecesBytes = 0;
  }

  #returnInFlightSegments(): void {
    for (const segment of this.#inFlight) returnSegment(segment);
    this.#inFlight.length = 0;
  }

  /** Moves the current piece to `#pieces`. The next piece begins behind it in the same segment. */
  #endPiece(): void {
    if (this.#length === this.#pieceFrom) return;
    const piece = this.bytes.subarray(this.#pieceFrom, this.#length);
    this.#pieces.push(piece);
    this.#piecesBytes += piece.length;
    this.#pieceFrom = this.#length;
  }

  #nextSegment(): void {
    this.#endPiece();
    if (this.bytes.length > 0) this.#fullSegments.push(this.bytes);
    this.bytes = takeSegment();
    this.#length = 0;
    this.#pieceFrom = 0;
  }
}
