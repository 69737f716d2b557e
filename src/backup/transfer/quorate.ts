/**
 * Runs the program `quorate` as a child process, for example to restore a snapshot. Transfers and the archiver need it because
 * only the member's program reads and writes data directories. Parameters named `quorate` are the command that starts it: the
 * executable, followed by any arguments that come before the subcommand.
 */
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { PROGRESS_LEAD } from "../../base/progress.ts";
import { FEATURES } from "../../base/releases.ts";
import { TransferError } from "./result.ts";

/** The restored member, as its own flags will describe it. */
export interface RestoredMember {
  readonly name: string;
  /** Contains this member alone, since a restored cluster starts with one member. */
  readonly initialCluster: string;
  readonly initialClusterToken: string;
  readonly peerUrls: string;
  /** Added to the snapshot's revision, so that watchers of the previous cluster never see a revision go back. */
  readonly bumpRevision: number;
  /** The cluster's incarnation. It has to match the one that the operator gives the members when they start. */
  readonly incarnation: number;
  /** The kind of cluster that the restored cluster will follow. Absent if it follows none. */
  readonly follow?: "etcd" | "quorate";
}

export interface BuiltMember {
  readonly clusterId: string;
  readonly memberId: string;
  readonly revision: number;
}

/** How much of the end of the program's error output is quoted in a message. */
const ERROR_CHARACTERS = 2_000;
const EXIT_USAGE = 2;

/** A cluster that follows another gets no bump, because it must continue with the revisions of the followed cluster. */
export function bumpOf({ bumpRevision, follow }: RestoredMember): number {
  return follow === undefined ? bumpRevision : 0;
}

/** Creates `dataDir` from the snapshot in `file`, completely or not at all. */
export async function restoreMember(
  quorate: readonly string[],
  file: string,
  dataDir: string,
  member: RestoredMember,
  { signal, log }: { readonly signal: AbortSignal; readonly log: (line: string) => void },
  extraFlags: readonly string[] = [],
): Promise<BuiltMember> {
  const bump = bumpOf(member);
  const args = [
    "snapshot",
    "restore",
    file,
    "--write-out=json",
    `--data-dir=${dataDir}`,
    `--name=${member.name}`,
    `--initial-cluster=${member.initialCluster}`,
    `--initial-cluster-token=${member.initialClusterToken}`,
    `--initial-advertise-peer-urls=${member.peerUrls}`,
    `--incarnation=${member.incarnation}`,
    ...(member.follow === undefined ? [] : [`--follow=${member.follow}`]),
    ...(bump > 0 ? [`--bump-revision=${bump}`, "--mark-compacted"] : []),
    ...(bump === 0 && member.follow === undefined ? await keepRevisionFlags(quorate, signal) : []),
    ...extraFlags,
  ];
  return parseBuiltMember(await runQuorate(quorate, args, signal, log));
}

/**
 * Returns the program's standard output. If the program fails, rejects with the end of its error output. Every exit code but that
 * of a usage error is taken to mean that the snapshot is damaged.
 */
export async function runQuorate(
  quorate: readonly string[],
  args: readonly string[],
  signal: AbortSignal,
  onProgress: (line: string) => void = () => {},
): Promise<string> {
  const [program = "", ...leadingArgs] = quorate;
  const { code, endedBy, stdout, stderr } = await run(
    program,
    [...leadingArgs, ...args],
    signal,
    onProgress,
  );
  if (code === 0) return stdout;
  const text = stderr.trim().slice(-ERROR_CHARACTERS);
  // The message names only the subcommand, such as `snapshot restore`, without flags and paths.
  const subcommand = args.filter((argument) => /^[a-z]+$/.test(argument)).join(" ");
  // A signal, for example after the program has run out of memory, says nothing about the snapshot.
  if (code === null)
    throw new TransferError(
      "Failed",
      `quorate ${subcommand} was ended by ${endedBy}. ${text}`.trim(),
    );
  const reason = code === EXIT_USAGE ? "Misconfigured" : "SnapshotDamaged";
  throw new TransferError(reason, `quorate ${subcommand}: ${text || `exited with code ${code}`}`);
}

function parseBuiltMember(stdout: string): BuiltMember {
  const parsed = JSON.parse(stdout) as Partial<BuiltMember>;
  const { clusterId, memberId, revision } = parsed;
  if (clusterId === undefined || memberId === undefined || revision === undefined)
    throw new TransferError("Failed", `unexpected output of quorate snapshot restore: ${stdout}`);
  return { clusterId, memberId, revision };
}

interface Finished {
  /** Null: killed by a signal. */
  readonly code: number | null;
  readonly endedBy: NodeJS.Signals | null;
  readonly stdout: string;
  readonly stderr: string;
}

async function run(
  program: string,
  args: readonly string[],
  signal: AbortSignal,
  onProgress: (line: string) => void,
): Promise<Finished> {
  signal.throwIfAborted();
  // A restore would read the settings of a member on this machine, such as the directory of its log.
  const env = Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^(?:ETCD|QUORATE)_/.test(name)),
  );
  const child = spawn(program, args, { env, stdio: ["ignore", "pipe", "pipe"] });
  const stop = (): void => void child.kill("SIGTERM");
  signal.addEventListener("abort", stop, { once: true });
  let [stdout, stderr] = ["", ""];
  child.stdout.setEncoding("utf8").on("data", (text: string) => (stdout += text));
  createInterface({ input: child.stderr }).on("line", (line) => {
    if (line.startsWith(PROGRESS_LEAD)) onProgress(line.slice(PROGRESS_LEAD.length));
    else stderr += `${line}\n`;
  });
  try {
    const code = await new Promise<number | null>((resolve, reject) => {
      child.on("close", resolve);
      child.on("error", (error) => reject(cannotRun(program, error)));
    });
    signal.throwIfAborted();
    return { code, endedBy: child.signalCode, stdout, stderr };
  } finally {
    signal.removeEventListener("abort", stop);
  }
}

export function cannotRun(program: string, { message }: Error): TransferError {
  return new TransferError(
    "Misconfigured",
    `cannot run ${program}: ${message}. Set --quorate to the command that starts quorate`,
  );
}

/** Whether this `quorate` program, which may be from an earlier release, has a feature of `snapshot restore`. */
export async function restoreSupports(
  quorate: readonly string[],
  feature: "archiveRestore" | "minRevision" | "keepRevision",
  signal: AbortSignal,
): Promise<boolean> {
  const help = await runQuorate(quorate, ["snapshot", "restore", "--help"], signal);
  return help.includes(FEATURES[feature].flag);
}

/** Returns the flags with which this `quorate` program restores a snapshot at the snapshot's own revision. */
export async function keepRevisionFlags(
  quorate: readonly string[],
  signal: AbortSignal,
): Promise<string[]> {
  return (await restoreSupports(quorate, "keepRevision", signal))
    ? [FEATURES.keepRevision.flag]
    : [];
}

/** Rejects if this `quorate` program cannot restore archives, as in the first release. */
export async function checkRestoresArchives(
  quorate: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  if (!(await restoreSupports(quorate, "archiveRestore", signal)))
    throw new TransferError("Misconfigured", "the members cannot restore archives: upgrade them");
}
