import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { it } from "node:test";
import { PAGES } from "./page-blocks.ts";
import { withSickFigures } from "./sick-pages.ts";
import { DEFAULT_ROWS, ROWS } from "./sick-rows.ts";

const page = readFileSync(PAGES[0], "utf8");
const rows = ROWS.filter(({ name }) => DEFAULT_ROWS.test(name));
const busy = { eventSeconds: 0.125, listSeconds: 12.6 };
const measured = rows.map((row) => {
  const [badPercent, silenceSeconds] = row.on === "leader" ? [1.25, 3] : [77.7, 2];
  const own = { badPercent, silenceSeconds, busy };
  const oldRelease = row.busy === undefined ? [] : [own];
  return { row, outcomes: [own, null, ...oldRelease] };
});

it("--write gives each line of the page the figures of its rows, and changes no title", () => {
  const written = withSickFigures(page, measured);
  assert.ok(written.includes("| Service: peers are cut off | 1.3 / - | 78 / - | 3 / - |"));
  assert.ok(
    written.includes("| 2 ms apart, durable writes take 300 ms | 78 / - | 0.13 / - | 13 / - |"),
  );
  const withoutFigures = (text) => text.replaceAll(/^(\|[^|]*\|).*/gm, "$1");
  assert.equal(withoutFigures(written), withoutFigures(page));
});

it("--write rejects a run in which a trial of Quorate has failed", () => {
  const failed = [...measured, { row: rows[0], outcomes: [null, null] }];
  assert.throws(() => withSickFigures(page, failed), /needs the figures of Quorate/);
});
