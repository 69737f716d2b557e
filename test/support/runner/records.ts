/** The files that the runner keeps between runs: how long each job takes, and what has passed in the last run of a command. */
import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { ROOT } from "../scan.ts";

const DURATIONS = new URL("durations.tsv", import.meta.url);
/** The order of shorter jobs does not matter, so they are not recorded. */
export const SHORT_SECONDS = 20;

function linesOf(file: string | URL): string[] {
  return readFileSync(file, "utf8")
    .split(/\r?\n/)
    .filter((line) => line !== "");
}

/** Seconds by the name of the job. They decide when a job starts, and never whether a commit runs it. */
export function readDurations(): Map<string, number> {
  const rows = linesOf(DURATIONS).map((line) => line.split("\t"));
  return new Map(rows.map(([name = "", seconds]) => [name, Number(seconds)]));
}

export function writeDurations(durations: ReadonlyMap<string, number>): void {
  const rows = [...durations].filter(([, seconds]) => seconds > SHORT_SECONDS);
  const lines = rows.map((row) => `${row.join("\t")}\n`);
  writeFileSync(DURATIONS, lines.toSorted().join(""));
}

/** The names of the jobs that have passed. Each is written at once, so the list also survives a run that is killed. */
export class Passed {
  readonly #file: string;

  /** Each command has its own list. */
  constructor(command: string) {
    this.#file = join(ROOT, ".ci/passed", command);
    mkdirSync(dirname(this.#file), { recursive: true });
  }

  read(): Set<string> {
    return new Set(existsSync(this.#file) ? linesOf(this.#file) : []);
  }

  add(name: string): void {
    appendFileSync(this.#file, `${name}\n`);
  }

  /** Keeps the other names, which belong to other parts of the command. */
  forget(names: readonly string[]): void {
    const kept = [...this.read().difference(new Set(names))];
    writeFileSync(this.#file, kept.map((name) => `${name}\n`).join(""));
  }
}
