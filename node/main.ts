/**
 * The entry point: `node node/main.ts FLAGS` runs a member, and `node node/main.ts COMMAND ARGUMENTS` runs a command. A member
 * first restarts itself in place, with runtime options and an environment that can only be set before the process starts. The
 * process ID stays the same. If started through a link named etcdctl or etcdutl, the process acts as that program.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { enableCompileCache } from "node:module";
import { availableParallelism } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { notTextMessage } from "../src/base/words.ts";
import { exactArguments, exactEnvironment } from "../src/process/exact-words.ts";
import { endOnUnhandledSignals } from "../src/process/first-process.ts";
import type * as Frequent from "./cli/frequent.ts";
import { commandFirst } from "./cli/is-command.ts";
import { loadCachedScript } from "./base/runtime/cached-script.ts";
import { ignoreUnusedSignals } from "./base/runtime/end-signals.ts";
import { NO_WARNINGS, resetV8Flags, V8_FLAGS } from "./base/runtime/node-flags.ts";
import { programOf } from "./base/runtime/program.ts";
import { ownArguments } from "./base/runtime/restart-process.ts";

/** The script of the frequent commands, and their first words. Defined only in a bundle: see tooling/build/quick-start.ts. */
declare const FREQUENT_SCRIPT:
  | { readonly name: string; readonly words: readonly string[] }
  | undefined;

/** The environment variable that marks a process which has already restarted itself. */
const RESTARTED_VARIABLE = "QUORATE_RUNTIME";
/** The version of V8 in Node 26, which is known to have all of `V8_FLAGS`. */
const KNOWN_V8 = "14.6.";
/**
 * Settings for glibc's malloc, which by default would keep the peak memory of each LevelDB thread and of each large buffer.
 * - All threads share one arena. A second one added fragmentation and no throughput.
 * - An allocation above the mmap threshold (40 KiB) is returned to the system when it is freed, but costs a page fault for every
 *   4 KiB. So buffers that are needed often are kept below the threshold, are part of a slab, or are reused. The threshold lies
 *   above the 32 KiB that V8's compilers allocate at a time.
 */
const MALLOC: Readonly<Record<string, string>> = {
  MALLOC_ARENA_MAX: "1",
  MALLOC_TRIM_THRESHOLD_: "131072",
  MALLOC_MMAP_THRESHOLD_: "40960",
};
/**
 * The size of libuv's thread pool. libuv lets DNS lookups take at most half of the pool, so with eight threads, four are always
 * left for the store. Of the four for lookups, one is still free if the lookups of three peers hang.
 */
const THREAD_POOL = { UV_THREADPOOL_SIZE: "8" };
/** The number of threads on which V8 compiles and collects garbage by default, however few processors there are. */
const V8_THREADS_MAX = 4;

/**
 * Exits if an argument or a variable names one of the file descriptors 3 to 15, such as `/dev/fd/3`. Node.js closes those at the
 * restart, and then uses their numbers itself, so reading such a file might never end.
 */
function exitIfDescriptorWouldClose(): void {
  const variables = Object.entries(process.env).filter(([name]) => /^(ETCD|QUORATE)_/.test(name));
  const given = [...process.argv, ...variables.flat()].join(" ");
  const [path] = /\/(?:dev|proc\/self)\/fd\/(?:[3-9]|1[0-5])\b/.exec(given) ?? [];
  if (path === undefined) return;
  process.stderr.write(
    `${program}: ${path} cannot be read, because Node.js closes the descriptors 3 to 15: use - for standard input, a named pipe, or a higher descriptor\n`,
  );
  process.exit(2);
}

/** Exits if a setting is not UTF-8. The restart would change its bytes, and so name another directory or prefix. */
async function exitIfSettingIsNotText(): Promise<void> {
  let message = notTextMessage(args);
  for (const [name, value] of Object.entries(exactEnvironment())) {
    const [, suffix] = /^(?:ETCD|QUORATE)_(.*)/.exec(name) ?? [];
    if (suffix === undefined || value?.isWellFormed() !== false) continue;
    const { FLAG_NAMES } = await import("./base/config/flags.ts");
    if (FLAG_NAMES.has(suffix.toLowerCase().replaceAll("_", "-")))
      message = `${name} must be valid UTF-8`;
  }
  if (message === null) return;
  process.stderr.write(`${program}: ${message}\n`);
  process.exit(2);
}

/**
 * Returns those of `V8_FLAGS` that this V8 knows, or none if Node cannot list its flags. Node does not start with an unknown
 * flag, and any version of V8 may drop one.
 */
function supportedV8Flags(): readonly string[] {
  if (process.versions.v8.startsWith(KNOWN_V8)) return V8_FLAGS;
  const { spawnSync } = process.getBuiltinModule("node:child_process");
  const { stdout } = spawnSync(process.execPath, ["--v8-options"], { timeout: 10_000 });
  const listed = new Set(String(stdout).match(/(?<=^ +--)\S+/gm));
  // The list has bare names, so `--no-foo` and `--foo=1` are both looked up as `foo`.
  return V8_FLAGS.filter((flag) => listed.has(flag.replaceAll(/^--(?:no-)?|=.*/g, "")));
}

/**
 * Sets the name that `ps` and `pgrep` show, and returns whether that worked. `process.title` is not used, because it would also
 * overwrite the arguments, which audits of a cluster read.
 */
function nameProcess(): boolean {
  try {
    writeFileSync("/proc/self/comm", program);
    return true;
  } catch {
    return false;
  }
}

/**
 * Returns NODE_OPTIONS with a limit on V8's threads that leaves one processor to the main thread. The limit is not passed as a
 * flag, because the standalone executable, which has Node built in, takes no Node flags. The user's options come last, so they
 * win.
 */
function nodeOptions(): string {
  const threads = Math.min(V8_THREADS_MAX, Math.max(1, availableParallelism() - 1));
  return `--v8-pool-size=${threads} ${process.env["NODE_OPTIONS"] ?? ""}`;
}

/** Replaces this process with one that has the tuned settings. Returns only if that was done already, or if Node cannot do it. */
function restartTuned(): void {
  if (process.env[RESTARTED_VARIABLE] !== undefined || process.execve === undefined) return;
  exitIfDescriptorWouldClose();
  const environment: NodeJS.ProcessEnv = {
    ...MALLOC,
    ...THREAD_POOL,
    ...process.env,
    NODE_OPTIONS: nodeOptions(),
    [RESTARTED_VARIABLE]: "1",
  };
  const cache = compileCache();
  if (cache !== null) environment["NODE_COMPILE_CACHE"] ??= cache;
  const flags = process.execArgv.filter((flag) => flag !== NO_WARNINGS);
  process.execve(
    process.execPath,
    // The first argument is the name of the process. If naming the process failed, /proc may be missing, and Node then finds its
    // own path only in this argument.
    [
      isNamed ? program : process.execPath,
      ...ownArguments([...supportedV8Flags(), NO_WARNINGS, ...flags]),
    ],
    environment,
  );
}

/**
 * Creates and returns the directory for compiled code. It is beside the program, where other users cannot write. Returns null if
 * this process cannot write there either.
 */
function compileCache(): string | null {
  const root = join(dirname(fileURLToPath(import.meta.url)), "..");
  const directory = join(root, "node_modules", ".cache", "quorate");
  try {
    mkdirSync(directory, { recursive: true });
    return directory;
  } catch {
    return null;
  }
}

/** Runs the command and returns true, if it is one of the frequent commands of `ctl`. */
async function maybeRunFrequent(line: readonly string[]): Promise<boolean> {
  if (program !== "etcdctl" && (program === "etcdutl" || line[0] !== "ctl")) return false;
  if (typeof FREQUENT_SCRIPT === "object") {
    const { name, words } = FREQUENT_SCRIPT;
    if (!line.some((word) => words.includes(word))) return false;
    resetV8Flags();
    return await (loadCachedScript(name) as typeof Frequent).maybeRun(line);
  }
  return await (await import("./cli/frequent.ts")).maybeRun(line);
}

endOnUnhandledSignals();
ignoreUnusedSignals();
const program = programOf();
const isNamed = nameProcess();
const args = exactArguments();
// The arguments of a command, or null if this process is to run a member.
const commandArgs =
  program === "etcdctl" || program === "etcdutl" ? args : await commandFirst(args);
if (commandArgs !== null) {
  // Most of a command's time is spent on compiling its modules.
  const cache = compileCache();
  if (cache !== null) enableCompileCache(cache);
  const hasRun = await maybeRunFrequent(commandArgs);
  if (!hasRun) await (await import("./cli/run-command.ts")).main(commandArgs);
} else {
  await exitIfSettingIsNotText();
  restartTuned();
  const { main } = await import("./member-process.ts");
  await main(args);
}
