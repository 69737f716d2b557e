/**
 * Copies the data of a member that is not running. A member that is forced to become a new cluster first keeps a copy of its old
 * data (force-new.ts). That step and a restore from a data directory also copy the store alone, to convert it without changing
 * the original.
 */
import { constants, existsSync } from "node:fs";
import { copyFile, link, mkdir, open, readdir, rename, rm, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { QuorateError } from "../../../src/base/errors.ts";
import { diskSizeOf } from "../../replica/storage/free-space.ts";
import type { DataDir } from "../../replica/storage/data-dir.ts";
import { writePlaceholder } from "../../replica/storage/placeholder.ts";
import { syncDirectory } from "../../../src/process/sync-directory.ts";

/** Files that never change once the process that created them has ended. For these, a hard link is as good as a copy. */
const WRITTEN_ONCE = /\.(?:ldb|sst|values)$/;
/**
 * LevelDB files that a copy does not need. The lock belongs to one directory, and `LOG` has only diagnostics. LevelDB's own
 * write-ahead log, the `.log` files, is deleted before each open, because the member's WAL takes its place. ORIGIN and
 * DOUBT are about the original only.
 */
const UNNEEDED_STORE_FILES = /^(?:LOCK|LOG(?:\.old)?|\d+\.log|ORIGIN|DOUBT)$/;
/** Files of the member's directory that are copied. */
const MEMBER_FILES = /^(?:FORMAT|IDENTITY|STORE|PEERS|RUNS|SEEN|REPAIR)$/;
/** Disk space that must stay free beside the copy, for the member to continue. */
const RESERVE_BYTES = 64 * 1024 * 1024;

interface FileToCopy {
  readonly from: string;
  /** Path below the copy's directory. */
  readonly to: string;
  readonly bytes: number;
  readonly writtenOnce: boolean;
}

/**
 * Copies the member's directory and its log to `<data-dir>/member.before-<label>`, completely and durably, or not at
 * all. Keeps an existing copy. Resolves to the path of the copy. Rejects with "resourceExhausted" if the disk has no space for
 * it.
 */
export async function copyAside(dataDir: DataDir, label: string): Promise<string> {
  const target = join(dataDir.root, `member.before-${label}`);
  if (existsSync(target)) return target;
  const partial = `${target}.new`;
  await rm(partial, { recursive: true, force: true });
  await mkdir(partial, { mode: 0o700 });
  const store = dataDir.storePath();
  const names = (await readdir(dataDir.member)).filter((name) => MEMBER_FILES.test(name));
  const filesToCopy = [
    ...(await listFiles(dataDir.member, "", (name) => names.includes(name))),
    ...(await listFiles(store, basename(store), (name) => !UNNEEDED_STORE_FILES.test(name))),
    ...(await listFiles(dataDir.wal, "wal", () => true)),
  ];
  // A file that is written once is expected to become a hard link, which takes no space.
  const bytes = filesToCopy.reduce((sum, file) => sum + (file.writtenOnce ? 0 : file.bytes), 0);
  const { free } = await diskSizeOf(dataDir.root);
  if (free < bytes + RESERVE_BYTES) {
    await rm(partial, { recursive: true });
    throw new QuorateError(
      "resourceExhausted",
      `no disk space for a copy of the data: ${bytes + RESERVE_BYTES} bytes are needed below ${dataDir.root}, ${free} are free`,
    );
  }
  await copyFiles(filesToCopy, partial);
  // A person may put the copy in the place of the member's directory.
  writePlaceholder(join(partial, basename(dataDir.snapPath)));
  await rename(partial, target);
  await syncDirectory(dataDir.root);
  return target;
}

/** Copies the closed store `from` into the empty directory `to`. The copy is durable when this resolves. */
export async function copyStore(from: string, to: string): Promise<void> {
  await copyFiles(await listFiles(from, "", (name) => !UNNEEDED_STORE_FILES.test(name)), to);
}

/** Lists the wanted files in `directory`, without subdirectories. `to` is their folder within the copy. */
async function listFiles(
  directory: string,
  to: string,
  wanted: (name: string) => boolean,
): Promise<FileToCopy[]> {
  const filesToCopy: FileToCopy[] = [];
  for (const entry of await readdir(directory, { withFileTypes: true })) {
    if (!entry.isFile() || !wanted(entry.name)) continue;
    const from = join(directory, entry.name);
    const { size } = await stat(from);
    const writtenOnce = WRITTEN_ONCE.test(entry.name);
    filesToCopy.push({ from, to: join(to, entry.name), bytes: size, writtenOnce });
  }
  return filesToCopy;
}

async function copyFiles(filesToCopy: readonly FileToCopy[], target: string): Promise<void> {
  const folders = new Set([target]);
  for (const { from, to, writtenOnce } of filesToCopy) {
    const path = join(target, to);
    const folder = dirname(path);
    if (!folders.has(folder)) await mkdir(folder, { recursive: true, mode: 0o700 });
    folders.add(folder);
    if (writtenOnce && (await tryLink(from, path))) continue;
    // Shares the blocks if the file system can.
    await copyFile(from, path, constants.COPYFILE_FICLONE | constants.COPYFILE_EXCL);
    const file = await open(path, "r");
    try {
      await file.sync();
    } finally {
      await file.close();
    }
  }
  for (const folder of folders) await syncDirectory(folder);
}

/** Creates a hard link. Returns false if the file system cannot create it. */
async function tryLink(from: string, to: string): Promise<boolean> {
  try {
    await link(from, to);
    return true;
  } catch {
    return false;
  }
}
