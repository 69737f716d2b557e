/**
 * Flushes LevelDB's memtable to a table, so that the store's earlier writes survive a power failure, and checks in the files that
 * the flush has happened. The check is needed because `compactRange`, the call that starts a flush, reports nothing. If LevelDB
 * cannot create the next log file, it leaves the memtable in memory without any later error (see `MakeRoomForWrite` in
 * db/db_impl.cc of LevelDB).
 *
 * The log files here are LevelDB's own numbered `*.log` files, one for each memtable, and not the WAL. When LevelDB has written a
 * memtable to a table, it records a higher log number in its manifest, and then deletes the memtable's log file.
 */
import { open, readdir, rm } from "node:fs/promises";
import { join } from "node:path";

import { type Backoff, backoffMs } from "../../base/backoff.ts";
import { QuorateError } from "../../base/errors.ts";
import { TaskQueue } from "../../base/task-queue.ts";
import { ManifestReader } from "./manifest.ts";

/** After this many attempts the disk counts as failed. */
const ATTEMPTS_MAX = 3;
/** The pauses between two checks for a new log file. */
const POLL_BACKOFF: Backoff = { firstMs: 1, longestMs: 32 };
/** LevelDB deletes files with such a name if they are left behind. */
const TRIAL_FILE = "000000.dbtmp";

/** Asks LevelDB to write its memtable to a table. */
export type FlushAttempt = () => Promise<void>;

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

  async #flush(): Promise<void> {
    // All earlier writes belong to this log file or to an older one.
    const logNumber = await newestLog(this.#directory);
    for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
      await this.#attempt();
      const isRecorded = (await this.#manifest.logNumber()) > logNumber;
      // The old log files must be gone too: the manifest is readable before it is synced, but they are deleted only afterward.
      if (isRecorded && Math.min(...(await logsIn(this.#directory))) > logNumber) return;
    }
    await this.#tryToCreateFile();
    throw new QuorateError(
      "storage",
      `Could not flush the store: LevelDB did not move its newest writes into a table in ${this.#directory}`,
    );
  }

  /** Creates a file to provoke the error that LevelDB does not report, such as a lack of inodes or a read-only file system. */
  async #tryToCreateFile(): Promise<void> {
    const path = join(this.#directory, TRIAL_FILE);
    await (await open(path, "w")).close();
    await rm(path, { force: true });
  }
}

/** Returns the number of the log file that belongs to the current memtable. */
export async function newestLog(directory: string): Promise<number> {
  return Math.max(...(await logsIn(directory)));
}

/**
 * Resolves once LevelDB has replaced the memtable whose log file has this number. `compaction` is the running call of
 * `compactRange` that should replace it. If that call ends first, even with an error, this resolves too.
 */
export async function waitForNextLog(
  directory: string,
  logNumber: number,
  compaction: Promise<void>,
): Promise<void> {
  const ended = Promise.allSettled([compaction]).then(() => true);
  for (let polls = 1; ; polls++) {
    if ((await newestLog(directory).catch(() => logNumber)) > logNumber) return;
    const pauseMs = backoffMs(POLL_BACKOFF, polls);
    const paused = new Promise<boolean>((resolve) => setTimeout(resolve, pauseMs, false));
    if (await Promise.race([ended, paused])) return;
  }
}

/** Returns the numbers of the log files. An open store has at least one. */
async function logsIn(directory: string): Promise<number[]> {
  // A listing can miss both the file that is created and the one that is deleted meanwhile.
  for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
    const logs = (await readdir(directory)).filter((name) => /^\d+\.log$/.test(name));
    if (logs.length > 0) return logs.map((name) => Number.parseInt(name, 10));
  }
  throw new QuorateError(
    "storage",
    `Could not flush the store: its files in ${directory} were deleted`,
  );
}
