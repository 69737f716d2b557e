/** `npm run bench -- wide` leaves nothing out, and judges its figures as docs/performance.md says. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { loadCommands } from "../../../node/cli/commands.ts";
import { CTL_COMMANDS } from "../../../node/cli/ctl/commands.ts";
import { PROFILE_ROUTES, ROUTES } from "../../../node/server/http/route-table.ts";
import { METHODS } from "../../../src/api/gen/methods.ts";
import { WIDE_BARS, WIDE_EXCUSES } from "../../bench/bars.ts";
import { FIXTURES } from "../../bench/wide/fixtures.ts";
import type { Cost } from "../../bench/wide/meter.ts";
import { Result, worstFirst } from "../../bench/wide/result.ts";
import { ROWS, WITHOUT_ROW } from "../../bench/wide/rows.ts";
import { storesOf } from "../../bench/wide/scene.ts";
import { readTree, ROOT } from "../../support/scan.ts";

async function commands(): Promise<string[]> {
  const ctl = CTL_COMMANDS.map(({ words }) => `ctl ${words}`);
  const all = [...(await loadCommands()).map(({ words }) => words), ...ctl];
  return all.filter((words) => !all.some((other) => other.startsWith(`${words} `)));
}

function routes(): string[] {
  const plain = [...ROUTES, ...Object.values(PROFILE_ROUTES)].map(({ path }) => path);
  return [...plain, ...METHODS.flatMap(({ rest }) => rest.slice(0, 1))];
}

/** The methods of the classes that the library exports, and of those that are fields of the client. */
async function calls(): Promise<string[]> {
  const entry = readFileSync(join(ROOT, "src/client/client.ts"), "utf8");
  const offered = entry
    .match(/^export (type )?\{[^}]*\}|^export class \w+|^ {2}readonly \w+: \w+;/gm)
    .join();
  const found: string[] = [];
  for (const { path, text } of readTree(["src/client"], /(?<!\.d)\.ts$/)) {
    for (const [name] of text.matchAll(/(?<=^export class )\w+/gm)) {
      if (!new RegExp(String.raw`\b${name}\b`).test(offered)) continue;
      const { prototype } = (await import(join(ROOT, path)))[name];
      for (const [method, { value }] of Object.entries(Object.getOwnPropertyDescriptors(prototype)))
        if (typeof value === "function" && method !== "constructor")
          found.push(`${name}.${method}`);
    }
  }
  return found;
}

describe("the rows of the wide benchmark", () => {
  it("each command, route, and call has either a row or a reason", async () => {
    const offered = [...(await commands()), ...routes(), ...(await calls())];
    const covered = ROWS.flatMap(({ covers }) => covers);
    const isIn = (line: string, name: string): boolean => `${line} `.startsWith(`${name} `);
    const withoutRow = offered.filter((name) => !covered.some((line) => isIn(line, name)));
    assert.deepEqual(withoutRow.toSorted(), Object.values(WITHOUT_ROW).flat().toSorted());
    const unknown = covered.filter((line) => !offered.some((name) => isIn(line, name)));
    assert.deepEqual(unknown, []);
  });

  it("their names differ, and those of bars, excuses, and fixtures exist", () => {
    const names = ROWS.map(({ name }) => name);
    assert.deepEqual([...new Set(names)], names);
    for (const name of Object.keys({ ...WIDE_BARS, ...WIDE_EXCUSES }))
      assert.ok(names.includes(name), name);
    for (const name of ROWS.flatMap(({ quorate, etcd }) => [...quorate.fixtures, ...etcd.fixtures]))
      assert.ok(name in FIXTURES, name);
  });

  it("a bar without a floor has a reason", () => {
    for (const [name, { floor, reason }] of Object.entries(WIDE_BARS))
      assert.ok(floor ?? reason, name);
  });
});

describe("the verdict of the wide benchmark", () => {
  const [small, large] = storesOf(200_000);
  function resultOf(
    name: string,
    a: Cost,
    b: Cost,
    options: { other?: string; tenth?: Cost } = {},
  ): Result {
    const { other = "etcd", tenth = a } = options;
    const row = ROWS.find((each) => each.name === name);
    const before = new Result(row, small, other);
    before.samples.a.push(tenth);
    const result = new Result(row, large, other, before);
    result.samples.a.push(a);
    result.samples.b.push(b);
    return result;
  }
  const complaints = (...args: Parameters<typeof resultOf>): string =>
    resultOf(...args).complaints.join();

  it("only a long row with a counterpart is bound by etcd's time", () => {
    assert.match(complaints("Kv.range", { ms: 1510 }, { ms: 1000 }), /over 1\.5 times/);
    assert.equal(complaints("Kv.range", { ms: 1490 }, { ms: 1000 }), "");
    assert.equal(complaints("Kv.range", { ms: 990 }, { ms: 10 }), "");
    assert.equal(complaints("ctl doctor", { ms: 9000 }, { ms: 10 }), "");
    assert.equal(complaints("snapshot restore $snapshot $newMember", { ms: 9000 }, { ms: 10 }), "");
  });

  it("neither time nor CPU time may grow more than twelvefold", () => {
    const grown = (a: Cost): string =>
      complaints("Kv.range", a, a, { tenth: { ms: 10, memberMs: 10 } });
    assert.equal(grown({ ms: 119, memberMs: 119 }), "");
    assert.equal(grown({ ms: 130, memberMs: 119 }), "time grows 13.0 times");
    assert.equal(grown({ ms: 119, memberMs: 130 }), "CPU time grows 13.0 times");
  });

  it("a floor judges its own figure, and is missed if that was not measured", () => {
    const [name, b] = ["ctl get --prefix --hex", { ms: 1, clientMs: 5, memberMs: 5 }];
    assert.equal(complaints(name, { ms: 900, clientMs: 7, memberMs: 7 }, b), "");
    assert.equal(complaints(name, { ms: 1, clientMs: 8, memberMs: 8 }, b), "misses its floor");
    assert.equal(complaints(name, { ms: 1 }, b), "misses its floor");
    assert.equal(
      complaints("anonymous memory at rest", { memberMiB: 48 }, { memberMiB: 90 }),
      "misses its floor",
    );
  });

  it("against a checkout, a row may be a tenth worse, and etcd's floors do not apply", () => {
    const against = (ms: number): string =>
      complaints("restore and start", { ms }, { ms: 2000 }, { other: "../older" });
    assert.deepEqual([against(2190), against(2400)], ["", "time is 20% worse"]);
  });

  it("rows with a complaint come first, and then those that lose more time", () => {
    const results = [
      [1, 2],
      [90, 1],
      [9000, 8000],
      [1100, 700],
    ].map(([a, b]) => resultOf("Kv.range", { ms: a }, { ms: b }));
    assert.deepEqual(worstFirst(results), results.toReversed());
  });
});
