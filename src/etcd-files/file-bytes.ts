/** Reads an open file at any position. */
import type { FileHandle } from "node:fs/promises";
import { QuorateError } from "../base/errors.ts";
import type { ByteSource } from "./bbolt/pages.ts";

export function sourceOf(handle: FileHandle, size: number): ByteSource {
  return { size, read: (offset, length, spare) => readAt(handle, offset, length, spare) };
}

/**
 * Reads `length` bytes at `offset`, even if the system returns them in parts. Rejects with "corruption" if the file is too short.
 */
export async function readAt(
  handle: FileHandle,
  offset: number,
  length: number,
  bytes: Buffer = Buffer.allocUnsafeSlow(length),
): Promise<Buffer> {
  for (let at = 0; at < length;) {
    const { bytesRead } = await handle.read(bytes, at, length - at, offset + at);
    if (bytesRead === 0)
      throw new QuorateError("corruption", "the file was cut off while it was read");
    at += bytesRead;
  }
  return bytes;
}
