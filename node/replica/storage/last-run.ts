/**
 * Detects that the previous process ended without a shutdown. If a damaged block breaks one of LevelDB's assertions, LevelDB
 * aborts the whole process without throwing an error, and each start would fail at the same block. If damage may have ended the
 * previous process, the next start therefore verifies the checksums of all store files before LevelDB opens them.
 *
 * Each process keeps a record in the file LIFE in the data directory. The next process finds one of these:
 *
 * - No file: there was no previous process, or it was shut down properly.
 * - "opening N" or "serving N": the process ended without a shutdown, while or after it opened the store. N is the number of
 *   short runs in a row, counting that one, or 0 if that run was not short.
 * - "behind": the process was shut down properly, but had not yet applied again the entries that an earlier crash may have lost.
 */
import type { Logger } from "../../../src/base/ports.ts";
import { verifyFiles } from "../../../src/backend/level/verify.ts";
import type { DataDir } from "./data-dir.ts";

/** A run is short if it ends without a shutdown within this time. A process that ran longer did not fail because of its start. */
const STABLE_MS = 300_000;
/** The checksums are verified after this many short runs in a row. A single one is likely a kill or a power cut. */
const SHORT_RUNS_TO_VERIFY = 2;
const BEHIND = "behind";

interface PreviousRun {
  /** Whether the process ended while it was opening the store. */
  readonly endedWhileOpening: boolean;
  /** How many short runs there were in a row, including the last one. */
  readonly shortRuns: number;
}

export class LastRun {
  /** Whether the previous process was shut down properly. Also true if there was no previous process. */
  readonly wasShutDown: boolean;
  readonly #dataDir: DataDir;
  readonly #previous: PreviousRun;
  #mayBeBehind: boolean;
  #timer: NodeJS.Timeout | null = null;

  /** Records that this process has started. */
  constructor(dataDir: DataDir) {
    this.#dataDir = dataDir;
    const text = dataDir.readLastRun();
    this.wasShutDown = text === null || text.trim() === BEHIND;
    this.#mayBeBehind = text !== null;
    this.#previous = parse(text);
    this.#record("opening", this.#previous.shortRuns + 1);
  }

  /** Whether the store may lack entries that an earlier process had applied. A crash can lose them; a shutdown flushes them. */
  get mayBeBehind(): boolean {
    return this.#mayBeBehind;
  }

  /** Called once the member has applied everything that an earlier process may have applied. */
  onCaughtUp(): void {
    this.#mayBeBehind = false;
  }

  /** Verifies all store files if damage may have ended the previous process. Throws "corruption", naming the file. */
  async checkStore(directory: string, logger: Logger): Promise<void> {
    const { endedWhileOpening, shortRuns } = this.#previous;
    if (!endedWhileOpening && shortRuns < SHORT_RUNS_TO_VERIFY) return;
    logger.warn(
      { shortRuns },
      "previous run ended without shutdown: verifying all store checksums",
    );
    let bytes = 0;
    for await (const part of verifyFiles(directory, null)) bytes += part;
    logger.info({ bytes }, "all store files are intact");
  }

  /**
   * Records that the store has opened. After `STABLE_MS`, this run is no longer short, so the number of short runs is reset to 0.
   */
  onStoreOpen(): void {
    this.#record("serving", this.#previous.shortRuns + 1);
    this.#timer = setTimeout(() => void this.#dataDir.updateLastRun("serving 0"), STABLE_MS);
    this.#timer.unref();
  }

  /** Records that this process is being shut down properly. */
  onShutdown(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#dataDir.writeLastRun(this.#mayBeBehind ? BEHIND : null);
  }

  #record(phase: "opening" | "serving", shortRuns: number): void {
    this.#dataDir.writeLastRun(`${phase} ${shortRuns}`);
  }
}

/** Parses the record of the previous run. An unreadable record counts as none, since a power cut may have damaged it. */
function parse(text: string | null): PreviousRun {
  const match = /^(opening|serving) (\d{1,6})\n?$/.exec(text ?? "");
  if (match === null) return { endedWhileOpening: false, shortRuns: 0 };
  return { endedWhileOpening: match[1] === "opening", shortRuns: Number(match[2]) };
}
