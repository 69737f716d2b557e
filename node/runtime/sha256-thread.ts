/** The thread of `ThreadSha256`. Answers each message: a range of the shared memory with null, and null with the digest. */
import { createHash } from "node:crypto";
import { parentPort, workerData } from "node:worker_threads";

export type Sha256Task = readonly [from: number, end: number] | null;

const memory = new Uint8Array(workerData as SharedArrayBuffer);
const hash = createHash("sha256");

parentPort?.on("message", (task: Sha256Task) => {
  if (task !== null) hash.update(memory.subarray(...task));
  parentPort?.postMessage(task === null ? hash.digest() : null, []);
});
