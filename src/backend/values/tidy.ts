/**
 * Decides which value files are rewritten to free the space of dead (deleted) records. A file's live records are then copied to a
 * new file, which replaces it (`rewrite.ts`). Records are ordered by revision, and each value file holds one range of them.
 *
 * The work is done in rounds, each of which takes steps until nothing is due. A routine round is the periodic one. A thorough
 * round is part of a defragmentation, and also rewrites files with few dead records. A round also takes the steps of the
 * `Conversion`, so that two rewrites never overlap.
 *
 * The active file is the one to which new records are appended. A file is sealed when it is finished and its index is written at
 * its end. It is faulty if a part of it was unreadable or damaged.
 */
import { isReadError } from "../level/errors.ts";
import type { Conversion } from "../migrations/conversion.ts";
import type { ValueFile } from "./file.ts";
import { countDead, ensureSealed, rangeOf, rewrite, type StoreParts } from "./rewrite.ts";

/**
 * A file is rewritten if more than this share of it is dead. At one half, a rewrite copies at most a byte for each byte it frees.
 */
const DEAD_SHARE = { routine: 1 / 2, thorough: 1 / 32 } as const;
/** A file whose live records fill at most this share of a full file joins the rewrite of its neighbor. */
const SMALL_SHARE = 1 / 4;
/** An unreadable file is left alone for this many rounds, since a disk can take seconds to give up on a sector. */
const SKIPPED_ROUNDS = 60;

export type Effort = keyof typeof DEAD_SHARE;

interface Step {
  /** The file that the step replaces; null if it converts records of LevelDB. */
  readonly file: ValueFile | null;
  readonly work: () => Promise<void>;
}

export class Tidier {
  readonly #parts: StoreParts;
  readonly #conversion: Conversion;
  /** Counts the rounds. It serves only as the clock for `#skippedUntil`. */
  #rounds = 0;
  /** The round in which each unreadable file is tried again. */
  readonly #skippedUntil = new WeakMap<ValueFile, number>();
  /**
   * The files that existed when a thorough round began. Later files get only the routine effort. Otherwise, steady deletes of old
   * revisions could keep the round from ever ending.
   */
  #thoroughFiles = new WeakSet<ValueFile>();

  constructor(parts: StoreParts, conversion: Conversion) {
    this.#parts = parts;
    this.#conversion = conversion;
  }

  /** Works until nothing is due. `pause` is awaited before each step. Calls must not overlap. */
  async run(effort: Effort, pause: () => Promise<void>): Promise<void> {
    const { files } = this.#parts;
    const isThorough = effort === "thorough";
    // A thorough round advances the count so far that it also tries the files that were skipped as unreadable.
    this.#rounds += isThorough ? SKIPPED_ROUNDS : 1;
    this.#thoroughFiles = new WeakSet(isThorough ? files.all : []);
    await files.deleteReplaced();
    await this.#conversion.updateSeparatedFile();
    // After a start, the dead records of each file must be counted again. A routine round counts only one file.
    const uncounted = files.all.filter((file) => !file.areDeadBytesCounted);
    for (const file of isThorough ? uncounted : uncounted.slice(0, 1)) {
      await countDead(this.#parts, file);
    }
    const readErrors: unknown[] = [];
    while (this.#nextStep() !== null) {
      await pause();
      // The step is chosen again, because the conversion may have been paused meanwhile.
      const step = this.#nextStep();
      if (step !== null) await this.#runStep(step, readErrors);
    }
    // The file with the latest delete was spared in this round (see `#isDue`). The next round spares it only after a new delete.
    files.fileOfLastDelete = null;
    await this.#conversion.updateSeparatedFile();
    if (readErrors.length > 0) throw readErrors[0];
  }

  /**
   * Runs a step. A read error concerns only one file, so it is collected in `readErrors`. Any other error, such as a full disk,
   * would fail the next step too, and is thrown.
   */
  async #runStep({ file, work }: Step, readErrors: unknown[]): Promise<void> {
    const filesWithoutFault = this.#parts.files.all.filter(({ isFaulty }) => !isFaulty);
    try {
      await work();
    } catch (error) {
      if (file === null || !isReadError(error)) throw error;
      // A failed read marks its value file as faulty. If that fault is new, the loop in `run` tries again at once, because the
      // next attempt reads less: a faulty file is not joined with its neighbors, and its reads no longer span the dead records
      // between live ones (`view.ts`). That attempt succeeds if the bad sector has only dead records. If it fails too, there is
      // no new fault, and the file is skipped for a while.
      const hasNewFault = filesWithoutFault.some(({ isFaulty }) => isFaulty);
      if (hasNewFault) return;
      this.#skippedUntil.set(file, this.#rounds + SKIPPED_ROUNDS);
      readErrors.push(error);
    }
  }

  /** Returns the step that is due next, or null if there is none. Freeing space comes before the conversion. */
  #nextStep(): Step | null {
    const file = this.#parts.files.all.find(
      (each) => (this.#skippedUntil.get(each) ?? 0) <= this.#rounds && this.#isDue(each),
    );
    if (file !== undefined) return { file, work: async () => this.#reclaim(file) };
    const conversion = this.#conversion;
    return conversion.isDue ? { file: null, work: async () => conversion.step() } : null;
  }

  /** Whether the file should be rewritten now. */
  #isDue(file: ValueFile): boolean {
    if (file.isFaulty) return true;
    const { active, fileBytes, fileOfLastDelete } = this.#parts.files;
    const effort = this.#thoroughFiles.has(file) ? "thorough" : "routine";
    const isRoutine = effort === "routine";
    // The file with the latest delete is left alone. A compaction of old revisions may still be working through it, and may soon
    // leave nothing to copy.
    if (isRoutine && file === fileOfLastDelete) return false;
    // The active file may still be short. It is rewritten only if that frees enough bytes.
    if (isRoutine && file === active && file.deadBytes < fileBytes * SMALL_SHARE) return false;
    // A file that was left unsealed has no index on disk. It is rewritten, because each start has to read all of it.
    if (file !== active && !file.isSealed) return true;
    // `index.bytes` is not the size of the index, but that of the records which it lists, both live and dead.
    return file.deadBytes > file.index.bytes * DEAD_SHARE[effort];
  }

  /** Rewrites a file together with neighbors that are due or small, as many as fit into one file of `fileBytes`. */
  async #reclaim(file: ValueFile): Promise<void> {
    await ensureSealed(this.#parts, file);
    const { all, active, fileBytes } = this.#parts.files;
    const group = [file];
    let room = fileBytes - file.liveBytes;
    // Returns whether `other` joins the group, and if so, subtracts its live records from `room`.
    const reserveRoom = (other: ValueFile | undefined): other is ValueFile => {
      // Files are not joined until the conversion is complete, because any number of whole records may lie between two files.
      if (!this.#conversion.isComplete) return false;
      if (other === undefined || other === active || other.liveBytes > room) return false;
      if (file.isFaulty || other.isFaulty) return false;
      if (other.liveBytes > fileBytes * SMALL_SHARE && !this.#isDue(other)) return false;
      room -= other.liveBytes;
      return true;
    };
    const at = all.indexOf(file);
    for (let other = at - 1; reserveRoom(all[other]); other--)
      group.unshift(all[other] as ValueFile);
    for (let other = at + 1; reserveRoom(all[other]); other++) group.push(all[other] as ValueFile);
    await rewrite(this.#parts, rangeOf(group), group);
  }
}
