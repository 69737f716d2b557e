// @needs etcd, kubeload
/** `npm run bench` measures both products and judges the figures. Whether they meet their bars is up to the machine. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { run } from "../support/tools.ts";
import { BARS, PHASES } from "./bars.ts";
import { failures } from "./check.ts";
import { Figures } from "./figures.ts";
import { PAGES } from "./page-blocks.ts";
import { DEFAULT_TABLES, withFigures } from "./pages.ts";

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

it("--write replaces the figures of the page and the README, and no other text", () => {
  const tables = DEFAULT_TABLES.map((name) => [name, new Figures({ a: "quorate", b: "etcd" })]);
  const measured = Object.fromEntries(tables);
  for (const [side, factor] of Object.entries({ a: 7.7, b: 1 })) {
    for (const { row } of Object.values(PHASES))
      measured.three.noteWorkload(row, side, { "per s": 1_000 * factor });
    measured.day.note("50 writes a second: median of a write, ms", side, factor);
  }
  const before = PAGES.map((path) => readFileSync(path, "utf8"));
  const after = before.map((page) => withFigures(page, measured, "From a test."));
  for (const text of [
    "From a test.",
    "| 50 writes a second | 7.70 / 1.00 |",
    "| update | 7,700 | 1,000 | 7.70 |",
  ])
    assert.ok(after[0].includes(text), text);
  assert.match(after[1], /7\.7 times as many updates/);
  const outside = (page) => page.split(/<!-- bench: [^]*?<!-- \/bench -->/);
  assert.deepEqual(after.map(outside), before.map(outside));
});
