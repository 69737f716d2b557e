// Starts a program under a Node of version 24 or newer: this one, or the one that came with the package.
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { constants } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { OLDEST, bundledNode, isRecent } from "./bundled-node.js";

const FORWARDED = ["SIGINT", "SIGTERM", "SIGHUP"];
const root = join(dirname(fileURLToPath(import.meta.url)), "../..");

/**
 * Runs `folder`/main.ts, or the program `name` that was built from it. A checkout may have both, and uses the sources. Most of a
 * start is spent on finding and compiling hundreds of modules, so the build has few.
 */
export async function launch(name, folder) {
  const source = join(root, folder, "main.ts");
  const main = existsSync(source) ? source : join(root, "dist/bin", `${name}.js`);
  if (isRecent(process.versions.node)) {
    process.argv[1] = main;
    await import(main);
    return;
  }
  let node;
  try {
    node = bundledNode();
  } catch (error) {
    console.error(
      `${name}: needs Node ${OLDEST} or newer, this is ${process.version}: ${error.message}`,
    );
    process.exit(2);
  }
  const child = spawn(node, [main, ...process.argv.slice(2)], { stdio: "inherit" });
  for (const signal of FORWARDED) process.on(signal, () => child.kill(signal));
  child.on("error", (error) => {
    console.error(
      `${name}: needs Node ${OLDEST} or newer, this is ${process.version}, and ${node}, which came with the packages, cannot run here (${error.code}): install Node ${OLDEST}`,
    );
    process.exit(2);
  });
  child.on("exit", endAs);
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
