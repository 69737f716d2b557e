/**
 * Measures what an archiver costs its cluster on the same machine: `npm run bench -- archive [--rounds 5]`. With and without it,
 * in turn, etcd's own client puts keys.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { Client } from "../../src/client/client.ts";
import { Cluster, freePorts } from "../support/cluster.ts";
import { Running, until } from "../support/tools.ts";
import { median } from "./figures.ts";
import { measure, type Target } from "./measure.ts";
import { processorSeconds } from "../support/usage.ts";
import { WORKLOADS, type Workload } from "./workloads.ts";

const BUILD = fileURLToPath(new URL("../../dist/bin/", import.meta.url));
const PUTS = 200_000;
const TIMEOUT_MS = 600_000;

interface Round {
  readonly perSecond: number;
  /** Processor time for one put, in microseconds. */
  readonly memberUs: number;
  readonly archiverUs: number;
}

function workload(): Workload {
  const found = WORKLOADS.find(({ name }) => name === "put, 100 clients");
  if (found === undefined) throw new Error("the workload has another name now");
  const words = found.words.map((word) => (word.startsWith("--total=") ? `--total=${PUTS}` : word));
  return { ...found, words, total: PUTS };
}

async function put(target: Target, archiverPid: number | null): Promise<Round> {
  const pids = archiverPid === null ? [] : [archiverPid];
  const before = processorSeconds(pids);
  const { "per s": perSecond = 0, "CPU us": memberUs = 0 } = await measure(target, workload());
  const archiverUs = ((processorSeconds(pids) - before) * 1e6) / PUTS;
  return { perSecond, memberUs, archiverUs };
}

/** Runs `work` beside an archiver that has everything stored already. */
async function withArchiver<T>(
  cluster: Cluster,
  store: string,
  work: (pid: number) => Promise<T>,
): Promise<T> {
  const [port = 0] = await freePorts(1);
  const where = ["--store=claim", `--claim-root=${store}`, "--cluster=kv"];
  const flags = [
    `--endpoints=${cluster.member(0).clientUrl}`,
    "--host=127.0.0.1",
    `--port=${port}`,
  ];
  const command = [process.execPath, join(BUILD, "quorate-operator.js"), "archive", "run"];
  const archiver = new Running([...command, ...where, ...flags], { timeoutMs: TIMEOUT_MS });
  await using client = new Client({ endpoints: [cluster.member(0).clientUrl] });
  const { revision } = await client.kv.range("x");
  try {
    await until("everything is archived", TIMEOUT_MS, async () => {
      const answer = await fetch(`http://127.0.0.1:${port}/status`).catch(() => null);
      if (answer === null) return false;
      const status = (await answer.json()) as Readonly<Record<string, unknown>>;
      return typeof status["restorableFrom"] === "string" && Number(status["revision"]) >= revision;
    });
    return await work(archiver.child.pid ?? 0);
  } finally {
    archiver.child.kill();
    await archiver.finished;
  }
}

const { values } = parseArgs({ options: { rounds: { type: "string", default: "5" } } });
const cluster = await Cluster.start({
  product: "quorate",
  command: [process.execPath, join(BUILD, "quorate.js")],
  members: 1,
  flags: ["--log-level=error"],
});
try {
  const store = join(cluster.folder, "store");
  mkdirSync(store);
  const { pid = 0 } = cluster.member(0);
  const target = { endpoints: cluster.endpoints, pids: [pid], clientFlags: [] };
  await put(target, null); // so that later rounds only overwrite
  const rounds: { readonly without: Round; readonly beside: Round }[] = [];
  for (let at = 0; at < Number(values.rounds); at++) {
    const beside = await withArchiver(cluster, store, (archiver) => put(target, archiver));
    rounds.push({ beside, without: await put(target, null) });
  }
  const of = (kind: "without" | "beside", what: keyof Round): string =>
    median(rounds.map((round) => round[kind][what])).toFixed(what === "perSecond" ? 0 : 1);
  const ratio = median(rounds.map(({ beside, without }) => beside.perSecond / without.perSecond));
  console.log(
    `${rounds.length} rounds of ${PUTS} puts, 100 clients
without an archiver: ${of("without", "perSecond")} a second, ${of("without", "memberUs")} us of the member
with one:            ${of("beside", "perSecond")} a second, ${of("beside", "memberUs")} us of the member, ${of("beside", "archiverUs")} us of the archiver
ratio:               ${ratio.toFixed(3)}`,
  );
} finally {
  await cluster.stop();
}
