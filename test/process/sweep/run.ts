/** The command line of the fault sweep. README.md describes the options. */
import { mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { commandOf } from "../../support/cluster.ts";
import { Coverage, coverageTables } from "./coverage.ts";
import { Job } from "./job.ts";
import { compileShim } from "./machine.ts";
import { type Mutant, MUTANTS } from "./mutants.ts";
import { type Phase, PHASES } from "./phases.ts";
import { type Case, nameOf, parseCase, planCases } from "./plan.ts";
import { type Call, describeCall } from "./trace.ts";

const { values } = parseArgs({
  options: {
    part: { type: "boolean", default: false },
    all: { type: "boolean", default: false },
    seed: { type: "string", default: "0" },
    jobs: { type: "string", default: "2" },
    phase: { type: "string", multiple: true },
    only: { type: "string", default: "" },
    case: { type: "string" },
    list: { type: "boolean", default: false },
    mutant: { type: "string" },
  },
});
const CLEAN_RUNS = 2;
/** Each substitute that does not fire rules out another site. */
const SUBSTITUTIONS_MAX = 5;

const mutant = values.mutant === undefined ? null : named(Object.entries(MUTANTS), values.mutant);
const phases = (mutant === null ? values.phase : [mutant.phase])?.map((name) =>
  named(
    PHASES.map((phase) => [phase.name, phase]),
    name,
  ),
);
const single = values.case === undefined ? null : parseCase(values.case);
const folder = realpathSync(mkdtempSync(join(tmpdir(), "quorate-sweep-")));
const shim = compileShim(folder);
const jobs: Job[] = [];
for (let at = 0; at < Math.max(1, Number(values.jobs)); at++) {
  jobs.push(await Job.create(folder, commandFor(mutant), shim));
}
const failures: string[] = [];
const fired: Case[] = [];
const planned: Case[] = [];

function named<T>(known: readonly (readonly [string, T])[], name: string): T {
  const found = new Map(known).get(name);
  if (found !== undefined) return found;
  throw new Error(`${name} is not one of ${known.map(([other]) => other).join(", ")}`);
}

/** A mutant runs from the sources. */
function commandFor(bug: Mutant | null): readonly string[] {
  if (bug === null) return commandOf("quorate");
  const preload = new URL(`mutant-preload.ts?${values.mutant}`, import.meta.url);
  const main = join(import.meta.dirname, "../../../node/main.ts");
  return [process.execPath, `--import=${preload.href}`, main];
}

function fail(what: string, failure: string): void {
  failures.push(failure);
  console.log(`FAILED ${what}\n    ${failure}`);
}

function isMutantFound(): boolean {
  return mutant !== null && failures.some((failure) => mutant.failure.test(failure));
}

/** Gives each item to the next free job. */
async function share<T>(items: T[], run: (job: Job, item: T) => Promise<void>): Promise<void> {
  const work = async (job: Job): Promise<void> => {
    for (let item = items.shift(); item !== undefined && !isMutantFound(); item = items.shift()) {
      await run(job, item);
    }
  };
  await Promise.all(jobs.map(work));
}

async function trace(phase: Phase): Promise<Coverage> {
  const runs: (readonly Call[])[] = [];
  await share(Array<Phase>(CLEAN_RUNS).fill(phase), async (job) => {
    const { calls, failure } = await job.run(phase, null);
    if (failure !== null) fail(`${phase.name}, with a power cut at its end`, failure);
    runs.push(calls);
  });
  const coverage = new Coverage(phase, runs);
  const missing = phase.needs.filter((need) => !coverage.sites.some(({ call }) => call === need));
  if (missing.length > 0) fail(phase.name, `the phase has no call of ${missing.join(", ")}`);
  return coverage;
}

async function runCases(cases: readonly Case[], coverage: Coverage): Promise<void> {
  const attempt = async (job: Job, one: Case): Promise<boolean> => {
    const outcome = await job.run(one.phase, one);
    if (outcome.failure !== null)
      fail(`node test/process/sweep/run.ts --case ${nameOf(one)}`, outcome.failure);
    if (!outcome.hasFired) console.log(`did not fire: ${nameOf(one)}`);
    coverage.add(one, outcome);
    return outcome.hasFired;
  };
  await share([...cases], async (job, one) => {
    // How many calls a site has can depend on the timing.
    if (!(await attempt(job, one))) await attempt(job, { ...one, nth: 1 });
  });
  if (mutant !== null) return;
  for (let round = 0; round < SUBSTITUTIONS_MAX; round++) {
    await share(coverage.substitutes(cases).filter(isChosen), async (job, one) => {
      console.log(`instead: ${nameOf(one)}`);
      await attempt(job, one);
    });
  }
  for (const pair of coverage.missedPairs(cases)) fail(pair, "no fault has fired");
  planned.push(...cases);
  fired.push(...coverage.fired);
}

function isChosen(one: Case): boolean {
  return (mutant?.cases ?? new RegExp(values.only)).test(nameOf(one));
}

async function sweep(): Promise<void> {
  const depth = values.all || mutant !== null ? "all" : values.part ? "part" : "full";
  for (const phase of phases ??
    PHASES.filter((each) => depth !== "part" || each.isOnlyInFull !== true)) {
    const startedMs = performance.now();
    const coverage = await trace(phase);
    const { sites } = coverage;
    const cases = planCases(sites, depth, Number(values.seed)).filter(isChosen);
    if (values.list) console.log(cases.map(nameOf).join("\n"));
    else await runCases(cases, coverage);
    const seconds = Math.round((performance.now() - startedMs) / 1000);
    console.log(`${phase.name}: ${sites.length} sites, ${cases.length} cases, ${seconds} s`);
  }
  if (values.list || mutant !== null) return;
  console.log(`\n${coverageTables(planned, fired)}\n`);
  if (planned.length === 0) fail(`--only ${values.only}`, "no case has such a name");
  console.log(`${fired.length} of ${planned.length} faults fired, ${failures.length} failures`);
}

async function repeat(job: Job, one: Case): Promise<void> {
  const { hasFired, calls, failure } = await job.run(one.phase, one);
  console.log(`${calls.map(describeCall).join("\n")}\nlogs and disks are kept in ${folder}`);
  if (failure !== null || !hasFired) fail(nameOf(one), failure ?? "the fault did not fire");
}

async function finish(code: number): Promise<never> {
  await Promise.all(jobs.map((job) => job.close()));
  if (single === null) rmSync(folder, { recursive: true, force: true });
  process.exit(code);
}

for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => void finish(1));
try {
  await (single === null ? sweep() : share([single], repeat));
} catch (error) {
  console.error(error);
  await finish(1);
}
if (mutant !== null) console.log(`the bug was ${isMutantFound() ? "found" : "NOT found"}`);
await finish((mutant === null ? failures.length === 0 : isMutantFound()) ? 0 : 1);
