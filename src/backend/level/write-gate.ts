/**
 * Works around a bug in LevelDB 1.20 that can bring back an outdated record (backend-10 in DESIGN.md). The bug needs a merge of
 * tables that keeps several records of one key. A merge does that only while a LevelDB snapshot (a read view) is open that
 * is older than one of them. So each snapshot must be released before a newer record reaches a table.
 *
 * A write stays in the memtable, where no merge sees it, until a later write or `compactRange` replaces the memtable. The gate
 * runs these calls one at a time, and lets a snapshot outlive only one of them:
 *
 * 1. A snapshot is taken.
 * 2. A write ends. Its records are newer than the snapshot, but are only in the memtable, so the snapshot stays open.
 * 3. The next call may move those records to a table, so it first releases the snapshot.
 *
 * Reads never wait.
 */
import { TaskQueue } from "../../base/task-queue.ts";

/** Releases a snapshot, and resolves when that is done. */
export type Release = () => Promise<unknown>;

export class WriteGate {
  readonly #queue = new TaskQueue();
  /** The open snapshots, each with the number of writes that had ended when it was taken. */
  readonly #snapshots = new Map<Release, number>();
  #endedWrites = 0;

  /** The number of writes that have ended. */
  get writes(): number {
    return this.#endedWrites;
  }

  /** Registers a snapshot that was just taken. Call the returned function once it is released. */
  register(release: Release): () => void {
    this.#snapshots.set(release, this.#endedWrites);
    return () => this.#snapshots.delete(release);
  }

  /** Runs a call that may write to the memtable or replace it. */
  async write<T>(call: () => Promise<T>): Promise<T> {
    return await this.#queue.run(async () => {
      const toRelease = [...this.#snapshots].filter(
        ([, writesWhenTaken]) => writesWhenTaken < this.#endedWrites,
      );
      await Promise.all(toRelease.map(async ([release]) => release()));
      try {
        return await call();
      } finally {
        this.#endedWrites++;
      }
    });
  }
}
