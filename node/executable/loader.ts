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
/**
 * Each asset gets a URL in this folder, such as `file:///usr/bin/etcd/bin/start.cjs`. The path leads through the program's own
 * file, so no real file can be created in it.
 */
const VIRTUAL_FOLDER_URL = `${pathToFileURL(threads.getEnvironmentData("program") as string).href}/bin/`;
const DESCRIPTORS_PATH = "/proc/self/fd";
const ASSETS = new Set(getAssetKeys());

function linkTargetOf(path: string): string | null {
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
function unpackAddon(addon: string): string {
  const descriptors = fs.existsSync(DESCRIPTORS_PATH) ? fs.readdirSync(DESCRIPTORS_PATH) : [];
  const found = descriptors.find(
    (each) => linkTargetOf(`${DESCRIPTORS_PATH}/${each}`) === `/memfd:${addon} (deleted)`,
  );
  if (found === undefined)
    throw new Error(`cannot load ${addon}: mount /proc, and allow the system call memfd_create`);
  const bytes = new Uint8Array(getAsset(addon));
  const descriptor = Number(found);
  // Write only what the file still lacks. Threads that get here at the same time write the same bytes to the same places.
  for (let at = fs.fstatSync(descriptor).size; at < bytes.length;)
    at += fs.writeSync(descriptor, bytes, at, bytes.length - at, at);
  return `${DESCRIPTORS_PATH}/${found}`;
}

registerHooks({
  resolve(specifier, context, next) {
    if (isBuiltin(specifier)) return next(specifier, context);
    const name = specifier.replace(VIRTUAL_FOLDER_URL, "").replace(/^\.\//, "");
    const asset = [name, assetOfPackage(name)].find((each) => ASSETS.has(each));
    if (asset !== undefined) return { url: VIRTUAL_FOLDER_URL + asset, shortCircuit: true };
    const error = new Error(`Cannot find module '${specifier}' in ${process.execPath}`);
    throw Object.assign(error, { code: "MODULE_NOT_FOUND" });
  },
  load(url, context, next) {
    if (!url.startsWith(VIRTUAL_FOLDER_URL)) return next(url, context);
    const asset = url.slice(VIRTUAL_FOLDER_URL.length);
    const source = ADDONS.some((addon) => addon === asset)
      ? `process.dlopen(module, "${unpackAddon(asset)}");`
      : getAsset(asset, "utf8");
    return { format: asset.endsWith(".js") ? "module" : "commonjs", source, shortCircuit: true };
  },
});

// With the hooks in place, the main thread runs the asset that starts the program.
if (threads.isMainThread) createRequire(VIRTUAL_FOLDER_URL)(START);
