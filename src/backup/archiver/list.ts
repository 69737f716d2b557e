/** Implements `quorate archive list`, which finds everything that can be restored from a store: archives and backups. */
import { basename } from "node:path/posix";
import { timeText } from "../../base/time-text.ts";
import { backupsAmong, type ListedBackup, listFolder, newestFirst } from "../list-backups.ts";
import { coldErrorOf, type ObjectStore, StoreError } from "../store.ts";
import { type ListedSource, type ListResult, TransferError } from "../transfer/result.ts";
import { ArchiveStore } from "./archive-store.ts";
import type { History } from "./inventory.ts";
import { archiveOfKey } from "./layout.ts";
import { keptIn, keptSnapshotOf } from "./kept.ts";
import { readContents } from "./lineage.ts";
import { checkOldestSnapshots } from "./oldest-snapshots.ts";
import { restorableSpans } from "./restorable.ts";
import { gapsBetween, spanStartText } from "./state.ts";

export interface ListOptions {
  /** The folder to search at any depth; null for the whole store. */
  readonly path: string | null;
  /** The name of the only cluster to list; null for all. */
  readonly cluster: string | null;
  readonly signal: AbortSignal;
}

/** Rejects if the store fails, so that an outage never looks like an empty store. */
export async function listSources(store: ObjectStore, options: ListOptions): Promise<ListResult> {
  const { path, cluster, signal } = options;
  const objects = await listFolder(store, path, signal);
  const sources: ListedSource[] = [];
  for (const folder of new Set(objects.map(({ key }) => archiveOfKey(key)))) {
    if (folder === null || (cluster !== null && placeOf(folder).cluster !== cluster)) continue;
    const archive = new ArchiveStore(store, folder);
    const histories = await archive.inventory(signal);
    const dismissals = await dismissalsIn(archive, histories, signal);
    for (const history of histories) {
      const sharesId = histories.some(
        (other) => other !== history && other.clusterId === history.clusterId,
      );
      const source = await archiveSource(archive, history, sharesId, signal);
      const dismissal = dismissals.get(basename(history.folder));
      sources.push(dismissal === undefined ? source : { ...source, dismissal });
      const snapshot = await keptSnapshotOf(archive, history, signal);
      if (snapshot === null) continue;
      const { time: to, revision, key, storedBytes } = snapshot;
      const state = { from: null, to, revision, gaps: [], storedBytes, problem: null };
      sources.push({ ...source, ...state, type: "backup", flags: [`--key=${key}`] });
    }
  }
  const { backups, broken } = await backupsAmong(store, objects, signal);
  for (const backup of backups)
    if (cluster === null || backup.manifest.cluster === cluster)
      sources.push(await backupSource(store, backup, signal));
  return {
    kind: "list",
    sources: newestFirst(sources, ({ clusterId, to, revision, flags }) => ({
      // Only a time selects one of several histories with the same ID.
      history: `${clusterId}${flags.find((flag) => flag.startsWith("--to-time")) ?? ""}`,
      unixMs: to === null ? 0 : Date.parse(to),
      revision: revision ?? 0,
    })),
    broken: broken.map(({ message }) => message),
  };
}

/** Returns what dismisses each history that is kept beside the one that was written last, by the name of the history. */
async function dismissalsIn(
  archive: ArchiveStore,
  histories: readonly History[],
  signal: AbortSignal,
): Promise<ReadonlyMap<string, string>> {
  const [current] = histories.toSorted((a, b) => (b.modifiedMs ?? 0) - (a.modifiedMs ?? 0));
  if (current === undefined || histories.length === 1) return new Map();
  try {
    const folder = await readContents(archive, histories, current.clusterId, signal);
    const kept = keptIn(folder, basename(current.folder));
    return new Map(kept.map(({ history, dismissal }) => [history, dismissal]));
  } catch (thrown) {
    if (!isOutOfReach(thrown)) throw thrown;
    return new Map();
  }
}

/** One archive with another encryption key, or with a cold log, must not hide the others. */
function isOutOfReach(thrown: unknown): thrown is Error {
  const lacksKey = thrown instanceof TransferError && thrown.reason === "Misconfigured";
  return lacksKey || (thrown instanceof StoreError && thrown.kind === "cold");
}

/** Splits the folder of an archive. An archive at the root gets the path "/", because a missing path has a default. */
function placeOf(folder: string): { readonly path: string; readonly cluster: string } {
  const slash = folder.lastIndexOf("/");
  return { path: slash < 0 ? "/" : folder.slice(0, slash), cluster: folder.slice(slash + 1) };
}

/**
 * Histories share an ID if members got older disks, or started empty with the same flags. Only a time then selects one of them.
 * That time keeps its milliseconds, so that the restore includes the last write.
 */
async function archiveSource(
  archive: ArchiveStore,
  history: History,
  sharesId: boolean,
  signal: AbortSignal,
): Promise<ListedSource> {
  const { clusterId } = history;
  const { path, cluster } = placeOf(archive.folder);
  const flags = [`--path=${path}`, `--cluster=${cluster}`, `--cluster-id=${clusterId}`];
  const named = { type: "archive", cluster, clusterId, flags, storedBytes: history.bytes } as const;
  const unknown = { from: null, to: null, revision: null, gaps: [] };
  try {
    const spans = await restorableSpans(archive, [history], signal);
    const last = spans.at(-1);
    if (last === undefined)
      return { ...named, ...unknown, problem: "it has no snapshot with the log after it" };
    const first = spans.find(({ isTimed }) => isTimed);
    const end = sharesId && last.isTimed ? [`--to-time=${new Date(last.toMs).toISOString()}`] : [];
    return {
      ...named,
      flags: [...flags, ...end],
      from: first === undefined ? null : spanStartText(first.fromMs),
      to: timeText(last.toMs),
      revision: last.revision,
      gaps: gapsBetween(spans),
      problem: (await checkOldestSnapshots(archive, spans, signal)).coldError?.message ?? null,
    };
  } catch (thrown) {
    if (!isOutOfReach(thrown)) throw thrown;
    return { ...named, ...unknown, problem: thrown.message };
  }
}

async function backupSource(
  store: ObjectStore,
  { snapshot, manifest: { cluster, clusterId, created, revision } }: ListedBackup,
  signal: AbortSignal,
): Promise<ListedSource> {
  const createdMs = Date.parse(created);
  return {
    type: "backup",
    cluster,
    clusterId,
    flags: [`--key=${snapshot.key}`],
    from: null,
    to: Number.isNaN(createdMs) ? null : timeText(createdMs),
    revision,
    gaps: [],
    storedBytes: snapshot.bytes,
    problem: (await coldErrorOf(store, snapshot, signal))?.message ?? null,
  };
}
