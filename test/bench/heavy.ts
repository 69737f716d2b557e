/**
 * Measures what one tenant notices of another, heavy one. The exit code is 1 if `--a` misses a floor of heavy-rows.ts,
 * or if a trial fails.
 *
 *   npm run bench -- heavy [LOAD…] [--list] [--seconds 12] [--scale 1] [--json FILE] [--a quorate] [--b etcd] [--release 0.4.0]
 *   npm run bench -- heavy service-compare --b none --release none
 *   npm run bench -- heavy --write [--release none]
 *
 * A server is `quorate`, `etcd`, `0.4.0`, the folder of a checkout, or `none`. `--scale` multiplies keys, callers, and watchers.
 * `--write` puts the figures of all loads into docs/performance.md.
 */
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Pki } from "../support/tls.ts";
import { builtRelease } from "./built-release.ts";
import { toHead, toLine } from "./figures.ts";
import { withHeavyFigures } from "./heavy-pages.ts";
import { LOADS, missedFloors, type Outcomes } from "./heavy-rows.ts";
import { type Outcome, runTrial } from "./heavy-trial.ts";
import { rewritePages } from "./page-blocks.ts";

const COLUMNS: readonly (readonly [string, keyof Outcome])[] = [
  ["bad, %", "badPercent"],
  ["p99, ms", "p99Ms"],
  ["watch p99, ms", "watchP99Ms"],
  ["new instance, s", "newcomerSeconds"],
  ["leases lost", "leasesLost"],
  ["elections", "elections"],
  ["members ended", "membersEnded"],
  ["forwarded", "forwarded"],
  ["heavy: per s", "perSecond"],
  ["failed", "failed"],
  ["time, s", "seconds"],
  ["extra MiB", "extraMiB"],
  ["CPU, s", "cpuSeconds"],
];

const { values: options, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    a: { type: "string", default: "quorate" },
    b: { type: "string", default: "etcd" },
    release: { type: "string", default: "0.4.0" },
    seconds: { type: "string", default: "12" },
    scale: { type: "string", default: "1" },
    json: { type: "string" },
    write: { type: "boolean", default: false },
    list: { type: "boolean", default: false },
  },
});
const sides = (["a", "b", "release"] as const).filter((side) => options[side] !== "none");

function lineOf(title: string, outcomes: Outcomes): string {
  const show = (figure: number | undefined): string | number =>
    figure === undefined ? "-" : +figure.toFixed(figure < 10 ? 2 : 0);
  return toLine([
    title,
    ...COLUMNS.map(([, name]) => sides.map((side) => show(outcomes[side]?.[name])).join(" / ")),
  ]);
}

/** Prints each row when it is measured. Returns the complaints. */
async function measure(loads: readonly string[]): Promise<string[]> {
  const [seconds, scale] = [Number(options.seconds), Number(options.scale)];
  const unknown = loads.find((load) => !Object.hasOwn(LOADS, load));
  if (unknown !== undefined) return [`there is no load ${unknown}: \`heavy --list\` prints all`];
  if (!(seconds > 0 && scale > 0)) return ["--seconds and --scale must be positive numbers"];
  const isWhole = positionals.length === 0 && scale === 1;
  if (options.write && !(isWhole && options.a === "quorate" && options.b === "etcd"))
    return ["--write needs all loads at their full scale, with Quorate and etcd"];
  const interruption = new AbortController();
  process.on("SIGINT", () => interruption.abort());
  using folder = mkdtempDisposableSync(join(tmpdir(), "heavy-"));
  const tls = new Pki(folder.path);
  // etcd's JSON API calls its own gRPC server with the server's certificate, which must therefore suit a client too.
  tls.server = tls.write("server", tls.peer);
  console.log(
    toHead([sides.map((side) => options[side]).join(" / "), ...COLUMNS.map(([title]) => title)]),
  );
  const complaints: string[] = [];
  const all: Record<string, Outcomes> = {};
  for (const load of loads) {
    const outcomes: Outcomes = (all[load] = {});
    for (const name of sides) {
      const side = options[name] === "0.4.0" ? await builtRelease("0.4.0") : options[name];
      try {
        outcomes[name] = await runTrial({ load, side, seconds, scale, tls });
      } catch (error) {
        complaints.push(`trial failed in ${load}, with ${options[name]}: ${String(error)}`);
      }
      if (interruption.signal.aborted) return [...complaints, "interrupted"];
    }
    const missed = missedFloors(load, outcomes);
    complaints.push(...missed.map((what) => `floor missed in ${load}: ${what}`));
    console.log(lineOf(`${LOADS[load]}${missed.length > 0 ? " **MISSED**" : ""}`, outcomes));
    if (options.json !== undefined) writeFileSync(options.json, JSON.stringify(all, null, 1));
  }
  try {
    if (options.write) rewritePages((page) => withHeavyFigures(page, all));
  } catch (error) {
    complaints.push(String(error));
  }
  return complaints;
}

if (options.list)
  for (const [load, title] of Object.entries(LOADS)) console.log(`${load}: ${title}`);
else
  for (const complaint of await measure(
    positionals.length > 0 ? positionals : Object.keys(LOADS),
  )) {
    console.error(complaint);
    process.exitCode = 1;
  }
