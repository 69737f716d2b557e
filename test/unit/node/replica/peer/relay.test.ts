/** A relay against a real server. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { Client, credentials } from "@grpc/grpc-js";
import { Relay } from "../../../../../node/replica/peer/relay.ts";
import { Peer } from "../../../../../src/api/gen/methods.ts";
import { MemoryAccount } from "../../../../../src/base/memory-account.ts";
import { defaultLimits } from "../../../../../src/grpc/limits.ts";
import { GrpcServer } from "../../../../../src/grpc/server.ts";
import { until } from "../../../../support/tools.ts";

const IGNORED = {
  onResponse() {},
  onClosed() {},
  onLost() {},
  onDisconnected() {},
  onDamaged() {},
};

for (const end of ["reset", "abort"]) {
  it(`${end} leaves no stream at the peer, even in the iteration that began the relay`, async (t) => {
    let requests = 0;
    const open = () => ({ onMessage: () => requests++, onHalfClose() {}, onClose() {} });
    const server = new GrpcServer({
      router: new Map([[Peer.forward.path, { kind: "bidiStream", open }]]),
      http: null,
      limits: defaultLimits,
      observer: null,
      onError: assert.ifError,
    });
    const { port } = await server.listen({ host: "127.0.0.1", port: 0 }, null);
    const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure());
    t.after(async () => {
      client.close();
      await server.close();
    });
    const begin = () => {
      const relay = new Relay(new MemoryAccount(Infinity), client, IGNORED);
      relay.send({ halfClosed: true });
      return relay;
    };
    begin();
    await until("the connection works", 30_000, () => requests === 1);
    for (let count = 0; count < 10; count++) begin()[end]();
    // The server has seen all earlier streams once it has the request of a later one.
    await new Promise(setImmediate);
    const before = requests;
    begin();
    await until("a later request arrives", 30_000, () => requests > before);
    await until("only two streams are left", 10_000, () => server.counters.streams === 2);
  });
}
