import { copyBytes } from "../../../src/base/bytes.ts";
import type { Message } from "../../../src/grpc/service.ts";

/** Returns the message in a buffer of its own, for a call that has no socket. The message then counts as sent. */
export function copyMessage(message: Message): Uint8Array {
  if (message instanceof Uint8Array) return copyBytes(message);
  const whole = Buffer.concat(message.parts);
  message.onSent?.();
  return whole;
}
