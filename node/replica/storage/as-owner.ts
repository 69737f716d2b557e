/**
 * Lets root work in another user's data directory as that user. Every file is then that user's from its creation on, even if the
 * command is killed, and a symbolic link in the directory leads only to what that user could change anyway.
 */
import { lstatSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { codeOf, QuorateError } from "../../../src/base/errors.ts";
import type { DataDir } from "./data-dir.ts";
import { explainDisk } from "./disk-error.ts";

const ROOT = 0;

interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/**
 * Runs `work` as the owner of the directory if this process is root's, and otherwise as it is. The change applies to all threads.
 * `beforeChange` runs only if the user changes, and opens what that user may be unable to read.
 */
export async function asOwner<T>(
  dataDir: DataDir,
  work: () => Promise<T>,
  beforeChange?: () => Promise<void>,
): Promise<T> {
  const owner = process.geteuid?.() === ROOT ? ownerOf(dataDir) : null;
  if (owner === null || owner.uid === ROOT) return await work();
  await beforeChange?.();
  using undo = new DisposableStack();
  try {
    become(owner, undo);
    // Without this, a directory that the user cannot reach would look like one that does not exist.
    statSync(dataDir.root, { throwIfNoEntry: false });
  } catch (error) {
    // In a container without capabilities, root is a user like any other, and the new member runs as that user too.
    if (codeOf(error) === "EPERM" && !dataDir.hasMember) return await work();
    throw new QuorateError(
      "configuration",
      `${dataDir.root} belongs to user ${owner.uid}, but root cannot use it as that user (${codeOf(error)}): run the command as that user, where the member runs`,
      error,
    );
  }
  try {
    return await work();
  } catch (thrown) {
    const error = explainDisk(thrown, dataDir.root);
    if (!(error instanceof QuorateError) || codeOf(error.cause) !== "EACCES") throw error;
    const message = `root acts as the owner of ${dataDir.root}, and ${error.message}`;
    throw new QuorateError(error.code, message, error);
  }
}

function become({ uid, gid }: Owner, undo: DisposableStack): void {
  const [groups, group] = [process.getgroups?.() ?? [], process.getegid?.() ?? ROOT];
  process.setgroups?.([]);
  undo.defer(() => process.setgroups?.(groups));
  process.setegid?.(gid);
  undo.defer(() => process.setegid?.(group));
  process.seteuid?.(uid);
  undo.defer(() => process.seteuid?.(ROOT));
}

/**
 * Returns the user that the member runs as. That is the owner of `RUNS`, which each start replaces. Before the first start, it is
 * the owner of the nearest directory that exists.
 */
function ownerOf({ member }: DataDir): Owner | null {
  let owner: Owner | null = null;
  for (let path = resolve(member, "RUNS"); path !== dirname(path); path = dirname(path)) {
    try {
      const entry = lstatSync(path);
      // Root must not stay root because of another user's link, which that user could change at any time.
      if (entry.isSymbolicLink() && entry.uid !== ROOT) return entry;
      owner ??= statSync(path);
      if (owner.uid !== ROOT) break;
    } catch {
      // The path does not exist yet, or the command will report what is wrong with it.
    }
  }
  return owner;
}
