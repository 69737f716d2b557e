/** Implements `npm start`, which runs a local cluster for trying things out. The cluster keeps its data between starts. */
import { spawn, type ChildProcess } from "node:child_process";
import { createReadStream, fstatSync, mkdirSync, openSync } from "node:fs";
import { join } from "node:path";
import { text as readText } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { withoutScheme } from "../../src/base/urls.ts";
import { parseFlags } from "../../src/process/flag-parser.ts";
import { boolean, choice, flagHelp, integer, map, text } from "../../src/process/flag.ts";
import { ensurePromptExit } from "../../src/process/prompt-exit.ts";
import { onEndSignal } from "../base/runtime/end-signals.ts";
import { greetingText } from "../cli/base/greeting.ts";
import { openDevPki } from "./pki.ts";

const CLIENT_PORT = 2379;
/** The distance between the ports of two members. A member's peer port follows its client port. */
const PORT_STEP = 10_000;
const PORT_MAX = 65_535;
const STOP_WITHIN_MS = 25_000;
const NAME_COLUMNS = 14;
const READY_MESSAGE = "ready to serve client requests";

const FLAGS = {
  members: map(choice(["1", "3", "5"], "3", "members of the cluster: 1, 3 or 5"), Number),
  port: integer(CLIENT_PORT, "client port of the first member"),
  "data-dir": text(null, "where the members keep their data and logs (default: below .quorate)"),
  tls: boolean(false, "generate certificates, and use TLS everywhere"),
};

interface MemberPlan {
  readonly name: string;
  readonly client: string;
  readonly peer: string;
}

interface StartedMember {
  readonly name: string;
  readonly child: ChildProcess;
  readonly logFile: string;
  /** The size of the log before this start, in bytes. */
  readonly logStart: number;
}

function planMembers(count: number, port: number, scheme: "http" | "https"): MemberPlan[] {
  return Array.from({ length: count }, (_, at) => ({
    name: `member-${at + 1}`,
    client: `${scheme}://127.0.0.1:${port + at * PORT_STEP}`,
    peer: `${scheme}://127.0.0.1:${port + 1 + at * PORT_STEP}`,
  }));
}

const MAIN = fileURLToPath(new URL("../main.ts", import.meta.url));

function startMember(
  member: MemberPlan,
  members: readonly MemberPlan[],
  directory: string,
  flags: readonly string[],
): StartedMember {
  const logFile = join(directory, `${member.name}.log`);
  const log = openSync(logFile, "a");
  const logStart = fstatSync(log).size;
  const env = Object.fromEntries(Object.entries(process.env).filter(keepsReadyMessage));
  const child = spawn(
    process.execPath,
    [
      ...process.execArgv,
      MAIN,
      `--name=${member.name}`,
      `--data-dir=${join(directory, member.name)}`,
      `--listen-client-urls=${member.client}`,
      `--advertise-client-urls=${member.client}`,
      `--listen-peer-urls=${member.peer}`,
      `--initial-advertise-peer-urls=${member.peer}`,
      `--initial-cluster=${members.map((each) => `${each.name}=${each.peer}`).join(",")}`,
      `--initial-cluster-token=quorate-start-${members.length}`,
      ...flags,
    ],
    { env, stdio: ["ignore", log, log], detached: true },
  );
  return { name: member.name, child, logFile, logStart };
}

/** Whether a member with this environment variable still writes `READY_MESSAGE` to its log file. */
function keepsReadyMessage([name, value]: readonly [string, string | undefined]): boolean {
  return !/^(QUORATE|ETCD)_LOG_(LEVEL|OUTPUTS)$/.test(name) || value === "debug";
}

/**
 * Starts the web console. `firstOutput` resolves with the line that has its address, or with a line that says that it has not
 * started.
 */
function startConsole(
  members: readonly MemberPlan[],
  flags: readonly string[],
): { readonly child: ChildProcess; readonly firstOutput: Promise<string> } {
  const endpoints = `--endpoints=${members.map(({ client }) => client).join(",")}`;
  // Leave out the environment variables of ctl, because they may be meant for another cluster.
  const env = Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^(QUORATE|ETCD)CTL_/.test(name)),
  );
  const args = [...process.execArgv, MAIN, "console", endpoints, ...flags];
  const child = spawn(process.execPath, args, { env, stdio: ["ignore", "pipe", "inherit"] });
  const firstOutput = new Promise<string>((resolve) => {
    child.stdout.setEncoding("utf8").once("data", resolve);
    child.once("close", () => resolve("The console has not started.\n"));
  });
  return { child, firstOutput };
}

/**
 * Resolves with null when all members are ready, or with a member that has ended. There is no timeout. Only a member's own log
 * counts, because another store may answer at its port.
 */
async function waitForAll(started: readonly StartedMember[]): Promise<StartedMember | null> {
  for (;;) {
    const ended = started.find(({ child }) => child.exitCode !== null || child.signalCode !== null);
    if (ended !== undefined) return ended;
    const logs = await Promise.all(started.map(readLog));
    if (logs.every((log) => log.includes(READY_MESSAGE))) return null;
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

/** Returns what the member has logged since this start. */
async function readLog({ logFile, logStart }: StartedMember): Promise<string> {
  return await readText(createReadStream(logFile, { start: logStart }));
}

/** Returns the last line of a member's log, which says why it ended. */
function lastLine(log: string): string {
  const lines = log.trimEnd().split("\n");
  return (lines.at(-1) ?? "").replace(/^quorate: /, "");
}

async function stopAll(children: readonly ChildProcess[]): Promise<void> {
  const exits = children.map((child) =>
    child.exitCode === null && child.signalCode === null
      ? new Promise((resolve) => child.once("exit", resolve))
      : Promise.resolve(),
  );
  for (const child of children) child.kill("SIGTERM");
  const killTimer = setTimeout(() => {
    for (const child of children) child.kill("SIGKILL");
  }, STOP_WITHIN_MS);
  await Promise.all(exits);
  clearTimeout(killTimer);
}

interface StartOptions {
  readonly count: number;
  /** The client port of the first member. */
  readonly port: number;
  readonly directory: string;
  readonly tls: boolean;
}

function readOptions(args: readonly string[]): StartOptions {
  const { values } = parseFlags(FLAGS, args);
  const { members: count, port, tls } = values;
  // The highest port in use is the last member's peer port.
  const firstPortMax = PORT_MAX - 1 - (count - 1) * PORT_STEP;
  if (port < 1 || port > firstPortMax)
    throw new Error(`--port=${port} must be a number from 1 to ${firstPortMax}`);
  return { count, port, directory: values["data-dir"] ?? defaultDirectory(count, port, tls), tls };
}

/** Returns a directory that depends on the options, because members store their URLs, and other URLs need other data. */
function defaultDirectory(count: number, port: number, tls: boolean): string {
  const suffix = `${port === CLIENT_PORT ? "" : `-at-${port}`}${tls ? "-tls" : ""}`;
  return join(".quorate", `cluster-of-${count}${suffix}`);
}

async function main(): Promise<void> {
  if (process.argv.includes("--help")) {
    process.stdout.write(`npm start -- [FLAGS]\n\n${flagHelp(FLAGS, NAME_COLUMNS)}`);
    return;
  }
  ensurePromptExit();
  let options: StartOptions;
  try {
    options = readOptions(process.argv.slice(2));
  } catch (error) {
    process.stderr.write(`npm start: ${error instanceof Error ? error.message : String(error)}\n`);
    process.exit(2);
  }
  const { count, port, directory, tls } = options;
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const pki = tls ? openDevPki(join(directory, "pki")) : null;
  const members = planMembers(count, port, pki === null ? "http" : "https");
  const [membersText, pronoun] = count === 1 ? ["1 member", "it"] : [`${count} members`, "them"];
  // If the terminal is closed, writing fails, but the members must still be stopped.
  for (const stream of [process.stdout, process.stderr]) stream.on("error", () => {});
  process.stdout.write(`Starting ${membersText}, with logs in ${join(directory, "*.log")}\n`);
  const started = members.map((member) =>
    startMember(member, members, directory, pki?.memberFlags ?? []),
  );
  const webConsole = startConsole(members, pki?.clientFlags ?? []);
  let stopping = false;
  const stop = (code: number): void => {
    if (stopping) return;
    stopping = true;
    process.stdout.write(`\nStopping ${pronoun}\n`);
    void stopAll([...started, webConsole].map(({ child }) => child)).then(() => process.exit(code));
  };
  onEndSignal(() => stop(0));
  const ended = await waitForAll(started);
  if (stopping) return;
  if (ended !== null) {
    const reason = lastLine(await readLog(ended));
    process.stderr.write(`npm start: ${ended.name} cannot start: ${reason}\n`);
    stop(1);
    return;
  }
  for (const { child, logFile } of started) {
    child.once("exit", (code) => {
      if (!stopping) process.stderr.write(`A member ended with code ${code}: see ${logFile}\n`);
    });
  }
  const greeting = greetingText({
    ready: `${membersText} ${count === 1 ? "is" : "are"} ready`,
    clientUrls: members.map(({ client }) => (tls ? client : withoutScheme(client))),
    clientFlags: pki?.clientFlags ?? [],
    dataDir: directory,
    howToStop: `Ctrl-C stops ${pronoun}, and the data stays.`,
  });
  const consoleLine = await webConsole.firstOutput;
  if (!stopping) process.stdout.write(`\n${consoleLine}${greeting}`);
}

await main();
