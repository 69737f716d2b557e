/** The runner behind `.ci/run`. It finds every test file; test/README.md explains which of them it runs. */
import { setMaxListeners } from "node:events";
import { join, relative, resolve } from "node:path";
import { parseArgs } from "node:util";
import { ROOT, readTree } from "../../unit/conventions/scan.ts";
import { isIn } from "./selection.ts";
import { commitHeight, commitSeed, nearestTests } from "./commit.ts";
import type { Result } from "./execute.ts";
import { isSeeded, jobsOf } from "./jobs.ts";
import { unmetNeeds } from "./needs.ts";
import {
  ALWAYS_SHARD,
  type PlannedJob,
  planCommit,
  planShards,
  SHARDS,
  SHARES,
  shareOf,
} from "./plan.ts";
import { keepSeed, readKeptSeeds, readRecords, writeRecords } from "./records.ts";
import { Schedule } from "./schedule.ts";
import { Summary } from "./summary.ts";

interface Selection {
  readonly title: string;
  readonly jobs: readonly PlannedJob[];
  /** Whether `CHECKS` run too. */
  readonly hasChecks: boolean;
}

const CHECKS = ["node test/support/runner/link.ts", "npm test", "npm run check"];

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    share: { type: "string" },
    base: { type: "string", default: "HEAD~" },
    long: { type: "boolean", default: false },
    list: { type: "boolean", default: false },
    verbose: { type: "boolean", default: false },
    record: { type: "boolean", default: false },
    balance: { type: "boolean", default: false },
  },
});
const isAll = positionals[0] === "all";
const seed = (process.env["SEED"] ??= String(commitSeed()));
process.env["NODE_COMPILE_CACHE"] = join(ROOT, "node_modules/.cache/node");
const files = readTree(["src", "node", "operator", "test"], /\.ts$/);
const records = readRecords();
if (values.balance) for (const [name, each] of records) records.set(name, { ...each, shard: null });
const kept = readKeptSeeds();
const everyJob = planShards(
  files.filter(({ path }) => path.endsWith(".test.ts")).flatMap((file) => jobsOf(file, kept)),
  records,
);

function reject(message: string): never {
  console.error(message);
  process.exit(2);
}

function numberUpTo(max: number, what: string, text: string): number {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= max) return Number(text);
  return reject(`a ${what} is a number from 1 to ${max}, not "${text}"`);
}

function selectCommit(): Selection {
  const share = numberUpTo(SHARES, "share", values.share ?? String(shareOf(commitHeight())));
  const jobs = planCommit(everyJob, share, nearestTests(values.base, files));
  return { title: `share ${share} of ${SHARES}`, jobs, hasChecks: true };
}

function selectShards(words: readonly string[]): Selection {
  if (words.length === 0) return { title: "all shards", jobs: everyJob, hasChecks: true };
  const shards = words.map((word) => numberUpTo(SHARDS, "shard", word));
  return {
    title: `shard ${shards.join(", ")} of ${SHARDS}`,
    jobs: everyJob.filter(({ shard }) => shards.includes(shard)),
    hasChecks: shards.includes(ALWAYS_SHARD),
  };
}

/** Each word is a folder, a file, or the name of a job. */
function selectNamed(words: readonly string[]): Selection {
  const jobs = words.flatMap((word) => {
    const path = relative(ROOT, resolve(word));
    const found = everyJob.filter(
      (job) => job.name === word || ((job.when !== "long" || values.long) && isIn(job.path, path)),
    );
    return found.length > 0
      ? found
      : reject(`no job for ${word}; \`npm test\` runs the quick tests`);
  });
  return { title: "named tests", jobs: [...new Set(jobs)], hasChecks: false };
}

function record(results: Summary["results"]): void {
  const entries = everyJob.map(({ name, shard }) => {
    const passed = results.find((result) => result.name === name && result.failure === null);
    return [name, { shard, seconds: (passed ?? records.get(name))?.seconds ?? null }] as const;
  });
  writeRecords(new Map(entries));
}

/** `npm test` runs many files. The reporter names those with a failed test, and those that crashed. */
function jobsThatFailed({ name, output }: Result): string[] {
  if (!CHECKS.includes(name)) return [name];
  const named = output.matchAll(/^(?:FAILED|not ok:) (\S+\.test\.ts)/gm);
  return [...new Set(Array.from(named, ([, path = ""]) => path))];
}

function keepSeeds({ failed }: Summary): string[] {
  const seeded = new Set(files.filter(isSeeded).map(({ path }) => path));
  return failed
    .flatMap(jobsThatFailed)
    .filter((job) => seeded.has(job.split(" ")[0] ?? "") && !job.includes(" SEED="))
    .map((job) => {
      keepSeed({ job, seed });
      return `added seed ${seed} of ${job} to test/support/runner/failed-seeds.tsv: commit it with the fix`;
    });
}

async function run({ title, jobs, hasChecks }: Selection): Promise<boolean> {
  const unmet = unmetNeeds().filter((need) => jobs.some(({ needs }) => needs.includes(need)));
  if (isAll && unmet.length > 0) reject(`${title}: this machine lacks ${unmet.join(" and ")}`);
  const possible = jobs.filter(({ needs }) => !needs.some((need) => unmet.includes(need)));
  const heading = `${title}, SEED=${seed}: ${possible.length} of ${everyJob.length} jobs`;
  console.log(`== ${heading}`);

  const interruption = new AbortController();
  setMaxListeners(0, interruption.signal);
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"])
    process.on(signal, () => interruption.abort());
  const summary = new Summary({ failsOnSkip: isAll, isVerbose: values.verbose });
  const schedule = new Schedule(possible, summary, interruption.signal);
  // Members run from a build, as users run them. They also start in half the time.
  if (!("QUORATE_COMMAND" in process.env)) {
    if (!(await schedule.step("npm", "run", "build"))) interruption.abort();
    process.env["QUORATE_COMMAND"] = `${process.execPath} ${join(ROOT, "dist/bin/quorate.js")}`;
    process.env["TEST_OPERATOR"] = join(ROOT, "dist/bin/quorate-operator.js");
  }
  await schedule.runJobs(hasChecks ? CHECKS : []);

  if (values.record) record(summary.results);
  const lacking =
    unmet.length === 0 ? "" : `, ${jobs.length - possible.length} that need ${unmet.join(" or ")}`;
  const unstarted = possible.filter(
    (job) => !summary.results.some(({ name }) => name === job.name),
  );
  summary.print([
    ...(interruption.signal.aborted ? [] : keepSeeds(summary)),
    heading,
    `jobs left out: ${everyJob.length - jobs.length} not selected${lacking}, ${unstarted.length} not started`,
  ]);
  return summary.failed.length === 0 && !interruption.signal.aborted;
}

function select(): Selection {
  if (isAll) return selectShards(positionals.slice(1));
  return positionals.length > 0 ? selectNamed(positionals) : selectCommit();
}

if (values.balance) record([]);
else if (values.list)
  for (const { shard, seconds, name } of select().jobs)
    console.log(`${shard}\t${seconds}\t${name}`);
else process.exitCode = (await run(select())) ? 0 : 1;
