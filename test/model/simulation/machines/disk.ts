/**
 * The file system of a simulated machine. What a process writes is visible at once, but a power failure undoes what was not
 * synced: any sectors of the written data, and the newest changes of directories.
 */
import { posix } from "node:path";
import type { Prng } from "../../../../src/base/prng.ts";
import type { MemoryBackend } from "../../../support/memory-backend.ts";

const SECTOR = 512;

/** The old content of a range that was overwritten, and the old size of the file. */
interface Overwritten {
  readonly offset: number;
  readonly length: number;
  /** Shorter than `length` if the range went beyond the end of the file. */
  readonly before: Buffer;
  readonly size: number;
}

export class File {
  readonly kind: "file" = "file" as const;
  #bytes: Buffer = Buffer.alloc(0);
  size = 0;
  /** Writes since the last sync, oldest first. */
  readonly unsynced: Overwritten[] = [];

  read(offset: number, length: number): Buffer {
    const end = Math.min(this.size, offset + length);
    return this.#bytes.subarray(Math.min(offset, end), end);
  }

  write(offset: number, bytes: Uint8Array): void {
    const end = offset + bytes.length;
    this.#reserve(end);
    const before = Buffer.from(this.#bytes.subarray(offset, Math.min(end, this.size)));
    this.unsynced.push({ offset, length: bytes.length, before, size: this.size });
    this.#bytes.set(bytes, offset);
    this.size = Math.max(this.size, end);
  }

  truncate(size: number): void {
    this.#reserve(size);
    const before = Buffer.from(this.#bytes.subarray(size, this.size));
    this.unsynced.push({ offset: size, length: before.length, before, size: this.size });
    this.#bytes.fill(0, size);
    this.size = size;
  }

  sync(): void {
    this.unsynced.length = 0;
  }

  /** Some sectors of the unsynced writes are on the disk, others are not. Returns how many writes are there in part. */
  onPowerLoss(random: Prng): number {
    let torn = 0;
    while (this.unsynced.length > 0) {
      const { offset, length, before, size } = this.unsynced.pop() as Overwritten;
      const fate = random.next();
      if (fate < 0.3) continue;
      if (fate < 0.6) this.size = size;
      else torn++;
      for (let at = 0; at < length; at += SECTOR) {
        if (fate < 0.6 || random.chance(0.5)) {
          const old = before.subarray(at, at + SECTOR);
          this.#bytes.set(old, offset + at);
          this.#bytes.fill(0, offset + at + old.length, offset + Math.min(at + SECTOR, length));
        }
      }
    }
    return torn;
  }

  flipBit(random: Prng): void {
    const at = random.between(0, this.size);
    this.#bytes[at] = (this.#bytes[at] as number) ^ (1 << random.between(0, 8));
  }

  /** A sector has the content of another one, as if a write had gone to the wrong place. */
  misdirect(random: Prng): void {
    const sectors = Math.ceil(this.size / SECTOR);
    const [from, to] = [random.between(0, sectors), random.between(0, sectors)];
    const end = Math.min(this.size, (from + 1) * SECTOR);
    this.#bytes.copyWithin(
      to * SECTOR,
      from * SECTOR,
      Math.min(end, from * SECTOR + this.size - to * SECTOR),
    );
  }

  #reserve(size: number): void {
    if (size <= this.#bytes.length) return;
    const grown = Buffer.alloc(Math.max(size, 2 * this.#bytes.length));
    this.#bytes.copy(grown, 0, 0, this.size);
    this.#bytes = grown;
  }
}

export class Directory {
  readonly kind: "directory" = "directory" as const;
  readonly entries: Map<string, Entry> = new Map();
  /** The records of a store that has its tables here. */
  store: MemoryBackend | null = null;
  /** Whether the running process holds the lock of that store. */
  isLocked = false;
}

export type Entry = File | Directory;

export class DiskFailure extends Error {
  readonly code: string;
  readonly path: string;

  constructor(code: string, operation: string, path: string) {
    super(`${code}: ${operation} '${path}'`);
    this.code = code;
    this.path = path;
  }
}

export class Disk {
  readonly root: Directory = new Directory();
  /** With more bytes in its files, writes fail with ENOSPC. */
  bytesMax: number = Infinity;
  /** An error code with which all further writes and syncs fail; null for none. */
  failure: string | null = null;
  /** Called before each change of a file or a name. */
  onChange: ((operation: string, path: string) => void) | null = null;
  readonly #random: Prng;
  readonly #dirty = new Set<File>();
  /** Undo the changes of directories since the last sync of one. */
  #unsynced: (() => void)[] = [];
  #bytes = 0;
  /** Writes of which only a part was on the disk after a power failure. */
  tornWrites = 0;

  constructor(random: Prng) {
    this.#random = random;
  }

  get bytes(): number {
    return this.#bytes;
  }

  find(path: string): Entry | null {
    let entry: Entry = this.root;
    for (const name of posix.resolve("/", path).split("/")) {
      if (name === "") continue;
      if (entry.kind !== "directory") return null;
      const next = entry.entries.get(name);
      if (next === undefined) return null;
      entry = next;
    }
    return entry;
  }

  directory(path: string, operation: string): Directory {
    const entry = this.find(path);
    if (entry === null) throw new DiskFailure("ENOENT", operation, path);
    if (entry.kind !== "directory") throw new DiskFailure("ENOTDIR", operation, path);
    return entry;
  }

  /** Puts an entry in place of any old one, or removes it if `entry` is null. */
  set(path: string, entry: Entry | null, operation: string): void {
    const parent = this.directory(posix.dirname(path), operation);
    const name = posix.basename(path);
    const before = parent.entries.get(name);
    this.onChange?.(operation, path);
    put(parent, name, entry ?? undefined);
    this.#unsynced.push(() => put(parent, name, before));
  }

  /** Puts a file where an administrator wants it, before any process runs. No failure of power removes it. */
  install(path: string, bytes: Uint8Array): void {
    this.directory(posix.dirname(path), "install").entries.set(posix.basename(path), fileOf(bytes));
  }

  write(file: File, offset: number, bytes: Uint8Array, path: string): void {
    const growth = Math.max(0, offset + bytes.length - file.size);
    this.#check("write", path, growth);
    this.#bytes += growth;
    file.write(offset, bytes);
    this.#dirty.add(file);
  }

  truncate(file: File, size: number, path: string): void {
    this.onChange?.("ftruncate", path);
    this.#bytes += size - file.size;
    file.truncate(size);
    this.#dirty.add(file);
  }

  sync(entry: Entry, path: string): void {
    this.#check("fsync", path, 0);
    if (entry.kind === "directory") this.#unsynced = [];
    else {
      entry.sync();
      this.#dirty.delete(entry);
    }
  }

  /** Changes a bit or a sector in one of the files whose paths match, as a failing disk does. */
  damage(paths: RegExp, kind: "bit" | "sector"): void {
    const files = [...filesOf(this.root, "")].filter(
      ([path, file]) => paths.test(path) && file.size > 0,
    );
    if (files.length === 0) return;
    const [, file] = files[this.#random.between(0, files.length)] as [string, File];
    if (kind === "bit") file.flipBit(this.#random);
    else file.misdirect(this.#random);
  }

  onProcessEnd(): void {
    this.failure = null;
    for (const directory of directoriesOf(this.root)) directory.isLocked = false;
  }

  onPowerLoss(): void {
    const kept = this.#random.between(0, this.#unsynced.length + 1);
    while (this.#unsynced.length > kept) this.#unsynced.pop()?.();
    this.#unsynced = [];
    for (const file of this.#dirty) this.tornWrites += file.onPowerLoss(this.#random);
    this.#dirty.clear();
  }

  #check(operation: string, path: string, growth: number): void {
    this.onChange?.(operation, path);
    if (this.failure !== null) throw new DiskFailure(this.failure, operation, path);
    if (growth > 0 && this.#bytes + growth > this.bytesMax) {
      throw new DiskFailure("ENOSPC", operation, path);
    }
  }
}

/** As a snapshot of the volume has it, at this moment. */
export function copyDirectory(directory: Directory): Directory {
  const copy = new Directory();
  copy.store = directory.store?.copy() ?? null;
  for (const [name, entry] of directory.entries)
    copy.entries.set(
      name,
      entry.kind === "file" ? fileOf(entry.read(0, entry.size)) : copyDirectory(entry),
    );
  return copy;
}

function fileOf(bytes: Uint8Array): File {
  const file = new File();
  file.write(0, bytes);
  file.sync();
  return file;
}

function put(parent: Directory, name: string, entry: Entry | undefined): void {
  if (entry === undefined) parent.entries.delete(name);
  else parent.entries.set(name, entry);
}

function* filesOf(directory: Directory, path: string): Generator<[string, File]> {
  for (const [name, entry] of directory.entries) {
    if (entry.kind === "file") yield [`${path}/${name}`, entry];
    else yield* filesOf(entry, `${path}/${name}`);
  }
}

function* directoriesOf(directory: Directory): Generator<Directory> {
  yield directory;
  for (const entry of directory.entries.values()) {
    if (entry.kind === "directory") yield* directoriesOf(entry);
  }
}
