import assert from "node:assert/strict";
import { it } from "node:test";
import { promisify } from "node:util";
import { Client, credentials, Server, ServerCredentials } from "@grpc/grpc-js";
import { Relay } from "../../../../../node/replica/peer/relay.ts";
import { Peer } from "../../../../../src/api/gen/methods.ts";
import { decodeForwardRequest } from "../../../../../src/api/gen/peer.ts";
import { MemoryAccount } from "../../../../../src/base/memory-account.ts";

/** Sends the messages one by one, and then a recall. Returns the requests that the peer has got. */
async function relayed(test, messages) {
  const requests = [];
  const recalled = Promise.withResolvers<void>();
  const server = new Server();
  test.after(() => server.forceShutdown());
  const serve = (call) =>
    call.on("data", (request) => {
      requests.push(request);
      if (request.recall) recalled.resolve();
    });
  server.register(Peer.forward.path, serve, (bytes) => bytes, decodeForwardRequest, "bidi");
  const port = await promisify(server.bindAsync.bind(server))(
    "127.0.0.1:0",
    ServerCredentials.createInsecure(),
  );
  const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure());
  test.after(() => client.close());
  const account = new MemoryAccount(2 ** 30);
  const relay = new Relay(account, client, null);
  for (const message of messages) relay.send({ messages: [message] });
  relay.send({ recall: true });
  await recalled.promise;
  relay.reset();
  assert.equal(account.bytes, 0);
  assert.deepEqual(
    requests.flatMap((request) => request.messages.map((each) => Buffer.from(each))),
    messages,
  );
  return requests;
}

// grpc-js writes one request in each iteration of the event loop. At a busy member, lease renewals arrive faster than that.
it("small messages that wait for the connection share a request, and keep their order", async (test) => {
  const messages = Array.from({ length: 1_000 }, (_, at) => Buffer.from(String(at)));
  assert.equal((await relayed(test, messages)).length, 2);
});

it("each large message has a request of its own", async (test) => {
  const messages = Array.from({ length: 6 }, (_, at) => Buffer.alloc(1_000_000, at));
  const requests = await relayed(test, messages);
  assert.ok(requests.every((request) => request.messages.length <= 1));
});
