/** The thread that turns stored values into text, which takes seconds for a large object of Kubernetes. */
import { parentPort } from "node:worker_threads";
import type { ValueOptions } from "../../src/reports/shown-value.ts";
import { diffValues } from "../../src/reports/value-diff.ts";
import { showValue } from "../../src/reports/value.ts";
import type { OpenedVersion } from "./api.ts";

export interface ValueTask extends ValueOptions {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** The previous value, against which the diff is computed, or null for no diff. */
  readonly previous: Uint8Array | null;
}

async function open(task: ValueTask): Promise<void> {
  const value = await showValue(task.key, task.value, task);
  const previous = task.previous && (await showValue(task.key, task.previous, task));
  const opened: OpenedVersion = { value, diff: diffValues(previous, value) };
  parentPort?.postMessage(opened, []);
}

parentPort?.on("message", (task: ValueTask) => void open(task));
