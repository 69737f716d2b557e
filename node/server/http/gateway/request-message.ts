/** Converts the JSON of a request to the message that the method takes. */
import { assertDefined } from "../../../../src/base/assert.ts";
import { copyBytes } from "../../../../src/base/bytes.ts";
import { QuorateError } from "../../../../src/base/errors.ts";
import { MESSAGES } from "../../../../src/api/gen/registry.ts";
import type { AnyMethod } from "../../../../src/api/method.ts";
import { decodeJson } from "./json-decode.ts";

/** The largest size of a message as JSON, where base64 and field names need more space. */
export function textSizeMax(messageBytesMax: number): number {
  return messageBytesMax * 2;
}

/**
 * Returns the encoded request, or throws if it exceeds `bytesMax`. `text` is a JSON value that `checkJson` has accepted, or null
 * for an empty message.
 */
export function encodeRequest(
  method: AnyMethod,
  text: string | null,
  bytesMax: number,
): Uint8Array {
  const type = assertDefined(MESSAGES[method.requestType], "a message");
  const message = copyBytes(type.encode(text === null ? type.create() : decodeJson(type, text)));
  if (message.length <= bytesMax) return message;
  throw tooLarge(message.length, bytesMax);
}

/** Returns the error for an oversized message, with the text that grpc-go uses. */
export function tooLarge(bytes: number, bytesMax: number): QuorateError {
  const text = `grpc: received message larger than max (${bytes} vs. ${bytesMax})`;
  return new QuorateError("resourceExhausted", text);
}
