/**
 * `npm run bench -- timings [TEST…]`: runs the tests that record timings, one at a time, and fails if a figure exceeds its limit
 * or is missing. A test is named as in `TIMINGS`.
 * On two cores, the latency beside a catch-up occasionally misses its limit, and the cause is not known.
 */
import { spawnSync } from "node:child_process";
import { mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ROOT } from "../support/scan.ts";
import { TIMINGS } from "../support/timings.ts";

const known: readonly string[] = [...new Set(Object.values(TIMINGS).map(({ test }) => test))];
const tests = process.argv.length > 2 ? process.argv.slice(2) : known;
if (!tests.every((test) => known.includes(test))) {
  console.error(`only these tests record timings: ${known.join(", ")}`);
  process.exit(2);
}

using folder = mkdtempDisposableSync(join(tmpdir(), "timings-"));
const file = join(folder.path, "figures");
writeFileSync(file, "");
// With V8's default, each minor collection stops a test's client for up to 100 ms, which would count as the members' latency.
const SHORT_PAUSES = ["--max-semi-space-size=2", "--no-parallel-scavenge"];
const options = [
  ...SHORT_PAUSES,
  "--test",
  "--test-concurrency=1",
  "--test-reporter=./test/support/runner/reporter.ts",
];
const QUORATE_COMMAND = `${process.execPath} ${join(ROOT, "dist/bin/quorate.js")}`;

const paths = tests.map((name) => `test/${name}.test.ts`);
const env = { QUORATE_COMMAND, ...process.env, TIMINGS_FILE: file };
const { status } = spawnSync(process.execPath, [...options, ...paths], {
  cwd: ROOT,
  env,
  stdio: "inherit",
});
if (status !== 0) {
  console.log(`FAILED a test among ${tests.join(", ")}`);
  process.exitCode = 1;
}

const lines = readFileSync(file, "utf8")
  .split("\n")
  .map((line) => line.split("\t"));
for (const [name, { test, limit }] of Object.entries(TIMINGS)) {
  if (!tests.includes(test)) continue;
  const figures = lines.filter(([first]) => first === name).map(([, figure]) => Number(figure));
  const worst = figures.length === 0 ? Number.NaN : Math.max(...figures);
  const isMet = worst < limit;
  console.log(`${isMet ? "ok    " : "MISSED"} ${name}: ${worst.toFixed(1)}, limit ${limit}`);
  if (!isMet) process.exitCode = 1;
}
