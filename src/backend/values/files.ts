/**
 * Manages the value files of a store. For each record in a file, LevelDB holds a short summary. A record is identified by its
 * revision. The files are kept in the order of their revisions. No two files overlap, so a revision is enough to find a record.
 *
 * A deleted record stays in its file as dead bytes, until `tidy.ts` has the file rewritten. A view is a read-only snapshot of the
 * backend, which keeps using the files that existed when it was opened.
 */
import { readdir, rename, rm } from "node:fs/promises";
import { basename, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { codeOf, QuorateError } from "../../base/errors.ts";
import { TaskQueue } from "../../base/task-queue.ts";
import { syncDirectory } from "../../process/sync-directory.ts";
import type { BackendRow } from "../backend.ts";
import { storageError } from "../level/errors.ts";
import { corruption } from "../record.ts";
import { type Position, positionOf } from "./file-index.ts";
import { DRAFT, ValueFile } from "./file.ts";
import type { Summary } from "./summary.ts";

/** A file is sealed, which closes it to further records, at this size. Rewriting a file needs this much free space. */
export const FILE_BYTES: number = 16 * 1024 * 1024;
/**
 * A delete that takes longer than this is followed by a pause, so that the WAL gets a turn between two files. A file system that
 * discards freed blocks at once blocks the disk while it does so.
 */
const SLOW_DELETE_MS = 8;
const DELETE_PAUSE_MS = 50;
export const VALUE_FILE = /^(\d+)\.values$/;

/** A record in a file. `at` is the record's number in the file's index. */
export interface Place {
  readonly file: ValueFile;
  readonly at: number;
}

/** Returns the last of `files` that begins at or before a revision. */
export function fileUpTo(
  files: readonly ValueFile[],
  main: number,
  sub: number,
): ValueFile | undefined {
  let [low, high] = [0, files.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((files[middle] as ValueFile).index.compare(0, main, sub) <= 0) low = middle + 1;
    else high = middle;
  }
  return low === 0 ? undefined : files[low - 1];
}

export function findIn(files: readonly ValueFile[], main: number, sub: number): Place | null {
  const file = fileUpTo(files, main, sub);
  const at = file?.index.find(main, sub) ?? -1;
  return file === undefined || at < 0 ? null : { file, at };
}

/** Returns the place of the record that a summary stands for. Throws "corruption" if no file has the record. */
export function placeOf(
  files: readonly ValueFile[],
  recordKey: Uint8Array,
  summary: Summary,
): Place {
  const { main, sub } = positionOf(recordKey);
  const place = findIn(files, main, sub);
  if (place !== null && place.file.index.crcs[place.at] === summary.crc) return place;
  throw corruption(recordKey, "its value is missing from the value files");
}

export function byRevision(a: ValueFile, b: ValueFile): number {
  const { main, sub } = b.index.positionAt(0);
  return a.index.compare(0, main, sub);
}

export class ValueFiles {
  readonly directory: string;
  readonly fileBytes: number;
  /** All files, none of them empty. The array is replaced instead of changed, because views keep it. */
  all: readonly ValueFile[];
  /** The file to which new records go. */
  active: ValueFile | null = null;
  /**
   * The file in which a record was deleted last. A compaction deletes revisions in order, so more deletes may follow there, and
   * routine tidying does not rewrite this file yet.
   */
  fileOfLastDelete: ValueFile | null = null;
  /** Called when the disk is full. Resolves to true if the write should be tried again. See `Backend.onDiskFull`. */
  waitForRoom: () => Promise<boolean> = async () => false;
  isClosing = false;
  /** See `ValueOptions.isDraft`. */
  isDraft = false;
  /** In a draft, the sync of the last sealed file. Its failure is thrown by the next write. */
  #draftSync: Promise<void> = Promise.resolve();
  #nextNumber: number;
  readonly #unsynced = new Set<ValueFile>();
  /** Whether the active file is being created, and is not in `all` yet because it has no record. */
  #isCreating = false;
  /** Whether a file was created since the last sync, so that the directory must be synced too. */
  #hasNewName = false;
  readonly #syncs = new TaskQueue();
  /**
   * The first failed write or sync, which all later ones throw again. The content of a file is unknown after such a failure, and
   * a second sync would not report that.
   */
  #failure: Error | null = null;
  /** Files that have left `all`, but are not durably deleted. */
  #pathsToDelete: readonly string[] = [];

  constructor(directory: string, all: readonly ValueFile[], nextNumber: number, fileBytes: number) {
    this.directory = directory;
    this.all = all;
    this.#nextNumber = nextNumber;
    this.fileBytes = fileBytes;
  }

  get bytes(): number {
    return this.all.reduce((sum, file) => sum + file.bytes, 0);
  }

  /** The newest revision in any file. */
  get last(): Position | null {
    const index = this.all.at(-1)?.index;
    return index === undefined ? null : index.positionAt(index.count - 1);
  }

  /** Appends records that are newer than `last`. They are durable after `sync`. Must not overlap with itself or `sealActive`. */
  async append(rows: readonly BackendRow[]): Promise<void> {
    await this.#write(async () => {
      // `#write` repeats this function after a full disk. The first attempt may have created the file without adding it to `all`,
      // so a field remembers that the file is new.
      if (this.active === null) this.#isCreating = true;
      const file = (this.active ??= await ValueFile.create(this.#nextPath()));
      await file.append(rows);
      this.#unsynced.add(file);
      if (!this.#isCreating) return;
      this.#isCreating = false;
      // A new file has no deleted records, so its dead bytes need not be counted.
      file.areDeadBytesCounted = true;
      this.#hasNewName = true;
      this.all = [...this.all, file];
    });
    const { active } = this;
    if ((active?.bytes ?? 0) >= this.fileBytes) await this.sealActive();
    if (!this.isDraft) {
      if (active?.isSyncDue === true) await this.sync();
    } else if (active?.isSealed === true) {
      // The disk works on one file while the next is written. So little memory is dirty, and the last sync is short.
      await this.#draftSync;
      this.#draftSync = this.sync().catch(() => {});
    }
  }

  async sealActive(): Promise<void> {
    const file = this.active;
    if (file === null) return;
    await this.#write(async () => file.seal());
    this.#unsynced.add(file);
    this.active = null;
  }

  /** Makes all records durable whose `append` has resolved. */
  async sync(): Promise<void> {
    await this.#syncs.run(async () =>
      this.#runUnlessFailed("sync a value file", async () => {
        const [files, hasNewName] = [[...this.#unsynced], this.#hasNewName];
        this.#unsynced.clear();
        this.#hasNewName = false;
        await Promise.all(files.map(async (file) => file.sync()));
        if (hasNewName) await syncDirectory(this.directory);
      }),
    );
  }

  /** Throws "corruption" if another program has deleted a file. Its open descriptor would hide that until the next start. */
  async checkNames(): Promise<void> {
    // A file may be added or replaced while the directory is read, so only files that are in `all` before and after count.
    const filesBefore = this.all;
    const names = new Set(await readdir(this.directory));
    const gone = filesBefore.find(
      (file) => !names.has(basename(file.path)) && this.all.includes(file),
    );
    if (gone !== undefined) throw new QuorateError("corruption", `${gone.path} is missing`);
  }

  /** Adds a deleted record to the dead bytes of its file, if it is in one. */
  onDeleted(recordKey: Uint8Array): void {
    const { main, sub } = positionOf(recordKey);
    const place = findIn(this.all, main, sub);
    if (place === null) return;
    place.file.deadBytes += place.file.index.bytesOf(place.at);
    this.fileOfLastDelete = place.file;
  }

  /** Creates a draft, a new file to be passed to `replace`. A start deletes drafts that were left behind. */
  async createDraft(): Promise<ValueFile> {
    return await ValueFile.create(`${this.#nextPath()}${DRAFT}`);
  }

  /**
   * Replaces the files `old` with a sealed and synced draft, or just deletes them if `draft` is null. The draft must have all
   * their records to which LevelDB can still refer, even after a crash. A start that finds both old and new files keeps the new
   * one.
   */
  async replace(old: readonly ValueFile[], draft: ValueFile | null): Promise<void> {
    if (draft !== null) {
      await this.#runUnlessFailed("replace a value file", async () => {
        const path = draft.path.slice(0, -DRAFT.length);
        await rename(draft.path, path);
        draft.path = path;
        await syncDirectory(this.directory);
      });
    }
    const kept = this.all.filter((file) => !old.includes(file));
    this.all = draft === null ? kept : [...kept, draft].toSorted(byRevision);
    this.#pathsToDelete = [...this.#pathsToDelete, ...old.map(({ path }) => path)];
    await this.#syncs.run(async () => {
      for (const file of old) this.#unsynced.delete(file);
      await Promise.all(old.map(async (file) => file.release()));
    });
    await this.deleteReplaced();
  }

  /** Deletes the files that `replace` has removed from `all`. Can be repeated after an error. */
  async deleteReplaced(): Promise<void> {
    if (this.#pathsToDelete.length === 0) return;
    for (const path of this.#pathsToDelete) {
      const beganMs = performance.now();
      await rm(path, { force: true });
      const isSlow = performance.now() - beganMs > SLOW_DELETE_MS;
      if (isSlow && !this.isClosing) await sleep(DELETE_PAUSE_MS);
    }
    await this.#runUnlessFailed("sync the store's directory", async () =>
      syncDirectory(this.directory),
    );
    this.#pathsToDelete = [];
  }

  /** Releases all files. Those that a view holds stay open until the view is closed. */
  async close(): Promise<void> {
    const files = new Set(this.active === null ? this.all : [...this.all, this.active]);
    await this.#syncs.run(async () => Promise.all([...files].map(async (file) => file.release())));
  }

  #nextPath(): string {
    return join(this.directory, `${String(this.#nextNumber++).padStart(6, "0")}.values`);
  }

  /**
   * Runs a write, and repeats it if the disk was full and has room again. Unlike a failed sync, a failed write is safe to repeat,
   * because it puts the same bytes at the same offset.
   */
  #write(work: () => Promise<void>): Promise<void> {
    return this.#runUnlessFailed("write a value file", async () => {
      for (;;) {
        try {
          return await work();
        } catch (error) {
          if (codeOf(error) !== "ENOSPC" || !(await this.waitForRoom())) throw error;
        }
      }
    });
  }

  /** Runs `work`, unless an earlier write or sync has failed. An error of `work` becomes `#failure`. */
  async #runUnlessFailed(action: string, work: () => Promise<void>): Promise<void> {
    if (this.#failure !== null) throw this.#failure;
    try {
      await work();
    } catch (error) {
      throw (this.#failure ??= storageError(action, error));
    }
  }
}
