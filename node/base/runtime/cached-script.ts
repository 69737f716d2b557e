/**
 * Loads a bundled CommonJS script, and caches its compiled code. Node's own cache stores a module before it has run, when V8 has
 * compiled only its top level. This one is written at the exit, so it also has the functions that were called.
 */
import { subscribe } from "node:diagnostics_channel";
import {
  closeSync,
  fsyncSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createRequire, getCompileCacheDir } from "node:module";
import { join } from "node:path";
import { getAsset, isSea } from "node:sea";
import { fileURLToPath } from "node:url";
import { Script } from "node:vm";

/** Modules of Node that take milliseconds to load, and that are imported far more often than used. */
const LOADED_AT_FIRST_USE = /^(?:node:)?(?:child_process|dns|dns\/promises|v8|zlib)$/;

type Wrapper = (module: object, require: (name: string) => unknown, importMeta: object) => void;

/**
 * Returns the exports of the script beside this bundle, which is one expression of the type `Wrapper`. `name` must change with
 * the script's text, because V8 compares only the length.
 */
export function loadCachedScript(name: string): unknown {
  const url = new URL(name, import.meta.url);
  const directory = getCompileCacheDir();
  const cache = directory === undefined ? null : join(directory, name);
  const cachedData = cache === null ? undefined : readIfPossible(cache);
  const source = isSea() ? getAsset(name, "utf8") : readFileSync(url, "utf8");
  const script = new Script(source, { filename: fileURLToPath(url), cachedData });
  if (cache !== null && script.cachedDataRejected !== false) saveAfterTypicalRun(script, cache);
  const load = createRequire(url);
  const require = (id: string): unknown =>
    LOADED_AT_FIRST_USE.test(id)
      ? Object.create(
          new Proxy({}, { get: (_, key): unknown => Reflect.get(load(id) as object, key) }),
        )
      : load(id);
  const module = { exports: {} };
  (script.runInThisContext() as Wrapper)(module, require, { url: url.href });
  return module.exports;
}

function readIfPossible(path: string): Buffer | undefined {
  try {
    return readFileSync(path);
  } catch {
    return undefined;
  }
}

/** The cache is written once, so it waits for a run that connects and succeeds. `--help` would compile too little. */
function saveAfterTypicalRun(script: Script, path: string): void {
  let hasConnected = false;
  subscribe("net.client.socket", () => (hasConnected = true));
  process.on("exit", (code) => {
    try {
      if (code === 0 && hasConnected) save(script, path);
    } catch {
      // The directory is read-only or full, and the next start compiles the script again.
    }
  });
}

/** V8 does not verify the data, so the file gets its name only when it is durable. An exit cannot wait for `replaceFile`. */
function save(script: Script, path: string): void {
  const temporary = `${path}.${process.pid}`;
  const file = openSync(temporary, "wx");
  try {
    writeFileSync(file, script.createCachedData());
    fsyncSync(file);
    renameSync(temporary, path);
  } finally {
    closeSync(file);
    rmSync(temporary, { force: true });
  }
}
