/**
 * Preloaded into a member with `node --import`. While the file `<data-dir>.blocking` exists, it gets a line for each synchronous
 * call of the event loop that names a path in the data directory.
 */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { isMainThread } from "node:worker_threads";
import { DATA_DIR } from "./preloaded-member.ts";

if (isMainThread && DATA_DIR !== undefined) {
  const file = `${DATA_DIR}.blocking`;
  const { appendFileSync, existsSync } = fs;
  for (const name of Object.keys(fs).filter((each) => each.endsWith("Sync"))) {
    const apply = (call: () => unknown, self: unknown, args: unknown[]): unknown => {
      const [path] = args;
      const isOwn = typeof path === "string" && `${path}/`.startsWith(`${DATA_DIR}/`);
      if (isOwn && existsSync(file)) appendFileSync(file, `${name} ${path}\n`);
      return Reflect.apply(call, self, args);
    };
    const original: unknown = Reflect.get(fs, name);
    if (typeof original === "function") Reflect.set(fs, name, new Proxy(original, { apply }));
  }
  syncBuiltinESMExports();
}
