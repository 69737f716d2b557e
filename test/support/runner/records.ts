/** The two committed files that the runner writes: the shard and duration of each job, and the seeds that have failed. */
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import type { KeptSeed } from "./jobs.ts";
import type { Recorded } from "./plan.ts";

const DURATIONS = new URL("durations.tsv", import.meta.url);
const SEEDS = new URL("failed-seeds.tsv", import.meta.url);

/** Without the header. */
function rowsOf(file: URL): string[][] {
  const lines = readFileSync(file, "utf8").split(/\r?\n/).slice(1);
  return lines.filter((line) => line !== "").map((line) => line.split("\t"));
}

export function readRecords(): Map<string, Recorded> {
  const number = (text = ""): number | null => (/^\d+$/.test(text) ? Number(text) : null);
  return new Map(
    rowsOf(DURATIONS).map(([name = "", shard, seconds]) => [
      name,
      { shard: number(shard), seconds: number(seconds) },
    ]),
  );
}

export function writeRecords(records: ReadonlyMap<string, Recorded>): void {
  const rows = [...records].map(([name, each]) => `${name}\t${each.shard}\t${each.seconds ?? "?"}`);
  writeFileSync(DURATIONS, ["job\tshard\tseconds", ...rows.toSorted(), ""].join("\n"));
}

export function readKeptSeeds(): KeptSeed[] {
  return rowsOf(SEEDS).map(([job = "", seed = ""]) => ({ job, seed }));
}

export function keepSeed({ job, seed }: KeptSeed): void {
  if (!readKeptSeeds().some((kept) => kept.job === job && kept.seed === seed))
    appendFileSync(SEEDS, `${job}\t${seed}\n`);
}
