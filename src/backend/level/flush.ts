/**
 * Proves that a flush has happened. LevelDB's `compactRange` reports nothing, and in two cases it leaves the memtable in memory
 * without any later error (see db/db_impl.cc of LevelDB): `MakeRoomForWrite` cannot create the next log file, or
 * `BuildBatchGroup` merges the request into a write that is waiting ahead of it.
 */
import { open, readdir, rm } from "node:fs/promises";
import { join } from "node:path";

import { QuorateError } from "../../base/errors.ts";
import { TaskQueue } from "../values/task-queue.ts";
import { ManifestReader } from "./manifest.ts";

/** After this many attempts the disk counts as failed. */
const ATTEMPTS_MAX = 3;
/** LevelDB deletes files with such a name if they are left behind. */
const TRIAL_FILE = "000000.dbtmp";

/** Asks LevelDB to write its memtable to a table. Resolves to whether another write ran meanwhile. */
export type FlushAttempt = () => Promise<boolean>;

export class Flusher {
  readonly #directory: string;
  readonly #attempt: FlushAttempt;
  readonly #manifest: ManifestReader;
  readonly #queue = new TaskQueue();

  constructor(directory: string, attempt: FlushAttempt) {
    this.#directory = directory;
    this.#attempt = attempt;
    this.#manifest = new ManifestReader(directory);
  }

  /** Resolves once the files show that all earlier writes are in synced tables. Calls that overlap run one after the other. */
  async flush(): Promise<void> {
    await this.#queue.run(async () => this.#flush());
  }

  /** Disturbed attempts do not count. They end anyway: once the memtable is full, LevelDB flushes it or rejects the writes. */
  async #flush(): Promise<void> {
    // Each memtable has a log file, so all earlier writes belong to this one or to an older one.
    const log = Math.max(...(await this.#logs()));
    for (let attempts = 0; attempts < ATTEMPTS_MAX;) {
      const disturbed = await this.#attempt();
      const isRecorded = (await this.#manifest.logNumber()) > log;
      // The manifest can be read before it is synced, but LevelDB deletes a log file only afterwards.
      if (isRecorded && Math.min(...(await this.#logs())) > log) return;
      if (isRecorded || !disturbed) attempts++;
    }
    await this.#tryToCreateFile();
    throw new QuorateError(
      "storage",
      `Could not flush the store: LevelDB did not move its newest writes into a table in ${this.#directory}`,
    );
  }

  /** The numbers of the log files. An open store has at least one. */
  async #logs(): Promise<number[]> {
    // A listing can miss both the file that is created and the one that is deleted meanwhile.
    for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
      const logs = (await readdir(this.#directory)).filter((name) => /^\d+\.log$/.test(name));
      if (logs.length > 0) return logs.map((name) => Number.parseInt(name, 10));
    }
    throw new QuorateError(
      "storage",
      `Could not flush the store: its files in ${this.#directory} were deleted`,
    );
  }

  /** Throws the cause that LevelDB keeps to itself, such as a lack of inodes or a read-only file system. */
  async #tryToCreateFile(): Promise<void> {
    const path = join(this.#directory, TRIAL_FILE);
    await (await open(path, "w")).close();
    await rm(path, { force: true });
  }
}
