// @slow
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { it, type TestContext } from "node:test";
import { setImmediate as nextIteration } from "node:timers/promises";
import * as tls from "node:tls";
import { decryptInPlace, readInPlace } from "../../../../../src/grpc/receive/in-place.ts";
import { issue, newAuthority } from "../../../../support/tls.ts";
import { until } from "../../../../support/tools.ts";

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
    for (let iterations = 0; iterations < 20; iterations++) await nextIteration();
    assert.equal(bytes, pausedAt);
    own?.resume();
    await until("the rest is read", 20_000, () => bytes === SENT.length);
  } finally {
    own?.destroy();
    client.destroy();
    server.close();
  }
});

/** Sends data over TLS, checks that all of it arrives in order, and returns how many buffers `decryptInPlace` has used. */
async function buffersOfDecrypted(t: TestContext, onRead = (): void => {}): Promise<number> {
  const authority = newAuthority("root");
  const order = { commonName: "server", names: ["127.0.0.1"], uses: ["server"] } as const;
  const { certificate: cert, key } = issue(authority, order);
  const server = tls.createServer({ cert, key }).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const client = tls.connect({ host: "127.0.0.1", port, ca: authority.certificate });
  t.after(() => client.destroy());
  const sent = randomBytes(SENT.length);
  client.end(sent);
  const [accepted] = (await once(server, "secureConnection")) as [tls.TLSSocket];
  t.after(() => accepted.destroy());
  const isFull = (): boolean => accepted.readableLength >= accepted.readableHighWaterMark;
  await until("the socket has stopped reading", 20_000, isFull);

  const received: Buffer[] = [];
  const memories = new Set<ArrayBufferLike>();
  accepted.on("data", (chunk: Buffer) => received.push(chunk));
  decryptInPlace(
    accepted,
    (chunk) => {
      memories.add(chunk.buffer);
      received.push(Buffer.from(chunk));
      onRead();
    },
    true,
  );
  await until("the end", 20_000, () => accepted.readableEnded);
  assert.ok(Buffer.concat(received).equals(sent));
  return memories.size;
}

it("a TLS socket delivers its buffered bytes first, and the rest in one reused buffer", async (t) => {
  assert.equal(await buffersOfDecrypted(t), 1);
});

it("a TLS socket that has used up the slice waits for the next iteration, and loses nothing", async (t) => {
  let [nowMs, reads, readsMax] = [1, 0, 0];
  t.mock.method(performance, "now", () => nowMs);
  await buffersOfDecrypted(t, () => {
    nowMs += 10;
    if (reads === 0) setImmediate(() => (reads = 0));
    readsMax = Math.max(readsMax, ++reads);
  });
  assert.ok(readsMax <= 8, `${readsMax} records in one iteration`);
});

it("a TLS socket delivers everything as events in another version of Node", async (t) => {
  const real = Object.getOwnPropertyDescriptor(process.versions, "node") ?? {};
  Object.defineProperty(process.versions, "node", { value: "99.0.0" });
  t.after(() => Object.defineProperty(process.versions, "node", real));
  assert.equal(await buffersOfDecrypted(t), 0);
});
