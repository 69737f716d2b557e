/**
 * The thread of `ThreadSha256`. For a range of the shared memory, it hashes the bytes and answers null. For null, it answers with
 * the digest.
 */
import { createHash } from "node:crypto";
import { parentPort, workerData } from "node:worker_threads";

export type Sha256Task = readonly [from: number, end: number] | null;

const memory = new Uint8Array(workerData as SharedArrayBuffer);
const hash = createHash("sha256");

parentPort?.on("message", (task: Sha256Task) => {
  if (task !== null) hash.update(memory.subarray(...task));
  parentPort?.postMessage(task === null ? hash.digest() : null, []);
});
