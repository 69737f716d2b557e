/**
 * The one place that deletes from an archive. `window.ts` says which files are old, and `reasonToKeep` whether they may go:
 * - Within a history, a snapshot that was just read back replaces the snapshots and the log before it.
 * - Nothing replaces the last state of a history, so that needs a dismissal.
 */
import { type Copy, type StoredCopy, reasonToKeep } from "../../base/copies.ts";
import type { Manifest } from "../layout.ts";
import { type Lineage, type Succession, endsOf, waiverOf } from "../succession.ts";
import { updateNotes } from "../succession-notes.ts";
import { readManifest } from "../transfer/backup.ts";
import { verifySnapshot } from "../transfer/verify.ts";
import { type ArchiveStore, isRetentionError, nullIfDamaged } from "./archive-store.ts";
import type { History, StoredBase } from "./inventory.ts";
import { type ArchivedPeriod, hasData, readContents } from "./lineage.ts";
import { firstMark } from "./restorable.ts";
import {
  type Anchor,
  type Batch,
  anchorsOf,
  basesBefore,
  inDeletionOrder,
  isBeforeWindow,
  logBefore,
} from "./window.ts";

export interface CleanupOptions {
  readonly archive: ArchiveStore;
  /** The time between two snapshots. */
  readonly everyMs: number;
  readonly windowMs: number;
  readonly lineage: Lineage;
  readonly signal: AbortSignal;
  /** Milliseconds since 1970. */
  readonly now: () => number;
  readonly log: (line: string) => void;
}

/** Deletes the objects that are not needed to restore this cluster to any time in the window. Returns how many it deleted. */
export async function cleanArchive(options: CleanupOptions, clusterId: string): Promise<number> {
  const { archive, windowMs, everyMs, signal, now } = options;
  const histories = await archive.inventory(signal);
  // The lineage lists the restorable periods of this cluster and of the clusters before it, the oldest first. Nothing is deleted
  // until this cluster has such a period itself.
  const contents = await readContents(archive, histories, clusterId, signal);
  const { lineage, periods } = contents;
  const own = periods.findLast((period) => period.clusterId === clusterId)?.name;
  if (own === undefined) return 0;
  // The notes come first, because the deletion may remove the snapshot which shows that the revision fell.
  const writer = { own, lineage: options.lineage, folder: contents };
  const folder = await updateNotes(archive.objects, archive.folder, writer, signal);
  // Take the newest usable anchor. No plan depends on the files that it deletes, so the next one continues an interrupted one.
  for (const anchor of anchorsOf(lineage, { windowMs, everyMs, nowMs: now() })) {
    const past = histories.filter((history) => isBeforeWindow(history, lineage, anchor));
    const expired = past.filter((history) => mayExpire(history, folder));
    const trimmed = endsOf(folder)
      .filter(({ history }) => past.includes(history) && !expired.includes(history))
      .flatMap(({ span }) => {
        const base = span?.stretch.bases.at(-1);
        return span === null || base === undefined
          ? []
          : [{ ...anchor, span, base, sinceMs: span.toMs }];
      });
    if (expired.length === 0 && ![anchor, ...trimmed].some(hasPredecessors)) break;
    const keeper = await readBack(options, anchor);
    if (keeper === null) continue;
    const batches = expired.map(({ keys, folder: path }) => inDeletionOrder(keys, path));
    batches.push(...(await planTrim(options, anchor, keeper)));
    // The other histories keep their last snapshot and the log after it.
    for (const last of trimmed.filter(hasPredecessors)) {
      const lastKeeper = await readBack(options, last);
      if (lastKeeper !== null) batches.push(...(await planTrim(options, last, lastKeeper)));
    }
    let deleted = 0;
    for (const keys of batches) deleted += await deleteInOrder(options, keys);
    return deleted;
  }
  return 0;
}

function hasPredecessors(anchor: Anchor): boolean {
  return basesBefore(anchor).length + logBefore(anchor).length > 0;
}

/** Whether a whole history may be deleted. No other history contains it, so there are no keepers. */
function mayExpire(history: History, folder: Succession<ArchivedPeriod>): boolean {
  const last = endsOf(folder).find((end) => end.history === history);
  const waiver = last === undefined ? null : waiverOf(last, folder.notes);
  const copy: Copy =
    last?.span === null || last === undefined
      ? { kind: hasData(history) ? "unreadable" : "empty" }
      : { kind: "stored", history: history.folder, revision: last.revision, isConfirmed: false };
  return reasonToKeep(copy, [], waiver) === null;
}

/** Returns the batches before an anchor that was read back as `keeper`. The newest confirmed snapshot stays, without its log. */
async function planTrim(
  options: CleanupOptions,
  anchor: Anchor,
  keeper: StoredCopy,
): Promise<Batch[]> {
  const { history } = anchor.span;
  const copies = new Map<StoredBase, StoredCopy>();
  for (const base of basesBefore(anchor)) {
    const copy = await copyOf(options, history, base);
    // Without a manifest, the name of the snapshot still shows that the anchor and its log go beyond it.
    copies.set(base, copy ?? { ...keeper, isConfirmed: false });
  }
  const keepers = [keeper];
  const isConfirmed = (copy: StoredCopy): boolean => copy.isConfirmed;
  if (!keeper.isConfirmed && [...copies.values()].some(isConfirmed))
    for (const base of history.bases.toReversed()) {
      if (!(await copyOf(options, history, base))?.isConfirmed) continue;
      const intact = await readIntact(options, history, base);
      if (intact === null) continue;
      keepers.push(intact);
      copies.delete(base);
      break;
    }
  const keys = [...copies]
    .filter(([, copy]) => reasonToKeep(copy, keepers) === null)
    .flatMap(([base]) => inDeletionOrder(base.keys, history.folder));
  return [keys, ...logBefore(anchor)];
}

/**
 * Returns null unless the snapshot is intact and can restore the beginning of the window. It is read again because it was last
 * read a window ago, and the older snapshots that are about to be deleted are its only replacement.
 */
async function readBack(
  options: CleanupOptions,
  { span, base, sinceMs: windowStartMs }: Anchor,
): Promise<StoredCopy | null> {
  const { archive, signal } = options;
  // The earliest time that the snapshot can restore is that of the first mark (timestamp) in the log after it.
  const mark = await firstMark(archive, span.history, span.stretch, base.index, signal);
  if (mark === null || mark.unixMs > windowStartMs) return null;
  return await readIntact(options, span.history, base);
}

/** Reads a whole snapshot. Returns null if it is damaged. */
async function readIntact(
  { archive, signal, log }: CleanupOptions,
  history: History,
  base: StoredBase,
): Promise<StoredCopy | null> {
  try {
    const manifest = await readManifest(archive.objects, base.folder, signal);
    if (manifest === null) return null;
    const key = `${base.folder}/${manifest.file}`;
    if (!base.keys.includes(key)) return null;
    const expected = { sha256: manifest.storedSha256, plainSha256: manifest.sha256 };
    await verifySnapshot(archive.objects, key, expected, signal);
    return describe(history, manifest);
  } catch (thrown) {
    nullIfDamaged(thrown); // rethrows every error except damage
    log(`${archive.objects.uri(base.folder)} is damaged, so the previous snapshot is kept`);
    return null;
  }
}

/** Reads only the manifest of a snapshot. Returns null if that is missing or damaged. */
async function copyOf(
  { archive, signal }: CleanupOptions,
  history: History,
  base: StoredBase,
): Promise<StoredCopy | null> {
  if (!base.isComplete) return null;
  const manifest = await readManifest(archive.objects, base.folder, signal).catch(nullIfDamaged);
  return manifest === null ? null : describe(history, manifest);
}

function describe({ folder }: History, { revision, confirmed = false }: Manifest): StoredCopy {
  return { kind: "stored", history: folder, revision, isConfirmed: confirmed };
}

/** Stops at the first key that a retention policy protects. Returns how many it deleted. */
async function deleteInOrder(
  { archive, signal, log }: CleanupOptions,
  keys: Batch,
): Promise<number> {
  for (const [deleted, key] of keys.entries()) {
    try {
      await archive.objects.delete(key, signal);
    } catch (thrown) {
      if (!isRetentionError(thrown)) throw thrown;
      log(
        `the store retains ${archive.objects.uri(key)}: deletion will be retried after a later snapshot`,
      );
      return deleted;
    }
  }
  return keys.length;
}
