/**
 * A pool of the large buffers that hold messages. New memory is expensive: its page faults, one for every 4 KiB, cost more than
 * reading a file into it. Also, V8 frees a buffer only in a full garbage collection, which takes long with a large index.
 */

/** Buffers have a power of two as their size, from 8 KiB to 2 MiB. Larger ones are not reused. */
const POWER_MIN = 13;
const POWER_MAX = 21;
const FREE_BYTES_MAX = 8 * 1024 * 1024;

/** Free buffers by size. The last one was used last, so it may still be in the processor's cache. */
const free: Buffer[][] = Array.from({ length: POWER_MAX - POWER_MIN + 1 }, () => []);
let freeBytes = 0;
/** The lowest `freeBytes` since the last `dropSpareBuffers`. */
let spareBytes = 0;

// The first time that a thread calls `release`, V8 discards all optimized code that uses typed arrays. So make that first call
// now, while there is no such code yet.
release(new ArrayBuffer(1));

/** Returns the exponent of the smallest power of two that is at least `size`, but not less than `POWER_MIN`. */
function powerOf(size: number): number {
  return size <= 1 << POWER_MIN ? POWER_MIN : 32 - Math.clz32(size - 1);
}

/** Returns at least `size` uninitialized bytes. A buffer that is never given back is collected like any other. */
export function takeBuffer(size: number): Buffer {
  if (size > 1 << POWER_MAX) return Buffer.allocUnsafeSlow(size);
  return takeFreeBuffer(size) ?? Buffer.allocUnsafeSlow(1 << powerOf(size));
}

/** Like `takeBuffer`, but returns null instead of allocating. */
export function takeFreeBuffer(size: number): Buffer | null {
  const buffer = free[powerOf(size) - POWER_MIN]?.pop() ?? null;
  freeBytes -= buffer?.length ?? 0;
  spareBytes = Math.min(spareBytes, freeBytes);
  return buffer;
}

/** Gives back the whole buffer that `view` is a part of, to be reused or freed. Call this once, after its last use. */
export function giveBuffer(view: ArrayBufferView): void {
  const memory = view.buffer as ArrayBuffer;
  const size = memory.byteLength;
  const power = powerOf(size);
  // The pool has no list for a size that is not a power of two, or that is outside its range.
  const freeList = size === 2 ** power ? free[power - POWER_MIN] : undefined;
  if (freeList === undefined) {
    release(memory);
    return;
  }
  freeList.push(Buffer.from(memory));
  freeBytes += size;
  while (freeBytes > FREE_BYTES_MAX) dropOne();
}

/** Empties the pool, to give memory back while the process is idle. */
export function dropFreeBuffers(): void {
  while (freeBytes > 0) dropOne();
}

/** Frees as much of the pool as was never in use since the last call. A steady load so keeps the buffers that it needs. */
export function dropSpareBuffers(): void {
  const neededBytes = freeBytes - spareBytes;
  while (freeBytes > neededBytes) dropOne();
  spareBytes = freeBytes;
}

/** Drops a buffer of the size that takes the most memory, so that a size that is no longer used leaves room for the others. */
function dropOne(): void {
  const bytesOf = (buffers: readonly Buffer[]): number =>
    buffers.length * (buffers[0]?.length ?? 0);
  const largestList = free.reduce((a, b) => (bytesOf(b) > bytesOf(a) ? b : a));
  const buffer = largestList.shift() as Buffer;
  freeBytes -= buffer.length;
  spareBytes = Math.min(spareBytes, freeBytes);
  release(buffer.buffer as ArrayBuffer);
}

function release(memory: ArrayBuffer): void {
  try {
    // Transferring to an empty buffer frees the memory at once.
    memory.transfer(0);
  } catch {
    // Node may mark the memory of a Buffer as untransferable. The garbage collector frees it then.
  }
}
