/** A thread that runs one seed after the other. Runs share the compiled program and nothing else. */
import { realpathSync } from "node:fs";
import { queryObjects } from "node:v8";
import { parentPort, workerData } from "node:worker_threads";
import { NO_RELEASED_BUILD, unpackReleasedBuild } from "../../../support/released-build.ts";
import { PREVIOUS_RELEASE } from "../../../support/releases.ts";
import { Program, type SourceChange } from "../machines/program.ts";
import { World } from "../machines/world.ts";
import { type Outcome, type RunOptions, simulate } from "./cluster.ts";
import type { MemberProgram } from "./member.ts";
import { MUTANTS } from "./mutants.ts";
import type { Part } from "./settings.ts";

export interface WorkerOptions {
  /** The name of a deliberate bug; null for none. */
  readonly mutant: string | null;
  /** The optional parts of every run; null if the mutant or the seed decides. */
  readonly parts: readonly Part[] | null;
  readonly isSeparate: boolean;
  /** Whether to report what the members log. */
  readonly logs: boolean;
}

/** What the thread reports: lines of the members' logs, and at last how the run has ended. */
export type Report =
  | { readonly kind: "log"; readonly line: string }
  | { readonly kind: "passed"; readonly outcome: Outcome }
  | { readonly kind: "failed"; readonly seed: number; readonly error: string };

const LEAK_CHECK_RUNS = 20;

let runs = 0;
const port = parentPort;
if (port === null) throw new Error("this file runs in a thread of its own");
const report = (message: Report): void => port.postMessage(message);
const { mutant, parts, isSeparate, logs } = workerData as WorkerOptions;
const mutation = mutant === null ? null : (MUTANTS[mutant] ?? null);
const needs = parts ?? (mutation === null ? null : (mutation.needs ?? []));
/** Members of the release before serve an older version, and apply entries by its rules. */
const OLDER_VERSION = {
  file: "src/base/version.ts",
  find: "export const ETCD_VERSION = ",
  replace: 'export const ETCD_VERSION = "3.6.0"; export const NEXT_VERSION = ',
};
/** Members fill the files of their log with zeros first. Small ones take less time, and a short run uses several. */
const SMALL_LOG_FILES = {
  file: "node/base/config/flags.ts",
  find: '{ min: 4 * MIB }), "walSegmentBytes"',
  replace: '{ min: MIB / 16 }), "walSegmentBytes"',
};
/** An archiver notes that nothing was written so often that it happens in a short run. */
const FREQUENT_TAILS = {
  file: "src/backup/archiver/upkeep.ts",
  find: "const TAIL_MS = 20_000;",
  replace: "const TAIL_MS = 2_000;",
};
/** It waits for as many of these notes as before to find out whether another cluster uses its folder. */
const SHORT_QUIET = {
  file: "src/backup/archiver/place.ts",
  find: "const QUIET_MS = 45_000;",
  replace: "const QUIET_MS = 5_000;",
};
/** An upload allocates a whole part, and small snapshots have several this way. */
const SMALL_PARTS = {
  file: "src/backup/parts.ts",
  find: "export const PART_BYTES: number = ",
  replace: "export const PART_BYTES: number = 4_096; export const SHIPPED_BYTES = ",
};
/** A few large values fill a value file, and a few files cause a flush. */
const SMALL_VALUE_FILES = [
  {
    file: "src/backend/values/files.ts",
    find: "export const FILE_BYTES: number = ",
    replace: "export const FILE_BYTES: number = 12_288; export const SHIPPED_BYTES = ",
  },
  {
    file: "src/backend/flush-policy.ts",
    find: "export const FLUSH_BYTES: number = ",
    replace: "export const FLUSH_BYTES: number = 49_152; export const SHIPPED_BYTES = ",
  },
];
const SHRUNK = [SMALL_LOG_FILES, FREQUENT_TAILS, SHORT_QUIET, SMALL_PARTS, ...SMALL_VALUE_FILES];
const build = <Exports>(
  entry: string,
  changes: readonly SourceChange[],
): Promise<Program<Exports>> =>
  Program.build(entry, {
    changes: [...SHRUNK, ...changes],
    isSeparate,
  });
const bug = mutation === null ? [] : [mutation, ...(mutation.also ?? [])];
const programs: Pick<RunOptions, "program" | "before" | "released" | "archiver"> = {
  released: needs?.includes("released") === false ? [] : await buildReleases(),
  program: await build("main.ts", bug),
  before: await build("main.ts", [OLDER_VERSION]),
  archiver: await build("archive-main.ts", bug),
};
const log = logs ? { log: (line: string): void => report({ kind: "log", line }) } : {};

/** None in a clone without history, unless a release was asked for. */
async function buildReleases(): Promise<MemberProgram[]> {
  if (NO_RELEASED_BUILD !== false) {
    if (needs !== null) throw new Error(NO_RELEASED_BUILD);
    report({ kind: "log", line: `no member runs an earlier release: ${NO_RELEASED_BUILD}` });
    return [];
  }
  return [await buildReleased(PREVIOUS_RELEASE)];
}

async function buildReleased(
  release: Parameters<typeof unpackReleasedBuild>[0],
): Promise<MemberProgram> {
  const sources = unpackReleasedBuild(release, ["test/model/simulation", "test/support"]);
  try {
    const root = realpathSync(sources.folder);
    const parts = "test/model/simulation/machines/parts";
    return await Program.build("main.ts", { root, parts, changes: SHRUNK, isSeparate });
  } finally {
    sources.remove();
  }
}

/** A leak would show only in a long series of seeds, which then spends its time on garbage collection. */
function checkForLeak(): void {
  if (++runs !== LEAK_CHECK_RUNS) return;
  const kept = queryObjects(World, { format: "count" });
  if (kept > runs / 2) throw new Error(`${kept} of ${runs} runs are still in memory`);
}

async function run(seed: number): Promise<void> {
  try {
    checkForLeak();
    const options = { seed, ...programs, needs, ...log };
    report({ kind: "passed", outcome: await simulate(options) });
  } catch (error) {
    const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
    report({ kind: "failed", seed, error: text });
  }
}

port.on("message", (seed: number) => void run(seed));
