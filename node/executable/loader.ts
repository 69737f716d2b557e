/**
 * The first script in each thread of the standalone program, which is one executable file with the modules embedded as assets.
 * The script makes all later modules load from those assets, and never from the disk. Otherwise Node would look for an optional
 * package in every folder above the program, even in /tmp.
 */
import { ADDONS, START, assetOfPackage } from "./names.ts";

// This script runs without a `require`.
const fs = process.getBuiltinModule("node:fs");
const { createRequire, isBuiltin, registerHooks } = process.getBuiltinModule("node:module");
const { getAsset, getAssetKeys } = process.getBuiltinModule("node:sea");
const { pathToFileURL } = process.getBuiltinModule("node:url");
const threads = process.getBuiltinModule("node:worker_threads");

// All threads use the main thread's `process.execPath`. A thread's own value differs once an installer has replaced or moved the
// file.
if (threads.isMainThread) threads.setEnvironmentData("program", process.execPath);
/** The folder in the URLs of the modules. Its path is below the program's file, so no real file can be created in it. */
const FOLDER = `${pathToFileURL(threads.getEnvironmentData("program") as string).href}/bin/`;
const DESCRIPTORS = "/proc/self/fd";
const ASSETS = new Set(getAssetKeys());

function linkOf(path: string): string | null {
  try {
    return fs.readlinkSync(path);
  } catch {
    // The descriptor was closed after the folder was listed. That always happens to the descriptor of the listing itself.
    return null;
  }
}

/**
 * Writes a native addon to a file in memory, and returns that file's path. Linux loads an addon only from a file, and the disk
 * may be read-only. The program's first machine instructions have created the empty file (see node/build/executable/prologue.ts).
 */
function unpack(addon: string): string {
  const descriptors = fs.existsSync(DESCRIPTORS) ? fs.readdirSync(DESCRIPTORS) : [];
  const found = descriptors.find(
    (each) => linkOf(`${DESCRIPTORS}/${each}`) === `/memfd:${addon} (deleted)`,
  );
  if (found === undefined)
    throw new Error(`cannot load ${addon}: mount /proc, and allow the system call memfd_create`);
  const bytes = new Uint8Array(getAsset(addon));
  const descriptor = Number(found);
  // Write only what the file still lacks. Threads that get here at the same time write the same bytes to the same places.
  for (let at = fs.fstatSync(descriptor).size; at < bytes.length;)
    at += fs.writeSync(descriptor, bytes, at, bytes.length - at, at);
  return `${DESCRIPTORS}/${found}`;
}

registerHooks({
  resolve(specifier, context, next) {
    if (isBuiltin(specifier)) return next(specifier, context);
    const name = specifier.replace(FOLDER, "").replace(/^\.\//, "");
    const asset = [name, assetOfPackage(name)].find((each) => ASSETS.has(each));
    if (asset !== undefined) return { url: FOLDER + asset, shortCircuit: true };
    const error = new Error(`Cannot find module '${specifier}' in ${process.execPath}`);
    throw Object.assign(error, { code: "MODULE_NOT_FOUND" });
  },
  load(url, context, next) {
    if (!url.startsWith(FOLDER)) return next(url, context);
    const asset = url.slice(FOLDER.length);
    const source = ADDONS.some((addon) => addon === asset)
      ? `process.dlopen(module, "${unpack(asset)}");`
      : getAsset(asset, "utf8");
    return { format: asset.endsWith(".js") ? "module" : "commonjs", source, shortCircuit: true };
  },
});

if (threads.isMainThread) createRequire(FOLDER)(START);
