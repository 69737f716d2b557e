import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { BARS, DAY_BARS, MEMORY_ROW } from "../../bench/bars.ts";
import { failures } from "../../bench/check.ts";
import { Figures } from "../../bench/figures.ts";

/** One round for each ratio of `create`, whose floor is 1.2. The memory's floor is 200. */
function figuresOf(ratios: readonly number[], memoryMiB: number): Figures {
  const figures = new Figures({ a: "quorate", b: "etcd" }, BARS);
  for (const [round, ratio] of ratios.entries()) {
    const etcd = 1000 * 10 ** round;
    figures.noteWorkload("create", "a", { "per s": etcd * ratio });
    figures.noteWorkload("create", "b", { "per s": etcd });
  }
  figures.note(MEMORY_ROW, "a", memoryMiB);
  figures.note(MEMORY_ROW, "b", 75);
  return figures;
}

describe("the benchmark's verdict", () => {
  it("a rate is judged by the median of its rounds' ratios, and a cost by Quorate's own figure", () => {
    assert.deepEqual(figuresOf([1.2, 0.5, 1.3], 200).missedFloors(), []);
    const slow = figuresOf([1.1, 3, 1.19], 201);
    assert.deepEqual(slow.missedFloors(), ["create", MEMORY_ROW]);
    assert.match(slow.tables(), /^\| create \|.*\| 1\.19 \| \*\*1\.2 MISSED\*\* \|/m);
  });

  it("a cost of an ordinary day is judged by its ratio", () => {
    const row = "200 beside lists: p99 of a write, ms";
    const missed = (quorate: number, etcd: number): string[] => {
      const figures = new Figures({ a: "quorate", b: "etcd" }, DAY_BARS);
      figures.note(row, "a", quorate);
      figures.note(row, "b", etcd);
      return figures.missedFloors();
    };
    assert.deepEqual([missed(3, 5), missed(0.5, 0.4)], [[], [row]]);
  });

  it("a row with only a goal fails nothing", () => {
    const row = "50 writes a second: CPU, % of a core";
    const figures = new Figures({ a: "quorate", b: "etcd" }, DAY_BARS);
    figures.note(row, "a", 9);
    figures.note(row, "b", 1);
    assert.deepEqual(figures.missedFloors(), []);
  });

  it("the check allows a margin, and fails the rows that were not measured", () => {
    const failed = (figures: Figures): string[] => [...failures(figures).keys()];
    const unmeasured = [...BARS.keys()].filter((row) => row !== "create" && row !== MEMORY_ROW);
    assert.deepEqual(failed(figuresOf([0.61], 169)), unmeasured);
    assert.deepEqual(failed(figuresOf([0.59], 171)), [...BARS.keys()]);
  });
});
