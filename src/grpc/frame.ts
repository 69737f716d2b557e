/**
 * HTTP/2 frames (RFC 9113 section 4.1). Sizes are in bytes, and all numbers are big-endian:
 *
 *   | length 3 | type 1 | flags 1 | reserved bit + stream id 4 | payload `length` bytes |
 */

/** Bytes before each payload. */
export const FRAME_HEADER_BYTES = 9;
/** The largest payload that the server accepts: the default of SETTINGS_MAX_FRAME_SIZE. */
export const FRAME_PAYLOAD_BYTES_MAX = 16_384;
export const CLIENT_PREFACE = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
export const STREAM_ID_MAX = 0x7fff_ffff;
export const WINDOW_MAX = 0x7fff_ffff;
/** The window of a new connection or stream, before SETTINGS and WINDOW_UPDATE. */
export const DEFAULT_WINDOW_BYTES = 65_535;
/** Bytes before each gRPC message: whether it is compressed (1 byte), and its length (4 bytes). */
export const MESSAGE_PREFIX_BYTES = 5;
/** Fields of HTTP/1.1 that HTTP/2 does not allow (section 8.2.2). */
export const CONNECTION_FIELDS: ReadonlySet<string> = new Set([
  "connection",
  "keep-alive",
  "proxy-connection",
  "transfer-encoding",
  "upgrade",
]);

export const FrameType = {
  data: 0,
  headers: 1,
  priority: 2,
  rstStream: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goaway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const;

export const Flag = {
  endStream: 0x1,
  ack: 0x1,
  endHeaders: 0x4,
  padded: 0x8,
  priority: 0x20,
} as const;

export const Setting = {
  headerTableSize: 1,
  enablePush: 2,
  maxConcurrentStreams: 3,
  initialWindowSize: 4,
  maxFrameSize: 5,
  maxHeaderListSize: 6,
} as const;

/** RFC 9113 section 7. */
export const ErrorCode = {
  noError: 0,
  protocolError: 1,
  internalError: 2,
  flowControlError: 3,
  settingsTimeout: 4,
  streamClosed: 5,
  frameSizeError: 6,
  refusedStream: 7,
  cancel: 8,
  compressionError: 9,
  connectError: 10,
  enhanceYourCalm: 11,
  inadequateSecurity: 12,
  http11Required: 13,
} as const;
export type ErrorCode = (typeof ErrorCode)[keyof typeof ErrorCode];

/** An error that ends the whole connection, with a GOAWAY of this code. It does not leave src/grpc. */
export class ConnectionError extends Error {
  override readonly name = "ConnectionError";
  readonly code: ErrorCode;

  constructor(code: ErrorCode, message: string) {
    super(message);
    this.code = code;
  }
}

export function expectLength(length: number, expected: number): void {
  if (length !== expected)
    throw new ConnectionError(
      ErrorCode.frameSizeError,
      `a frame with an invalid length of ${length} bytes`,
    );
}

/** Returns where the data of a padded DATA or HEADERS frame end. They begin at `from + 1`, after the length of the padding. */
export function unpaddedEnd(bytes: Uint8Array, from: number, end: number): number {
  if (from >= end)
    throw new ConnectionError(
      ErrorCode.frameSizeError,
      "a padded frame without its padding length",
    );
  const dataEnd = end - (bytes[from] as number);
  if (dataEnd <= from)
    throw new ConnectionError(ErrorCode.protocolError, "padding longer than its frame");
  return dataEnd;
}

/** Reads an unsigned 32-bit number, big-endian, without a check of the length. */
export function readUint32(bytes: Uint8Array, at: number): number {
  return (
    (bytes[at] as number) * 0x100_0000 +
    (((bytes[at + 1] as number) << 16) |
      ((bytes[at + 2] as number) << 8) |
      (bytes[at + 3] as number))
  );
}

export function writeUint32(into: Uint8Array, at: number, value: number): void {
  into[at] = value >>> 24;
  into[at + 1] = value >>> 16;
  into[at + 2] = value >>> 8;
  into[at + 3] = value;
}

export function writeFrameHeader(
  into: Uint8Array,
  at: number,
  length: number,
  type: number,
  flags: number,
  stream: number,
): void {
  into[at] = length >>> 16;
  into[at + 1] = length >>> 8;
  into[at + 2] = length;
  into[at + 3] = type;
  into[at + 4] = flags;
  into[at + 5] = stream >>> 24;
  into[at + 6] = stream >>> 16;
  into[at + 7] = stream >>> 8;
  into[at + 8] = stream;
}
