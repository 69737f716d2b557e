/**
 * The first script in each thread of the standalone program, which is one executable file with the modules embedded as assets.
 * The script makes all later modules load from those assets, and never from the disk. Otherwise Node would look for an optional
 * package in every folder above the program, even in /tmp.
 *
 * Node's `useVfs` with `vfsArchive` could replace this script, but a command then takes 60% more processor time to start in Node
 * 26.15, and still 20% more with a hook that resolves its imports.
 */
import { ADDONS, START, assetOfPackage } from "./names.ts";

// This script runs without a `require`.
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
const ASSETS = new Set(getAssetKeys());

/**
 * Returns a module that loads a native addon. Linux loads an addon only from a file, and the disk may be read-only, so it goes
 * through a virtual file system, from which Node makes a file in memory.
 */
function addonModule(addon: string): string {
  return `const files = require("node:vfs").create();
    files.writeFileSync("/${addon}", Buffer.from(require("node:sea").getRawAsset("${addon}")));
    files.mount();
    try {
      process.dlopen(module, files.mountPoint + "/${addon}");
    } finally {
      files.unmount();
    }`;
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
      ? addonModule(asset)
      : getAsset(asset, "utf8");
    return { format: asset.endsWith(".js") ? "module" : "commonjs", source, shortCircuit: true };
  },
});

// With the hooks in place, the main thread runs the asset that starts the program.
if (threads.isMainThread) createRequire(VIRTUAL_FOLDER_URL)(START);
