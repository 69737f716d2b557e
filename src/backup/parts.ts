/** Cuts a stream of unknown length into parts of one size, for uploads in several requests. */
import { Readable } from "node:stream";
import type { Part } from "./store-driver.ts";

/** Two parts are in memory: one being sent, one being filled. S3 accepts 10,000 parts, so a backup can have 160 GB. */
export const PART_BYTES: number = 16 * 1024 * 1024;
const SLICE_BYTES = 64 * 1024;
const EMPTY: Uint8Array = new Uint8Array();

/**
 * Yields parts of `PART_BYTES`, and returns the rest, which may be empty. Two buffers alternate, so a part is overwritten by the
 * second part after it.
 */
export async function* partsOf(
  source: AsyncIterable<Uint8Array>,
): AsyncGenerator<Part, Part, undefined> {
  let [part, spare]: [Uint8Array, Uint8Array] = [Buffer.allocUnsafeSlow(PART_BYTES), EMPTY];
  let [index, filled] = [0, 0];
  for await (const chunk of source) {
    for (let at = 0; at < chunk.length;) {
      const taken = Math.min(chunk.length - at, PART_BYTES - filled);
      part.set(chunk.subarray(at, at + taken), filled);
      at += taken;
      filled += taken;
      if (filled < PART_BYTES) continue;
      yield { index, offset: index * PART_BYTES, bytes: part };
      // Swap the buffers. The second one is allocated only once the first is full.
      [part, spare] = [spare === EMPTY ? Buffer.allocUnsafeSlow(PART_BYTES) : spare, part];
      [index, filled] = [index + 1, 0];
    }
  }
  return { index, offset: index * PART_BYTES, bytes: part.subarray(0, filled) };
}

/**
 * Returns a request body that is written in small slices, so that the idle timeout (`store-attempt.ts`) sees the progress of a
 * slow upload.
 */
export function slicesOf(bytes: Uint8Array): Readable {
  const slices: Uint8Array[] = [];
  for (let at = 0; at < bytes.length; at += SLICE_BYTES)
    slices.push(bytes.subarray(at, at + SLICE_BYTES));
  return Readable.from(slices, { objectMode: false });
}
