/**
 * More data than memory: the load of Kubernetes on one member with mutual TLS, a restart, a new member's catch-up under writes, a
 * backup, and a restore. One product runs at a time. It needs root, and twice the size of the data on disk.
 */
import { writeFileSync } from "node:fs";
import type { Pki } from "../support/tls.ts";
import type { Bar } from "./bars.ts";
import { Figures, type Side, SIDES } from "./figures.ts";
import { LOAD, rowOf, SizeTrial, TIMES, type TrialOptions } from "./size-trial.ts";

const RATE: Bar = { floor: 1.3, goal: 3 };
const TIME: Bar = { floor: 1, isCost: true, isRelative: true };

export interface SizeOptions {
  readonly sides: Readonly<Record<Side, string>>;
  readonly keys?: string;
  readonly "value-kib"?: string;
  readonly "memory-mib"?: string;
  readonly seconds?: string;
  readonly only: string;
  readonly json?: string;
  readonly tls: Pki;
  readonly interrupted: AbortSignal;
}

/** Prints the tables, and returns the complaints. A step that only the second side fails to finish is none. */
export async function compareSize(given: SizeOptions): Promise<string[]> {
  const { sides, tls, interrupted } = given;
  const options: TrialOptions = {
    keys: Number(given.keys ?? 600_000),
    valueKiB: given["value-kib"] ?? "2,10",
    memoryMiB: Number(given["memory-mib"] ?? 1024),
    seconds: Number(given.seconds ?? 240),
    only: new RegExp(given.only),
    tls,
    interrupted,
  };
  const bars = new Map([
    ...LOAD.map((phase) => [rowOf(phase), RATE] as const),
    ...Object.values(TIMES).map((row) => [row, TIME] as const),
  ]);
  const figures = new Figures(sides, bars);
  const failures: Record<Side, string[]> = { a: [], b: [] };
  for (const side of SIDES.filter((each) => sides[each] !== "none")) {
    for (const [row, reason] of await SizeTrial.run(figures, side, options))
      failures[side].push(`${sides[side]}, ${row}: ${reason}`);
  }
  // Only the rows that both sides have can be compared.
  for (const row of bars.keys()) if (Number.isNaN(figures.figureOf(row))) bars.delete(row);
  const values = `${options.valueKiB.replace(",", " to ")} KiB`;
  console.log(
    `\n${options.keys} keys of ${values} under a memory limit of ${options.memoryMiB} MiB`,
  );
  console.log(`\n${figures.tables()}\n`);
  for (const failure of [...failures.a, ...failures.b]) console.log(`- ${failure}`);
  if (given.json !== undefined)
    writeFileSync(given.json, JSON.stringify({ size: figures, failures }, null, 1));
  return [...failures.a, ...figures.missedFloors().map((row) => `floor missed in size: ${row}`)];
}
