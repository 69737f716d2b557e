/** Deliberate bugs in the shipped sources that the sweep must find. */
import type { SourceChange } from "../../model/simulation/machines/program.ts";

export interface Mutant extends SourceChange {
  /** Where to search, to keep the check short: a phase, and a pattern for the names of its cases. */
  readonly phase: string;
  readonly cases: RegExp;
  /** How a case fails. */
  readonly failure: RegExp;
}

export const MUTANTS: Readonly<Record<string, Mutant>> = {
  "unproven-flush": {
    file: "src/backend/level/flush.ts",
    find: "await this.#attempt();",
    replace: "await this.#attempt(); return;",
    phase: "log-release",
    cases: /:create:.*:1:EMFILE$/,
    failure: /the store ends at entry \d+, but the log starts at/,
  },
  "store-created-again": {
    file: "src/backend/level.ts",
    find: "{ ...OPTIONS, cacheSize, createIfMissing }",
    replace: "OPTIONS",
    phase: "restart",
    cases: /:access:.*:EIO$/,
    failure: /Corruption: |the store ends at entry 0/,
  },
  "unsynced-store": {
    file: "src/backend/batch-writer.ts",
    find: "await this.#backend.flush();",
    replace: "",
    phase: "join",
    cases: /:rename:.*STORE.new:1:cut$/,
    failure: /the store ends at entry 0/,
  },
  "unsynced-path": {
    file: "node/replica/storage/data-dir.ts",
    find: "syncPathNow(path);",
    replace: ";",
    phase: "first-start",
    cases: /:sync:\.:1:EIO\+$/,
    failure: /keys differ from what was acknowledged/,
  },
  "renamed-file-removed": {
    file: "node/replica/storage/log-device.ts",
    find: '"storage", `reuse log file',
    replace: '"resourceExhausted", `reuse log file',
    phase: "log-release",
    cases: /:sync:.*wal:1:ENOSPC$/,
    failure: /broken invariant/,
  },
  "unsynced-values": {
    file: "src/backend/values/writer.ts",
    find: "      await this.#files.sync();\n      await work();",
    replace: "await work();",
    phase: "shutdown",
    cases: /:sync:.*:cut$/,
    failure: /missing from the value files|\.values is damaged/,
  },
  "unsynced-log": {
    file: "node/replica/storage/log-device.ts",
    find: "O_RDWR | O_DSYNC",
    replace: "O_RDWR",
    phase: "restart",
    cases: /:write:.*:cut$/,
    failure: /keys differ from what was acknowledged/,
  },
  "unsynced-rename": {
    // The placeholder is created after the last rename, and syncs the same directory. So its sync has to go too.
    file: "src/process/sync-directory.ts",
    find: "fsyncSync(directory);",
    replace:
      'if (!/adoptDraftNow|writePlaceholder/.test(new Error().stack ?? "")) fsyncSync(directory);',
    phase: "first-start",
    cases: /:write:.*:cut$/,
    failure: /(?:whose data directory|IDENTITY) is missing/,
  },
};
