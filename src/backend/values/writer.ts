/**
 * Writes the store's batches. A large record goes to a value file, and LevelDB gets a short summary in its place. The order of
 * writes and syncs ensures that no crash leaves a summary without its record (backend-8 in DESIGN.md).
 *
 * A large record can also be "whole", which means that LevelDB holds all of it. `migrations/conversion.ts` later moves whole
 * records to value files.
 */
import { QuorateError } from "../../base/errors.ts";
import { TaskQueue } from "../../base/task-queue.ts";
import type { Batch, BackendRow, Records } from "../backend.ts";
import { type Position, positionOf } from "./file-index.ts";
import type { ValueFiles } from "./files.ts";
import { isLarge, isPutKey, summarize } from "./summary.ts";

export class ValueWriter {
  /** How many large records were written whole to LevelDB since the store was opened. */
  wholeRecords = 0;
  readonly #files: ValueFiles;
  readonly #records: Records;
  readonly #queue = new TaskQueue();
  /** The number of calls of `flushing` in progress. */
  #flushesInProgress = 0;
  /**
   * The error of a failed batch, after which LevelDB takes no other. It is kept for the next commit to report, because the failed
   * batch may have been a conversion, whose errors are not fatal.
   */
  #failure: QuorateError | null = null;

  constructor(files: ValueFiles, records: Records) {
    this.#files = files;
    this.#records = records;
  }

  async commit(operations: Batch): Promise<void> {
    await this.#queue.run(async () => {
      const wholeBefore = this.wholeRecords;
      const large: BackendRow[] = [];
      const stored = this.#summarizeLarge(operations, large);
      if (large.length > 0) await this.#files.append(large);
      // Value files must not overlap in their revisions. Suppose that the active file, to which new records go, ends at revision
      // 10, and that revision 11 has stayed whole. A conversion will put 11 into a new file, so 12 must not go to the active one.
      if (this.wholeRecords > wholeBefore) await this.#files.sealActive();
      await this.#write(stored);
      // Tell the value files, if there are any, which of their records are now dead space.
      if (this.#files.all.length === 0) return;
      for (const operation of operations) {
        if (operation.type === "del" && isPutKey(operation.key))
          this.#files.onDeleted(operation.key);
      }
    });
  }

  /** Runs `task` between two commits. */
  async betweenCommits<T>(task: () => T | Promise<T>): Promise<T> {
    return await this.#queue.run(task);
  }

  /** Replaces whole records with their summaries, unless they were deleted meanwhile. */
  async convert(rows: readonly BackendRow[]): Promise<void> {
    await this.#queue.run(async () => {
      const found = await this.#records.getMany(rows.map(([key]) => key));
      const remainingRows = rows.filter((_, at) => found[at] !== undefined);
      await this.#write(remainingRows.map(([key, value]) => ({ type: "put", key, value })));
    });
  }

  /**
   * Runs `work`, which makes LevelDB's batches durable, such as a flush or a compaction of LevelDB. No summary may become durable
   * before its record, so the value files are synced first, and again before each batch that is written while `work` runs.
   */
  async flushing(work: () => Promise<void>): Promise<void> {
    this.#files.isDraft = false;
    this.#flushesInProgress++;
    try {
      await this.#files.sync();
      await work();
    } finally {
      this.#flushesInProgress--;
    }
  }

  /**
   * Returns the operations for LevelDB, with summaries in place of the records that go to a value file. Appends those records to
   * `large`, and counts the large records that stay whole.
   */
  #summarizeLarge(operations: Batch, large: BackendRow[]): Batch {
    let { last } = this.#files;
    return operations.map((operation) => {
      if (operation.type !== "put" || !isLarge(operation.key, operation.value)) return operation;
      const { key, value } = operation;
      const position = positionOf(key);
      // The value files take revisions only in ascending order, so a record that is out of order stays whole.
      if (!isAfter(position, last)) {
        this.wholeRecords++;
        return operation;
      }
      last = position;
      large.push([key, value]);
      return { type: "put", key, value: summarize(key, value) };
    });
  }

  async #write(operations: Batch): Promise<void> {
    if (this.#failure !== null) throw this.#failure;
    // If LevelDB may make this batch durable soon, the records that its summaries refer to must be durable first.
    const mayBeFlushed = this.#flushesInProgress > 0 || this.#records.mayFlushAfter(operations);
    if (mayBeFlushed && !this.#files.isDraft) await this.#files.sync();
    try {
      await this.#records.commit(operations);
    } catch (error) {
      throw (this.#failure = QuorateError.from(error));
    }
  }
}

function isAfter({ main, sub }: Position, last: Position | null): boolean {
  if (last === null) return true;
  return main === last.main ? sub > last.sub : main > last.main;
}
