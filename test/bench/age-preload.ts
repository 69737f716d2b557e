/** Preloaded into a member. On SIGUSR2, it collects its garbage and writes its use of memory to `<data-dir>.heap`. */
import { renameSync, writeFileSync } from "node:fs";
import { getHeapSpaceStatistics } from "node:v8";
import { isMainThread } from "node:worker_threads";
import { collectGarbage } from "../../src/process/collect-garbage.ts";

const flag = "--data-dir=";
const dataDir = process.argv.find((word) => word.startsWith(flag))?.slice(flag.length);

if (isMainThread && dataDir !== undefined) {
  process.on("SIGUSR2", () => {
    collectGarbage();
    writeFileSync(
      `${dataDir}.heap.new`,
      JSON.stringify({ ...process.memoryUsage(), spaces: getHeapSpaceStatistics() }),
    );
    renameSync(`${dataDir}.heap.new`, `${dataDir}.heap`);
  });
}
