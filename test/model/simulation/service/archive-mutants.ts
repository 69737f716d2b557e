/** Deliberate bugs in the archive and in the times of the log. */
import type { Mutant } from "./mutants.ts";

const WINDOW = "src/backup/archiver/window.ts";
const TIME_KEEPER = "node/replica/upkeep/time-keeper.ts";
const HAS_ITS_TIME = "a restore has the state of its time";

export const ARCHIVE_MUTANTS: Readonly<Record<string, Mutant>> = {
  "an archiver deletes by its own clock": {
    file: WINDOW,
    find: "Math.min(nowMs, last.span.toMs) - windowMs",
    replace: "nowMs - windowMs",
    also: [
      { file: WINDOW, find: "last.base.modifiedMs - windowMs", replace: "nowMs - windowMs" },
      {
        file: WINDOW,
        find: ".slice(0, -Math.max(1, Math.floor(windowMs / everyMs)))",
        replace: "",
      },
    ],
    claim: "a time in the window stays restorable",
    needs: ["archive"],
  },
  "the archive of a frozen cluster goes on": {
    file: "src/backup/archiver/member-watch.ts",
    find: "const isFrozen = reportsFreeze(errors);",
    replace: "const isFrozen = false;",
    also: [
      {
        file: "node/server/restore/log-source.ts",
        find: "if (isAfterFreeze && !this.#log.isWrittenLater)",
        replace: "if (false)",
      },
    ],
    claim: HAS_ITS_TIME,
    needs: ["archive", "standby"],
  },
  "an archiver believes a member's clock that has jumped": {
    file: "src/backup/archiver/clocks.ts",
    find: "return [this.#own, this.#store].some((clock) => clock.agrees(unixMs, sinceMs, nowMs));",
    replace: "return true;",
    also: [
      {
        file: "src/backup/archiver/timeline.ts",
        find: "const isBehind = unixMs < (this.#last?.unixMs ?? 0) - BACK_MS_MAX;",
        replace: "const isBehind = false;",
      },
      { file: TIME_KEEPER, find: "Math.abs(unixMs - since.unixMs)", replace: "0" },
    ],
    claim: HAS_ITS_TIME,
    needs: ["archive", "jumpingClocks"],
  },
  "a member that lags gives old entries the present time": {
    file: TIME_KEEPER,
    find: "const asked = this.#now();",
    replace: "const asked = this.#now(); this.#confirmed = asked; return this.#note();",
    claim: HAS_ITS_TIME,
    needs: ["archive"],
  },
};
