// @needs etcd, kubeload
// @quiet
/** `npm run bench -- heavy` measures and judges. */
import assert from "node:assert/strict";
import { mkdtempDisposableSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { run } from "../support/tools.ts";
import { withHeavyFigures } from "./heavy-pages.ts";
import { LOADS, missedFloors, type Outcomes } from "./heavy-rows.ts";
import { PAGES } from "./page-blocks.ts";

it("a trial counts the heavy tenant's work, and each floor can be missed", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "heavy-test-"));
  const json = join(folder.path, "figures.json");
  const bench = [process.execPath, join(import.meta.dirname, "run.ts"), "heavy", "watched-delete"];
  const flags = ["--a=etcd", "--b=none", "--release=none", "--scale=0.01", `--json=${json}`];
  const { stderr } = await run([...bench, ...flags], { timeoutMs: 300_000 });
  const seen = (JSON.parse(readFileSync(json, "utf8")) as Record<string, Outcomes>)[
    "watched-delete"
  ]?.a;
  assert.ok(seen, stderr);
  assert.equal(Math.round(seen.perSecond * seen.seconds), 1_500);

  const good = {
    ...seen,
    badPercent: 5,
    newcomerSeconds: 2,
    leasesLost: 0,
    elections: 0,
    extraMiB: 1,
  };
  assert.deepEqual(missedFloors("puts", { a: good, b: good, release: good }), []);
  for (const name of [
    "badPercent",
    "newcomerSeconds",
    "leasesLost",
    "elections",
    "membersEnded",
    "forwarded",
  ] as const)
    assert.equal(missedFloors("puts", { a: { ...good, [name]: good[name] + 1 } }).length, 1, name);
  const failing = { a: { ...good, failed: 1 } };
  assert.deepEqual(missedFloors("puts", failing), []);
  assert.match(missedFloors("slow-readers", failing).join("\n"), /^failed calls .*$/);
  const slow = { ...good, perSecond: good.perSecond / 2 };
  const behind = { a: slow, b: good, release: good };
  assert.equal(missedFloors("gets", behind).length, 2);
  assert.match(missedFloors("puts", behind).join("\n"), /^rate as a ratio to the release.*$/);
  assert.match(
    missedFloors("delete", { a: { ...good, badPercent: 100 }, b: good }).join("\n"),
    /^time .*\nextra memory .*$/,
  );

  const all = Object.fromEntries(
    Object.keys(LOADS).map((load) => [load, { a: good, b: { ...slow, badPercent: 77 } }]),
  );
  const pages = PAGES.map((path) => withHeavyFigures(readFileSync(path, "utf8"), all)).join("");
  assert.match(pages, /\| 5,000 callers put 100 bytes \| 5 \/ 77 \|.* 2\.00 \|/);
  const idle = { ...good, perSecond: good.perSecond / 11_585.07 };
  assert.match(withHeavyFigures(pages, { ...all, puts: { a: good, b: idle } }), /\| 12,000 \|/);
  const alone = withHeavyFigures(pages, { ...all, puts: { a: good } });
  assert.match(alone, /\| 5,000 callers put 100 bytes \| 5 \/ - \|.* - \|/);
  assert.throws(() => withHeavyFigures("", { ...all, puts: { b: good } }), /for the load puts/);
});
