/** The subcommands of run.ts that compare Quorate with etcd, and print the Markdown tables of docs/performance.md. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism, cpus, tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { buildSlowDisk } from "../support/sickness.ts";
import { Pki } from "../support/tls.ts";
import { type Bar, BARS, DAY_BARS, KEYS, ONE_BARS, THREE_BARS, THREE_MEMBERS } from "./bars.ts";
import { failures, measureChecked } from "./check.ts";
import { Comparison, type Setting } from "./comparison.ts";
import { compareDay } from "./day.ts";
import { Figures } from "./figures.ts";
import { durableWriteSeconds, EchoServer, watchSteal } from "./limits.ts";
import { compareLoad } from "./load.ts";
import { rewritePages } from "./page-blocks.ts";
import { DEFAULT_TABLES, type Run, withFigures } from "./pages.ts";
import { compareSick } from "./sick.ts";
import { compareSize } from "./size.ts";
import { compareSmall, workloadsWithBars } from "./small-values.ts";

interface Table {
  readonly title: string;
  readonly bars?: ReadonlyMap<string, Bar>;
  measure(figures: Figures): Promise<void>;
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    rounds: { type: "string" },
    keys: { type: "string" },
    "value-kib": { type: "string" },
    store: { type: "string" },
    "write-mb": { type: "string" },
    "memory-mib": { type: "string" },
    nodes: { type: "string", default: "1" },
    only: { type: "string", default: "" },
    seconds: { type: "string" },
    jobs: { type: "string", default: "1" },
    list: { type: "boolean", default: false },
    logs: { type: "string" },
    json: { type: "string" },
    write: { type: "boolean", default: false },
    check: { type: "boolean", default: false },
    a: { type: "string", default: "quorate" },
    b: { type: "string", default: "etcd" },
  },
});
const sides = { a: values.a, b: values.b };
const keys = Number(values.keys ?? KEYS);
const isSick = positionals.join() === "sick";
const rounds = Number(values.rounds ?? (isSick ? 1 : 3));
const folder = mkdtempSync(join(tmpdir(), "bench-"));
process.on("exit", () => rmSync(folder, { recursive: true }));
// Ctrl-C also ends the members and the client. This process stays, to remove their files.
const interruption = new AbortController();
process.on("SIGINT", () => interruption.abort());
const secure = { tls: new Pki(folder), httpApart: true };

const DISK_DELAY_MS = 2;
const TABLES: Readonly<Record<string, Table>> = {
  day: {
    title: "An ordinary day of three members with mutual TLS",
    bars: DAY_BARS,
    measure: (figures) =>
      compareDay(figures, { members: 3, ...secure }, rounds, Number(values.seconds ?? 15)),
  },
  plain: {
    title: `One member without TLS, ${keys} keys`,
    bars: BARS,
    async measure(figures) {
      await load(figures, { members: 1 });
      const comparison = new Comparison(figures);
      const workloads = workloadsWithBars(THREE_MEMBERS);
      await using echo = await EchoServer.start();
      await comparison.with({ members: 3, prefix: THREE_MEMBERS }, (clusters) =>
        comparison.runWorkloads(clusters, THREE_MEMBERS, workloads, rounds, echo),
      );
    },
  },
  one: {
    title: `One member with mutual TLS, ${keys} keys`,
    bars: ONE_BARS,
    measure: (figures) => load(figures, { members: 1, ...secure }),
  },
  three: {
    title: `Three members with mutual TLS, ${keys} keys`,
    bars: THREE_BARS,
    measure: (figures) => load(figures, { members: 3, ...secure }),
  },
  slow: {
    title: `Three members with mutual TLS, ${keys} keys, ${DISK_DELAY_MS} ms added to each durable write`,
    async measure(figures) {
      const wrapper = [await buildSlowDisk(folder), `${DISK_DELAY_MS * 1000}`];
      await load(figures, { members: 3, ...secure, wrapper });
    },
  },
  small: {
    title: `Small values, ${values.nodes} member(s)`,
    measure(figures) {
      const options = { members: Number(values.nodes), rounds, only: new RegExp(values.only) };
      return compareSmall(figures, options, secure.tls);
    },
  },
};

function load(figures: Figures, setting: Setting): Promise<void> {
  return compareLoad(figures, setting, rounds, [`--keys=${keys}`]);
}

/** Returns the complaints. */
async function printTables(names: readonly string[]): Promise<string[]> {
  const missed: string[] = [];
  const all: Record<string, Figures> = {};
  for (const name of names) {
    const table = TABLES[name];
    if (table === undefined)
      return [
        `no table ${name}: there are ${Object.keys(TABLES).join(", ")}, and sick, size, wide, timings, heavy, age, large, or archive by itself`,
      ];
    console.error(`== ${table.title}`);
    const figures = new Figures(sides, table.bars);
    const stolenShare = watchSteal();
    await table.measure(figures);
    const stolen = `the hypervisor took ${Math.round(stolenShare() * 100)}% of the CPU time`;
    console.log(`\n${table.title}, ${rounds} round(s); ${stolen}\n\n${figures.tables()}\n`);
    missed.push(...figures.missedFloors().map((row) => `floor missed in ${name}: ${row}`));
    all[name] = figures;
    if (values.json !== undefined) writeFileSync(values.json, JSON.stringify(all, null, 1));
  }
  if (values.write) rewritePages((page) => withFigures(page, all as Run, source));
  return missed;
}

/** Returns the complaints. */
async function check(): Promise<string[]> {
  const figures = new Figures(sides);
  await measureChecked(figures);
  console.log(`\n${figures.tables()}\n`);
  return [...failures(figures).values()];
}

const disk = (durableWriteSeconds() * 1000).toFixed(2);
console.log(
  `${availableParallelism()} cores for servers and client, ${disk} ms for a durable write`,
);
const source = `The next two tables have the medians of ${rounds} ${rounds === 1 ? "round" : "rounds"}.
The machine has ${availableParallelism()} cores (${cpus()[0]?.model}), and a durable write takes ${disk} ms.`;
const names = positionals.length > 0 ? positionals : DEFAULT_TABLES;
const options = { ...values, sides, rounds, tls: secure.tls, interrupted: interruption.signal };

/** Returns the complaints. */
function measure(): Promise<string[]> {
  const hasDefaultRows = isSick ? values.only === "" && rounds === 1 : positionals.length === 0;
  const isDefault =
    hasDefaultRows && keys === KEYS && values.seconds === undefined && !values.check;
  if (values.write && !(isDefault && sides.a === "quorate" && sides.b === "etcd"))
    return Promise.resolve(["--write needs the default rows, keys, seconds, and products"]);
  if (values.check) return check();
  if (isSick) return compareSick(options);
  return positionals.join() === "size" ? compareSize(options) : printTables(names);
}

const complaints = await measure();
for (const complaint of complaints) console.error(complaint);
if (complaints.length > 0) process.exitCode = 1;
