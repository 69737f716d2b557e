/** Writes and reads a folder with a file for each key. The path of a file is its key without the prefix. */
import { isUtf8 } from "node:buffer";
import { mkdirSync, readdirSync, realpathSync, statSync, writeFileSync } from "node:fs";
import { mkdtemp, rename, rm } from "node:fs/promises";
import { dirname, join, relative, sep } from "node:path";
import { setImmediate } from "node:timers/promises";
import { readUserBytes } from "../../../../src/base/user-file.ts";
import { printable } from "../../../../src/reports/report.ts";
import type { CommandIo } from "../../base/command-io.ts";
import { startProgressLine } from "../changes/report.ts";
import { badArgs, CtlError, Exit, fileMessage } from "../exit.ts";
import { type Entry, limitText, LIMITS, quoted } from "./entries.ts";

/** The limits of common file systems, so that Git can check the folder out anywhere. */
const NAME_BYTES_MAX = 255;
const PATH_BYTES_MAX = 1_000;
const DEPTH_MAX = 64;
/** Files are read and written synchronously, which is several times as fast. A signal is noticed after this many. */
const FILES_PER_PAUSE = 500;

export function checkFolderPrefix(prefix: Uint8Array): void {
  if (prefix.length > 0 && prefix.at(-1) !== "/".charCodeAt(0))
    throw badArgs(
      `a folder needs a prefix that ends in /, which ${quoted(prefix)} does not. For any other prefix, use a YAML or JSON document`,
    );
}

/** Creates the folder `target` with all entries, or leaves nothing behind. */
export async function writeFolder(
  io: CommandIo,
  target: string,
  prefix: Uint8Array,
  entries: readonly Entry[],
): Promise<void> {
  const paths = pathsOf(prefix, entries);
  // Only the owner can enter this folder.
  const draft = await mkdtemp(join(dirname(target), ".quorate-export-"));
  try {
    using progress = startProgressLine(io, "Wrote");
    for (const folder of new Set(paths.map((path) => dirname(path))))
      mkdirSync(join(draft, folder), { recursive: true, mode: 0o700 });
    for (const [at, { value }] of entries.entries()) {
      if (at % FILES_PER_PAUSE === 0) await setImmediate(undefined, { signal: io.signal });
      writeFileSync(join(draft, paths[at] ?? ""), value, { flag: "wx", mode: 0o600 });
      progress.count();
    }
    await rename(draft, target);
  } finally {
    await rm(draft, { recursive: true, force: true });
  }
}

/** Returns the path of each entry. Throws for a key that a file cannot represent. */
function pathsOf(prefix: Uint8Array, entries: readonly Entry[]): string[] {
  /** The files and folders so far, by the name under which a file system that ignores case and Unicode form has them. */
  const taken = new Map<string, { path: string; isFile: boolean; key: Uint8Array }>();
  return entries.map(({ key }) => {
    const refusal = (problem: string): CtlError =>
      new CtlError(
        Exit.error,
        `nothing was written, because the key ${quoted(key)} cannot be a file: ${problem}. Export to a YAML or JSON document instead`,
      );
    const bytes = Buffer.from(key.subarray(prefix.length));
    const names = bytes.toString().split("/");
    const problem = whyNoPath(bytes, names);
    if (problem !== null) throw refusal(problem);
    for (let depth = 1; depth <= names.length; depth++) {
      const [path, isFile] = [names.slice(0, depth).join("/"), depth === names.length];
      const other = taken.getOrInsert(folded(path), { path, isFile, key });
      if (other.path !== path)
        throw refusal(
          `a name differs from one in ${quoted(other.key)} only in case or Unicode form`,
        );
      if (other.isFile !== isFile) throw refusal(`the key ${quoted(other.key)} is also its folder`);
    }
    return names.join("/");
  });
}

function whyNoPath(bytes: Buffer, names: readonly string[]): string | null {
  if (names.includes("..")) return "its path leaves the folder";
  if (names.includes("") || names.includes(".")) return 'a name in its path is empty or "."';
  if (!isUtf8(bytes) || names.some((name) => /[\p{Cc}\\]/u.test(name)))
    return "it is not UTF-8, or has a control character or a backslash";
  if (names.some(isGitName)) return "Git reserves the name .git";
  if (names.some((name) => Buffer.byteLength(name) > NAME_BYTES_MAX))
    return `a name in its path is longer than ${NAME_BYTES_MAX} bytes`;
  if (bytes.length > PATH_BYTES_MAX || names.length > DEPTH_MAX)
    return `its path has more than ${PATH_BYTES_MAX} bytes or ${DEPTH_MAX} levels`;
  return null;
}

/** Lower case comes first, so that ẞ, ß, and ss all become SS. */
function folded(path: string): string {
  return path.normalize("NFD").toLowerCase().toUpperCase().normalize("NFD");
}

function isGitName(name: string): boolean {
  return name.toLowerCase() === ".git";
}

/** Reads every file below `folder`. Rejects if any part cannot be read, since a missing key can mean a deletion. */
export async function readFolder(
  io: CommandIo,
  folder: string,
  prefix: Uint8Array,
): Promise<Entry[]> {
  const files: { readonly path: string; readonly name: string }[] = [];
  let bytes = 0;
  try {
    for (const [at, file] of numbered(walk(realpathSync(folder), folder, []))) {
      if (at % FILES_PER_PAUSE === 0) await setImmediate(undefined, { signal: io.signal });
      bytes += file.size ?? 0;
      if (file.size !== null) files.push(file);
      // Links can multiply folders without adding a file.
      if (bytes > LIMITS.folder.bytes || Math.max(files.length, at / 2) > LIMITS.folder.keys)
        throw badArgs(`${folder} is too large: ${limitText("folder")}`);
    }
  } catch (thrown) {
    throw thrown instanceof CtlError ? thrown : badArgs(printable(fileMessage(thrown)));
  }
  using progress = startProgressLine(io, "Read");
  const entries: Entry[] = [];
  for (const [at, { path, name }] of files.entries()) {
    if (at % FILES_PER_PAUSE === 0) await setImmediate(undefined, { signal: io.signal });
    const key = Buffer.concat([prefix, Buffer.from(name)]);
    entries.push({ key, value: readUserBytes(path) });
    progress.count();
  }
  return entries;
}

function numbered<Item>(items: Generator<Item>): IteratorObject<readonly [number, Item]> {
  return items.map((item, at) => [at, item] as const);
}

interface Found {
  readonly path: string;
  /** The path within the folder. */
  readonly name: string;
  /** Null for a folder. */
  readonly size: number | null;
}

/** Yields what is below the subfolder `parents` of `root`, which is a real path. `shownRoot` is the user's name for it. */
function* walk(root: string, shownRoot: string, parents: readonly string[]): Generator<Found> {
  for (const entry of readdirSync(join(root, ...parents), { withFileTypes: true })) {
    if (isGitName(entry.name)) continue;
    const names = [...parents, entry.name];
    const name = names.join("/");
    const path = `${root}/${name}`;
    const refusal = (problem: string): CtlError =>
      badArgs(`${printable(join(shownRoot, name))} ${problem}`);
    if (names.length > DEPTH_MAX) throw refusal(`is nested deeper than ${DEPTH_MAX} levels`);
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats === undefined) throw refusal("is a broken link, or has a name that is not UTF-8");
    if (entry.isSymbolicLink()) {
      const target = relative(root, realpathSync(path)).split(sep);
      if (target[0] === "..") throw refusal("is a link that leaves the folder");
      // In CI, .git/config often has a token.
      if (target.some(isGitName)) throw refusal("is a link into .git");
    }
    if (!stats.isFile() && !stats.isDirectory()) throw refusal("is neither a file nor a folder");
    yield { path, name, size: stats.isFile() ? stats.size : null };
    if (stats.isDirectory()) yield* walk(root, shownRoot, names);
  }
}
