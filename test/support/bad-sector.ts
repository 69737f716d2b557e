/** Makes reads of a part of a file fail, as a bad sector does. */
import fs from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { failCachedReads } from "./cached-reads.ts";

export interface BadSector {
  readonly path: string;
  readonly offset: number;
}

/** Each read of this process that covers the current sector fails, until the result is disposed. */
export async function failReads(current: () => BadSector | null): Promise<Disposable> {
  await using handle = await open(import.meta.filename);
  const handles = Object.getPrototypeOf(handle) as { read: (...args: unknown[]) => unknown };
  const [{ read }, { readSync }] = [handles, fs];
  const isBad = (fd: number, from: number, length: number): boolean => {
    const sector = current();
    if (sector === null || sector.offset < from || sector.offset >= from + length) return false;
    return fs.readlinkSync(`/proc/self/fd/${fd}`) === sector.path;
  };
  const uncached = failCachedReads((...range) => (isBad(...range) ? "EAGAIN" : null));
  const check = (fd: number, [, , length, from]: readonly unknown[]): void => {
    if (typeof from !== "number" || from < 0 || !isBad(fd, from, Number(length))) return;
    throw Object.assign(new Error("EIO: i/o error, read"), { code: "EIO", syscall: "read" });
  };
  handles.read = async function (this: FileHandle, ...args) {
    check(this.fd, args);
    return await read.apply(this, args);
  };
  fs.readSync = (fd: number, ...args: unknown[]): number => {
    check(fd, args);
    return Reflect.apply(readSync, fs, [fd, ...args]) as number;
  };
  syncBuiltinESMExports();
  const restore = (): void => {
    uncached[Symbol.dispose]();
    handles.read = read;
    fs.readSync = readSync;
    syncBuiltinESMExports();
  };
  return { [Symbol.dispose]: restore };
}
