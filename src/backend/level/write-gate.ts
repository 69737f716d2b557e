/**
 * Keeps LevelDB's merges from seeing a snapshot that is older than one of their records (backend-10 in DESIGN.md).
 *
 * A write stays in the memtable until a later write, or `compactRange`, replaces the memtable. So these calls run one at a time,
 * and each first releases the snapshots that were taken before the previous call ended. Reads never wait.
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
