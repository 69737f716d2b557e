/**
 * The archiver copies a cluster's log to an archive, from which the cluster can be restored to a point in time. This file runs
 * its other chores. Each runs separately, so that a failure of one does not block the others.
 *
 * - "snapshot" stores a snapshot, which the archive calls a base.
 * - "review" lists the archive to find the periods that can be restored, and notes what has become of other clusters there.
 * - "deletion" removes the files that have become too old. It is due after a review that finds the newest entry restorable.
 * - "tail" records how long the cluster has been idle.
 * - "proof" reads the result of the last test restore, and requests a new snapshot if that restore differed from the cluster.
 * - "presence" checks that the newest snapshot can still be read, and requests a new one if it cannot. It also checks the oldest
 *   snapshots, with which the restorable periods begin.
 *
 * Of the log writer's two indexes, `storedIndex` is the last entry in the archive, and `markedIndex` is the last one whose time
 * (its mark) is there too.
 */
import { basename } from "node:path/posix";
import { type Backoff, backoffMs } from "../../base/backoff.ts";
import type { Logger } from "../../base/ports.ts";
import type { Time } from "../../process/time.ts";
import { type Lineage, REPORTED_MAX, planDismissals } from "../succession.ts";
import { reportLeftBehind, updateNotes } from "../succession-notes.ts";
import type { ArchiveStore } from "./archive-store.ts";
import type { Bases } from "./bases.ts";
import { checkOldestSnapshots } from "./oldest-snapshots.ts";
import type { History } from "./inventory.ts";
import { keptIn } from "./kept.ts";
import { readContents } from "./lineage.ts";
import type { LogWriter } from "./log-writer.ts";
import { findPlace } from "./place.ts";
import type { Span } from "./restorable.ts";
import { type ArchiveState, PROBLEMS, type Work } from "./state.ts";

/** For everything that the archiver retries. */
export const BACKOFF: Backoff = { firstMs: 1_000, longestMs: 30_000 };
export interface UpkeepOptions {
  readonly archive: ArchiveStore;
  readonly bases: Bases;
  readonly state: ArchiveState;
  readonly lineage: Lineage;
  /** The time between two uploads of the log. */
  readonly intervalMs: number;
  readonly time: Time;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/** How often a tail is stored while the cluster is idle, so that recent times can still be restored. */
const TAIL_MS = 20_000;
/** How often the archiver looks for the result of a proof. */
const PROOF_MS = 60_000;
/** The newest snapshot is looked up once in this many upload intervals, which is every minute by default. */
const INTERVALS_PER_LOOKUP = 12;
/**
 * A failed deletion waits this many times as long as other chores before a retry, because it begins by reading a whole snapshot.
 */
const DELETION_BACKOFF_FACTOR = 30;
/** The pause of a chore that runs whenever it is due. */
const NO_PAUSE_MS = 0;
/** For `#reviewAtIndexes`. Every log has reached this index, so adding it makes a review due at once. */
const AT_ONCE = 0;

type Chore = Exclude<Work, "log" | "store" | "time">;

export class Upkeep {
  readonly #options: UpkeepOptions;
  readonly #runningChores = new Map<Chore, Promise<void>>();
  readonly #failuresInARow = new Map<Chore, number>();
  /** A chore does not begin before this time. */
  readonly #notBeforeMs = new Map<Chore, number>();
  /**
   * A review is due once `markedIndex` reaches one of these indexes. Each new snapshot adds the index of its last entry, because
   * a restore to a point in time needs the log and its marks up to there.
   */
  #reviewAtIndexes = new Set<number>([AT_ONCE]);
  #isDeletionDue = false;
  /**
   * Limits deletions to one for each snapshot. A review makes a deletion due, and a deletion that removes files makes a review
   * due. Without this limit, the two would alternate for as long as more files can be deleted, which never ends in a bucket whose
   * retention policy releases them one after another.
   */
  #hasDeletedSinceSnapshot = false;
  /** When a test restore last differed from the cluster; empty if none has. It keeps a difference from being handled twice. */
  #lastDifferedAt = "";
  #writerOfLostLog: LogWriter | null = null;
  /** The result of the last review. */
  #spans: readonly Span[] = [];

  constructor(options: UpkeepOptions) {
    this.#options = options;
  }

  /**
   * Resets the chores when archiving starts or resumes. The archived log has no gap from `firstIndex` on. `history` lists the
   * files that are already stored, and is null if there are none.
   */
  async enter(history: History | null, firstIndex: number): Promise<void> {
    await this.#options.bases.open(history, firstIndex, this.#options.time.now());
    this.#reviewAtIndexes = new Set([AT_ONCE]);
    this.#hasDeletedSinceSnapshot = false;
    this.#notBeforeMs.clear();
  }

  /** Requests a new snapshot. Called when a restore from the existing snapshots cannot reach what is stored from now on. */
  onBreak(reason: string): void {
    this.#options.logger.warn({ reason }, "the archive needs a new snapshot");
    this.#options.bases.requestSnapshot();
  }

  /**
   * Starts the chores that are due; called each second. `isFrozen` says that another cluster is taking over from this one, so
   * that no member can provide a snapshot.
   */
  onTick(writer: LogWriter, isFrozen: boolean): void {
    const { time, bases, intervalMs } = this.#options;
    if (!isFrozen && bases.isDue(writer.storedIndex, time.now()))
      this.#maybeRun("snapshot", NO_PAUSE_MS, () => this.#storeSnapshot(writer));
    if ([...this.#reviewAtIndexes].some((index) => index <= writer.markedIndex))
      this.#maybeRun("review", NO_PAUSE_MS, () => this.#review(writer));
    if (this.#isDeletionDue) this.#maybeRun("deletion", NO_PAUSE_MS, () => this.#delete(writer));
    // If the time of the last entry arrived after that entry was stored, only a tail can record it. Store that tail at once,
    // unless the chore is waiting after a failure.
    if (writer.hasLateMark && !this.#failuresInARow.has("tail")) this.#notBeforeMs.delete("tail");
    this.#maybeRun("tail", TAIL_MS, () => this.#storeTail(writer));
    this.#maybeRun("proof", PROOF_MS, () => this.#readProof(writer.folder));
    this.#maybeRun("presence", INTERVALS_PER_LOOKUP * intervalMs, () =>
      this.#checkPresence(writer),
    );
  }

  /**
   * Whether the store has lost all of the writer's log. A snapshot cannot be restored without any log, and an idle cluster adds
   * none, so the history must begin again.
   */
  hasLostLogOf(writer: LogWriter): boolean {
    return writer === this.#writerOfLostLog;
  }

  /**
   * Notes the dismissals although the folder is in use by another cluster. Otherwise an ID without a time would wait until that
   * cluster is lost, and then dismiss its final state.
   */
  async pinDismissals(clusterId: string): Promise<void> {
    const { archive, lineage, signal } = this.#options;
    if (lineage.dismissed?.some((dismissal) => !dismissal.includes("@")) !== true) return;
    const folder = await readContents(archive, await archive.inventory(signal), clusterId, signal);
    const writer = { own: clusterId, lineage, folder };
    await updateNotes(archive.objects, archive.folder, writer, signal, planDismissals);
  }

  /** Resolves when the chores that are running have ended. */
  async settle(): Promise<void> {
    await Promise.all(this.#runningChores.values());
  }

  /** Starts a chore unless it is running or has to wait. `pauseMs` is the time until it may run again after a success. */
  #maybeRun(chore: Chore, pauseMs: number, work: () => Promise<void>): void {
    const { state, time, logger, signal } = this.#options;
    if (this.#runningChores.has(chore) || time.now() < (this.#notBeforeMs.get(chore) ?? 0)) return;
    const onSuccess = (): void => {
      this.#failuresInARow.delete(chore);
      this.#notBeforeMs.set(chore, time.now() + pauseMs);
      state.onSuccess(chore);
    };
    const onFailure = (thrown: unknown): void => {
      if (signal.aborted) return;
      const failures = (this.#failuresInARow.get(chore) ?? 0) + 1;
      const factor = chore === "deletion" ? DELETION_BACKOFF_FACTOR : 1;
      // Chores skip the first step of `BACKOFF`, so they wait 2 s, 4 s, 8 s, and so on, times the factor.
      const waitMs = backoffMs(BACKOFF, failures + 1) * factor;
      this.#failuresInARow.set(chore, failures);
      this.#notBeforeMs.set(chore, time.now() + waitMs);
      logger.warn(state.onFailure(chore, thrown), PROBLEMS[chore]);
    };
    const ended = work().then(onSuccess, onFailure);
    this.#runningChores.set(
      chore,
      ended.finally(() => this.#runningChores.delete(chore)),
    );
  }

  async #storeSnapshot(writer: LogWriter): Promise<void> {
    const { bases, time, logger } = this.#options;
    logger.info({ index: writer.storedIndex }, "storing a snapshot");
    const index = await bases.make(writer.folder, writer.clusterId, time.now());
    this.#reviewAtIndexes.add(index);
    this.#hasDeletedSinceSnapshot = false;
  }

  /**
   * Finds the restorable periods (spans) and reports them. Makes a deletion due if the last span reaches the end of the stored
   * log.
   */
  async #review({ folder, clusterId, storedIndex, markedIndex }: LogWriter): Promise<void> {
    const { archive, state, lineage, signal } = this.#options;
    // This review covers all that are due. If it fails, it makes another one due.
    for (const index of this.#reviewAtIndexes)
      if (index <= markedIndex) this.#reviewAtIndexes.delete(index);
    try {
      const histories = await archive.inventory(signal);
      const id = clusterId.toString(16);
      const contents = await readContents(archive, histories, id, signal);
      const spans = contents.lineage;
      const writer = { own: basename(folder), lineage, folder: contents };
      const succession = await updateNotes(archive.objects, archive.folder, writer, signal);
      state.leftBehind = reportLeftBehind(succession, writer.own, lineage);
      state.kept = keptIn(succession, writer.own).slice(-REPORTED_MAX);
      const lastSpan = spans.at(-1);
      // The span must belong to the log that is being written, and its stretch must include the newest entry.
      const reachesLogEnd =
        lastSpan?.history.folder === folder && lastSpan.stretch.last >= storedIndex;
      state.onSpans(spans, reachesLogEnd ? "current" : "ended");
      this.#spans = spans;
      this.#isDeletionDue = reachesLogEnd && !this.#hasDeletedSinceSnapshot;
    } catch (thrown) {
      this.#reviewAtIndexes.add(AT_ONCE);
      throw thrown;
    }
  }

  async #delete({ clusterId }: LogWriter): Promise<void> {
    const { bases, logger } = this.#options;
    const deleted = await bases.clean(clusterId.toString(16));
    this.#isDeletionDue = false;
    this.#hasDeletedSinceSnapshot = true;
    if (deleted === 0) return;
    logger.info({ objects: deleted }, "deleted what is older than the window");
    this.#reviewAtIndexes.add(AT_ONCE);
  }

  async #storeTail(writer: LogWriter): Promise<void> {
    const { state } = this.#options;
    const mark = await writer.storeTail();
    if (mark === null) return;
    state.onStored(mark.index, mark);
    // Review again, because this tail may have the first timestamp after a snapshot, which makes the snapshot restorable.
    if (!state.isRestorable) this.#reviewAtIndexes.add(AT_ONCE);
  }

  async #checkPresence(writer: LogWriter): Promise<void> {
    const { archive, bases, signal } = this.#options;
    const loss = await bases.findLoss();
    if (loss !== null) {
      const { history } = await findPlace(archive, writer.clusterId, signal);
      if (history === null || history.segments.length === 0) this.#writerOfLostLog = writer;
      this.#reviewAtIndexes.add(AT_ONCE);
      this.onBreak(loss);
    }
    const { isAnyMissing, coldError } = await checkOldestSnapshots(archive, this.#spans, signal);
    if (isAnyMissing) this.#reviewAtIndexes.add(AT_ONCE);
    // A new snapshot cannot replace an old one, so this is a problem until the file is brought back or deleted.
    if (coldError !== null) throw coldError;
  }

  /** Reads the result of the last test restore. If it differed from the cluster, requests a snapshot, unless one is newer. */
  async #readProof(folder: string): Promise<void> {
    const { archive, bases, state, signal, logger } = this.#options;
    const proof = await archive.lastProof(folder, signal);
    state.onProof(proof);
    const differedAt = proof?.["differedAt"];
    if (typeof differedAt !== "string" || differedAt === this.#lastDifferedAt) return;
    this.#lastDifferedAt = differedAt;
    if (bases.requestSnapshotIfOlder(Date.parse(differedAt)))
      logger.error({ differedAt }, "a restore of the archive differed from the cluster");
  }
}
