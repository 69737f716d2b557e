/**
 * Implements the commands that the operator's restore Jobs run. `transfer restore` builds the data directory of the restored
 * cluster's first member from a stored snapshot. `transfer restore-copy` builds it from a copied volume, which holds the data of
 * a member of another cluster, and `transfer restore-set-aside` from the previous data of an earlier restore. A restore uses
 * these files beside the data directory `D` on the mounted volume:
 *
 * ```
 * D                    data directory of the member
 * D.restore-<nonce>    work directory, deleted at the end, or by the member if the restore was canceled
 * D.before-<nonce>     previous data, kept until a user deletes them
 * D.restored           marker: JSON with the nonce and the phase
 * ```
 * The nonce identifies the restore. A restore may be killed at any moment, and continues when it runs again with the same nonce.
 * The marker says "built" before `D` is touched and "done" afterwards. In between are two renames: `D` becomes
 * `D.before-<nonce>`, and the new data become `D`. The files that exist show which of the renames have happened.
 */
import { lstat, mkdir, readFile, readdir, rename, rm, stat, statfs } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { SnapshotInfo } from "../../src/backup/transfer/stored-snapshot.ts";
import { deleteWorkDirs, previousDirPrefix, workDirPrefix } from "../../src/process/restore-dir.ts";
import { type Copy, type StoredCopy, reasonToKeep } from "../../src/base/copies.ts";
import { ByteProgress } from "../../src/base/progress.ts";
import { codeOf } from "../../src/base/errors.ts";
import { replaceFile } from "../../src/process/replace-file.ts";
import type { ObjectStore } from "../../src/backup/store.ts";
import { syncDirectory } from "../../src/process/sync-directory.ts";
import {
  type BuiltMember,
  type RestoredMember,
  bumpOf,
  restoreMember,
  restoreSupports,
} from "../../src/backup/transfer/quorate.ts";
import { type RestoreResult, TransferError } from "../../src/backup/transfer/result.ts";
import { downloadSnapshot } from "../../src/backup/transfer/download.ts";
import { copySpaceBytes, restoreSpaceBytes, shortageOf } from "../../src/backup/transfer/space.ts";
import { retryIfDamaged } from "../../src/backup/transfer/verify.ts";

export interface StoredSnapshot {
  readonly store: Pick<ObjectStore, "uri" | "get">;
  readonly key: string;
  /** Called only if the snapshot still has to be fetched. */
  readonly describe: () => Promise<SnapshotInfo>;
}

/** A snapshot from an archive, with the log after it. */
export interface StoredLog {
  /**
   * Copies the snapshot and the log to `folder`, and returns their paths as `base` and `log`. First calls `checkSpace` with the
   * size of the snapshot.
   */
  readonly fetch: (
    folder: string,
    checkSpace: (bytes: number) => Promise<void>,
  ) => Promise<{
    readonly base: string;
    readonly log: string;
    readonly bytes: number;
    readonly clusterId: string;
  }>;
  /** Flags for `quorate`, in addition to `--log`: the time or the revision to restore. */
  readonly flags: readonly string[];
}

/** The previous data of an earlier restore. They stay as they are. */
export interface SetAsideData {
  readonly directory: string;
}

export interface RestoreOptions {
  /**
   * What to restore: a backup's snapshot, an archive's snapshot with its log, or data that was set aside. Null if the volume is a
   * copy of a member's volume, and the data on it are the source.
   */
  readonly snapshot: StoredSnapshot | StoredLog | SetAsideData | null;
  readonly dataDir: string;
  readonly nonce: string;
  /** Whether existing data are moved aside. Otherwise the restore refuses a volume with data. */
  readonly inPlace: boolean;
  /** Stops once the marker says "built", so that the member can still start with its previous data. */
  readonly buildOnly?: boolean;
  /** The lowest acceptable revision after the restore. It is ignored if the restore does not bump the revision. */
  readonly minRevision?: number;
  /** Like `minRevision`, but reached exactly, and not in steps of the bump. */
  readonly raiseTo?: number;
  /** Command line of the program `quorate`. */
  readonly quorate: readonly string[];
  readonly member: RestoredMember;
  readonly signal: AbortSignal;
  readonly now: () => number;
  readonly log: (line: string) => void;
}

/** Earlier releases also wrote `dropsPrevious`, which is ignored. */
interface Marker {
  readonly nonce: string;
  readonly phase: "built" | "done";
  readonly result: RestoreResult;
}

type Target = Pick<RestoreOptions, "dataDir" | "nonce" | "log">;

/**
 * Builds the new data, unless an earlier attempt has done so. Then puts them in place of the previous data, unless `buildOnly`.
 */
export async function runRestore(options: RestoreOptions): Promise<RestoreResult> {
  const { dataDir, nonce, log } = options;
  let marker = await readMarker(dataDir);
  // Without a marker of this restore, its data have not been built yet.
  if (marker?.nonce !== nonce) {
    await checkVolume(options);
    const result = await retryIfDamaged(() => build(options), log).catch(
      async (thrown: unknown) => {
        // Frees the space, because the member will start again and needs it.
        await rm(workDirOf(options), { recursive: true, force: true }).catch(() => {});
        throw thrown;
      },
    );
    const previousBytes = await memberBytes(dataDir);
    marker = { nonce, phase: "built", result: { ...result, previousBytes } };
    await writeMarker(dataDir, marker);
  }
  if (options.buildOnly === true) return marker.result;
  return await replaceData(options, marker, options.snapshot === null);
}

/** Completes a restore that ran with `buildOnly`. */
export async function runReplace(target: Target): Promise<RestoreResult> {
  const marker = await readMarker(target.dataDir);
  if (marker?.nonce !== target.nonce)
    throw new TransferError("NotFound", `there is no restored data in ${workDirOf(target)}`);
  return await replaceData(target, marker, /* isCopiedVolume */ false);
}

/** Takes a restore from "built" to "done": makes the two renames, updates the marker, and cleans up. */
async function replaceData(
  target: Target,
  marker: Marker,
  isCopiedVolume: boolean,
): Promise<RestoreResult> {
  const { dataDir, nonce, log } = target;
  if (marker.phase === "done") {
    log(`a previous attempt has already restored ${dataDir}`);
    return marker.result;
  }
  await renameIntoPlace(target);
  // Sync even if an earlier attempt made the renames, because it may have been killed before they were durable.
  await syncDirectory(dirname(dataDir));
  const result = {
    ...marker.result,
    previousBytes: await keepOrDeletePrevious(target, isCopiedVolume),
  };
  await writeMarker(dataDir, { nonce, phase: "done", result });
  await rm(workDirOf(target), { recursive: true, force: true });
  log(`restored ${dataDir}: cluster ${result.clusterId}, revision ${result.revision}`);
  return result;
}

/** Describes both a VolumeSnapshot and the data on a volume that was made from it, since no member has run on that volume. */
const VOLUME_SNAPSHOT: StoredCopy = {
  kind: "stored",
  history: "copied",
  revision: 0,
  isConfirmed: false,
};

/** A followed cluster does not contain the data of its standby, because it may have been restored to an older state. */
export function keepsPrevious(isCopiedVolume: boolean): boolean {
  const previous: Copy = isCopiedVolume
    ? VOLUME_SNAPSHOT
    : { kind: "member", history: null, doubt: "apart" };
  return reasonToKeep(previous, isCopiedVolume ? [VOLUME_SNAPSHOT] : []) !== null;
}

/** The only place that deletes previous data. Resolves to the size of what stays. */
async function keepOrDeletePrevious(target: Target, isCopiedVolume: boolean): Promise<number> {
  const previousDir = previousDirOf(target);
  if (!keepsPrevious(isCopiedVolume)) await rm(previousDir, { recursive: true, force: true });
  const bytes = await memberBytes(previousDir);
  if (bytes > 0) target.log(`keeping the previous data of ${target.dataDir} in ${previousDir}`);
  return bytes;
}

/**
 * Resolves to the size of a data directory. A file counts in full even if another directory has a hard link to it, because the
 * member will replace its own link with a new file. Resolves to 0 if the directory holds no member, or if it cannot be read,
 * which may be the reason for the restore.
 */
async function memberBytes(dataDir: string): Promise<number> {
  const sizes = new Map<number, number>();
  try {
    await stat(join(dataDir, "member"));
    for (const name of await readdir(dataDir, { recursive: true })) {
      const { ino, size } = await lstat(join(dataDir, name));
      sizes.set(ino, size);
    }
  } catch {
    return 0;
  }
  return [...sizes.values()].reduce((sum, size) => sum + size, 0);
}

function workDirOf({ dataDir, nonce }: Target): string {
  return workDirPrefix(dataDir) + nonce;
}

function previousDirOf({ dataDir, nonce }: Target): string {
  return previousDirPrefix(dataDir) + nonce;
}

/** Rejects if a copied volume has no data, or if any other volume has data that the restore may not replace. */
async function checkVolume({ snapshot, dataDir, inPlace }: RestoreOptions): Promise<void> {
  const isOccupied = await hasData(dataDir);
  const isCopiedVolume = snapshot === null;
  if (isCopiedVolume && !isOccupied)
    throw new TransferError(
      "NotFound",
      `the volume has no data in ${dataDir}: specify a VolumeSnapshot of a member's volume`,
    );
  if (isCopiedVolume || inPlace || !isOccupied) return;
  throw new TransferError(
    "VolumeInUse",
    `${dataDir} already contains a member's data: restoring a new cluster needs an empty volume`,
  );
}

async function hasData(dataDir: string): Promise<boolean> {
  return (await entriesOf(dataDir)).some((name) => name !== "lost+found");
}

/** Builds the new data in the work directory. The previous data stay in place. */
async function build(options: RestoreOptions): Promise<RestoreResult> {
  const { snapshot, dataDir, log } = options;
  const began = options.now();
  const work = workDirOf(options);
  await deleteWorkDirs(dataDir);
  await mkdir(work, { mode: 0o700 });
  const source = await fetchSource(options, work);
  log(`building the member ${options.member.name}`);
  const restored = await buildMember(options, source, join(work, "data"));
  if (snapshot !== null) await rm(source.folder, { recursive: true, force: true });
  await syncDirectory(work);
  await syncDirectory(dirname(dataDir));
  const seconds = Math.ceil((options.now() - began) / 1000);
  const origin = source.clusterId === undefined ? {} : { sourceClusterId: source.clusterId };
  return { kind: "restore", ...restored, ...origin, sizeBytes: source.bytes, seconds };
}

/**
 * Builds the member in `path`. If its revision is too low, builds it again with a larger bump. The bump cannot be chosen
 * beforehand, because only `quorate` finds out which revision the source has. From 0.4.0 on, `quorate` reaches `raiseTo`
 * by itself.
 */
async function buildMember(
  { quorate, member, minRevision = 0, raiseTo = 0, signal, log }: RestoreOptions,
  source: SourceFiles,
  path: string,
): Promise<BuiltMember> {
  const buildWith = (bumpRevision: number, ...more: readonly string[]): Promise<BuiltMember> => {
    const flags = [...source.flags, ...more];
    return restoreMember(
      quorate,
      source.path,
      path,
      { ...member, bumpRevision },
      { signal, log },
      flags,
    );
  };
  const bump = bumpOf(member);
  if (bump === 0) return await buildWith(bump);
  const takesMinimum = await restoreSupports(quorate, "minRevision", signal);
  if (takesMinimum && raiseTo >= minRevision + bump)
    return await buildWith(bump, `--min-revision=${raiseTo}`);
  // Without a minimum, `quorate` would take one from the clock, and the result would not show the source's revision.
  const bumpOnly = takesMinimum ? ["--min-revision=0"] : [];
  const built = await buildWith(bump, ...bumpOnly);
  const missingBumps = Math.ceil((minRevision - built.revision) / bump);
  const missing = Math.max(missingBumps * bump, raiseTo - built.revision);
  if (missing <= 0) return built;
  log(`building the member again, because the cluster may have used revision ${built.revision}`);
  await rm(path, { recursive: true });
  return await buildWith(bump + missing, ...bumpOnly);
}

interface SourceFiles {
  /** A snapshot, or the data directory of a member. */
  readonly path: string;
  readonly flags: readonly string[];
  /** What can be deleted once the member is built. */
  readonly folder: string;
  readonly bytes: number;
  readonly clusterId?: string | null | undefined;
}

/** Checks the free space, and downloads what the member is built from. A copied volume needs no download. */
async function fetchSource(options: RestoreOptions, work: string): Promise<SourceFiles> {
  const { snapshot, dataDir, signal, log } = options;
  const folder = join(work, "source");
  if (snapshot === null) {
    await checkSpace(dataDir, copySpaceBytes(0));
    return { path: dataDir, flags: [], folder, bytes: 0 };
  }
  if ("directory" in snapshot) {
    const { directory } = snapshot;
    const bytes = await memberBytes(directory);
    if (bytes === 0)
      throw new TransferError("NotFound", `there is no member's data in ${directory}`);
    await checkSpace(dataDir, copySpaceBytes(bytes));
    return { path: directory, flags: [], folder, bytes };
  }
  // Only a snapshot from an archive has `fetch`.
  if ("fetch" in snapshot) {
    const fetched = await snapshot.fetch(folder, (bytes) =>
      checkSpace(dataDir, restoreSpaceBytes(bytes)),
    );
    log(`fetched ${fetched.bytes} bytes`);
    const flags = [`--log=${fetched.log}`, ...snapshot.flags];
    return {
      path: fetched.base,
      flags,
      folder,
      bytes: fetched.bytes,
      clusterId: fetched.clusterId,
    };
  }
  const info = await snapshot.describe();
  if (info.sizeBytes !== null) await checkSpace(dataDir, restoreSpaceBytes(info.sizeBytes));
  await mkdir(folder, { mode: 0o700 });
  const file = join(folder, "snapshot.db");
  const { store, key } = snapshot;
  const progress = new ByteProgress(info.sizeBytes ?? 0, options.now());
  const bytes = await downloadSnapshot(store, key, info.expected, file, signal, (count) => {
    const nowMs = options.now();
    if (progress.add(count, nowMs)) log(`fetching: ${progress.text(nowMs)}`);
  });
  log(`fetched ${bytes} bytes`);
  return { path: file, flags: [], folder, bytes, clusterId: info.clusterId };
}

async function checkSpace(dataDir: string, neededBytes: number): Promise<void> {
  const stats = await statfs(dirname(dataDir));
  // This also runs in the image of 0.5.0, whose Node may be as old as 24.11, which reports no `frsize`.
  const shortage = shortageOf(stats.bavail * (stats.frsize || stats.bsize), neededBytes);
  if (shortage !== null) throw new TransferError("VolumeFull", shortage);
}

/** Replaces the data directory with the new one. Continues if an earlier attempt was interrupted. */
async function renameIntoPlace(target: Target): Promise<void> {
  const { dataDir } = target;
  const newDir = join(workDirOf(target), "data");
  const previousDir = previousDirOf(target);
  // The work directory stays until the marker says "done". If it is gone, the old data must not pass for the restored ones.
  if (!(await exists(dirname(newDir))))
    throw new TransferError("NotFound", `the restored data in ${newDir} was deleted`);
  const isAlreadySwapped = !(await exists(newDir));
  if (isAlreadySwapped) return;
  if (await exists(dataDir)) {
    // If an earlier attempt has already moved the data directory away, this one is not the previous data.
    if (await exists(previousDir))
      throw new TransferError(
        "VolumeInUse",
        `${dataDir} was created by another process during the restore`,
      );
    await rename(dataDir, previousDir);
  }
  await rename(newDir, dataDir);
}

function markerPath(dataDir: string): string {
  return `${dataDir}.restored`;
}

async function readMarker(dataDir: string): Promise<Marker | null> {
  try {
    return JSON.parse(await readFile(markerPath(dataDir), "utf8")) as Marker;
  } catch (thrown) {
    const code = codeOf(thrown);
    if (code === "ENOENT") return null;
    const reason = thrown instanceof Error ? thrown.message : String(thrown);
    throw new TransferError("VolumeInUse", `${markerPath(dataDir)} cannot be read: ${reason}`);
  }
}

async function writeMarker(dataDir: string, marker: Marker): Promise<void> {
  await replaceFile(markerPath(dataDir), (file) => file.writeFile(`${JSON.stringify(marker)}\n`));
}

async function exists(path: string): Promise<boolean> {
  return await stat(path).then(
    () => true,
    (thrown: unknown) => {
      if (codeOf(thrown) === "ENOENT") return false;
      throw thrown;
    },
  );
}

async function entriesOf(path: string): Promise<string[]> {
  try {
    return await readdir(path);
  } catch (thrown) {
    if (codeOf(thrown) === "ENOENT") return [];
    throw thrown;
  }
}
