/** A wait that has ended leaves nothing behind, even if what it waited for lives on. */
import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { it } from "node:test";
import { queryObjects } from "node:v8";
import { Endpoint } from "../../../../src/client/endpoint.ts";
import { Deadline, onAborted } from "../../../../src/client/time.ts";
import { refusingEndpoint } from "../../../support/cluster.ts";

const WAITS = 1_000;

async function assertKeepsNoPromises(wait: () => Promise<void>): Promise<void> {
  const before = queryObjects(Promise, { format: "count" });
  for (let count = 0; count < WAITS; count++) await wait();
  const kept = queryObjects(Promise, { format: "count" }) - before;
  assert.ok(kept < WAITS / 10, `${kept} promises were kept`);
}

it("a wait leaves nothing attached to a pending promise", async () => {
  const { promise, resolve } = Promise.withResolvers<void>();
  const deadline = new Deadline(Infinity, [AbortSignal.abort()]);
  await assertKeepsNoPromises(() => deadline.wait(Infinity, promise));
  resolve();
});

it("a call that gives up leaves nothing attached to an endpoint that goes on connecting", async (t) => {
  using refusing = await refusingEndpoint();
  const endpoint = new Endpoint(refusing.endpoint, {
    credentials: null,
    serverName: null,
    useHttpsProxy: false,
    dialTimeoutMs: 100,
    probeTimeoutMs: 100,
    silenceMs: 100,
  });
  t.after(() => endpoint.close());
  void endpoint.ready(new Promise(() => {}));
  await assertKeepsNoPromises(() => endpoint.ready(Promise.resolve()));
});

it("a wait ends with a promise that has settled before, and rejects if that has", async () => {
  const deadline = new Deadline(Infinity, []);
  const failed = Promise.reject(new Error("failed"));
  for (let count = 0; count < 2; count++)
    await assert.rejects(deadline.wait(Infinity, failed), /failed/);
});

it("a signal has one listener while any is needed, and none afterwards", () => {
  const controller = new AbortController();
  const { signal } = controller;
  const removers = [onAborted(signal, assert.fail), onAborted(signal, assert.fail)];
  for (const remove of removers) {
    assert.equal(getEventListeners(signal, "abort").length, 1);
    remove();
  }
  assert.equal(getEventListeners(signal, "abort").length, 0);
  let calls = 0;
  onAborted(signal, () => calls++);
  controller.abort();
  assert.equal(calls, 1);
});
