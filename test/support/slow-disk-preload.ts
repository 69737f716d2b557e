/**
 * Preloaded into a member with `node --import`. While the file `<data-dir>.slow` exists, each write of the log takes longer by
 * the number of milliseconds in that file, or fails if the file contains EIO, or hangs while it contains "forever". The
 * thread that writes the log really waits.
 *
 * With the query `?all` in this module's URL, the event loop's writes of the log wait and fail as well.
 */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { env } from "node:process";
import threads, { isMainThread, type WorkerOptions } from "node:worker_threads";
import { DATA_DIR } from "./preloaded-member.ts";

const FILE = "SLOW_DISK_FILE";
const EIO = -5;

if (!isMainThread) slowWrites(env[FILE] ?? "");
else if (DATA_DIR !== undefined) {
  if (import.meta.url.endsWith("?all")) slowWrites(`${DATA_DIR}.slow`);
  slowThreads(`${DATA_DIR}.slow`);
}

/** Loads this file into the thread that writes the log too. */
function slowThreads(file: string): void {
  // Not in the process's own environment: a member replaces itself with tuned flags, and would then slow its event loop too.
  const slowed = { execArgv: ["--import", import.meta.url], env: { ...env, [FILE]: file } };
  const { Worker } = threads;
  threads.Worker = class extends Worker {
    constructor(script: string | URL, options: WorkerOptions = {}) {
      const isLog = options.name === "quorate-log";
      super(script, isLog ? { ...options, ...slowed } : options);
    }
  };
  syncBuiltinESMExports();
}

/** 0 if the file was deleted meanwhile. */
function readOrder(file: string): string {
  try {
    return fs.readFileSync(file, "utf8");
  } catch {
    return "0";
  }
}

function slowWrites(file: string): void {
  const { writeSync } = fs;
  const cell = new Int32Array(new SharedArrayBuffer(4));
  const slow = (...args: Parameters<typeof writeSync>): number => {
    // Only the WAL is written at a position. Sockets and the log output are written by this function too.
    if ((args as unknown[])[4] !== undefined && fs.existsSync(file)) {
      const order = readOrder(file);
      if (order === "EIO") throw Object.assign(new Error("the disk fails"), { errno: EIO });
      if (order !== "forever") Atomics.wait(cell, 0, 0, Number(order));
      while (readOrder(file) === "forever") Atomics.wait(cell, 0, 0, 20);
    }
    return writeSync(...args);
  };
  fs.writeSync = slow as typeof writeSync;
  syncBuiltinESMExports();
}
