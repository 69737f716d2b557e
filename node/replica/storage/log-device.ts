/**
 * Creates, writes, and reads the files of the write-ahead log. Writes run on a separate thread. The exception is a member without
 * peers, which makes small writes on the event loop if its disk is fast.
 *
 * Each file gets its full size when it is created, and the log then overwrites it, one batch of entries at a time. There are
 * three ways to read: `read` blocks, `readNow` returns null instead of waiting for the disk, and `load` is asynchronous.
 */
import * as fs from "node:fs";
import { type FileHandle, open, rename, rm, unlink } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { getSystemErrorName } from "node:util";
import { assert, assertDefined } from "../../../src/base/assert.ts";
import { isDiskFull } from "./disk-error.ts";
import { codeOf, QuorateError } from "../../../src/base/errors.ts";
import { TaskQueue } from "../../../src/base/task-queue.ts";
import { prepareCachedReads, readCached } from "../../../src/process/read-cached.ts";
import type { LogDevice, FillPace } from "../../../src/wal/log-device.ts";
import { LogThread } from "./log-thread.ts";
import { writeDurably } from "./log-writer-thread.ts";
import { dropFromCache } from "./page-cache.ts";
import {
  makeDirectoryNow,
  syncDirectory,
  syncDirectoryNow,
} from "../../../src/process/sync-directory.ts";
import type { SlowWrites } from "../../base/stats/slow-writes.ts";
import { WriteThreadChoice } from "./write-thread-choice.ts";

export interface LogDeviceOptions {
  /** Created with mode 0700 if absent. */
  readonly directory: string;
  /** False if a power cut may lose writes (`--unsafe-no-fsync`). */
  readonly sync: boolean;
  /** How many times the thread polls for the next request before it sleeps. Default 0. */
  readonly spins?: number;
  /** Decides which thread writes while there are no peers. By default the event loop makes small writes to a fast disk. */
  readonly threadChoice?: WriteThreadChoice;
  /**
   * Receives the duration of each write, to detect slow writes. `times.usual` receives it too, for the median of small writes.
   * The thread that writes measures the duration, so waits for the event loop are not included.
   */
  readonly times?: SlowWrites;
}

interface OpenFile {
  readonly fd: number;
  readonly size: number;
  /** The handle that owns `fd`. Files that were opened at the start have none. */
  readonly handle?: FileHandle;
}

const TEMPORARY_SUFFIX = ".tmp";
const ZEROS_SIZE = 1024 * 1024;
const ZEROS = alignedBytes(ZEROS_SIZE);
/**
 * Files that are created ahead of need are filled in small steps with pauses, so that they hardly delay the log's
 * writes.
 */
const BACKGROUND_STEP_SIZE = 256 * 1024;
const BACKGROUND_PAUSE_MS = 20;
/**
 * Without peers, the thread starts this long after the first write that needs it. The first writes to a disk are often slow, and
 * starting the thread for them would take a quarter of the processor time of the member's start.
 */
const THREAD_DELAY_MS = 500;

/**
 * A `LogDevice` over one directory. Keeps the process alive until it is closed. A file gets its name only when it is
 * complete; an interrupted creation leaves a `.tmp` file, which the next start deletes.
 */
export class FileLogDevice implements LogDevice {
  readonly #directory: string;
  readonly #sync: boolean;
  readonly #files = new Map<string, OpenFile>();
  readonly #threadChoice: WriteThreadChoice;
  readonly #spins: number;
  readonly #times: SlowWrites | null;
  #thread: LogThread | null = null;
  /** The timer that starts the thread. Null until a write needs the thread. */
  #threadStart: NodeJS.Timeout | null = null;
  /** The buffer in which the caller builds batches. */
  #batch: SharedArrayBuffer = new SharedArrayBuffer(0);
  readonly #loads = new TaskQueue();
  #isWriting = false;
  #hasPeers = false;

  /** Opens the directory and deletes files of interrupted creations. Throws "storage". */
  static open(options: LogDeviceOptions): FileLogDevice {
    return withStorageErrors(`open log directory ${options.directory}`, () => {
      makeDirectoryNow(options.directory);
      return new FileLogDevice(options);
    });
  }

  private constructor(options: LogDeviceOptions) {
    this.#directory = options.directory;
    this.#sync = options.sync;
    this.#threadChoice = options.threadChoice ?? new WriteThreadChoice();
    this.#times = options.times ?? null;
    this.#spins = options.spins ?? 0;
    for (const entry of fs.readdirSync(this.#directory, { withFileTypes: true })) {
      if (entry.isDirectory()) continue;
      if (entry.name.endsWith(TEMPORARY_SUFFIX)) fs.unlinkSync(join(this.#directory, entry.name));
      else this.#open(entry.name);
    }
    syncDirectoryNow(this.#directory);
  }

  get #openFlags(): number {
    const { O_RDWR, O_DSYNC } = fs.constants;
    return this.#sync ? O_RDWR | O_DSYNC : O_RDWR;
  }

  #open(name: string): void {
    const fd = fs.openSync(join(this.#directory, name), this.#openFlags);
    prepareCachedReads(fd);
    this.#files.set(name, { fd, size: fs.fstatSync(fd).size });
  }

  #file(name: string): OpenFile {
    return assertDefined(this.#files.get(name), `log file ${name} is open`);
  }

  list(): readonly string[] {
    return [...this.#files.keys()].toSorted();
  }

  sizeOf(name: string): number {
    return this.#file(name).size;
  }

  read(name: string, offset: number, length: number, memory?: Uint8Array): Uint8Array {
    const { fd, size } = this.#file(name);
    if (offset + length > size) {
      throw new QuorateError(
        "storage",
        `log file ${name} ends at ${size}, before ${offset + length}`,
      );
    }
    const bytes = reuseOrAllocate(length, memory);
    return withStorageErrors(`read log file ${name} offset ${offset}`, () => {
      for (let done = 0; done < length;) {
        const count = fs.readSync(fd, bytes, done, length - done, offset + done);
        if (count === 0) throw new QuorateError("storage", `log file ${name} was cut short`);
        done += count;
      }
      return bytes;
    });
  }

  readNow(name: string, offset: number, length: number, memory?: Uint8Array): Uint8Array | null {
    const bytes = reuseOrAllocate(length, memory);
    const outcome = readCached(this.#file(name).fd, bytes, offset);
    // If the system cannot tell whether the bytes are in the page cache, read them anyway, although that may block.
    if (outcome === "unknown") return this.read(name, offset, length, bytes);
    return outcome === "read" ? bytes : null;
  }

  /** Reads in the thread pool, one read at a time, so that reads that hang block only one thread. */
  load(name: string, offset: number, length: number): Promise<Uint8Array> {
    return this.#loads.run(() => this.#load(name, offset, length));
  }

  /** Opens the file again, so that `remove` and `close` need not wait for the read. */
  async #load(name: string, offset: number, length: number): Promise<Uint8Array> {
    try {
      await using file = await open(join(this.#directory, name), "r");
      const bytes = new Uint8Array(length);
      for (let done = 0; done < length;) {
        const { bytesRead } = await file.read(bytes, done, length - done, offset + done);
        if (bytesRead === 0) throw new QuorateError("storage", `log file ${name} was cut short`);
        done += bytesRead;
      }
      return bytes;
    } catch (error) {
      throw toStorageError(`read log file ${name} offset ${offset}`, error);
    }
  }

  /**
   * Creates a file of zeros, at the speed that `pace` sets. If `recycled` names an old log file, renames that file instead, which
   * saves writing the zeros.
   */
  async create(name: string, size: number, recycled: string | null, pace: FillPace): Promise<void> {
    assert(!this.#files.has(name), "a log file is created once");
    const path = join(this.#directory, name);
    try {
      if (recycled === null) {
        await this.#fill(path + TEMPORARY_SUFFIX, size, pace);
        await rename(path + TEMPORARY_SUFFIX, path);
        await this.#syncDirectory();
        const handle = await open(path, this.#openFlags);
        prepareCachedReads(handle.fd);
        this.#files.set(name, { fd: handle.fd, size, handle });
        return;
      }
      const file = this.#file(recycled);
      assert(file.size === size, "a recycled file keeps its size");
      // Linux caches the old file in folios (groups of pages) that begin and end where the old batches did. The new batches have
      // other bounds, so each would share a folio with the next batch, which is slow: see `#fill`.
      await dropFromCache(file.fd, size);
      await rename(join(this.#directory, recycled), path);
      this.#files.delete(recycled);
      this.#files.set(name, file);
      // A full disk is usually reported as "resourceExhausted", which promises that the log still works as before. But the old
      // file is already renamed, so any failure here is reported as "storage", which is final.
      await this.#syncDirectory().catch((error: unknown) => {
        throw new QuorateError("storage", `reuse log file ${recycled}: ${String(error)}`, error);
      });
    } catch (error) {
      await rm(path + TEMPORARY_SUFFIX, { force: true });
      throw toStorageError(`create log file ${name}`, error);
    }
  }

  /**
   * Creates a file full of zeros. Reserving blocks is not enough, since a later write into them costs a commit of the file
   * system's journal. The zeros are written in steps, so that the log's own writes do not wait for the whole file, and slowly
   * while the file is not needed yet.
   *
   * The zeros bypass the page cache where the file system allows it. Otherwise Linux would cache each step as one large folio (a
   * group of pages). Every later write to a part of that folio would have to walk all of it, and be charged for all of it.
   */
  async #fill(path: string, size: number, pace: FillPace): Promise<void> {
    const { O_WRONLY, O_CREAT, O_EXCL, O_DIRECT } = fs.constants;
    const flags = O_WRONLY | O_CREAT | O_EXCL;
    try {
      await this.#fillWith(flags | O_DIRECT, path, size, pace);
    } catch (error) {
      // EINVAL means that the file system does not allow these direct writes.
      if (codeOf(error) !== "EINVAL") throw error;
      await rm(path, { force: true });
      await this.#fillWith(flags, path, size, pace);
    }
  }

  async #fillWith(flags: number, path: string, size: number, pace: FillPace): Promise<void> {
    const isCached = (flags & fs.constants.O_DIRECT) === 0;
    const file = await open(path, flags, 0o600);
    try {
      for (let done = 0; done < size;) {
        // While `pace` returns 0.25, for example, the first quarter of the file is filled at full speed, and the rest slowly.
        const bytesDue = (await pace()) * size;
        const isEarly = done >= bytesDue;
        const length = Math.min(isEarly ? BACKGROUND_STEP_SIZE : ZEROS_SIZE, size - done);
        const { bytesWritten } = await file.write(ZEROS, 0, length, done);
        done += bytesWritten;
        if (this.#sync && isCached) await file.datasync();
        if (isEarly && done < size) await sleep(BACKGROUND_PAUSE_MS);
      }
      if (this.#sync) await file.sync();
    } finally {
      await file.close();
    }
  }

  async #syncDirectory(): Promise<void> {
    if (this.#sync) await syncDirectory(this.#directory);
  }

  async remove(name: string): Promise<void> {
    const file = this.#file(name);
    this.#files.delete(name);
    try {
      await closeFile(file);
      await unlink(join(this.#directory, name));
      await this.#syncDirectory();
    } catch (error) {
      throw toStorageError(`remove log file ${name}`, error);
    }
  }

  buffer(size: number): Uint8Array {
    this.#batch = new SharedArrayBuffer(size);
    this.#thread?.useBatchBuffer(this.#batch);
    return new Uint8Array(this.#batch);
  }

  /**
   * With peers, the event loop never writes: a write that hangs would stop the heartbeats, and also the code that detects hangs.
   */
  setHasPeers(hasPeers: boolean): void {
    this.#hasPeers = hasPeers;
    if (hasPeers) this.#startThread();
  }

  write(name: string, offset: number, bytes: Uint8Array): Promise<void> {
    assert(!this.#isWriting, "one write is in flight");
    const { fd, size } = this.#file(name);
    assert(offset + bytes.length <= size, "a write stays within its file");
    this.#isWriting = true;
    const thread = this.#threadFor(bytes.length);
    const written =
      thread === null
        ? this.#writeOnLoop(fd, offset, bytes)
        : this.#writeOnThread(thread, fd, offset, bytes);
    return written.then((errno) => {
      this.#isWriting = false;
      if (errno === 0) return;
      throw new QuorateError(
        "storage",
        `write log file ${name} offset ${offset}: ${getSystemErrorName(errno)}`,
      );
    });
  }

  /**
   * Returns the thread for a write of this size, or null if the event loop should write. Without peers, the event loop also
   * writes until the thread is ready, which is faster than waiting.
   */
  #threadFor(bytes: number): LogThread | null {
    if (this.#hasPeers) return this.#thread;
    if (this.#threadChoice.usesEventLoop(bytes)) return null;
    this.#threadStart ??= setTimeout(() => this.#startThread(), THREAD_DELAY_MS).unref();
    return this.#thread?.isReady === true ? this.#thread : null;
  }

  #startThread(): void {
    this.#thread ??= new LogThread(this.#batch, this.#spins);
  }

  /**
   * Writes on the event loop, and resolves with the errno, or 0. The write waits for a microtask, so that the caller can first
   * send the messages of its current cycle.
   */
  #writeOnLoop(fd: number, offset: number, bytes: Uint8Array): Promise<number> {
    return Promise.resolve().then(() => {
      const startedMs = performance.now();
      const errno = writeDurably(fd, bytes, 0, bytes.length, offset);
      const tookMs = performance.now() - startedMs;
      this.#threadChoice.record(tookMs);
      this.#times?.observe(tookMs, /* isOnLoop */ true);
      this.#times?.usual.observe(tookMs, bytes.length);
      return errno;
    });
  }

  async #writeOnThread(
    thread: LogThread,
    fd: number,
    offset: number,
    bytes: Uint8Array,
  ): Promise<number> {
    const { errno, tookMs } = await thread.write(fd, offset, bytes);
    this.#threadChoice.record(tookMs);
    this.#times?.observe(tookMs);
    this.#times?.usual.observe(tookMs, bytes.length);
    return errno;
  }

  async close(): Promise<void> {
    assert(!this.#isWriting, "no write is in flight at close");
    if (this.#threadStart !== null) clearTimeout(this.#threadStart);
    await this.#thread?.close();
    for (const file of this.#files.values()) await closeFile(file);
    this.#files.clear();
  }
}

/**
 * Closes a file. A synchronous close is safe, because closing a file that has not been deleted does not wait for a local disk.
 */
async function closeFile({ fd, handle }: OpenFile): Promise<void> {
  if (handle === undefined) fs.closeSync(fd);
  else await handle.close();
}

/**
 * Returns zeros that are suitable for direct I/O. V8 maps a resizable buffer as whole pages, so the buffer is aligned, and it
 * takes no memory as long as it is only read.
 */
export function alignedBytes(size: number): Uint8Array {
  return new Uint8Array(new ArrayBuffer(size, { maxByteLength: size }), 0, size);
}

function reuseOrAllocate(length: number, memory: Uint8Array | undefined): Uint8Array {
  const isLargeEnough = memory !== undefined && memory.length >= length;
  return isLargeEnough ? memory.subarray(0, length) : new Uint8Array(length);
}

function withStorageErrors<T>(what: string, act: () => T): T {
  try {
    return act();
  } catch (error) {
    throw toStorageError(what, error);
  }
}

function toStorageError(what: string, error: unknown): unknown {
  if (!(error instanceof Error) || error instanceof QuorateError) return error;
  if (!("code" in error) || typeof error.code !== "string") return error;
  const code = isDiskFull(error) ? "resourceExhausted" : "storage";
  return new QuorateError(code, `${what}: ${error.code}`, error);
}
