/** Puts and gets a key in a steady rhythm. In a thread of its own, so that a busy test does not delay it. */
import { parentPort, workerData } from "node:worker_threads";
import { MemberClient } from "../../support/client.ts";
import type { BystanderOrder, BystanderReport } from "./bystander.ts";

const PAUSE_MS = 10;
const TIMEOUT_MS = 60_000;

const { endpoint, readsOnly } = workerData as BystanderOrder;
const client = new MemberClient(endpoint);
const key = Buffer.from("bystander");
let errors: string[] = [];
let calls = 0;
let longestMs = 0;
/** When the current report began. A call that began earlier does not count. */
let reportMs = 0;
let callMs: number | null = null;

async function call(name: string, fields: Readonly<Record<string, unknown>>): Promise<void> {
  const began = performance.now();
  callMs = began;
  try {
    await client.call(name, fields, TIMEOUT_MS);
  } catch (error) {
    errors.push(String(error));
  }
  callMs = null;
  if (began < reportMs) return;
  calls++;
  longestMs = Math.max(longestMs, performance.now() - began);
}

parentPort?.on("message", () => {
  const now = performance.now();
  // The call that is still waiting counts too.
  if (callMs !== null && callMs >= reportMs) longestMs = Math.max(longestMs, now - callMs);
  const report: BystanderReport = { calls, longestMs, errors };
  parentPort?.postMessage(report);
  errors = [];
  calls = longestMs = 0;
  reportMs = now;
});

for (;;) {
  if (!readsOnly) await call("KV/Put", { key, value: Buffer.from(String(performance.now())) });
  await call("KV/Range", { key });
  await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
}
