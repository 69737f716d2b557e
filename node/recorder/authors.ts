/**
 * Remembers who wrote each revision, so that users can see who changed a key. The member notes the author when it applies an
 * entry, and saves the authors to a file once a second in the background. They are not replicated, so a member has no authors for
 * revisions that it got in a snapshot.
 *
 * Authors are kept as spans, together with a bounded list of their names. From time to time, the member prunes the spans: it
 * drops those of which the store has no version left, and the names that only those spans used.
 *
 * After a crash, the member applies again the entries that its store had not made durable, and so notes their authors again. The
 * authors of all earlier revisions can come only from the file, which is therefore synced whenever the store is flushed. A crash
 * may still lose the last authors: nothing waits for that sync, and under heavy load LevelDB also writes tables by itself.
 */
import type { ChangeAuthor } from "../../src/api/gen/history.ts";
import type { Logger } from "../../src/base/ports.ts";
import {
  type Applied,
  AuthorFile,
  type AuthorFileOptions,
  type ConfirmingLog,
} from "./author-file.ts";
import { AuthorSpans } from "./author-spans.ts";
import { findKept, type KeptLimits, type VersionIndex } from "../replica/storage/kept-stretches.ts";

/**
 * How many spans pruning keeps: at least the newest one, up to 512 Ki recent spans (since the last compaction), and up to 512 Ki
 * old spans (earlier ones of which the store still has a version). With `GROWTH_SPANS` more, the next pruning begins at 1,280 Ki
 * spans at most. `AuthorSpans` holds 1,536 Ki (`SPANS_MAX`), which leaves room for the writes that arrive while it is under way.
 */
const KEPT_SPANS: KeptLimits = { recentMin: 1, recentMax: 512 * 1024, oldMax: 512 * 1024 };
/** Pruning is due after this many new spans. It is rare because it walks the whole key index. */
const GROWTH_SPANS = 256 * 1024;
/** The pause in seconds before a failed save is retried, and before the spans are pruned again only to make room for names. */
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
  #spans: AuthorSpans;
  /** The applied log index as of the last save, and as of the last save that was also synced. */
  #savedIndex = 0;
  #syncedIndex = 0;
  #wantsSync = false;
  #saving: Promise<void> | null = null;
  /** When the last save failed, as a value of `#ticks`. Null while saving works. */
  #failedAtTick: number | null = null;
  /** The calls of `tick` so far, which serve as a clock in seconds. */
  #ticks = 0;
  #pruning: Promise<void> | null = null;
  /** How many spans the last pruning left, when it ended, and the store's compact revision when it began. */
  #lastPruning = { spans: 0, tick: 0, compactRevision: 0 };

  /** Loads the file. If it is missing, damaged, or unreadable, the member only loses authors. */
  static async open(options: AuthorsOptions): Promise<Authors> {
    const { path, log, revision, logger } = options;
    const file = new AuthorFile(options);
    const { spans, isWhole } = await file.load(log, revision);
    if (!isWhole)
      logger.warn(
        { path, knownUpToRevision: spans.end },
        "ignored a part of the record of who changed keys, because it is unreadable or does not match the log",
      );
    return new Authors(file, spans, logger);
  }

  private constructor(file: AuthorFile, spans: AuthorSpans, logger: Logger) {
    this.#file = file;
    this.#spans = spans;
    this.#logger = logger;
  }

  /** Returns the author of the revision, or null if the author is unknown. */
  find(revision: number): ChangeAuthor | null {
    return this.#spans.find(revision);
  }

  /** Called for each revision that is applied. `author` is null if it is unknown. */
  note(revision: number, author: ChangeAuthor | null): void {
    if (revision <= this.#spans.end) {
      // The spans have this revision or a later one already. So they describe another history, and are discarded.
      this.#spans = new AuthorSpans();
      this.#file.invalidate();
    }
    if (author !== null) this.#spans.add(revision, author);
  }

  /** Called once a second. */
  tick(machine: Applied & { readonly store: VersionIndex }): void {
    this.#ticks++;
    if (this.#pruning === null && this.#isPruningDue(machine.store))
      this.#pruning = this.#prune(machine.store).finally(() => {
        this.#pruning = null;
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
    await this.#pruning;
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
    return appliedIndex !== doneIndex && this.#spans.count > 0;
  }

  /** Never rejects: the member works without the file. */
  async #save({ appliedIndex, appliedTerm }: Applied): Promise<void> {
    const shouldSync = this.#wantsSync;
    this.#wantsSync = false;
    try {
      await this.#file.save(this.#spans, { appliedIndex, appliedTerm }, shouldSync);
      this.#savedIndex = appliedIndex;
      if (shouldSync) this.#syncedIndex = appliedIndex;
      this.#failedAtTick = null;
    } catch (error) {
      if (this.#failedAtTick === null)
        this.#logger.warn({ reason: String(error) }, "cannot save the record of who changed keys");
      this.#failedAtTick = this.#ticks;
    }
  }

  /** Whether there are many new spans, or the list of names is filling up and a compaction may have made some names unused. */
  #isPruningDue({ compactRevision }: VersionIndex): boolean {
    const last = this.#lastPruning;
    if (this.#spans.count >= last.spans + GROWTH_SPANS) return true;
    const mayFreeNames =
      compactRevision > last.compactRevision && this.#ticks >= last.tick + RETRY_TICKS;
    return this.#spans.isShortOfNames && mayFreeNames;
  }

  /** Drops the spans that are no longer needed, and makes the next save rewrite the file. */
  async #prune(store: VersionIndex): Promise<void> {
    const spans = this.#spans;
    const { compactRevision } = store;
    const { count } = spans;
    // Null if no span is to be dropped. Otherwise, the spans at the positions `old` stay, and so do all from `recentFrom` on.
    const kept = await findKept(store, spans, KEPT_SPANS);
    const remainingSpans = kept === null ? count : kept.old.length + count - kept.recentFrom;
    // The next pruning is due at `#lastPruning.spans + GROWTH_SPANS` spans. If that sum were above `SPANS_MAX`, it would never be
    // reached, so the number is capped.
    const keptSpansMax = KEPT_SPANS.recentMax + KEPT_SPANS.oldMax;
    this.#lastPruning = {
      spans: Math.min(remainingSpans, keptSpansMax),
      tick: this.#ticks,
      compactRevision,
    };
    if (kept === null) return;
    spans.keep(kept);
    this.#file.invalidate();
  }
}
