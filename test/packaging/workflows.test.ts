// @needs actionlint
import assert from "node:assert/strict";
import { it } from "node:test";
import { parse } from "yaml";
import { ROOT, readTree } from "../unit/conventions/scan.ts";
import { SHARDS } from "../support/runner/plan.ts";
import { run, tool } from "../support/tools.ts";

const WORKFLOWS = readTree([".github/workflows"], /\.yaml$/);

it("actionlint accepts the workflows", async () => {
  const paths = WORKFLOWS.map(({ path }) => path);
  const { code, stdout, stderr } = await run([tool("actionlint"), ...paths], { cwd: ROOT });
  assert.equal(code, 0, stdout + stderr);
});

it("the nightly workflow runs every shard", () => {
  const { jobs } = parse(WORKFLOWS.find(({ path }) => path.endsWith("/nightly.yaml")).text);
  assert.deepEqual(
    jobs.test.strategy.matrix.shard,
    Array.from({ length: SHARDS }, (_, at) => at + 1),
  );
});
