/**
 * Searches the archive or the backups of a cluster that is being created, for `chooseNewest`. A search finds nothing only if the
 * folder has no files of an earlier cluster. It rejects if the folder has files that may be the newest and cannot be restored.
 */
import { basename } from "node:path/posix";
import type { ArchiveStore } from "../../src/backup/archiver/archive-store.ts";
import { SKEW_MS_MAX } from "../../src/backup/archiver/clocks.ts";
import { findRestore } from "../../src/backup/archiver/find-restore.ts";
import { archiveOfKey } from "../../src/backup/archiver/layout.ts";
import { readSuccession, unreadableText } from "../../src/backup/archiver/lineage.ts";
import { restorableSpans } from "../../src/backup/archiver/restorable.ts";
import { type BackupFolder, readBackupFolder } from "../../src/backup/backup-succession.ts";
import type { BrokenBackup } from "../../src/backup/list-backups.ts";
import type { Candidate } from "../../src/backup/newest-state.ts";
import { type ObjectStore, StoreError } from "../../src/backup/store.ts";
import {
  type Period,
  type Succession,
  continuedIn,
  endsOf,
  endsWith,
  fateOf,
  isNoted,
} from "../../src/backup/succession.ts";
import { lastStateOf, readNotes } from "../../src/backup/succession-notes.ts";
import { type NewestResult, TransferError } from "../../src/backup/transfer/result.ts";

const NOTHING: NewestResult = { kind: "newest", newest: null, continued: [] };
/** The limits of the search for archives in other folders, since a bucket may have any number of unrelated objects. */
const LOOK_AROUND_OBJECTS_MAX = 50_000;
const LOOK_AROUND_MS_MAX = 20_000;

export async function findNewestArchived(
  archive: ArchiveStore,
  signal: AbortSignal,
): Promise<NewestResult> {
  const histories = await archive.inventory(signal);
  if (histories.length === 0) {
    const skipped = await namesakesOf(archive, signal);
    return skipped.length === 0 ? NOTHING : { ...NOTHING, skipped };
  }
  const spans = await restorableSpans(archive, histories, signal);
  const folder = await readSuccession(archive, histories, spans, signal);
  const open = endsWith("open", folder);
  // Both calls reject if the archive goes on in files that cannot be restored.
  const wanted = { archive, target: { kind: "end" }, signal } as const;
  if (open.length > 1) await findRestore({ ...wanted, takesLatest: true });
  const found = open.length > 1 ? null : await findRestore(wanted);
  const newest = folder.periods.findLast(
    ({ history }) => history.folder === found?.span.history.folder,
  );
  const skipped = endsOf(folder)
    .filter((last) => last.unreadableUntilMs !== undefined && fateOf(last, folder) === "open")
    .map((last) => unreadableText(archive, last));
  return resultOf(folder, newest ?? null, skipped);
}

/**
 * Describes the archives of clusters with the same name in other folders, as after a move to another namespace. They do not stop
 * the new cluster, because unrelated clusters often have the same name, and the store may not allow this listing.
 */
async function namesakesOf(
  { objects, folder }: ArchiveStore,
  signal: AbortSignal,
): Promise<string[]> {
  const found = new Set<string>();
  const limited = AbortSignal.any([signal, AbortSignal.timeout(LOOK_AROUND_MS_MAX)]);
  try {
    let count = 0;
    for await (const { key } of objects.list("", limited)) {
      const other = archiveOfKey(key);
      if (other !== null && basename(other) === basename(folder)) found.add(other);
      if (++count === LOOK_AROUND_OBJECTS_MAX) break;
    }
  } catch (thrown) {
    if (signal.aborted || !(limited.aborted || thrown instanceof StoreError)) throw thrown;
  }
  return [...found].map(
    (other) => `${objects.uri(other)} is the archive of a cluster with this name in another folder`,
  );
}

export async function findNewestBackup(
  store: ObjectStore,
  wanted: BackupFolder,
  signal: AbortSignal,
): Promise<NewestResult> {
  const { folder: path, periods, broken, doubts } = await readBackupFolder(store, wanted, signal);
  const unclear = (why: string): TransferError =>
    new TransferError(
      "NotFound",
      `${store.uri(path)} has no newest backup of ${wanted.cluster}: ${why}`,
    );
  const folder = { periods, notes: await readNotes(store, path, signal) };
  const open = endsWith("open", folder);
  const last = open.at(-1) ?? periods.at(-1);
  if (last === undefined) {
    const doubt = doubts[0] ?? broken[0]?.message;
    if (doubt === undefined) return NOTHING;
    throw unclear(doubt);
  }
  const isLater = ({ manifest, createdMs }: BrokenBackup): boolean =>
    manifest?.clusterId === last.clusterId && manifest.revision !== last.revision
      ? manifest.revision > last.revision
      : createdMs > Math.min(last.toMs, last.storedMs ?? Infinity);
  const later = broken.filter(isLater);
  // A disaster can interrupt an upload, which looks like a backup that has lost its manifest. So that is only reported.
  const damaged = later.find(({ fault }) => fault === "damaged");
  if (damaged !== undefined)
    throw unclear(
      `a later backup is damaged: ${damaged.message}. Put its files back, or delete its folder to restore ${describe(last)}`,
    );
  const outranked = periods
    .filter(({ name, toMs }) => name === last.name && toMs > last.toMs + SKEW_MS_MAX)
    .map((backup) => `${describe(backup)} has a later time, but a lower revision`);
  const skipped = [...later.map(({ message }) => message), ...outranked];
  return resultOf(folder, open.length > 1 ? null : last, skipped);
}

/** Describes a folder for `chooseNewest`. `newest` is null if the folder alone cannot tell. */
export function resultOf(
  folder: Succession,
  newest: Period | null,
  skipped: string[],
): NewestResult {
  const candidates = endsWith("open", folder).map((last): Candidate => ({
    ...lastStateOf(last),
    ...(isNoted(last, folder.notes) ? { isLeftBehind: true } : {}),
    ...(last.beganEmpty === true ? { beganEmpty: true } : {}),
  }));
  return {
    kind: newest === null ? "undecided" : "newest",
    newest: newest === null ? null : lastStateOf(newest),
    continued: continuedIn(folder.notes),
    candidates,
    ...(skipped.length === 0 ? {} : { skipped }),
  };
}

function describe(backup: Period): string {
  const { key, time, revision } = lastStateOf(backup);
  return `${key} (${time}, revision ${revision})`;
}
