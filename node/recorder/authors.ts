/**
 * Records who made each version in the store, so that users can see who changed a key. The member notes the author when it
 * applies an entry, and saves the record to a file once a second in the background. The record is not replicated, so a member has
 * no authors for revisions that it got in a snapshot.
 *
 * The record consists of runs and of a bounded list of the authors' names. In this file, a run is a range of revisions with the
 * same author, and not a start of the process. From time to time, the member drops the runs of which the store has no version
 * left, and the names that only those runs used.
 *
 * After a crash, replaying the log notes the missing authors again, except for revisions that the store had already made durable.
 * So the file is synced whenever the store is flushed. A crash may still lose the last authors, because nothing waits for that
 * sync, and because LevelDB also writes tables by itself under heavy load.
 */
import type { ChangeAuthor } from "../../src/api/gen/history.ts";
import type { Logger } from "../../src/base/ports.ts";
import {
  type Applied,
  AuthorFile,
  type AuthorFileOptions,
  type ConfirmingLog,
} from "./author-file.ts";
import { AuthorRuns } from "./author-runs.ts";
import { findKept, type KeptLimits, type VersionIndex } from "./kept-stretches.ts";

/**
 * How many runs a drop keeps. Recent runs are those since the last compaction, and old runs are earlier ones of which the store
 * still has a version. Together with `GROWTH_RUNS`, that makes at most 1,280 Ki runs. `AuthorRuns` holds 1,536 Ki (`RUNS_MAX`),
 * which leaves room for the writes that arrive during a drop.
 */
const KEPT_RUNS: KeptLimits = { recentMin: 1, recentMax: 512 * 1024, oldMax: 512 * 1024 };
/** Runs are dropped only after this many new ones, because dropping them walks the whole key index. */
const GROWTH_RUNS = 256 * 1024;
/** The pause in seconds after a failed save, and between two drops whose purpose is to make room for names. */
const RETRY_TICKS = 30;

export interface AuthorsOptions extends AuthorFileOptions {
  readonly log: ConfirmingLog;
  /** The store's revision. */
  readonly revision: number;
  readonly logger: Logger;
}

export class Authors {
  readonly #file: AuthorFile;
  readonly #logger: Logger;
  #runs: AuthorRuns;
  /** The applied log index as of the last save, and as of the last save that was also synced. */
  #savedIndex = 0;
  #syncedIndex = 0;
  #wantsSync = false;
  #saving: Promise<void> | null = null;
  /** Null while saving works. */
  #failedAtTick: number | null = null;
  #ticks = 0;
  #dropping: Promise<void> | null = null;
  /** How many runs the last drop left, when it ended, and the store's compact revision when it began. */
  #lastDrop = { runs: 0, tick: 0, compactRevision: 0 };

  /** Loads the record. If the file is missing, damaged, or unreadable, the member only loses authors. */
  static async open(options: AuthorsOptions): Promise<Authors> {
    const { path, log, revision, logger } = options;
    const file = new AuthorFile(options);
    const { runs, isWhole } = await file.load(log, revision);
    if (!isWhole)
      logger.warn(
        { path, knownUpToRevision: runs.end },
        "ignored a part of the record of who changed keys, because it is unreadable or does not match the log",
      );
    return new Authors(file, runs, logger);
  }

  private constructor(file: AuthorFile, runs: AuthorRuns, logger: Logger) {
    this.#file = file;
    this.#runs = runs;
    this.#logger = logger;
  }

  /** Returns the author of the revision, or null if the author is unknown. */
  find(revision: number): ChangeAuthor | null {
    return this.#runs.find(revision);
  }

  /** Called for each revision that is applied. `author` is null if it is unknown. */
  note(revision: number, author: ChangeAuthor | null): void {
    if (revision <= this.#runs.end) {
      // The record has this revision or a later one already. So it describes another history than the store's, and is discarded.
      this.#runs = new AuthorRuns();
      this.#file.invalidate();
    }
    if (author !== null) this.#runs.add(revision, author);
  }

  /** Called once a second. */
  tick(machine: Applied & { readonly store: VersionIndex }): void {
    this.#ticks++;
    if (this.#dropping === null && this.#isDropDue(machine.store))
      this.#dropping = this.#drop(machine.store).finally(() => {
        this.#dropping = null;
      });
    this.#maybeSave(machine);
  }

  /** Starts to make the file durable. If a save is in progress, the next tick does that instead. */
  sync(applied: Applied): void {
    this.#wantsSync = true;
    this.#maybeSave(applied);
  }

  /** Waits for the work in progress, and saves the rest. No more entries may be applied. */
  async close(applied: Applied): Promise<void> {
    await this.#dropping;
    await this.#saving;
    this.#wantsSync = true;
    if (this.#isSaveDue(applied)) await this.#save(applied);
  }

  #maybeSave(applied: Applied): void {
    if (this.#failedAtTick !== null && this.#ticks < this.#failedAtTick + RETRY_TICKS) return;
    if (this.#saving !== null || !this.#isSaveDue(applied)) return;
    this.#saving = this.#save(applied).finally(() => {
      this.#saving = null;
    });
  }

  /**
   * Whether entries were applied since the last save, or since the last sync if one is wanted. Entries that made no revision
   * count too. Each save names the last applied entry, and a restart trusts the file only if that entry's term agrees with the
   * log. That entry must therefore stay recent, because the log releases old ones.
   */
  #isSaveDue({ appliedIndex }: Applied): boolean {
    const doneIndex = this.#wantsSync ? this.#syncedIndex : this.#savedIndex;
    return appliedIndex !== doneIndex && this.#runs.count > 0;
  }

  /** Never rejects: the member works without the file. */
  async #save({ appliedIndex, appliedTerm }: Applied): Promise<void> {
    const shouldSync = this.#wantsSync;
    this.#wantsSync = false;
    try {
      await this.#file.save(this.#runs, { appliedIndex, appliedTerm }, shouldSync);
      this.#savedIndex = appliedIndex;
      if (shouldSync) this.#syncedIndex = appliedIndex;
      this.#failedAtTick = null;
    } catch (error) {
      if (this.#failedAtTick === null)
        this.#logger.warn({ reason: String(error) }, "cannot save the record of who changed keys");
      this.#failedAtTick = this.#ticks;
    }
  }

  /** Whether there are many new runs, or the list of names is filling up and a compaction may have made some names unused. */
  #isDropDue({ compactRevision }: VersionIndex): boolean {
    const last = this.#lastDrop;
    if (this.#runs.count >= last.runs + GROWTH_RUNS) return true;
    const mayFreeNames =
      compactRevision > last.compactRevision && this.#ticks >= last.tick + RETRY_TICKS;
    return this.#runs.isShortOfNames && mayFreeNames;
  }

  /** Drops the runs that are no longer needed. `findKept` resolves to null if there is nothing to drop. */
  async #drop(store: VersionIndex): Promise<void> {
    const runs = this.#runs;
    const { compactRevision } = store;
    const { count } = runs;
    const kept = await findKept(store, runs, KEPT_RUNS);
    const remainingRuns = kept === null ? count : kept.old.length + count - kept.recentFrom;
    // The next drop is due once there are `#lastDrop.runs + GROWTH_RUNS` runs. The limit keeps that sum below `RUNS_MAX`, beyond
    // which the number of runs never grows.
    const limit = KEPT_RUNS.recentMax + KEPT_RUNS.oldMax;
    this.#lastDrop = { runs: Math.min(remainingRuns, limit), tick: this.#ticks, compactRevision };
    if (kept === null) return;
    runs.keep(kept);
    this.#file.invalidate();
  }
}
