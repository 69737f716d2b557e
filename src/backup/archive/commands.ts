/** `quorate-operator archive`: the commands, and what they make of their flags. */
import { spawn } from "node:child_process";
import { accessSync, constants, statSync, writeFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { Logger } from "../../base/ports.ts";
import { type Time, systemTime } from "../../process/time.ts";
import { TransferOptions, openStore, restoreTargetOf } from "../transfer/options.ts";
import {
  TransferError,
  type TransferResult,
  encodeResult,
  exitCodeOf,
  toFailure,
} from "../transfer/result.ts";
import type { SourceOptions } from "../transfer/source.ts";
import type { TransferIo } from "../transfer/transfer.ts";
import { ArchiveAgent } from "./agent.ts";
import { ArchiveStore } from "./archive-store.ts";
import { Bases } from "./bases.ts";
import { fetchArchive } from "./fetch.ts";
import { clusterIdOf, findSpans } from "./find-restore.ts";
import { archiveFolder } from "./layout.ts";
import { outcomeText } from "./outcome-text.ts";
import { proveArchive } from "./prove.ts";
import { ArchiveState, type ArchiveStatus } from "./state.ts";
import { Upkeep } from "./upkeep.ts";
import { verifyArchive } from "./verify-archive.ts";

interface Call {
  readonly options: TransferOptions;
  readonly archive: ArchiveStore;
  readonly io: TransferIo;
}

type Outcome = TransferResult | ArchiveStatus | null;

const ONE_TIME: Readonly<Record<string, (call: Call) => Promise<Outcome>>> = {
  status,
  verify,
  fetch,
  extract,
  prove,
};

/** A day: operators set shorter ones. */
const DEADLINE_SECONDS = 86_400;
/** The cluster hears an acknowledgement once a second at most. */
const INTERVAL_MS_MIN = 1_000;

export function isOneTime(command: string): boolean {
  return command !== "run";
}

/** The text of --help. */
export function archiveHelp(): string {
  return `Usage: quorate-operator archive COMMAND [FLAGS]

  run       archives the log of a cluster until it is stopped
  status    prints from when to when the archive can be restored
  fetch     copies what a restore needs to --dir, for 'quorate snapshot restore'
  extract   prints the keys that begin with --prefix, for 'quorate ctl load'
  verify    reads the whole archive and checks it
  prove     restores the archive and compares it with the cluster

Which archive:
  --path=FOLDER               folder of all archives in the store
  --cluster=NAME              name of the cluster
  --cluster-id=ID             status, fetch, extract: only this cluster and those that it has replaced
  --store-dir=DIR             the store is this existing directory
  --store=s3|gcs|azure|claim  kind of any other store (s3)
  --claim-root=DIR            with --store=claim: where a Kubernetes volume is mounted
  --s3-bucket, --s3-region, --s3-endpoint, --s3-path-style, --s3-ca-file
                              credentials: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or those of the machine
  --gcs-bucket, --gcs-key-file
  --azure-account, --azure-container
  --encryption-key-file=FILE  a key a line, 32 bytes in base64: the first encrypts, all decrypt

Which cluster (run, prove):
  --endpoints=URLS            client URLs of all members
  --tls-dir=DIR               folder with ca.crt, tls.crt and tls.key
  --root-passwords=FILE       the password of root, as a list in JSON: ["secret"]

When (fetch, extract); by default the newest:
  --to-time=TIME              such as 2026-12-19T10:14:59Z
  --to-revision=N

run:
  --interval=5s               how often the log is stored: so much may be lost
  --base-every=6h             time between two snapshots
  --window=168h               how far back one can go
  --port=8080, --host=ADDRESS /status, /metrics and /healthz; port 0: none

Other:
  --dir=DIR                   fetch: an empty or new folder; extract, prove: for temporary files
  --quorate=COMMAND           extract, prove: the program of the members (quorate)
  --deadline-seconds=N        ends one-time commands
  --result=FILE               also writes the result to a file
`;
}

/**
 * Runs a one-time command. Resolves with the exit code: 0, 1, or 2 if a retry cannot help. `args`: those after "archive". The
 * result is JSON unless it is printed to a terminal.
 */
export async function runArchive(
  args: readonly string[],
  io: TransferIo,
  isTerminal = false,
): Promise<number> {
  const [name = "", ...rest] = args;
  let resultFile: string | null = null;
  let outcome: Outcome;
  try {
    const options = new TransferOptions(rest);
    resultFile = resultFileOf(options);
    outcome = await dispatch(name, options, io);
  } catch (thrown) {
    outcome = toFailure(thrown);
  }
  if (outcome === null) return 0;
  const text = "kind" in outcome ? encodeResult(outcome) : JSON.stringify(outcome);
  // The output of extract is for another command.
  if ("message" in outcome && (isTerminal || name === "extract")) io.log(outcome.message);
  else io.print(isTerminal ? outcomeText(outcome) : text);
  if (resultFile !== null) writeFileSync(resultFile, text);
  return "kind" in outcome ? exitCodeOf(outcome, "archive") : 0;
}

/** Checked before the command runs: a wrong path must not fail it after its work. */
function resultFileOf(options: TransferOptions): string | null {
  const path = options.text("result");
  try {
    if (path === null) return null;
    const found = statSync(path, { throwIfNoEntry: false });
    if (found?.isDirectory() === true) throw new Error("it is a directory");
    accessSync(found === undefined ? dirname(path) : path, constants.W_OK);
    return path;
  } catch (thrown) {
    throw new TransferError(
      "Misconfigured",
      `--result=${path} cannot be written: ${toFailure(thrown).message}`,
    );
  }
}

async function dispatch(name: string, options: TransferOptions, io: TransferIo): Promise<Outcome> {
  const command = Object.hasOwn(ONE_TIME, name) ? ONE_TIME[name] : undefined;
  if (command === undefined)
    throw new TransferError(
      "Misconfigured",
      `unknown command '${name}', must be one of run, ${Object.keys(ONE_TIME).join(", ")}`,
    );
  const seconds = options.count("deadline-seconds", DEADLINE_SECONDS);
  const deadline = AbortSignal.timeout(seconds * 1000);
  const signal = AbortSignal.any([io.signal, deadline]);
  const archive = await openArchive(options);
  try {
    return await command({ options, archive, io: { ...io, signal } });
  } catch (thrown) {
    // After an abort the operation may fail with any error; the reason of the abort is what matters.
    if (io.signal.aborted) throw new TransferError("Interrupted", "it was interrupted by a signal");
    if (deadline.aborted)
      throw new TransferError("DeadlineExceeded", "it took longer than --deadline-seconds");
    throw thrown;
  } finally {
    archive.objects.close();
  }
}

async function openArchive(options: TransferOptions): Promise<ArchiveStore> {
  const folder = archiveFolder(options.text("path"), options.required("cluster"));
  return new ArchiveStore(await openStore(options), folder);
}

/** For `run`. The caller closes it after the agent has ended. */
export async function openAgent(
  options: TransferOptions,
  context: { readonly time: Time; readonly logger: Logger; readonly signal: AbortSignal },
): Promise<{
  readonly agent: ArchiveAgent;
  readonly state: ArchiveState;
  readonly close: () => void;
}> {
  const { time, logger, signal } = context;
  const state = new ArchiveState(time);
  const { objects, folder } = await openArchive(options);
  const archive = new ArchiveStore(state.progress.watch(objects), folder);
  const cluster = options.required("cluster");
  const source = sourceOf(options);
  const bases = new Bases({
    archive,
    cluster,
    source,
    everyMs: options.duration("base-every", "6h"),
    windowMs: options.duration("window", "168h"),
    signal,
    now: () => time.wall(),
    log: (line) => logger.info({}, line),
  });
  const upkeep = new Upkeep({ archive, bases, state, ...context });
  const intervalMs = options.duration("interval", "5s");
  if (intervalMs < INTERVAL_MS_MIN)
    throw new TransferError("Misconfigured", "--interval must be at least 1s");
  const agent = new ArchiveAgent({
    archive,
    cluster,
    source,
    intervalMs,
    upkeep,
    state,
    ...context,
  });
  return { agent, state, close: () => archive.objects.close() };
}

function sourceOf(options: TransferOptions): Omit<SourceOptions, "signal"> {
  return {
    endpoints: options.required("endpoints").split(","),
    tlsDir: options.text("tls-dir"),
    serverNames: options.text("server-names")?.split(",") ?? [],
    passwordsFile: options.text("root-passwords"),
    policy: options.choice("source", ["PreferFollower", "Leader", "Any"], "PreferFollower"),
  };
}

async function status({ options, archive, io }: Call): Promise<ArchiveStatus> {
  const { signal } = io;
  const spans = await findSpans(
    archive,
    await archive.inventory(signal),
    clusterIdOf(options),
    signal,
  );
  const state = new ArchiveState({ now: () => 0, wall: io.now });
  const last = spans.at(-1);
  state.onSpans(spans, true);
  state.index = last?.run.last ?? 0;
  state.onProof(last === undefined ? null : await archive.lastProof(last.history.folder, signal));
  return state.status();
}

async function verify({ archive, io }: Call): Promise<Outcome> {
  const began = io.now();
  const found = await verifyArchive(archive, io.signal, io.log);
  return { ...found, seconds: secondsSince(began, io) };
}

async function fetch({ options, archive, io }: Call): Promise<Outcome> {
  const began = io.now();
  const folder = options.required("dir");
  const wanted = {
    archive,
    target: restoreTargetOf(options),
    clusterId: clusterIdOf(options),
    ...io,
  };
  const fetched = await fetchArchive(wanted, folder);
  const flags = (["to-time", "to-revision"] as const).flatMap((name) => {
    const text = options.text(name);
    return text === null ? [] : [` --${name}=${text.replaceAll(" ", "T")}`];
  });
  io.log(
    `next: quorate snapshot restore ${fetched.base} --log=${fetched.log}${flags.join("")} --data-dir=…`,
  );
  return { kind: "archiveFetch", ...fetched, seconds: secondsSince(began, io) };
}

async function extract({ options, archive, io }: Call): Promise<null> {
  const wanted = {
    archive,
    target: restoreTargetOf(options),
    clusterId: clusterIdOf(options),
    ...io,
  };
  const parent = options.text("dir") ?? tmpdir();
  const folder = await mkdtemp(join(parent, "extract-"));
  try {
    const { base, log } = await fetchArchive(wanted, join(folder, "archive"));
    const flags = (["prefix", "to-time", "to-revision"] as const).flatMap((name) => {
      const text = options.text(name);
      return text === null ? [] : [`--${name}=${text}`];
    });
    const args = ["snapshot", "extract", base, `--log=${log}`, ...flags];
    await printKeys(quorateOf(options), args, folder, io.signal);
    return null;
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** Passes the program's output on. */
async function printKeys(
  [program = "", ...first]: readonly string[],
  args: readonly string[],
  folder: string,
  signal: AbortSignal,
): Promise<void> {
  const child = spawn(program, [...first, ...args], {
    stdio: ["ignore", "inherit", "inherit"],
    env: { ...process.env, TMPDIR: folder },
    signal,
  });
  const code = await new Promise<number | null>((resolve, reject) => {
    child.on("close", resolve);
    child.on("error", (error) =>
      reject(new TransferError("Misconfigured", `cannot run ${program}: ${error.message}`)),
    );
  });
  if (code !== 0) throw new TransferError("Failed", "quorate snapshot extract has failed");
}

async function prove({ options, archive, io }: Call): Promise<Outcome> {
  const began = io.now();
  const proved = await proveArchive({
    archive,
    source: { ...sourceOf(options), signal: io.signal },
    quorate: quorateOf(options),
    folder: options.text("dir") ?? tmpdir(),
    time: systemTime,
    log: io.log,
  });
  return { ...proved, seconds: secondsSince(began, io) };
}

function quorateOf(options: TransferOptions): readonly string[] {
  return (options.text("quorate") ?? "quorate").split(" ");
}

function secondsSince(began: number, io: TransferIo): number {
  return Math.ceil((io.now() - began) / 1000);
}
