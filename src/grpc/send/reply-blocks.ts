/**
 * The HPACK-encoded headers and trailers of the server's gRPC replies. They do not use HPACK's dynamic table, which differs for
 * each connection. So the common blocks are encoded once, and shared by all connections.
 */
import { FRAME_HEADER_BYTES, Flag, FrameType, writeFrameHeader } from "../frame.ts";
import { encodeFields } from "../hpack.ts";
import { Status } from "../service.ts";
import { encodeStatusText } from "./status-text.ts";

/**
 * The longest status text, in characters. A character has up to three bytes in UTF-8, and so up to nine when percent-encoded. The
 * block must fit into 16 KiB, the frame size that every client accepts.
 */
const STATUS_TEXT_MAX = 1_024;

const HEADERS = [
  [":status", "200"],
  ["content-type", "application/grpc"],
] as const;

/** The headers of a gRPC reply. */
export const HEADERS_BLOCK: Buffer = encodeFields(HEADERS);
/** The trailers of a successful reply. */
export const TRAILERS_OK_BLOCK: Buffer = encodeFields([["grpc-status", "0"]]);
/** The two blocks above as whole frames, with stream id 0. The caller copies a frame, and writes the real id into the copy. */
export const HEADERS_FRAME: Buffer = toFrame(HEADERS_BLOCK, Flag.endHeaders);
export const TRAILERS_OK_FRAME: Buffer = toFrame(
  TRAILERS_OK_BLOCK,
  Flag.endHeaders | Flag.endStream,
);

/** Returns a block like `HEADERS_BLOCK`, with one more header. */
export function headersBlockWith(name: string, value: string): Buffer {
  return encodeFields([...HEADERS, [name, value]]);
}

function toFrame(block: Buffer, flags: number): Buffer {
  const frame = Buffer.alloc(FRAME_HEADER_BYTES + block.length);
  writeFrameHeader(frame, 0, block.length, FrameType.headers, flags, 0);
  block.copy(frame, FRAME_HEADER_BYTES);
  return frame;
}

/**
 * Returns the block that ends a call with a status. Normally these are the trailers. With `trailersOnly`, no headers were sent
 * before, so the block contains them too. Long texts are cut, so that the block fits into a frame.
 */
export function statusBlock(status: Status, text: string, trailersOnly: boolean): Buffer {
  if (status === Status.ok && text === "" && !trailersOnly) return TRAILERS_OK_BLOCK;
  const fields: (readonly [string, string])[] = trailersOnly ? [...HEADERS] : [];
  fields.push(["grpc-status", String(status)]);
  if (text !== "") fields.push(["grpc-message", encodeStatusText(text.slice(0, STATUS_TEXT_MAX))]);
  // This is also the status for an unknown compression, for which gRPC requires a list of the supported ones.
  if (status === Status.unimplemented) fields.push(["grpc-accept-encoding", "identity,gzip"]);
  return encodeFields(fields);
}
