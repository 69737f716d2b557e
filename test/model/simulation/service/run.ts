/**
 * Simulates whole members from the command line:
 *   npm run sim -- --seeds 100 [--seed 1]     runs 100 seeds, from 1 on, with a thread for each processor [--threads N]
 *   npm run sim -- --seed 7 --log             runs one seed, and prints what the members log
 *   npm run sim -- --seeds 3 --hashes         prints a hash of each run, which the same seed always repeats
 *   npm run sim -- --seeds 40 --mutant NAME   with a deliberate bug that a checker must find
 *   npm run sim -- --seeds 40 --parts archive every run has these optional parts, separated by commas, and no others
 *   npm run sim -- --seed 7 --separate        gives each process a copy of the program, which must not change the trace
 */
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { setFlagsFromString } from "node:v8";
import { Worker } from "node:worker_threads";
import { MUTANTS } from "./mutants.ts";
import { partsOf } from "./settings.ts";
import { Totals } from "./totals.ts";
import type { Report, WorkerOptions } from "./worker.ts";

/** Runs between two lines about the progress. */
const PROGRESS = 1_000;

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    seeds: { type: "string", default: "1" },
    threads: { type: "string", default: String(availableParallelism()) },
    log: { type: "boolean", default: false },
    hashes: { type: "boolean", default: false },
    mutant: { type: "string" },
    parts: { type: "string" },
    separate: { type: "boolean", default: false },
  },
});
const { mutant = null } = values;
if (mutant !== null && MUTANTS[mutant] === undefined)
  throw new Error(`there are: ${Object.keys(MUTANTS).join(", ")}`);
const parts = values.parts === undefined ? null : partsOf(values.parts);
/** With these flags a seed fails again. */
const again =
  (mutant === null ? "" : ` --mutant "${mutant}"`) +
  (parts === null ? "" : ` --parts=${parts.join(",")}`);

// Otherwise V8 looks for garbage most of the time, because the simulated disks consist of buffers.
setFlagsFromString("--external-memory-accounted-in-global-limit");

const workerData: WorkerOptions = { mutant, parts, isSeparate: values.separate, logs: values.log };
const totals = new Totals();
let next = Number(values.seed);
const end = next + Number(values.seeds);
let runs = 0;
let failed = 0;
/** A deliberate bug may break several promises. One seed that breaks the expected one is enough. */
let isFound = false;

/** Resolves when no seed is left for this thread. */
function work(): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const worker = new Worker(new URL("worker.ts", import.meta.url), { workerData });
  const giveNext = (): void => {
    if (next < end && !isFound) worker.postMessage(next++);
    else worker.terminate().then(() => resolve(), reject);
  };
  worker.on("error", reject);
  worker.on("message", (report: Report) => {
    if (report.kind === "log") {
      console.log(report.line);
      return;
    }
    if (report.kind === "passed") {
      const { outcome } = report;
      totals.add(outcome);
      if (values.hashes) console.log(`seed ${outcome.seed} hash ${outcome.hash}`);
    } else {
      failed++;
      isFound ||= mutant !== null && report.error.includes(MUTANTS[mutant]?.claim ?? "");
      console.log(`npm run sim -- --seed ${report.seed}${again}\n${report.error}`);
    }
    if (++runs % PROGRESS === 0) console.log(totals.summary());
    giveNext();
  });
  giveNext();
  return promise;
}

function finish(): never {
  for (const line of totals.lines()) console.log(line);
  process.exit(failed === 0 ? 0 : 1);
}

// Whoever ends a long run still wants to know what it has tried.
process.once("SIGINT", finish);
process.once("SIGTERM", finish);
const threads = Math.min(Number(values.threads), Number(values.seeds));
await Promise.all(Array.from({ length: threads }, work));
finish();
