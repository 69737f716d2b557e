/** Finds the copies that are set aside on a member's volume, and the commands with which a person restores or deletes them. */
import { readdirSync } from "node:fs";
import { readdir, stat } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { SetAside } from "../../../src/api/gen/events.ts";
import { size } from "../../../src/base/columns.ts";
import { shellWord } from "../../../src/base/shell-word.ts";
import type { DataDir } from "./data-dir.ts";
import { KEPT_STORE } from "./discard-store.ts";

interface Kind {
  readonly folder: string;
  /** The beginning of the name. */
  readonly prefix: string;
  readonly what: string;
  /** Returns the operand of `snapshot restore`; absent if the copy cannot be restored by itself. */
  readonly source?: (path: string) => string;
}

function kindsOf(dataDir: DataDir): readonly Kind[] {
  const root = resolve(dataDir.root);
  const [member, wal] = [resolve(dataDir.member), resolve(dataDir.wal)];
  const source = shellWord;
  return [
    {
      folder: member,
      prefix: `${KEPT_STORE}.`,
      what: "a store that was replaced while the members' data differed",
      source,
    },
    {
      folder: member,
      prefix: "damaged",
      what: "the store that the last rebuild replaced, which may be unreadable",
      source,
    },
    { folder: wal, prefix: "damaged", what: "a damaged log" },
    {
      folder: root,
      prefix: "member.before-",
      what: "its data from before a new cluster was forced",
      source,
    },
    {
      folder: dirname(root),
      prefix: `${basename(root)}.before-`,
      what: "its data from before a restore or a new seed",
      source,
    },
    {
      folder: member,
      prefix: "kept-etcd.",
      what: "etcd's database from before the adoption",
      source: (path) => `${shellWord(join(path, "db"))} --skip-hash-check`,
    },
    { folder: wal, prefix: "kept-etcd.", what: "etcd's log from before the adoption" },
  ];
}

interface Search {
  found: SetAside[] | null;
  running: Promise<void> | null;
}

/** A member must answer `doctor` even if its disk hangs. */
const WAIT_MS = 200;
/** For each directory, the last result, and the search in progress. So a disk that hangs blocks only one thread of the pool. */
const searches = new WeakMap<DataDir, Search>();

/**
 * Returns what is set aside, or the previous result if the disk is slow or fails. Returns null if there is none, because the
 * operator takes an empty list as permission to delete the volume.
 */
export async function findSetAside(dataDir: DataDir): Promise<SetAside[] | null> {
  const search = searches.getOrInsert(dataDir, { found: null, running: null });
  search.running ??= listSetAside(dataDir)
    .catch(() => search.found)
    .then((found) => {
      search.found = found;
      search.running = null;
    });
  await Promise.race([search.running, sleep(WAIT_MS)]);
  return search.found;
}

async function listSetAside(dataDir: DataDir): Promise<SetAside[]> {
  const found: SetAside[] = [];
  for (const { folder, prefix, what, source } of kindsOf(dataDir)) {
    for (const name of (await readdir(folder).catch(emptyIfForeign)).toSorted()) {
      // A draft is incomplete.
      if (!name.startsWith(prefix) || name.endsWith(".new")) continue;
      const path = join(folder, name);
      const target = shellWord(resolve(dataDir.root, `restored-${name}`));
      const restoreCommand =
        source === undefined
          ? ""
          : `quorate snapshot restore ${source(path)} --data-dir=${target} --min-revision=now`;
      const bytes = await bytesBelow(path);
      found.push({ path, what, bytes, restoreCommand, deleteCommand: deleteCommand([path]) });
    }
  }
  return found;
}

/** A folder that is missing, or that the member may not read, has none of its data. Rethrows other errors. */
function emptyIfForeign(error: NodeJS.ErrnoException): string[] {
  if (error.code === "ENOENT" || error.code === "EACCES") return [];
  throw error;
}

/** Adds up the sizes of the files. Those that share their blocks with other files count in full. */
export async function bytesBelow(path: string): Promise<number> {
  const stats = await stat(path).catch(() => null);
  if (stats?.isDirectory() !== true) return stats?.size ?? 0;
  let bytes = 0;
  for (const entry of await readdir(path, { withFileTypes: true }).catch(() => [])) {
    if (entry.isFile() || entry.isDirectory()) bytes += await bytesBelow(join(path, entry.name));
  }
  return bytes;
}

/** Returns the stores that were set aside, and that only a person deletes. */
export function keptStores({ member }: DataDir): string[] {
  const names = readdirSync(member).filter((name) => name.startsWith(`${KEPT_STORE}.`));
  return names.toSorted().map((name) => resolve(member, name));
}

/** Returns the question for a person if stores that were set aside leave no room for a snapshot of about `bytes`, or else "". */
export function lackOfRoom(dataDir: DataDir, bytes: number): string {
  const { free } = dataDir.space.size;
  const kept = free < bytes ? keptStores(dataDir) : [];
  if (kept.length === 0) return "";
  return `a snapshot needs about ${size(bytes)}, but ${size(free)} is free, and what is set aside may be the only right data: enlarge the disk, or copy that elsewhere and run: ${deleteCommand(kept)}`;
}

function deleteCommand(paths: readonly string[]): string {
  return `rm -r ${paths.map(shellWord).join(" ")}`;
}
