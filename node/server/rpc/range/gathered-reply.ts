/**
 * Sends a reply without copying its long rows (encoded key-value pairs). The writer "gathers" such rows: it keeps references to
 * them, and the reply is sent as a list of buffers.
 */
import { openWriter, type Writer } from "../../../../src/api/writer.ts";
import type { UnaryCall } from "../../../../src/grpc/service.ts";

/**
 * Replies with the message that `append` writes, and returns its size. Long rows must not change afterwards: they are not copied,
 * since copying hundreds of megabytes would block all other clients.
 */
export function replyGathered(call: UnaryCall, append: (writer: Writer) => void): number {
  const writer = openWriter();
  writer.keepLongFieldsApart();
  append(writer);
  const { size } = writer;
  call.reply(writer.isWhole ? writer.finish() : { parts: writer.finishParts() });
  return size;
}
