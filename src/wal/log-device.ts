/**
 * The disk as the WAL sees it. `node/replica/storage/log-device.ts` implements it with a thread that writes to O_DSYNC
 * descriptors, `test/model/simulation/log-device.ts` in memory with simulated crashes.
 */

/** Paces `LogDevice.create`: returns the fraction of the new file that should be filled with zeros by now, from 0 to 1. */
export type FillPace = () => number | Promise<number>;

/** A directory of files of fixed size, each open for writing. The caller chooses the names. */
export interface LogDevice {
  /** Sorted names of all files, without those that a crash left half created. */
  list(): readonly string[];
  /**
   * Copies a range of the file, into `memory` if that is large enough. Blocks, so a running member uses `readNow` and `load`
   * instead. Throws `QuorateError("storage")` if the file is too short.
   */
  read(name: string, offset: number, length: number, memory?: Uint8Array): Uint8Array;
  /** Like `read`, but returns null if it can tell that it would wait for the disk. */
  readNow(name: string, offset: number, length: number, memory?: Uint8Array): Uint8Array | null;
  /** Like `read`, without blocking. If the file is removed or recycled meanwhile, it may reject or return any bytes. */
  load(name: string, offset: number, length: number): Promise<Uint8Array>;
  sizeOf(name: string): number;
  /**
   * Creates a durable file of `size` zero bytes, without blocking the event loop. If `recycled` is given, renames that file of
   * the same size instead, and keeps its bytes. After a crash, either all of it has happened or nothing. Rejects with
   * "resourceExhausted" if there is no room, after which the log still works, or with "storage", which is final.
   *
   * Writing the zeros delays the log's own writes, so `needed` sets the pace. For example, while it returns 0.25, the device
   * fills the first quarter of the file at full speed, and the rest slowly, between the log's writes. If `needed` throws, the
   * file is given up.
   */
  create(name: string, size: number, recycled: string | null, needed: FillPace): Promise<void>;
  /** Removes the file durably, without blocking the event loop. */
  remove(name: string): Promise<void>;
  /** Memory from which `write` does not have to copy. Invalidates the buffer returned before. */
  buffer(size: number): Uint8Array;
  /**
   * Writes durably into an existing file. Only one write may be in flight, and `bytes` must not change until the promise settles.
   * A rejection is final: the caller ends the process, because a failed sync cannot be repeated.
   */
  write(name: string, offset: number, bytes: Uint8Array): Promise<void>;
  /** Waits for operations in progress, then closes all descriptors and threads. */
  close(): Promise<void>;
}
