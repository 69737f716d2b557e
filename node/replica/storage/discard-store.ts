/**
 * The only place where a member deletes a store. src/base/copies.ts decides whether it may. A store that must stay becomes
 * `kept-store.<n>`, which only a person deletes.
 *
 * What is known against a store is in the file DOUBT inside it. The file is written before the store is replaced, so the next
 * start decides the same after a crash.
 */
import { readFileSync, renameSync, rmSync, statSync } from "node:fs";
import { rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { reasonToKeep } from "../../../src/base/copies.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { replaceFileNow } from "../../../src/process/replace-file.ts";
import { syncDirectoryNow } from "../../../src/process/sync-directory.ts";

export const KEPT_STORE = "kept-store";
/** DOUBT begins with this if the store is known to be wrong. */
const OUTVOTED_MARK = "outvoted: ";
const WHOLE = { recursive: true, force: true } as const;

/** Records that the store differs, or may differ, from the one that will replace it. `reason` is for the administrator. */
export function doubtStore(path: string, reason: string): void {
  replaceFileNow(join(path, "DOUBT"), `${reason}\n`);
}

/** Records that a majority has other data than the store. */
export function markOutvoted(path: string, reason: string): void {
  doubtStore(path, OUTVOTED_MARK + reason);
}

/** Returns the reason that `markOutvoted` has recorded, or null. */
export function whyOutvoted(path: string): string | null {
  const file = join(path, "DOUBT");
  const text = isThere(file) ? readFileSync(file, "utf8") : "";
  return text.startsWith(OUTVOTED_MARK) ? text.slice(OUTVOTED_MARK.length).trimEnd() : null;
}

/** Throws "configuration" if the store is outvoted, so that no new cluster begins with its data by mistake. */
export function refuseOutvotedStore(path: string): void {
  if (whyOutvoted(path) === null) return;
  throw new QuorateError(
    "configuration",
    `the data in ${path} differs from that of the majority: use another member, or restore a snapshot. To use this data anyway, delete ${join(path, "DOUBT")}`,
  );
}

/** Whether the store would be set aside instead of deleted. */
export function mustKeepStore(path: string): boolean {
  const doubt = isThere(join(path, "DOUBT")) ? "differs" : null;
  // A member takes snapshots only from its own history (node/replica/disk-identity), and one with another history is never
  // rebuilt.
  const history = "own";
  return reasonToKeep({ kind: "member", history, doubt }, [{ kind: "quorum", history }]) !== null;
}

/** Deletes a closed store, or sets it aside. Returns where it is kept, or null. */
export function discardStoreNow(path: string): string | null {
  if (mustKeepStore(path)) return setAside(path);
  rmSync(path, WHOLE);
  return null;
}

/** Like `discardStoreNow`, but the deletion does not block the thread. */
export async function discardStore(path: string): Promise<string | null> {
  if (mustKeepStore(path)) return setAside(path);
  await rm(path, WHOLE);
  return null;
}

function setAside(path: string): string {
  for (let number = 1; ; number++) {
    const target = join(dirname(path), `${KEPT_STORE}.${number}`);
    if (isThere(target)) continue;
    renameSync(path, target);
    syncDirectoryNow(dirname(path));
    return target;
  }
}

/** Whether the path exists. Throws if it is not accessible, which must not count as absent. */
export function isThere(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false }) !== undefined;
}
