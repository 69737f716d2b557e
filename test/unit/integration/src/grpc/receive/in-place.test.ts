// @threads
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { it } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { readInPlace } from "../../../../../../src/grpc/receive/in-place.ts";
import { until } from "../../../../../support/tools.ts";

const SENT = Buffer.alloc(8 * 1024 * 1024);

it("a socket that is paused in the middle of a large request reads nothing until it is resumed", async () => {
  const server = createServer({ pauseOnConnect: true }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const client = connect((server.address() as AddressInfo).port, "127.0.0.1");
  client.write(SENT);
  const [accepted] = (await once(server, "connection")) as [Socket];
  let bytes = 0;
  let pausedAt = 0;
  const own = readInPlace(accepted, ({ length }) => {
    bytes += length;
    if (pausedAt > 0 || length < 64 * 1024) return;
    // Longer than a slice, so that the socket also yields by itself.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
    pausedAt = bytes;
    own?.pause();
  });
  try {
    own?.resume();
    await until("a full read", 20_000, () => pausedAt > 0);
    for (let turns = 0; turns < 20; turns++) await turn();
    assert.equal(bytes, pausedAt);
    own?.resume();
    await until("the rest is read", 20_000, () => bytes === SENT.length);
  } finally {
    own?.destroy();
    client.destroy();
    server.close();
  }
});
