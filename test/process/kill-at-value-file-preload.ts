/** Preloaded into a member, which is then killed right after it has added or deleted its second value file by a rewrite. */
import files from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";

let changes = 0;

function onChanged(path: unknown): void {
  if (String(path).endsWith(".values") && ++changes === 2) process.kill(process.pid, "SIGKILL");
}

const { rename, rm } = files;
files.rename = (from, to) => rename(from, to).then(() => onChanged(to));
files.rm = (path, options) => rm(path, options).then(() => onChanged(path));
syncBuiltinESMExports();
