/**
 * Keeps LevelDB from merging tables while a snapshot is open that is older than one of their records. Such a merge keeps several
 * records of a key, and a bug in LevelDB 1.20 can later bring back the outdated one (backend-10 in DESIGN.md).
 *
 * A write stays in the memtable, where no merge sees it, until a later write or `compactRange` replaces the memtable. So these
 * calls run one at a time, and each first releases the snapshots that were taken before the previous call ended. Reads never
 * wait.
 */
import { TaskQueue } from "../../base/task-queue.ts";

/** Releases a snapshot, and resolves when that is done. */
export type Release = () => Promise<unknown>;

export class WriteGate {
  readonly #queue = new TaskQueue();
  /** The open snapshots, each with the number of writes that had ended when it was taken. */
  readonly #snapshots = new Map<Release, number>();
  #writes = 0;

  /** The number of writes that have ended. */
  get writes(): number {
    return this.#writes;
  }

  /** Registers a snapshot that was just taken. Call the returned function once it is released. */
  register(release: Release): () => void {
    this.#snapshots.set(release, this.#writes);
    return () => this.#snapshots.delete(release);
  }

  /** Runs a call that may write to the memtable or replace it. */
  async write<T>(call: () => Promise<T>): Promise<T> {
    return await this.#queue.run(async () => {
      const outdated = [...this.#snapshots].filter(([, writes]) => writes < this.#writes);
      await Promise.all(outdated.map(async ([release]) => release()));
      try {
        return await call();
      } finally {
        this.#writes++;
      }
    });
  }
}
