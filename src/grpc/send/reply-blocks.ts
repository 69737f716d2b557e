/** Header blocks of replies. They do not use the compression table, so that constants serve all connections. */
import { FRAME_HEADER_BYTES, Flag, FrameType, writeFrameHeader } from "../frame.ts";
import { encodeFields } from "../hpack.ts";
import { Status } from "../service.ts";
import { encodeStatusText } from "./status-text.ts";

const HEADERS = [
  [":status", "200"],
  ["content-type", "application/grpc"],
] as const;

/** The headers of a gRPC reply. */
export const HEADERS_BLOCK: Buffer = encodeFields(HEADERS);
/** The trailers of a successful reply. */
export const TRAILERS_OK_BLOCK: Buffer = encodeFields([["grpc-status", "0"]]);
/** Whole frames with stream id 0. Copy them and write the id. */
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
 * The block that ends a call: after the headers of a reply, or instead of them (`trailersOnly`). Long texts are cut, so that
 * the block fits into a frame.
 */
export function statusBlock(status: Status, text: string, trailersOnly: boolean): Buffer {
  if (status === Status.ok && text === "" && !trailersOnly) return TRAILERS_OK_BLOCK;
  const fields: (readonly [string, string])[] = trailersOnly ? [...HEADERS] : [];
  fields.push(["grpc-status", String(status)]);
  if (text !== "") fields.push(["grpc-message", encodeStatusText(text.slice(0, STATUS_TEXT_MAX))]);
  if (status === Status.unimplemented) fields.push(["grpc-accept-encoding", "identity,gzip"]);
  return encodeFields(fields);
}

/** In characters. Each can become nine bytes, and the block must fit into 16 KiB, the smallest legal frame size. */
const STATUS_TEXT_MAX = 1_024;
