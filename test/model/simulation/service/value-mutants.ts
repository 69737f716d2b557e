/** Deliberate bugs in the order in which value files and LevelDB become durable. */
import type { Mutant } from "./mutants.ts";

const LOST = { claim: "no crash damages a value file", needs: ["valueFiles"] } as const;

export const VALUE_MUTANTS: Readonly<Record<string, Mutant>> = {
  "value files are not synced before a flush": {
    file: "src/backend/values/writer.ts",
    find: "      await this.#files.sync();\n      await work();",
    replace: "await work();",
    ...LOST,
  },
  "value files are not synced before a batch that fills the memtable": {
    file: "src/backend/values/writer.ts",
    find: " || this.#records.mayFlushAfter(operations)",
    replace: "",
    ...LOST,
  },
  "a value file is dropped before the deletes of its records are flushed": {
    file: "src/backend/values/rewrite.ts",
    find: "if (old.length > 0) await",
    replace: "if (false) await",
    ...LOST,
  },
  "a rewritten value file is not synced": {
    file: "src/backend/values/rewrite.ts",
    find: "await draft?.sync();",
    replace: "",
    ...LOST,
  },
  "a start keeps the records that LevelDB has lost": {
    file: "src/backend/values/recover.ts",
    find: "await file.cut(needed(file));",
    replace: ";",
    ...LOST,
  },
  "the name of a new value file is not synced": {
    file: "src/backend/values/files.ts",
    find: "if (hasNewName) await",
    replace: "if (false) await",
    ...LOST,
  },
};
