// @needs actionlint
import assert from "node:assert/strict";
import { it } from "node:test";
import { parse } from "yaml";
import { ROOT, readTree } from "../unit/conventions/scan.ts";
import { readOrder } from "../support/runner/command-line.ts";
import { RELEASE_PARTS } from "../support/runner/suites.ts";
import { run, tool } from "../support/tools.ts";

const WORKFLOWS = readTree([".github/workflows"], /\.yaml$/);

it("actionlint accepts the workflows", async () => {
  const paths = WORKFLOWS.map(({ path }) => path);
  const { code, stdout, stderr } = await run([tool("actionlint"), ...paths], { cwd: ROOT });
  assert.equal(code, 0, stdout + stderr);
});

const commandsOf = (name) =>
  parse(WORKFLOWS.find(({ path }) => path.endsWith(`/${name}.yaml`)).text).jobs.test.strategy.matrix
    .arguments;

it("a release waits for `all`, every part of `release`, and a search", () => {
  const parts = Object.keys(RELEASE_PARTS).map((part) => `release ${part}`);
  assert.deepEqual(commandsOf("release"), ["all", ...parts, "search --minutes 120"]);
});

it("the runner accepts the arguments of every workflow", () => {
  for (const line of ["nightly", "weekly", "release"].flatMap(commandsOf))
    assert.equal(readOrder(line.split(" "), []).command, line.split(" ")[0]);
});
