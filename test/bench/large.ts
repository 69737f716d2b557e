/**
 * Shows how one member copes with large amounts: `npm run bench -- large [--only REGEXP] [--amounts N,N...]`. Each scenario runs
 * with a tenth of its amount first, on a new member, so that a time, a memory or a pause that grows faster than the amount shows.
 */
import { existsSync, readFileSync, rmSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { Client } from "../../src/client/client.ts";
import { Cluster, type Member } from "../support/cluster.ts";
import { run, Running, tool, until } from "../support/tools.ts";
import { ownMemoryMiB } from "../support/usage.ts";

const MAIN = fileURLToPath(new URL("../../dist/bin/quorate.js", import.meta.url));
const PRELOAD = fileURLToPath(new URL("./pauses-preload.ts", import.meta.url));
const TIMEOUT_MS = 1_800_000;
const MEGABYTE = 1e6;
const PARALLEL = 100;
const KEYS_PER_TXN = 100;
const SAMPLE_LEASES = 2_000;
const MEMORY_EVERY_MS = 200;

interface Scenario {
  readonly name: string;
  readonly amount: number;
  /** Returns the duration of each phase in seconds. */
  readonly run: (subject: Subject, amount: number) => Promise<Readonly<Record<string, number>>>;
}

/** The members of a scenario, and the longest pause of any event loop so far. */
class Subject {
  readonly cluster: Cluster;
  readonly member: Member;
  longestPauseMs = 0;
  /** Does not contain the time in which other processes had the processor. */
  busiestMs = 0;
  /** The most memory that a member had of its own, without files that it has mapped. */
  memoryMiB = 0;
  readonly #sampler: NodeJS.Timeout;

  constructor(cluster: Cluster) {
    this.cluster = cluster;
    this.member = cluster.member(0);
    this.#sampler = setInterval(() => this.#noteMemory(), MEMORY_EVERY_MS);
  }

  #noteMemory(): void {
    for (const { pid } of this.cluster.members) {
      if (pid !== undefined) this.memoryMiB = Math.max(this.memoryMiB, ownMemoryMiB([pid]));
    }
  }

  /** Takes the longest pause since the last call into account, or since the member listens. */
  async notePause(member: Member = this.member): Promise<void> {
    const file = `${member.dataDir}.pause`;
    rmSync(file, { force: true });
    process.kill(member.pid ?? 0, "SIGUSR2");
    await until("the member writes its longest pause", 60_000, () => existsSync(file));
    const [pauseMs = 0, busyMs = 0] = readFileSync(file, "utf8").split(" ").map(Number);
    this.longestPauseMs = Math.max(this.longestPauseMs, pauseMs);
    this.busiestMs = Math.max(this.busiestMs, busyMs);
  }

  /** Kills the member. Returns the seconds after which it serves again. */
  async restart(): Promise<number> {
    await this.notePause();
    await this.member.stop("SIGKILL");
    const began = performance.now();
    this.cluster.restart(this.member);
    await this.member.awaitHealthy(TIMEOUT_MS);
    return secondsSince(began);
  }

  close(): void {
    clearInterval(this.#sampler);
  }
}

async function benchmark({ member }: Subject, line: string): Promise<number> {
  const began = performance.now();
  const command = [tool("benchmark"), `--endpoints=${member.endpoint}`, ...line.split(" ")];
  const { code, stdout, stderr } = await run(command, { timeoutMs: TIMEOUT_MS });
  const output = `${stdout}${stderr}`;
  if (code !== 0 || output.includes("Error distribution")) throw new Error(output.slice(-2000));
  return secondsSince(began);
}

function secondsSince(began: number): number {
  return (performance.now() - began) / 1000;
}

/** In transactions, because single puts would mostly measure the client. */
async function putKeys(subject: Subject, keys: number): Promise<Record<string, number>> {
  const words = `txn-put --txn-ops=${KEYS_PER_TXN} --key-size=16 --val-size=64`;
  const put = await benchmark(
    subject,
    `--clients=100 --conns=10 ${words} --key-space-size=${keys} --total=${keys / KEYS_PER_TXN}`,
  );
  return { "put by hundreds": put, restart: await subject.restart() };
}

async function putMegabytes(subject: Subject, count: number): Promise<number> {
  const words = "put --sequential-keys --key-size=16";
  return await benchmark(
    subject,
    `--clients=16 --conns=4 ${words} --val-size=${MEGABYTE} --key-space-size=${count} --total=${count}`,
  );
}

async function putData(subject: Subject, megabytes: number): Promise<Record<string, number>> {
  return { put: await putMegabytes(subject, megabytes), restart: await subject.restart() };
}

/** Each client has a connection, and sends its next request as soon as it has the reply to the last one. */
async function putTogether(subject: Subject, clients: number): Promise<Record<string, number>> {
  const words = `put --sequential-keys --val-size=${MEGABYTE} --key-space-size=100`;
  const total = Math.max(1_000, clients);
  const line = `--clients=${clients} --conns=${clients} ${words} --total=${total}`;
  return { [`put ${total}`]: await benchmark(subject, line) };
}

/** All streams belong to one connection, which the client closes. */
async function endStreams(subject: Subject, count: number): Promise<Record<string, number>> {
  const words = `watch --streams=${count} --watch-per-stream=1 --key-size=16 --sequential-keys`;
  const keys = `--watched-key-total=${count} --key-space-size=${count}`;
  const seconds = await benchmark(subject, `${words} ${keys} --put-total=100`);
  // The answer comes after the end of the streams.
  await subject.member.awaitHealthy();
  return { "watch, put 100 and close": seconds };
}

async function grantPermissions(subject: Subject, count: number): Promise<Record<string, number>> {
  await using client = new Client({ endpoints: [subject.member.endpoint], timeoutMs: 60_000 });
  await client.auth.addRole("reader");
  const began = performance.now();
  let next = 0;
  const grantSome = async (): Promise<void> => {
    while (next < count) {
      const key = `services/${(next++ * 7919) % count}`;
      await client.auth.grantPermission("reader", "read", key);
    }
  };
  await Promise.all(Array.from({ length: PARALLEL }, grantSome));
  return { grant: secondsSince(began) };
}

/** Every key has one watcher, or all watchers have the same key. */
function watchers(puts: number, keys: "own key" | "same key") {
  return async (subject: Subject, count: number): Promise<Record<string, number>> => {
    const words = `watch --streams=100 --watch-per-stream=${count / 100} --key-size=16`;
    const total = keys === "own key" ? count : 1;
    const line = `${words} --watched-key-total=${total} --key-space-size=${total} --sequential-keys`;
    return { "watch and put": await benchmark(subject, `${line} --put-total=${puts}`) };
  };
}

/** Grants leases for `ttl()` seconds, and attaches a key to each. Returns the seconds that it took. */
async function grantLeases(
  client: Client,
  prefix: string,
  count: number,
  ttl: () => number,
): Promise<number> {
  const began = performance.now();
  let next = 0;
  const grantSome = async (): Promise<void> => {
    while (next < count) {
      const name = `${prefix}${next++}`;
      const { id } = await client.leases.grant(ttl());
      await client.kv.put(name, "x", { lease: id });
    }
  };
  await Promise.all(Array.from({ length: PARALLEL }, grantSome));
  return secondsSince(began);
}

/** All leases expire in the same second, and each deletes a key. */
async function expireLeases(subject: Subject, count: number): Promise<Record<string, number>> {
  await using client = new Client({ endpoints: [subject.member.endpoint], timeoutMs: 60_000 });
  // Some that stay show how long the others will take.
  const sample = await grantLeases(client, "sample/", SAMPLE_LEASES, () => 86_400);
  const expiresAfter = 10 + (1.5 * sample * count) / SAMPLE_LEASES;
  const began = performance.now();
  const left = (): number => Math.ceil(expiresAfter - secondsSince(began));
  const granted = await grantLeases(client, "leased/", count, () => Math.max(1, left()));
  if (left() < 5) throw new Error(`granting took ${granted} s`);
  const keys = (): Promise<number> => client.kv.count({ prefix: "leased/" });
  await until("the first lease expires", TIMEOUT_MS, async () => (await keys()) < count);
  const expiring = performance.now();
  await until("all leases have expired", TIMEOUT_MS, async () => (await keys()) === 0);
  return { grant: granted, expire: secondsSince(expiring) };
}

/** A new member receives all data while clients write. */
async function addMember(subject: Subject, megabytes: number): Promise<Record<string, number>> {
  await putMegabytes(subject, megabytes);
  const { cluster, member } = subject;
  const words = "put --sequential-keys --key-space-size=1000 --rate=500 --total=1000000";
  const load = new Running(
    [tool("benchmark"), `--endpoints=${member.endpoint}`, "--clients=10", ...words.split(" ")],
    { timeoutMs: TIMEOUT_MS },
  );
  const added = await cluster.prepareMember();
  const began = performance.now();
  const etcdctl = [tool("etcdctl"), `--endpoints=${member.endpoint}`];
  const { code, stderr } = await run([
    ...etcdctl,
    "member",
    "add",
    added.name,
    `--peer-urls=${added.peerUrl}`,
  ]);
  if (code !== 0) throw new Error(stderr);
  cluster.join(added);
  await added.awaitHealthy(TIMEOUT_MS);
  const seconds = secondsSince(began);
  load.child.kill("SIGKILL");
  await load.finished;
  await subject.notePause(added);
  return { "until it serves": seconds };
}

const SCENARIOS: readonly Scenario[] = [
  { name: "keys with 64 bytes", amount: 10_000_000, run: putKeys },
  { name: "MB in values of 1 MB", amount: 30_000, run: putData },
  { name: "watchers, a key each", amount: 100_000, run: watchers(10_000, "own key") },
  { name: "watchers of one key", amount: 10_000, run: watchers(100, "same key") },
  { name: "leases that expire at once", amount: 100_000, run: expireLeases },
  { name: "MB sent to a new member", amount: 1_000, run: addMember },
  { name: "clients that put 1 MB at once", amount: 200, run: putTogether },
  { name: "watch streams that end at once", amount: 60_000, run: endStreams },
  { name: "permissions of a role", amount: 3_000, run: grantPermissions },
];

async function measure({ name, run: work }: Scenario, amount: number): Promise<void> {
  const cluster = await Cluster.start({
    product: "quorate",
    command: [process.execPath, "--import", PRELOAD, MAIN],
    members: 1,
    flags: ["--log-level=error", "--quota-backend-bytes=68719476736"],
  });
  const subject = new Subject(cluster);
  try {
    const seconds = await work(subject, amount);
    await subject.notePause();
    const phases = Object.entries(seconds).map(([phase, took]) => `${phase} ${took.toFixed(1)} s`);
    const cells = [
      `${amount.toLocaleString("en")} ${name}`,
      phases.join(", "),
      `${Math.round(subject.memoryMiB)} MiB`,
      `${Math.round(subject.longestPauseMs)} ms`,
      `${Math.round(subject.busiestMs)} ms`,
    ];
    console.log(`| ${cells.join(" | ")} |`);
  } finally {
    subject.close();
    await cluster.stop({ keep: process.env["KEEP"] === "1" });
  }
}

const { values } = parseArgs({
  options: { only: { type: "string", default: "" }, amounts: { type: "string" } },
});
const chosen = SCENARIOS.filter(({ name }) => new RegExp(values.only).test(name));
console.log(
  "| amount | time | most memory | longest pause of the event loop | most processor time in one turn |\n| --- | --- | ---: | ---: | ---: |",
);
for (const scenario of chosen) {
  const amounts = values.amounts?.split(",").map(Number) ?? [scenario.amount / 10, scenario.amount];
  for (const amount of amounts) await measure(scenario, amount);
}
