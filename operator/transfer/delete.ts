/** `transfer delete`: deletes the files of a backup from its store. */
import { backupFolder, manifestKey, snapshotKey } from "../../src/backup/layout.ts";
import type { ObjectStore } from "../../src/backup/store.ts";
import type { DeleteResult } from "../../src/backup/transfer/result.ts";

export interface DeleteOptions {
  readonly store: ObjectStore;
  readonly path: string | null;
  readonly name: string;
  readonly uid: string;
  readonly signal: AbortSignal;
  readonly log: (line: string) => void;
}

/** Deletes only files that this backup has written, by name and, if the store records it, by owner. Idempotent. */
export async function runDelete(options: DeleteOptions): Promise<DeleteResult> {
  const { store, uid, signal, log } = options;
  const folder = backupFolder(options.path, options.name, uid);
  // The manifest goes first, so that a partly deleted backup does not look complete.
  const keys = [manifestKey(folder), snapshotKey(folder, "Gzip"), snapshotKey(folder, "None")];
  let deleted = 0;
  for (const key of keys) {
    const found = await store.head(key, signal);
    if (found !== null && found.owner !== null && found.owner !== uid) {
      log(`${store.uri(key)} belongs to another backup, keeping it`);
      continue;
    }
    // Also if the object does not exist: this aborts unfinished uploads, which are not listed as objects.
    await store.delete(key, signal);
    if (found !== null) deleted++;
  }
  log(`deleted ${deleted} objects below ${store.uri(folder)}`);
  return { kind: "delete", deleted };
}
