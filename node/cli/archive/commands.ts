/** Declares the commands of `quorate archive`, which is also available as `quorate-operator archive`. */
import { spawn } from "node:child_process";
import { accessSync, constants, statSync, writeFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { shellWord } from "../../../src/base/shell-word.ts";
import { columnsOf } from "../../../src/base/terminal-text.ts";
import { timeText } from "../../../src/base/time-text.ts";
import { exactCommand } from "../../../src/process/exact-words.ts";
import type { FlagValues } from "../../../src/process/flag.ts";
import { openLog } from "../../../src/process/logger.ts";
import { systemTime } from "../../../src/process/time.ts";
import {
  ARCHIVED,
  CLUSTER_ID,
  EXTRACT,
  ONE_TIME,
  PLACE,
  SNAPSHOT,
  STORE,
  TARGET,
  WORK,
} from "../../../src/backup/flags.ts";
import {
  type BackupProgram,
  command,
  maybeHelp,
  type ProcessIo,
  type Runnable,
  runOnce,
  scanOptions,
  timed,
  type TransferIo,
  transferIo,
} from "../../../src/backup/program.ts";
import { leftBehindBy } from "../../../src/backup/succession.ts";
import { lastStateOf } from "../../../src/backup/succession-notes.ts";
import {
  archiveIn,
  openStore,
  required,
  targetFlags,
  fetchOptionsOf,
} from "../../../src/backup/transfer/options.ts";
import { cannotRun } from "../../../src/backup/transfer/quorate.ts";
import {
  EXIT_PERMANENT,
  TransferError,
  type TransferResult,
  encodeResult,
  exitCodeOf,
  misconfigured,
  toFailure,
} from "../../../src/backup/transfer/result.ts";
import { fetchSnapshot } from "../../../src/backup/transfer/stored-snapshot.ts";
import { fetchArchive } from "../../../src/backup/archiver/fetch.ts";
import { findSpans } from "../../../src/backup/archiver/find-restore.ts";
import { keptIn, keptSnapshotOf } from "../../../src/backup/archiver/kept.ts";
import { readContents, readSuccession } from "../../../src/backup/archiver/lineage.ts";
import { listSources } from "../../../src/backup/archiver/list.ts";
import { checkOldestSnapshots } from "../../../src/backup/archiver/oldest-snapshots.ts";
import { archivedCluster, withVariables } from "./connection.ts";
import { outcomeText } from "./outcome-text.ts";
import { proveArchive } from "../../../src/backup/archiver/prove.ts";
import { serve, SERVE_FLAGS } from "./serve.ts";
import { ArchiveState, type ArchiveStatus } from "../../../src/backup/archiver/state.ts";
import { verifyArchive } from "../../../src/backup/archiver/verify-archive.ts";

/**
 * What a command returns: an `ArchiveStatus` for `status`, null if there is no result to print, and otherwise a `TransferResult`,
 * which may be a failure. Only a `TransferResult` has the property `kind`, and only a failure has `message`.
 */
type Outcome = TransferResult | ArchiveStatus | null;

/** The flags of all commands that end by themselves. */
const COMMON = { ...PLACE, ...ONE_TIME, ...STORE };

const runArchiver = withVariables(
  command(
    {
      words: "run",
      help: "archives the log of a cluster until you stop the command",
      flags: SERVE_FLAGS,
    },
    (options, { signal }) => serve(options, signal).then(() => null),
  ),
);

const list = command(
  {
    words: "list",
    help: "lists the archives and backups in a store, with the flags that restore each of them",
    flags: {
      ...COMMON,
      cluster: { ...PLACE.cluster, help: "list only the clusters with this name" },
      path: { ...PLACE.path, help: "list only what is below this folder of the store" },
    },
  },
  async (options, { signal }) => {
    using store = await openStore(options);
    return await listSources(store, { path: options.path, cluster: options.cluster, signal });
  },
);

const status = command(
  {
    words: "status",
    help: "prints the time range that can be restored from the archive",
    flags: { ...CLUSTER_ID, ...COMMON },
  },
  async (options, { signal, now: wallClock }) => {
    using store = await openStore(options);
    const archive = archiveIn(store, options);
    const histories = await archive.inventory(signal);
    const clusterId = options["cluster-id"];
    const spans = await findSpans(archive, histories, clusterId, signal);
    // `ArchiveState` computes the status, as in a running archiver that has just started. Its lag is then the greater of the
    // archiver's uptime and the age of the archive's end. A clock that stands still makes the uptime 0, which leaves the age.
    const stoppedClock = (): number => 0;
    const state = new ArchiveState({ now: stoppedClock, wall: wallClock });
    const lastSpan = spans.at(-1);
    // Treats the last span as current, so that the status takes its revision and the lag from that span.
    state.onSpans(spans, "current");
    const folder =
      clusterId === null
        ? await readSuccession(archive, histories, spans, signal)
        : await readContents(archive, histories, clusterId, signal);
    const own = basename(lastSpan?.history.folder ?? "");
    state.leftBehind = leftBehindBy(folder, own).map(lastStateOf);
    state.kept = keptIn(folder, own);
    // `run` is the span's range of log indexes.
    state.index = lastSpan?.stretch.last ?? 0;
    state.onProof(
      lastSpan === undefined ? null : await archive.lastProof(lastSpan.history.folder, signal),
    );
    const { coldError } = await checkOldestSnapshots(archive, spans, signal);
    if (coldError !== null) state.onFailure("presence", coldError);
    const keptSnapshot =
      lastSpan === undefined ? null : await keptSnapshotOf(archive, lastSpan.history, signal);
    return keptSnapshot === null ? state.status() : { ...state.status(), keptSnapshot };
  },
);

const verify = command(
  { words: "verify", help: "reads the whole archive and checks it", flags: COMMON },
  async (options, io) => {
    using store = await openStore(options);
    const archive = archiveIn(store, options);
    const unencrypted = store.trackUnencrypted();
    const result = await timed(io, () => verifyArchive(archive, io.signal, io.log));
    if (options["encryption-key-file"] === null) return result;
    if (unencrypted.size > 0)
      io.log(
        `warning: files that are not encrypted: ${unencrypted.size}. Only 'archive run --encryption-key-file' encrypts, and earlier files stay readable until they are deleted`,
      );
    return { ...result, unencrypted: unencrypted.size };
  },
);

const fetch = command(
  {
    words: "fetch",
    help: "copies the files that 'quorate snapshot restore' needs from an archive or a backup into --dir",
    flags: {
      dir: { ...WORK.dir, help: "folder to copy the files to; it must be absent or empty" },
      ...SNAPSHOT,
      ...TARGET,
      ...COMMON,
    },
  },
  async (options, io): Promise<Outcome> => {
    using store = await openStore(options);
    const { key, sha256 } = options;
    const nextFlags = `--min-revision=${timeText(io.now())} --data-dir=…`;
    if (key !== null) {
      const [archiveFlag] = targetFlags(options);
      if (archiveFlag !== undefined)
        misconfigured(`--key names a backup, which has only one state: remove ${archiveFlag}`);
      const dir = required(options, "dir");
      const snapshot = await timed(io, () => fetchSnapshot(store, key, sha256, dir, io));
      io.log(`next: quorate snapshot restore ${shellWord(snapshot.base)} ${nextFlags}`);
      return { kind: "archiveFetch", ...snapshot };
    }
    const archive = archiveIn(store, options);
    const folder = required(options, "dir");
    const fetched = await timed(io, () =>
      fetchArchive(fetchOptionsOf(options, archive, io), folder),
    );
    const { base, log, bytes, seconds } = fetched;
    const flags = targetFlags(options).map((flag) => ` ${shellWord(flag)}`);
    io.log(
      `next: quorate snapshot restore ${shellWord(base)} --log=${shellWord(log)}${flags.join("")} ${nextFlags}`,
    );
    return { kind: "archiveFetch", base, log, bytes, seconds };
  },
);

const extract = command(
  {
    words: "extract",
    help: "prints the keys that begin with --prefix, in the format that 'quorate ctl load' reads",
    flags: { ...EXTRACT, ...TARGET, ...WORK, ...COMMON },
  },
  async (options, io) => {
    using store = await openStore(options);
    const archive = archiveIn(store, options);
    const wanted = fetchOptionsOf(options, archive, io);
    const folder = await mkdtemp(join(options.dir ?? tmpdir(), "extract-"));
    try {
      const { base, log } = await fetchArchive(wanted, join(folder, "archive"));
      const prefix = options.prefix === null ? [] : [`--prefix=${options.prefix}`];
      const args = [
        "snapshot",
        "extract",
        base,
        `--log=${log}`,
        ...prefix,
        ...targetFlags(options),
      ];
      await printKeys(quorateOf(options, io), args, folder, io.signal);
      return null;
    } finally {
      await rm(folder, { recursive: true, force: true });
    }
  },
);

const prove = command(
  {
    words: "prove",
    help: "restores the archive to a temporary folder, and compares the result with the running cluster",
    flags: { ...ARCHIVED, ...WORK, ...COMMON },
  },
  async (options, io) => {
    using store = await openStore(options);
    const archive = archiveIn(store, options);
    const source = {
      ...archivedCluster(options),
      signal: io.signal,
      onDifference: io.onDifference,
    };
    const [quorate, folder] = [quorateOf(options, io), options.dir ?? tmpdir()];
    return await timed(io, () =>
      proveArchive({ archive, source, quorate, folder, time: systemTime, log: io.log }),
    );
  },
);

export const SUBCOMMANDS: readonly Runnable<Outcome>[] = [
  runArchiver,
  list,
  status,
  verify,
  fetch,
  extract,
  withVariables(prove),
];

const ARCHIVE: BackupProgram<Outcome> = {
  name: "quorate archive",
  commands: SUBCOMMANDS,
  abortMessages: {
    Interrupted: "it was interrupted by a signal",
    DeadlineExceeded: "it took longer than --deadline-seconds",
  },
  checkResultFile,
};

/** Runs `quorate archive`, and resolves with the exit code. `args` are the arguments after "archive". */
export async function run(args: readonly string[], io: ProcessIo): Promise<number> {
  if (maybeHelp(ARCHIVE, args.length > 0 ? args : ["help"], io)) return 0;
  if (args[0] !== runArchiver.words)
    return await runArchive(args, transferIo(io), columnsOf(io.stdout) !== null);
  // `archive run` is a service, so it has no deadline, and reports warnings and errors to its log.
  const logger = openLog("info");
  try {
    const log = (line: string): void => logger.warn({}, line);
    await runArchiver.run(scanOptions(args.slice(1)), { ...transferIo(io), log });
    return 0;
  } catch (thrown) {
    const { reason, message } = toFailure(thrown);
    logger.error({ reason }, message);
    return EXIT_PERMANENT;
  }
}

/**
 * Runs a one-time command, and resolves with the exit code: 0 for success, 1 for a failure, or 2 if a retry cannot help. `args`
 * are the arguments after "archive". The result is printed as JSON, or as text on a terminal. The file of --result always gets
 * the JSON.
 */
export async function runArchive(
  args: readonly string[],
  io: TransferIo,
  isTerminal = false,
): Promise<number> {
  const { outcome, resultFile } = await runOnce(ARCHIVE, args, io);
  if (outcome === null) return 0;
  const json = "kind" in outcome ? encodeResult(outcome) : JSON.stringify(outcome);
  // A failure's message goes to standard error on a terminal, and also for `extract`, whose standard output is the input of
  // another command.
  if ("message" in outcome && (isTerminal || args[0] === "extract")) io.log(outcome.message);
  else io.print(isTerminal ? outcomeText(outcome) : json);
  if (resultFile !== null) writeFileSync(resultFile, json);
  return "kind" in outcome ? exitCodeOf(outcome, "archive") : 0;
}

/** Checks that the path of --result is writable. A wrong path must not fail a command after its work is done. */
function checkResultFile(path: string): void {
  try {
    const found = statSync(path, { throwIfNoEntry: false });
    if (found?.isDirectory() === true) throw new Error("it is a directory");
    accessSync(found === undefined ? dirname(path) : path, constants.W_OK);
  } catch (thrown) {
    misconfigured(`--result=${path} cannot be written: ${toFailure(thrown).message}`);
  }
}

function quorateOf({ quorate }: FlagValues<typeof WORK>, io: TransferIo): readonly string[] {
  return quorate ?? io.ownCommand ?? ["quorate"];
}

/**
 * Runs `quorate` with `args`, and passes its output on. The first parameter has the words of --quorate, the command that starts
 * `quorate`. `folder` is for its temporary files.
 */
async function printKeys(
  [program = "", ...programArgs]: readonly string[],
  args: readonly string[],
  folder: string,
  signal: AbortSignal,
): Promise<void> {
  const exact = exactCommand([program, ...programArgs, ...args], {
    ...process.env,
    TMPDIR: folder,
  });
  const child = spawn(exact.program, exact.args, {
    stdio: ["ignore", "inherit", "inherit"],
    env: exact.env,
    signal,
  });
  const code = await new Promise<number | null>((resolve, reject) => {
    child.on("close", resolve);
    child.on("error", (error) => reject(cannotRun(program, error)));
  });
  if (code !== 0) throw new TransferError("Failed", "quorate snapshot extract has failed");
}
