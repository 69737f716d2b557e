// @slow
// @always
/** The fallbacks that the members of test/process/changed-node.test.ts do not reach, or whose results they cannot check. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { open } from "node:fs/promises";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { it, type TestContext } from "node:test";
import * as tls from "node:tls";

await import("../support/changed-node-preload.ts");

/** The two ends of a TCP connection. */
async function connected(t: TestContext): Promise<{ client: Socket; accepted: Socket }> {
  const server = createServer({ pauseOnConnect: true }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const client = connect((server.address() as AddressInfo).port, "127.0.0.1");
  const [accepted] = (await once(server, "connection")) as [Socket];
  t.after(() => {
    for (const end of [client, accepted]) end.destroy();
    server.close();
  });
  return { client, accepted };
}

it("keys are the same without latin1Slice", async () => {
  const { keyIn } = await import("../../src/base/bytes.ts");
  assert.equal(keyIn(Uint8Array.of(1, 2, 0x80, 0xff, 3).subarray(1), 1, 3), "\x80\xff");
});

it("a buffer that cannot be transferred is left to the garbage collector", async () => {
  const { giveBuffer } = await import("../../src/base/buffer-pool.ts");
  const buffer = Buffer.alloc(5);
  giveBuffer(buffer);
  assert.equal(buffer.length, 5);
});

it("a process goes on if V8 does not expose its garbage collector", async () => {
  const collector = await import("../../src/process/collect-garbage.ts");
  assert.doesNotThrow(collector.collectGarbage);
  assert.doesNotThrow(collector.postponeCollections);
});

it("a log file can be reused without node:ffi", async () => {
  const { dropFromCache } = await import("../../node/replica/storage/page-cache.ts");
  const { readCached } = await import("../../src/process/read-cached.ts");
  await using file = await open(import.meta.filename);
  await assert.doesNotReject(dropFromCache(file.fd, 1));
  assert.equal(readCached(file.fd, Buffer.alloc(1), 0), "unknown");
});

it("a socket without a descriptor leaves its writes to Node", async (t) => {
  const { PlainSocket } = await import("../../src/grpc/plain-socket.ts");
  const { client, accepted } = await connected(t);
  const handle = Object.defineProperty(Reflect.get(accepted, "_handle"), "fd", {
    value: undefined,
  });
  Reflect.set(accepted, "_handle", null);
  const socket = new PlainSocket({ handle });
  assert.equal(socket.writeNow(Buffer.from("a"), 1), 0);
  socket.end("a");
  assert.equal(String(await once(client, "data")), "a");
});

it("a socket is not replaced if its server could not count the replacement", async (t) => {
  const { readInPlace } = await import("../../src/grpc/receive/in-place.ts");
  const { accepted } = await connected(t);
  Reflect.set(accepted, "_handleGone", Reflect.get(accepted, "_handle"));
  Reflect.deleteProperty(accepted, "_server");
  assert.ok(readInPlace(accepted, () => {}) === null, "it was replaced");
});

it("a crowded server does not take a TLS connection for an unfinished handshake", async (t) => {
  const { Crowding } = await import("../../src/grpc/crowding.ts");
  const { HandshakeQueue } = await import("../../src/grpc/tls.ts");
  const { leafOf } = await import("../../src/x509/shown.ts");
  const { issue, newAuthority } = await import("../support/tls.ts");
  const order = { commonName: "server", uses: ["server"] } as const;
  const { certificate: cert, key } = issue(newAuthority("root"), order);
  const listener = tls.createServer({ cert, key });
  const { client, accepted } = await connected(t);
  t.mock.timers.enable({ apis: ["setInterval"] });
  const crowding = new Crowding({ connectionsMax: 1, crowdedIdleMs: 1_000 }, () => 1);
  new HandshakeQueue(listener, crowding, 1_000).push(accepted);
  const secure = tls.connect({ socket: client, rejectUnauthorized: false });
  await once(listener, "secureConnection");
  t.mock.timers.tick(1_000);
  assert.equal(accepted.destroyed, false);
  assert.equal(leafOf(secure), null, "without the session, OpenSSL's verdict on a server stands");
});
