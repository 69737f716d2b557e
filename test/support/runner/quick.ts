/** `npm test -- [OPTION…] [PATH…]`: runs the quick tests, or the tests for each path. The options are those of `node --test`. */
import { spawnSync } from "node:child_process";
import { join, relative, resolve } from "node:path";
import { ROOT, readTree } from "../scan.ts";
import { isRunByNpmTest } from "./jobs.ts";
import { testsFor } from "./selection.ts";

/** Options whose value may be the next argument. Any other value needs `=`. */
const TAKES_VALUE = /^--test-(name-pattern|skip-pattern|concurrency|timeout|reporter|shard)$/;

const args = process.argv.slice(2);
const { options = [], paths = [] } = Object.groupBy(args, (arg, at) =>
  arg.startsWith("-") || TAKES_VALUE.test(args[at - 1] ?? "") ? "options" : "paths",
);
if (!options.some((option) => /^--test-reporter(=|$)/.test(option)))
  options.push("--test-reporter=./test/support/runner/reporter.ts");

const files = paths.length === 0 ? [] : readTree(["src", "node", "operator", "test"], /\.ts$/);
const tests = paths.flatMap((path) => {
  // npm runs scripts in the root, and says where it was called.
  const found = testsFor(relative(ROOT, resolve(process.env["INIT_CWD"] ?? ".", path)), files);
  if (found.length > 0) return found;
  console.error(`no tests for ${path}: name a TypeScript file or a folder that a test loads`);
  return process.exit(2);
});

if (paths.length === 0)
  for (const file of readTree(["test/unit"], /\.test\.ts$/))
    if (isRunByNpmTest(file)) tests.push(file.path);

// Node ignores options that follow the files.
const { status } = spawnSync(
  process.execPath,
  ["--test", "--test-concurrency=2", ...options, ...new Set(tests)],
  {
    cwd: ROOT,
    stdio: "inherit",
    env: { NODE_COMPILE_CACHE: join(ROOT, "node_modules/.cache/node"), ...process.env },
  },
);
process.exitCode = status ?? 1;
