// @slow
import assert from "node:assert/strict";
import { once } from "node:events";
import { it } from "node:test";
import { runInNewContext } from "node:vm";
import { Worker } from "node:worker_threads";
import { collectGarbage } from "../../../../src/process/collect-garbage.ts";

const MODULE = new URL("../../../../src/process/collect-garbage.ts", import.meta.url).href;
/** Stops the thread before it creates its first context, until the gate opens. */
const THREAD = `
  const { parentPort, workerData: gate } = require("node:worker_threads");
  const vm = require("node:vm");
  const run = vm.runInNewContext;
  vm.runInNewContext = (code) => {
    parentPort.postMessage("waiting");
    Atomics.wait(gate, 0, 0);
    return run(code);
  };
  import(${JSON.stringify(MODULE)}).then(({ collectGarbage }) => collectGarbage());`;

it("two threads get the garbage collector at the same time, and leave V8's flag off", async () => {
  const gate = new Int32Array(new SharedArrayBuffer(4));
  const thread = new Worker(THREAD, { eval: true, workerData: gate });
  await once(thread, "message");
  collectGarbage();
  Atomics.store(gate, 0, 1);
  Atomics.notify(gate, 0);
  assert.deepEqual(await once(thread, "exit"), [0]);
  assert.equal(runInNewContext("typeof gc"), "undefined");
});
