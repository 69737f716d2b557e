/** The parts of `node:fs` and `node:fs/promises` that a member uses, over a simulated disk. */
import { constants } from "node:fs";
import { posix } from "node:path";
import { Writable } from "node:stream";
import { Directory, DiskFailure, type Entry, File } from "./disk.ts";
import type { Machine } from "./machine.ts";

interface OpenFile {
  readonly entry: Entry;
  readonly path: string;
  /** Every write is synced at once. */
  readonly isSynchronous: boolean;
  position: number;
}

interface ReadOptions {
  readonly encoding?: BufferEncoding | null;
}
type Encoding = BufferEncoding | ReadOptions | null | undefined;

/** Has all functions that the product uses. Only the simulation itself needs to know their types. */
export interface FileSystem {
  readonly promises: object;
  mkdirSync(path: string, options?: { readonly recursive?: boolean }): void;
  /**
   * Begins a write whose data are lost or torn if the power fails before the returned function is called. Null if the disk fails.
   */
  beginWrite(descriptor: number, bytes: Uint8Array, offset: number): (() => boolean) | null;
}

export function fileSystemOf(machine: Machine): FileSystem {
  return build(machine);
}

function build(machine: Machine) {
  const open = new Map<number, OpenFile>();
  let nextDescriptor = 10;

  const fileAt = (target: string | number, operation: string): File => {
    const entry = typeof target === "number" ? opened(target).entry : machine.disk.find(target);
    if (entry === null) throw new DiskFailure("ENOENT", operation, String(target));
    if (entry.kind === "directory") throw new DiskFailure("EISDIR", operation, String(target));
    return entry;
  };
  const opened = (descriptor: number): OpenFile => {
    const file = open.get(descriptor);
    if (file === undefined) throw new DiskFailure("EBADF", "use", String(descriptor));
    return file;
  };

  const sync = {
    constants,
    existsSync: (path: string): boolean => machine.disk.find(path) !== null,
    statSync: (path: string, options: { readonly throwIfNoEntry?: boolean } = {}) => {
      const entry = machine.disk.find(path);
      if (entry !== null) return statsOf(entry);
      if (options.throwIfNoEntry === false) return undefined;
      throw new DiskFailure("ENOENT", "stat", path);
    },
    realpathSync: (path: string): string => posix.resolve("/", path),
    fstatSync: (descriptor: number) => statsOf(opened(descriptor).entry),
    statfsSync: () => {
      const free = Math.max(0, Math.min(machine.disk.bytesMax, 1e12) - machine.disk.bytes);
      const blocks = { frsize: 1, blocks: 1e12, bfree: free, bavail: free };
      return { ...blocks, files: 0, ffree: 0, type: 0 };
    },
    mkdirSync: (path: string, options: { readonly recursive?: boolean } = {}): void => {
      if (machine.disk.find(path) !== null) {
        if (options.recursive === true) return;
        throw new DiskFailure("EEXIST", "mkdir", path);
      }
      if (options.recursive === true) sync.mkdirSync(posix.dirname(path), options);
      machine.disk.set(path, new Directory(), "mkdir");
    },
    readdirSync: (path: string, options: { readonly withFileTypes?: boolean } = {}) => {
      const names = [...machine.disk.directory(path, "scandir").entries];
      if (options.withFileTypes !== true) return names.map(([name]) => name);
      return names.map(([name, entry]) => ({ name, parentPath: path, ...kindOf(entry) }));
    },
    openSync: (path: string, flags: string | number = "r"): number => {
      const wanted = typeof flags === "number" ? flags : FLAGS[flags];
      if (wanted === undefined) throw new Error(`the simulated disk knows no flags "${flags}"`);
      let entry = machine.disk.find(path);
      if (entry === null) {
        if ((wanted & constants.O_CREAT) === 0) throw new DiskFailure("ENOENT", "open", path);
        entry = new File();
        machine.disk.set(path, entry, "open");
      } else if ((wanted & constants.O_EXCL) !== 0) throw new DiskFailure("EEXIST", "open", path);
      if ((wanted & constants.O_TRUNC) !== 0 && entry.kind === "file")
        machine.disk.truncate(entry, 0, path);
      const position =
        (wanted & constants.O_APPEND) !== 0 && entry.kind === "file" ? entry.size : 0;
      const isSynchronous = (wanted & constants.O_DSYNC) === constants.O_DSYNC;
      open.set(nextDescriptor, { entry, path, isSynchronous, position });
      return nextDescriptor++;
    },
    closeSync: (descriptor: number): void => {
      opened(descriptor);
      open.delete(descriptor);
    },
    readSync: (
      descriptor: number,
      bytes: Uint8Array,
      offset = 0,
      length = bytes.length - offset,
      position: number | null = null,
    ): number => {
      const found = opened(descriptor);
      const part = fileAt(descriptor, "read").read(position ?? found.position, length);
      bytes.set(part, offset);
      if (position === null) found.position += part.length;
      return part.length;
    },
    writeSync: (
      descriptor: number,
      bytes: Uint8Array | string,
      offset = 0,
      length = bytes.length - offset,
      position: number | null = null,
    ): number => {
      const found = opened(descriptor);
      const data = typeof bytes === "string" ? Buffer.from(bytes) : bytes;
      const file = fileAt(descriptor, "write");
      machine.disk.write(
        file,
        position ?? found.position,
        data.subarray(offset, offset + length),
        found.path,
      );
      if (found.isSynchronous) machine.disk.sync(file, found.path);
      if (position === null) found.position += length;
      return length;
    },
    fsyncSync: (descriptor: number): void => {
      const { entry, path } = opened(descriptor);
      machine.disk.sync(entry, path);
    },
    readFileSync: (target: string | number, options?: Encoding): Buffer | string => {
      const file = fileAt(target, "open");
      const bytes = Buffer.from(file.read(0, file.size));
      const encoding = typeof options === "string" ? options : options?.encoding;
      return encoding == null ? bytes : bytes.toString(encoding);
    },
    writeFileSync: (target: string | number, data: string | Uint8Array): void => {
      const descriptor = typeof target === "number" ? target : sync.openSync(target, "w");
      sync.writeSync(descriptor, typeof data === "string" ? Buffer.from(data) : data);
      if (typeof target !== "number") sync.closeSync(descriptor);
    },
    renameSync: (from: string, to: string): void => {
      const entry = machine.disk.find(from);
      if (entry === null) throw new DiskFailure("ENOENT", "rename", from);
      machine.disk.set(to, entry, "rename");
      machine.disk.set(from, null, "rename");
    },
    unlinkSync: (path: string): void => {
      fileAt(path, "unlink");
      machine.disk.set(path, null, "unlink");
    },
    rmdirSync: (path: string): void => {
      if (sync.readdirSync(path).length > 0) throw new DiskFailure("ENOTEMPTY", "rmdir", path);
      machine.disk.set(path, null, "rmdir");
    },
    rmSync: (
      path: string,
      options: { readonly recursive?: boolean; readonly force?: boolean } = {},
    ): void => {
      const entry = machine.disk.find(path);
      if (entry === null && options.force !== true) throw new DiskFailure("ENOENT", "rm", path);
      if (entry !== null) machine.disk.set(path, null, "rm");
    },
    watch: () => ({ on: () => {}, close: () => {}, unref: () => {} }),
  };

  const beginWrite = (
    descriptor: number,
    bytes: Uint8Array,
    offset: number,
  ): (() => boolean) | null => {
    const { path } = opened(descriptor);
    const file = fileAt(descriptor, "write");
    try {
      machine.disk.write(file, offset, bytes, path);
    } catch {
      return null;
    }
    return () => {
      try {
        machine.disk.sync(file, path);
        return true;
      } catch {
        return false;
      }
    };
  };

  /** Performs a synchronous operation after the time that the disk takes. */
  const later = <T>(act: () => T): Promise<T> =>
    new Promise((resolve, reject) => {
      machine.afterDisk(() => {
        try {
          resolve(act());
        } catch (error) {
          reject(error);
        }
      });
    });

  class FileHandle {
    readonly fd: number;
    constructor(fd: number) {
      this.fd = fd;
    }
    async read(
      bytes: Uint8Array,
      offset?: number,
      length?: number,
      position?: number | null,
    ): Promise<{ bytesRead: number; buffer: Uint8Array }> {
      const bytesRead = await later(() =>
        sync.readSync(this.fd, bytes, offset, length, position ?? null),
      );
      return { bytesRead, buffer: bytes };
    }
    async write(
      bytes: Uint8Array,
      offset?: number,
      length?: number,
      position?: number | null,
    ): Promise<{ bytesWritten: number }> {
      return {
        bytesWritten: await later(() =>
          sync.writeSync(this.fd, bytes, offset, length, position ?? null),
        ),
      };
    }
    writev(parts: readonly Uint8Array[], position: number): Promise<{ bytesWritten: number }> {
      return this.write(Buffer.concat(parts), undefined, undefined, position);
    }
    truncate(size: number): Promise<void> {
      return later(() =>
        machine.disk.truncate(fileAt(this.fd, "ftruncate"), size, opened(this.fd).path),
      );
    }
    writeFile(data: string | Uint8Array): Promise<void> {
      return later(() => sync.writeFileSync(this.fd, data));
    }
    readFile(options?: Encoding): Promise<Buffer | string> {
      return later(() => sync.readFileSync(this.fd, options));
    }
    stat() {
      return later(() => sync.fstatSync(this.fd));
    }
    sync(): Promise<void> {
      return later(() => sync.fsyncSync(this.fd));
    }
    datasync(): Promise<void> {
      return later(() => sync.fsyncSync(this.fd));
    }
    close(): Promise<void> {
      return later(() => sync.closeSync(this.fd));
    }
    [Symbol.asyncDispose](): Promise<void> {
      return this.close();
    }
  }

  const promises = {
    constants,
    open: (path: string, flags?: string | number) =>
      later(() => new FileHandle(sync.openSync(path, flags))),
    stat: (path: string) => later(() => sync.statSync(path)),
    access: (path: string) => later(() => void sync.statSync(path)),
    statfs: () => later(sync.statfsSync),
    mkdir: (path: string, options?: { readonly recursive?: boolean }) =>
      later(() => sync.mkdirSync(path, options)),
    readdir: (path: string, options?: { readonly withFileTypes?: boolean }) =>
      later(() => sync.readdirSync(path, options)),
    rename: (from: string, to: string) => later(() => sync.renameSync(from, to)),
    copyFile: (from: string, to: string) =>
      later(() => {
        sync.writeFileSync(to, sync.readFileSync(from));
        const { store } = machine.disk.directory(posix.dirname(from), "copyfile");
        machine.disk.directory(posix.dirname(to), "copyfile").store ??= store?.copy() ?? null;
      }),
    link: (from: string, to: string) =>
      later(() => machine.disk.set(to, fileAt(from, "link"), "link")),
    unlink: (path: string) => later(() => sync.unlinkSync(path)),
    rm: (path: string, options?: { readonly recursive?: boolean; readonly force?: boolean }) =>
      later(() => sync.rmSync(path, options)),
    readFile: (path: string, options?: Encoding) => later(() => sync.readFileSync(path, options)),
    writeFile: (path: string, data: string | Uint8Array) =>
      later(() => sync.writeFileSync(path, data)),
  };
  const createWriteStream = (path: string): Writable => {
    const descriptor = sync.openSync(path, "w");
    return new Writable({
      write: (chunk: Buffer, _encoding, done) =>
        void later(() => sync.writeSync(descriptor, chunk)).then(() => done(), done),
      final: (done) => {
        sync.fsyncSync(descriptor);
        sync.closeSync(descriptor);
        done();
      },
    });
  };
  return { ...sync, promises, beginWrite, createWriteStream };
}

const { O_RDONLY, O_RDWR, O_WRONLY, O_CREAT, O_TRUNC, O_EXCL, O_APPEND } = constants;
const FLAGS: Readonly<Record<string, number>> = {
  r: O_RDONLY,
  "r+": O_RDWR,
  w: O_WRONLY | O_CREAT | O_TRUNC,
  wx: O_WRONLY | O_CREAT | O_TRUNC | O_EXCL,
  "wx+": O_RDWR | O_CREAT | O_TRUNC | O_EXCL,
  a: O_WRONLY | O_CREAT | O_APPEND,
};

function kindOf(entry: Entry) {
  return {
    isFile: () => entry.kind === "file",
    isDirectory: () => entry.kind === "directory",
    isSocket: () => false,
    isFIFO: () => false,
  };
}

function statsOf(entry: Entry) {
  const size = entry.kind === "file" ? entry.size : 4096;
  const mode = entry.kind === "file" ? 0o100600 : 0o040700;
  return { size, mode, blocks: Math.ceil(size / 512), ...kindOf(entry) };
}
