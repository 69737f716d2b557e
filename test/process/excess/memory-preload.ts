/**
 * Preloaded into a member with `node --import`. On SIGUSR2 the member collects its garbage, and writes the bytes that are still
 * in use to `<data-dir>.memory`.
 */
import { renameSync, writeFileSync } from "node:fs";
import { isMainThread } from "node:worker_threads";
import { collectGarbage } from "../../../src/process/collect-garbage.ts";

const flag = "--data-dir=";
const dataDir = process.argv.find((word) => word.startsWith(flag))?.slice(flag.length);

if (isMainThread && dataDir !== undefined) {
  process.on("SIGUSR2", () => {
    collectGarbage();
    const { heapUsed, external } = process.memoryUsage();
    writeFileSync(`${dataDir}.memory.new`, String(heapUsed + external));
    renameSync(`${dataDir}.memory.new`, `${dataDir}.memory`);
  });
}
