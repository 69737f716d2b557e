/**
 * A log entry that the state machine needs several iterations of the event loop to apply, because it changes many keys or needs
 * records from the disk. A record holds the value and the lease of one version of a key.
 *
 * The entry's work is a generator with two phases. First it reads: it yields the versions whose records it needs, and continues
 * with those records. An empty list is only a pause. Then it makes its changes, and yields undefined to pause between them.
 */
import type { Store } from "../mvcc/store.ts";
import type { Version } from "../mvcc/version.ts";
import type { LogEntry } from "./ports.ts";
import type { Reply } from "./reply.ts";
import type { Work } from "./txn.ts";

const NO_RECORDS: readonly Uint8Array[] = [];

export class RunningEntry {
  readonly entry: LogEntry;
  readonly #work: Work<Reply>;
  readonly #store: Store;
  /**
   * The versions whose records the next step needs. They need no protection from compaction: each stays the newest version of its
   * key until this entry continues, and a compaction never removes the newest version.
   */
  #neededVersions: readonly Version[] | undefined;
  #loadedRecords: readonly Uint8Array[] | undefined;

  constructor(entry: LogEntry, work: Work<Reply>, store: Store) {
    this.entry = entry;
    this.#work = work;
    this.#store = store;
  }

  /** Whether the next step needs records from the disk. If so, the entry has not changed anything yet. */
  get needsRecords(): boolean {
    return this.#neededVersions !== undefined;
  }

  /** Reads the records that the next step needs, so that `step` does not block. */
  async load(): Promise<void> {
    this.#loadedRecords = await this.#store.records(this.#neededVersions ?? []);
  }

  /** Runs the next step, and returns the reply, or null if work remains. Blocks to read records that `load` has not loaded. */
  step(): Reply | null {
    const records =
      this.#loadedRecords ??
      this.#neededVersions?.map((version) => this.#store.recordSync(version));
    this.#loadedRecords = undefined;
    const step = this.#work.next(records ?? NO_RECORDS);
    if (step.done === true) return step.value;
    this.#neededVersions = step.value;
    return null;
  }
}
