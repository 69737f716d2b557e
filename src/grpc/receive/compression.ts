import { gunzipSync } from "node:zlib";
import { codeOf } from "../../base/errors.ts";

/** A decompressed message, or why there is none. */
export type Inflated =
  | { readonly kind: "message"; readonly bytes: Buffer }
  | { readonly kind: "tooLarge" }
  | { readonly kind: "corrupt" };

const TOO_LARGE: Inflated = { kind: "tooLarge" };
const CORRUPT: Inflated = { kind: "corrupt" };

/**
 * Decompresses a message. Stops as soon as the output is larger than `bytesMax`, so a gzip bomb costs no more memory than a
 * message.
 */
export function inflateGzip(compressed: Uint8Array, bytesMax: number): Inflated {
  try {
    return {
      kind: "message",
      bytes: gunzipSync(compressed, { maxOutputLength: Math.max(bytesMax, 1) }),
    };
  } catch (error) {
    return codeOf(error) === "ERR_BUFFER_TOO_LARGE" ? TOO_LARGE : CORRUPT;
  }
}
