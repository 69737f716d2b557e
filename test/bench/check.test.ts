// @needs etcd, kubeload
/** `npm run bench` measures both products and judges the figures. Whether they meet their bars is up to the machine. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { run } from "../support/tools.ts";
import { BARS, PHASES } from "./bars.ts";
import { failures } from "./check.ts";
import { Figures } from "./figures.ts";

it("prints a row for each phase of the load, and fails only if one misses its floor", async () => {
  const bench = [process.execPath, join(import.meta.dirname, "run.ts"), "one"];
  const { code, stdout, stderr } = await run([...bench, "--keys=500", "--rounds=1"], {
    timeoutMs: 600_000,
  });
  for (const { row } of Object.values(PHASES)) assert.ok(stdout.includes(row), stdout + stderr);
  assert.equal(code, stderr.includes("floor missed") ? 1 : 0, stdout + stderr);
});

it("--check fails a row until it is measured, and while Quorate is much slower than etcd", () => {
  const rates = Object.values(PHASES).map(({ row }) => row);
  const row = rates.find((each) => BARS.get(each)?.check !== undefined) ?? "";
  const figures = new Figures({ a: "quorate", b: "etcd" });
  assert.ok(failures(figures).has(row));
  figures.noteWorkload(row, "a", { "per s": 1 });
  figures.noteWorkload(row, "b", { "per s": 1_000 });
  assert.match(failures(figures).get(row) ?? "", /of etcd's rate, but must be at least/);

  const fast = new Figures(figures.names);
  fast.noteWorkload(row, "a", { "per s": 10_000 });
  fast.noteWorkload(row, "b", { "per s": 1_000 });
  assert.equal(failures(fast).has(row), false);
});
