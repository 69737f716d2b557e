/**
 * Converts a protobuf reply to JSON while the HTTP gateway sends it. The reply to a unary call is the whole body. In a stream,
 * each reply is one line of the form `{"result":…}`. As in etcd, HTML characters are escaped only in such lines.
 */
import type { AnyMessage } from "../../../../src/api/method.ts";
import type { PartedMessage } from "../../../../src/grpc/service.ts";
import { systemScheduler } from "../../../base/runtime/scheduler.ts";
import type { Exchange } from "./exchange.ts";
import { encodeJson, encodeJsonParts } from "./json-encode.ts";
import { QUEUED_BYTES_MAX } from "./reply.ts";

const LINE_PREFIX = '{"result":';
const LINE_SUFFIX = "}\n";

/** A message that is not short. `parts` is called twice for a line. */
export interface LongJson {
  readonly type: AnyMessage;
  readonly size: number;
  parts(): AsyncIterator<Uint8Array, void>;
}

type Client = Pick<Exchange, "stream" | "caller">;

export function toLongJson(type: AnyMessage, message: Uint8Array | PartedMessage): LongJson {
  const isWhole = message instanceof Uint8Array;
  return {
    type,
    size: isWhole ? message.length : message.bytes,
    async *parts() {
      if (isWhole) yield message;
      else for (const part of message.parts) yield await part.read();
    },
  };
}

export function shortLine(type: AnyMessage, bytes: Uint8Array): string {
  return LINE_PREFIX + encodeJson(type, bytes, /* escapeHtml */ true) + LINE_SUFFIX;
}

/** Writes a body as fast as the client reads it. Never settles if the client has gone. */
export async function writeLongBody(client: Client, message: LongJson): Promise<void> {
  for await (const text of inTurns(client, message, /* escapeHtml */ false))
    client.stream.write(Buffer.from(text));
}

/**
 * Like `writeLongBody`, for a line.
 *
 * As in etcd, a line must be a single HTTP chunk, because etcd3gw and other clients parse each chunk by itself. A chunk begins
 * with its size. To avoid keeping the whole line in memory, the message is converted twice: first to measure it, and then to send
 * it.
 */
export async function writeLongLine(client: Client, message: LongJson): Promise<void> {
  const { stream } = client;
  if (stream.beginChunk !== undefined) {
    let size = LINE_PREFIX.length + LINE_SUFFIX.length;
    for await (const text of inTurns(client, message, /* escapeHtml */ true))
      size += Buffer.byteLength(text);
    stream.beginChunk(size);
  }
  stream.write(Buffer.from(LINE_PREFIX));
  for await (const text of inTurns(client, message, /* escapeHtml */ true))
    stream.write(Buffer.from(text));
  stream.write(Buffer.from(LINE_SUFFIX));
}

/** Yields the JSON in parts. Each part after the first waits until the client has read enough, and then for the client's turn. */
async function* inTurns(
  { stream, caller }: Client,
  message: LongJson,
  escapeHtml: boolean,
): AsyncGenerator<string, void> {
  const { type, size } = message;
  for await (const text of encodeJsonParts(type, size, message.parts(), escapeHtml)) {
    yield text;
    await new Promise<void>((resolve) =>
      stream.onDrained(QUEUED_BYTES_MAX, () => systemScheduler.onTurn(caller, resolve)),
    );
  }
}
