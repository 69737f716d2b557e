// Starts a program under a Node of version 26 or newer: this one, or the one that came with the package.
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { constants } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { OLDEST, bundledNode, isRecent } from "./bundled-node.js";

const FORWARDED = ["SIGINT", "SIGTERM", "SIGHUP"];
/** A member ignores these. The first would open the debugger of this process; the others would end it, but not the member. */
const IGNORED = ["SIGUSR1", "SIGUSR2", "SIGALRM", "SIGVTALRM", "SIGXCPU", "SIGIO", "SIGPWR"];
const F_SETFD = 2;
const root = join(dirname(fileURLToPath(import.meta.url)), "../..");

/**
 * Runs `folder`/main.ts, or the program `name` that was built from it. A checkout may have both, and uses the sources. Most of a
 * start is spent on finding and compiling hundreds of modules, so the build has few.
 */
export async function launch(name, folder, { mayFetch = true, oldest = OLDEST } = {}) {
  const source = join(root, folder, "main.ts");
  const main = existsSync(source) ? source : join(root, "dist/bin", `${name}.js`);
  if (isRecent(process.versions.node, oldest)) {
    await import(main);
    return;
  }
  let node;
  try {
    node = bundledNode(mayFetch);
  } catch (error) {
    console.error(
      `${name}: needs Node ${OLDEST} or newer, this is ${process.version}: ${error.message}`,
    );
    process.exit(2);
  }
  // The new Node runs this launcher again, by the same path: the name of a link to it selects the program.
  const args = process.argv.slice(1);
  const descriptors = descriptorsFor(args);
  // This Node has replaced bytes that are not UTF-8. A child can still read them from the command line of this process.
  if (!args.some((arg) => arg.includes("\ufffd"))) replaceProcess(node, args, descriptors);
  runAsChild(name, node, args, descriptors);
}

/** Only where the process cannot be replaced. It then stands in for the program, as far as a parent can. */
function runAsChild(name, node, args, descriptors) {
  const stdio = Array.from({ length: Math.max(...descriptors) + 1 }, (_, at) =>
    descriptors.includes(at) ? at : "ignore",
  );
  for (const signal of IGNORED) process.on(signal, () => {});
  const env = { ...process.env, QUORATE_LAUNCHER_PID: String(process.pid) };
  const child = spawn(node, args, { stdio, env });
  for (const signal of [...FORWARDED, "SIGQUIT"]) process.on(signal, () => child.kill(signal));
  child.on("error", (error) => {
    console.error(
      `${name}: needs Node ${OLDEST} or newer, this is ${process.version}, and ${node}, which came with the packages, cannot run here (${error.code}): install Node ${OLDEST}`,
    );
    process.exit(2);
  });
  if (child.pid === undefined) return;
  const guard = guardAgainstKill(child.pid);
  child.on("exit", (code, signal) => {
    guard.kill("SIGKILL");
    endAs(code, signal);
  });
}

/** SIGKILL cannot be forwarded, but it closes the input of this shell, which then kills the program. */
function guardAgainstKill(pid) {
  const options = { detached: true, stdio: ["pipe", "ignore", "ignore"] };
  const script = 'read -r _; kill -KILL "$0"';
  return spawn("/bin/sh", ["-c", script, String(pid)], options).on("error", () => {});
}

/** The standard streams, and open files that `args` name, as for a shell's `<(…)`. Node marks them to be closed by exec. */
function descriptorsFor(args) {
  const named = args.join(" ").matchAll(/\/(?:dev|proc\/self)\/fd\/(\d+)/g);
  const open = [...named].filter(([path]) => existsSync(path));
  return [0, 1, 2, ...open.map(([, number]) => Number(number))];
}

/**
 * Supervisors signal the process that they have started, and systemd accepts only its message that a service is ready. Returns
 * only if it fails. `process.execve` is missing in Node 20, and aborts the process if the program cannot run.
 */
function replaceProcess(program, args, descriptors) {
  try {
    const libc = createRequire(import.meta.url)("koffi").load(null);
    const control = libc.func("int fcntl(int, int, int)");
    for (const descriptor of descriptors) control(descriptor, F_SETFD, 0);
    libc.func("int execv(const char *, const char **)")(program, [program, ...args, null]);
  } catch {
    // koffi is optional.
  }
}

/** Ends as the program did, by the same signal if it was one: a shell then stops its loop or script as well. */
function endAs(code, signal) {
  if (signal === null) process.exit(code);
  const shown = 128 + constants.signals[signal];
  if (!FORWARDED.includes(signal)) process.exit(shown);
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
  // The first process of a container cannot be ended by its own signals.
  setTimeout(() => process.exit(shown), 1_000);
}
