/** Replaces src/base/thread-script.ts in the standalone program, where each thread must run the loader first. */
import { NO_WARNINGS } from "../../../base/runtime/node-flags.ts";
import { LOADER, VFS_FLAG } from "./names.ts";

export const THREAD_FLAGS: string[] = [VFS_FLAG, NO_WARNINGS];

export function threadScript(moduleUrl: string, name: string): URL {
  const script = `
    import { getAsset } from "node:sea";
    import { runInThisContext } from "node:vm";
    runInThisContext(getAsset("${LOADER}", "utf8"), "${LOADER}");
    await import(${JSON.stringify(new URL(`./${name}.js`, moduleUrl).href)});`;
  return new URL(`data:text/javascript,${encodeURIComponent(script)}`);
}
