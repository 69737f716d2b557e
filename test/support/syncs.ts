/** Observes which files this process syncs. */
import fs from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { basename } from "node:path";
import { mock } from "node:test";

/** What `work` has synced, in order: the name of a file, or the names that a directory had at that moment. */
export async function syncsOf(work: () => unknown): Promise<(string | string[])[]> {
  const synced: (string | string[])[] = [];
  const { fsyncSync } = fs;
  const sync = (descriptor: number): void => {
    fsyncSync(descriptor);
    const path = fs.readlinkSync(`/proc/self/fd/${descriptor}`);
    synced.push(fs.statSync(path).isFile() ? basename(path) : fs.readdirSync(path).toSorted());
  };
  await using handle = await open(import.meta.filename);
  const spies = [
    mock.method(fs, "fsyncSync", sync),
    mock.method(Object.getPrototypeOf(handle), "sync", async function (this: FileHandle) {
      sync(this.fd);
    }),
  ];
  syncBuiltinESMExports();
  try {
    await work();
    return synced;
  } finally {
    for (const spy of spies) spy.mock.restore();
    syncBuiltinESMExports();
  }
}
