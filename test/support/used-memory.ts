import type { MemorySize } from "../../src/mvcc/index-size.ts";
import { collectGarbage } from "../../src/process/collect-garbage.ts";

/** The memory of this process's live objects and buffers. */
export function usedMemory(): MemorySize {
  // Buffers are freed in the background after a collection, and the next one waits for that.
  collectGarbage();
  collectGarbage();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return { bytes: heapUsed + arrayBuffers, heapBytes: heapUsed };
}

/** The part of `usedMemory` that is outside of the heap. */
export function bufferBytes(): number {
  const { bytes, heapBytes } = usedMemory();
  return bytes - heapBytes;
}
