/** Reads the runner's arguments, and selects the jobs that they ask for. */
import { relative, resolve } from "node:path";
import { parseArgs } from "node:util";
import { ROOT } from "../scan.ts";
import { changedPaths } from "./changes.ts";
import type { Job } from "./jobs.ts";
import { isIn } from "./selection.ts";
import { addedBy, isAmong, RELEASE_PARTS } from "./suites.ts";

export interface Order {
  readonly command: "commit" | "all" | "search" | "release" | "named";
  readonly jobs: readonly Job[];
  /** The duration of a search. */
  readonly minutes: number;
  readonly failed: boolean;
  readonly list: boolean;
  readonly record: boolean;
  readonly verbose: boolean;
}

/** Starting a Kubernetes cluster takes several minutes, which a shorter search spends better. */
const KUBERNETES_MINUTES_MIN = 30;

export const USAGE =
  "usage: .ci/run [--base=COMMIT | all | search --minutes N | release [PART…] | FILE…] [--failed] [--list]; see test/README.md";

const OPTIONS = {
  base: { type: "string" },
  minutes: { type: "string" },
  failed: { type: "boolean", default: false },
  long: { type: "boolean", default: false },
  list: { type: "boolean", default: false },
  record: { type: "boolean", default: false },
  verbose: { type: "boolean", default: false },
} as const;

/** Throws an error for the user if the arguments are wrong. */
export function readOrder(args: readonly string[], everyJob: readonly Job[]): Order {
  const { values, positionals } = parseArgs({ args, allowPositionals: true, options: OPTIONS });
  const [first, ...rest] = positionals;
  const command =
    (["all", "search", "release"] as const).find((word) => word === first) ??
    (first === undefined ? "commit" : "named");
  const minutes = Number(values.minutes ?? 0);
  if (command === "search" && !(minutes > 0 && minutes <= 10_000))
    throw new Error("search needs --minutes with a number above 0, up to 10000");
  if (command !== "search" && values.minutes !== undefined)
    throw new Error("only search takes --minutes");
  if (command === "search" && (values.failed || values.record))
    throw new Error("search takes neither --failed nor --record");
  if (command !== "commit" && values.base !== undefined)
    throw new Error("only the run for a commit takes --base");
  if (command !== "named" && values.long) throw new Error("only named tests take --long");
  if (command === "all" && rest.length > 0) throw new Error(`all takes no "${rest[0]}"`);

  const select = {
    commit: () => forCommit(everyJob, values.base ?? "HEAD~"),
    all: () => everyJob.filter((job) => ["always", "all"].includes(job.suite) && !job.isQuick),
    search: () => forSearch(rest.length > 0 ? named(everyJob, rest, false) : everyJob, minutes),
    release: () => forRelease(everyJob, rest),
    named: () => named(everyJob, positionals, values.long),
  };
  const jobs = select[command]();
  if (command === "search" && rest.length > 0 && jobs.length === 0)
    throw new Error(`${rest.join(" ")} has no test that a search of ${minutes} minutes runs`);
  return { ...values, command, minutes, jobs };
}

function forCommit(jobs: readonly Job[], base: string): Job[] {
  const added = addedBy(changedPaths(base));
  return jobs.filter(({ suite, path, isLong, isQuick }) =>
    suite === "always" ? !isQuick : !isLong && isAmong(path, added),
  );
}

function forSearch(jobs: readonly Job[], minutes: number): Job[] {
  return jobs.filter(
    ({ turns, needs }) =>
      turns > 0 && (minutes >= KUBERNETES_MINUTES_MIN || !needs.includes("kubernetes")),
  );
}

function forRelease(jobs: readonly Job[], words: readonly string[]): Job[] {
  const parts = Object.keys(RELEASE_PARTS);
  const unknown = words.find((word) => !parts.includes(word));
  if (unknown !== undefined)
    throw new Error(`release has no part "${unknown}". The parts are ${parts.join(", ")}`);
  return jobs.filter(({ suite }) => (words.length > 0 ? words : parts).includes(suite));
}

/** Each word is a folder, a file, or the name of a job. */
function named(jobs: readonly Job[], words: readonly string[], hasLong: boolean): Job[] {
  const selected = words.flatMap((word) => {
    const path = relative(ROOT, resolve(word));
    const found = jobs.filter(
      (job) => job.name === word || ((hasLong || !job.isLong) && isIn(job.path, path)),
    );
    if (found.length > 0) return found;
    throw new Error(`"${word}" is no test file or folder, and none of all, search, and release`);
  });
  return [...new Set(selected)];
}
