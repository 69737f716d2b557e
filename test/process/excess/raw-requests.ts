/** Requests frame by frame, for what client libraries refuse to send. */
import { status } from "@grpc/grpc-js";
import { FRAME_PAYLOAD_BYTES_MAX, FrameType, readUint32 } from "../../../src/grpc/frame.ts";
import { frame, message, RawClient, requestBlock } from "../../support/raw-client.ts";
import type { Refusal } from "./scene.ts";

const END_STREAM = 1;
const END_HEADERS = 4;

export async function connectRaw(
  endpoint: string,
  settings: readonly (readonly [number, number])[] = [],
): Promise<RawClient> {
  return await RawClient.open(Number(endpoint.split(":").at(-1)), settings);
}

/** The frames that begin a call. */
export function headers(
  streamId: number,
  path: string,
  more: readonly (readonly [string, string])[] = [],
): Buffer {
  return headerFrames(streamId, requestBlock(path, more));
}

/** A header block in as many frames as it needs. */
export function headerFrames(streamId: number, block: Buffer): Buffer {
  const frames: Buffer[] = [];
  for (let from = 0; from < block.length; from += FRAME_PAYLOAD_BYTES_MAX) {
    const part = block.subarray(from, from + FRAME_PAYLOAD_BYTES_MAX);
    const last = from + FRAME_PAYLOAD_BYTES_MAX >= block.length ? END_HEADERS : 0;
    frames.push(
      frame(from === 0 ? FrameType.headers : FrameType.continuation, last, streamId, part),
    );
  }
  return Buffer.concat(frames);
}

/** One gRPC message in as many frames as it needs. */
export function data(streamId: number, body: Uint8Array, isLast: boolean): Buffer {
  const bytes = message(body);
  const frames: Buffer[] = [];
  for (let from = 0; from < bytes.length; from += FRAME_PAYLOAD_BYTES_MAX) {
    const end = from + FRAME_PAYLOAD_BYTES_MAX;
    const flags = isLast && end >= bytes.length ? END_STREAM : 0;
    frames.push(frame(FrameType.data, flags, streamId, bytes.subarray(from, end)));
  }
  return Buffer.concat(frames);
}

/** Makes one unary call on a connection of its own. */
export async function callRaw(
  endpoint: string,
  path: string,
  body: Uint8Array,
  more: readonly (readonly [string, string])[] = [],
): Promise<Refusal> {
  const client = await connectRaw(endpoint);
  try {
    client.write(headers(1, path, more), data(1, body, true));
    return await rawOutcome(client, 1);
  } finally {
    client.close();
  }
}

/** The status of a call; of a stream or connection that was reset, UNAVAILABLE and the code of HTTP/2. */
export async function rawOutcome(client: RawClient, streamId: number): Promise<Refusal> {
  const ends = (): string | null => {
    const reset = client.of(FrameType.rstStream, streamId)[0];
    if (reset !== undefined) return `reset ${readUint32(reset.payload, 0)}`;
    const goaway = client.of(FrameType.goaway, 0)[0];
    if (goaway === undefined) return null;
    return `closed ${readUint32(goaway.payload, 4)} ${goaway.payload.subarray(8).toString()}`.trim();
  };
  const answered = (): boolean =>
    client.of(FrameType.headers, streamId).some(({ flags }) => (flags & END_STREAM) !== 0);
  await client.until(() => ends() !== null || answered() || client.closed, "an answer");
  // A call that ends early has a status, and its stream is reset after it.
  if (!answered()) return { code: status.UNAVAILABLE, text: ends() ?? "closed" };
  const trailers = await client.trailers(streamId);
  const reason = decodeURIComponent(trailers.get("grpc-message") ?? "");
  return { code: Number(trailers.get("grpc-status")), text: reason };
}
