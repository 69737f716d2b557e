/** Writes the HTTP/2 frames that carry neither headers nor data into the output of a connection. See RFC 9113, section 6. */
import { CONNECTION_WINDOW_BYTES, STREAM_WINDOW_BYTES, streamsMaxOf } from "../limits.ts";
import {
  DEFAULT_WINDOW_BYTES,
  type ErrorCode,
  FRAME_HEADER_BYTES,
  Flag,
  FrameType,
  Setting,
  writeFrameHeader,
  writeUint32,
} from "../frame.ts";
import type { OutputBuffer } from "./output.ts";
import type { Limits } from "../service.ts";

/** A setting has a two-byte id, whose first byte is 0 for all settings used here, and a four-byte value. */
const SETTING_BYTES = 6;

/** Writes the first frames of a connection: SETTINGS, and a larger window for the connection. */
export function writeGreeting(output: OutputBuffer, limits: Limits): void {
  const settings: (readonly [number, number])[] = [
    [Setting.initialWindowSize, STREAM_WINDOW_BYTES],
    [Setting.maxHeaderListSize, limits.headerListBytesMax],
    [Setting.maxConcurrentStreams, streamsMaxOf(limits)],
  ];
  const length = settings.length * SETTING_BYTES;
  let at = output.reserve(FRAME_HEADER_BYTES + length);
  writeFrameHeader(output.bytes, at, length, FrameType.settings, 0, 0);
  at += FRAME_HEADER_BYTES;
  for (const [id, value] of settings) {
    output.bytes[at] = 0;
    output.bytes[at + 1] = id;
    writeUint32(output.bytes, at + 2, value);
    at += SETTING_BYTES;
  }
  writeWindowUpdate(output, 0, CONNECTION_WINDOW_BYTES - DEFAULT_WINDOW_BYTES);
}

/** Changes the receive window of all streams, open ones included. */
export function writeInitialWindow(output: OutputBuffer, bytes: number): void {
  const at = output.reserve(FRAME_HEADER_BYTES + SETTING_BYTES);
  writeFrameHeader(output.bytes, at, SETTING_BYTES, FrameType.settings, 0, 0);
  output.bytes[at + FRAME_HEADER_BYTES] = 0;
  output.bytes[at + FRAME_HEADER_BYTES + 1] = Setting.initialWindowSize;
  writeUint32(output.bytes, at + FRAME_HEADER_BYTES + 2, bytes);
}

export function writeSettingsAck(output: OutputBuffer): void {
  const at = output.reserve(FRAME_HEADER_BYTES);
  writeFrameHeader(output.bytes, at, 0, FrameType.settings, Flag.ack, 0);
}

export function writeWindowUpdate(output: OutputBuffer, streamId: number, increment: number): void {
  const at = output.reserve(FRAME_HEADER_BYTES + 4);
  writeFrameHeader(output.bytes, at, 4, FrameType.windowUpdate, 0, streamId);
  writeUint32(output.bytes, at + FRAME_HEADER_BYTES, increment);
}

export function writeReset(output: OutputBuffer, streamId: number, code: ErrorCode): void {
  const at = output.reserve(FRAME_HEADER_BYTES + 4);
  writeFrameHeader(output.bytes, at, 4, FrameType.rstStream, 0, streamId);
  writeUint32(output.bytes, at + FRAME_HEADER_BYTES, code);
}

/** Writes a PING with the payload `payload[from, from + 8)`. An answer (`ack`) must repeat the payload that it answers. */
export function writePing(
  output: OutputBuffer,
  ack: boolean,
  payload: Uint8Array,
  from: number,
): void {
  const at = output.reserve(FRAME_HEADER_BYTES + 8);
  writeFrameHeader(output.bytes, at, 8, FrameType.ping, ack ? Flag.ack : 0, 0);
  output.bytes.set(payload.subarray(from, from + 8), at + FRAME_HEADER_BYTES);
}

/**
 * Writes a GOAWAY, whose payload is the last stream's id (4 bytes), the code (4 bytes), and `text`. The text is ASCII, and
 * explains the code to people who debug the client.
 */
export function writeGoaway(
  output: OutputBuffer,
  lastStreamId: number,
  code: ErrorCode,
  text: string,
): void {
  const length = 8 + text.length;
  const at = output.reserve(FRAME_HEADER_BYTES + length);
  writeFrameHeader(output.bytes, at, length, FrameType.goaway, 0, 0);
  const payloadAt = at + FRAME_HEADER_BYTES;
  writeUint32(output.bytes, payloadAt, lastStreamId);
  writeUint32(output.bytes, payloadAt + 4, code);
  output.bytes.write(text, payloadAt + 8, "latin1");
}
