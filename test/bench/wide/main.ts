/**
 * `npm run bench -- wide` times every command, HTTP route, and call of the library, and prints the rows from worst to best.
 * It needs etcd and GNU time. docs/performance.md explains the table, and bars.ts has the bounds. The exit code is 1 if a row
 * fails or misses a bound.
 *
 *   --only REGEXP   chooses rows by name
 *   --list          prints the rows, and what has none
 *   --rounds 1      the least number of repetitions. Short and doubtful rows get more
 *   --keys 200000   the size of the largest store, a multiple of 25,000
 *   --json FILE     also writes all samples to a file
 *   --a quorate     or the folder of another checkout
 *   --b etcd        or `none`, or a checkout, against which no row may be over 10% worse
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { type Side, SIDES, sidesInTurn } from "../figures.ts";
import { FIXTURES, type Given } from "./fixtures.ts";
import { Result, tableOf, worstFirst } from "./result.ts";
import type { Operation, Row } from "./row.ts";
import { ROWS, WITHOUT_ROW } from "./rows.ts";
import { Scene, storesOf } from "./scene.ts";

type Scenes = ReadonlyMap<Side, Scene>;

/** A row is repeated until one of these limits, which include its fixtures. */
const USUAL = { repetitions: 21, ms: 300 };
const WITH_BAR = { repetitions: 21, ms: 5_000 };
const WITH_COMPLAINT = { repetitions: 201, ms: 3_000 };
/** Later rows get only their `--rounds`, so that a run on a slow machine still ends in time. */
const REPEAT_UNTIL_MS = 14 * 60_000;

const { values } = parseArgs({
  options: {
    only: { type: "string", default: "" },
    list: { type: "boolean", default: false },
    rounds: { type: "string", default: "1" },
    keys: { type: "string", default: "200000" },
    json: { type: "string" },
    a: { type: "string", default: "quorate" },
    b: { type: "string", default: "etcd" },
  },
});
const [rounds, keys] = [Number(values.rounds), Number(values.keys)];
const rows = ROWS.filter(({ name }) => new RegExp(values.only).test(name));

function operationOf(row: Row, scene: Scene): Operation {
  return scene.isEtcd ? row.etcd : row.quorate;
}

async function setUp(row: Row, scene: Scene): Promise<Given> {
  const given = {};
  for (const name of operationOf(row, scene).fixtures) given[name] = await FIXTURES[name](scene);
  return given;
}

/** The sides are set up together, and timed in turn. */
async function repeat(result: Result, scenes: Scenes, repetition: number): Promise<void> {
  await using undo = new AsyncDisposableStack();
  const setups = new Map<Side, Promise<Given>>();
  for (const [side, scene] of scenes) {
    scene.repetition = undo.use(new AsyncDisposableStack());
    setups.set(side, setUp(result.row, scene));
  }
  await Promise.allSettled(setups.values());
  for (const side of sidesInTurn(repetition).filter((each) => scenes.has(each))) {
    const scene = scenes.get(side);
    try {
      result.samples[side].push(
        await operationOf(result.row, scene).time(scene, await setups.get(side)),
      );
    } catch (thrown) {
      const isCheckout = !scene.isEtcd && scene.side !== "quorate";
      if (isCheckout && /unknown (command|flag)/.test(String(thrown))) result.isSkipped = true;
      else result.failure ??= `${scene.side}: ${String(thrown).trim()}`;
    }
  }
}

async function measure(result: Result, scenes: Scenes): Promise<void> {
  const beganMs = performance.now();
  const wantsMore = (done: number): boolean => {
    const nowMs = performance.now();
    const { repetitions, ms } = result.bar
      ? WITH_BAR
      : result.complaints.length > 0
        ? WITH_COMPLAINT
        : USUAL;
    return done < rounds || (done < repetitions && nowMs - beganMs < ms && nowMs < REPEAT_UNTIL_MS);
  };
  for (let done = 0; result.failure === null && !result.isSkipped && wantsMore(done); done++)
    await repeat(result, scenes, done).catch((thrown: unknown) => {
      result.failure ??= `cannot undo its fixtures: ${String(thrown)}`;
    });
  const seconds = ((performance.now() - beganMs) / 1000).toFixed(1);
  console.error(`${result.title}: ${result.failure ?? `measured in ${seconds} s`}`);
}

async function measureAll(): Promise<Result[]> {
  const results: Result[] = [];
  for (const [at, store] of storesOf(keys).entries()) {
    const due = rows.filter(({ isFixed }) => at === 0 || !isFixed);
    if (due.length === 0) continue;
    await using opened = new AsyncDisposableStack();
    const scenes = new Map<Side, Scene>();
    for (const side of SIDES.filter((each) => values[each] !== "none"))
      scenes.set(side, opened.use(await Scene.open(values[side], store, values.a)));
    for (const row of due) {
      const tenth = results.find((each) => each.row === row && each.store === store.tenth);
      results.push(new Result(row, store, values.b, tenth));
      await measure(results.at(-1), scenes);
    }
    if (values.json !== undefined) writeFileSync(values.json, JSON.stringify(worstFirst(results)));
  }
  return worstFirst(results);
}

if (
  rows.length === 0 ||
  !(rounds >= 1) ||
  !(keys > 0 && keys % 25_000 === 0) ||
  /^(etcd|none)$/.test(values.a)
) {
  console.error(
    "--only must match a row, --rounds be at least 1, --keys a multiple of 25,000, and --a be Quorate",
  );
  process.exitCode = 2;
} else if (values.list) {
  for (const { name, baseline } of rows)
    console.log(baseline ? `${name} (baseline: ${baseline})` : name);
  for (const [reason, names] of Object.entries(WITHOUT_ROW))
    console.log(`no row, because it ${reason}: ${names.join(", ")}`);
} else {
  const folder = (process.env["TMPDIR"] = mkdtempSync(join(tmpdir(), "wide-")));
  process.on("exit", () => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }));
  // Commands have process groups of their own, so Ctrl-C reaches them only through the handler of `exit`.
  process.on("SIGINT", () => process.exit(130));
  const results = await measureAll();
  console.log(
    `\nA cell with two figures has those of ${values.a} and of ${values.b}.\n\n${tableOf(results)}`,
  );
  const complaints = results.flatMap(({ title, complaints: own }) =>
    own.map((each) => `${title}: ${each}`),
  );
  for (const complaint of complaints) console.error(complaint);
  if (complaints.length > 0) process.exitCode = 1;
}
