// @slow
/** The client library against a real server that never answers. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { KV, Maintenance } from "../../../../src/api/gen/methods.ts";
import { Client } from "../../../../src/client/client.ts";
import { defaultLimits } from "../../../../src/grpc/limits.ts";
import { GrpcServer } from "../../../../src/grpc/server.ts";
import { until } from "../../../support/tools.ts";

const MICROTASKS_MAX = 40;
const CALLS = {
  "a unary call": (client, signal) => client.kv.put("k", "v", { signal }),
  "a stream": (client, signal) => client.maintenance.snapshot({ signal }).next(),
};

for (const [name, begin] of Object.entries(CALLS)) {
  it(`${name} leaves nothing at the member, however soon it is aborted`, async (t) => {
    let requests = 0;
    const onMessage = () => requests++;
    const open = () => ({ onMessage, onHalfClose() {}, onClose() {} });
    const server = new GrpcServer({
      router: new Map([
        [KV.put.path, { kind: "serverStream", open }],
        [Maintenance.snapshot.path, { kind: "serverStream", open }],
      ]),
      http: null,
      limits: defaultLimits,
      observer: null,
      onError: assert.ifError,
    });
    const { port } = await server.listen({ host: "127.0.0.1", port: 0 }, null);
    const client = new Client({
      endpoints: [`127.0.0.1:${port}`],
      timeoutMs: 600_000,
      attemptTimeoutMs: 600_000,
    });
    t.after(async () => {
      client.close();
      await server.close();
    });
    const abortAfter = async (wait) => {
      const controller = new AbortController();
      const rejected = assert.rejects(begin(client, controller.signal), { code: "cancelled" });
      await wait(controller);
      await rejected;
    };
    const abortOnceItArrives = async (controller) => {
      const before = requests;
      await until("the request arrives", 30_000, () => requests > before);
      controller.abort();
    };

    await abortAfter(abortOnceItArrives);
    for (let microtasks = 0; microtasks < MICROTASKS_MAX; microtasks++) {
      await abortAfter(async (controller) => {
        for (let count = 0; count < microtasks; count++) await Promise.resolve();
        controller.abort();
      });
    }
    // The server has seen all earlier streams once it has the request of a later one.
    await abortAfter(abortOnceItArrives);
    await until("no stream is left", 10_000, () => server.counters.streams === 0);
  });
}
