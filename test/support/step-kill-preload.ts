/**
 * Kills its own process with SIGKILL after the Nth change of a name below a directory: `STEP_KILL=N:DIRECTORY`. With SIGSTOP as a
 * third part, it stops instead. What LevelDB does within a store is one step.
 */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

const [steps = "", directory = "", signal = "SIGKILL"] = (process.env["STEP_KILL"] ?? "").split(
  ":",
);
let left = Number(steps);

for (const name of ["renameSync", "mkdirSync", "rmSync"] as const) {
  const original = fs[name] as (path: string, ...rest: unknown[]) => unknown;
  const counted = (path: string, ...rest: unknown[]): unknown => {
    const existed = fs.existsSync(path);
    const result = original(path, ...rest);
    if (path.startsWith(directory) && existed !== fs.existsSync(path) && --left === 0) {
      fs.writeSync(2, `${signal} after ${name} ${path}\n`);
      process.kill(process.pid, signal);
    }
    return result;
  };
  Object.assign(fs, { [name]: counted });
}
syncBuiltinESMExports();
