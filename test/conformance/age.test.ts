// @needs kubeload, oldest-kubernetes, root
// @quiet
/** Three minutes of `npm run bench -- age`. Only the benchmark judges times and growth. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { STREAM_WINDOW_BYTES } from "../../src/grpc/limits.ts";
import type { AgeFigures } from "../bench/age-figures.ts";
import { run } from "../support/tools.ts";

it("old clients lose nothing to heavy loads, sick members, and changes of leader", async () => {
  const output = mkdtempSync(join(tmpdir(), "age-test-"));
  const bench = [process.execPath, join(import.meta.dirname, "../bench/run.ts"), "age"];
  // The leases outlast the stalls of a busy machine.
  const flags = [
    "--minutes=2.5",
    "--lease-seconds=30",
    "--kubernetes=oldest",
    `--output=${output}`,
  ];
  const { stdout, stderr } = await run([...bench, ...flags], { timeoutMs: 840_000 });
  console.log(stdout, stderr);
  const { steps, lost, errors } = JSON.parse(
    readFileSync(join(output, "figures.json"), "utf8"),
  ) as AgeFigures;
  assert.deepEqual(lost, []);
  assert.deepEqual(errors, []);

  const most = (name: string): number => Math.max(...steps.map(({ counts }) => counts[name] ?? 0));
  assert.equal(steps.at(-1)?.name, "the last measurement");
  assert.ok(most("revision") > 2 ** 32);
  assert.ok(most("visitors") > 0 && most("passing watchers") > 0);
  for (const stream of ["keep-alive", "watch"])
    assert.ok(most(`only m2: ${stream} bytes`) > STREAM_WINDOW_BYTES, stream);
  rmSync(output, { recursive: true });
});
