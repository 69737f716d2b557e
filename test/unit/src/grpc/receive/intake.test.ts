/** More requests than fit into memory: clients with large ones wait, small ones pass, and no client blocks the others. */
import assert from "node:assert/strict";
import { afterEach, describe, it, mock } from "node:test";
import { FrameType, readUint32 } from "../../../../../src/grpc/frame.ts";
import { SMALL_WINDOW_BYTES } from "../../../../../src/grpc/limits.ts";
import type { Limits } from "../../../../../src/grpc/service.ts";
import { startEcho, type EchoServer } from "../support/echo-server.ts";
import { frame, message, RawClient, requestBlock, unaryRequest } from "../support/raw-client.ts";

const SETTINGS_ACK = frame(FrameType.settings, 1, 0);
const FRAME_BYTES = 16_384;
let echo: EchoServer | null = null;
const clients: RawClient[] = [];
let roomBytes = 0;
/** The server's clock. Who may send depends on how long each client has waited, so time passes only when a test says so. */
let nowMs = 0;
mock.method(performance, "now", () => nowMs);

async function start(limits: Partial<Limits> = {}): Promise<EchoServer> {
  echo = await startEcho(limits, null, () => roomBytes);
  return echo;
}

/** A client that has acknowledged the server's SETTINGS, with a window that is large enough for all replies. */
async function join({ port }: EchoServer): Promise<RawClient> {
  const client = await RawClient.open(port);
  clients.push(client);
  await client.next(FrameType.settings, 0);
  client.write(SETTINGS_ACK);
  return client;
}

function open(client: RawClient, streamId: number): void {
  client.write(frame(FrameType.headers, 4, streamId, requestBlock("/t.T/Hold")));
}

function send(client: RawClient, streamId: number, bytes: Buffer, last: boolean): void {
  for (let at = 0; at < bytes.length; at += FRAME_BYTES) {
    const end = Math.min(bytes.length, at + FRAME_BYTES);
    const flags = last && end === bytes.length ? 1 : 0;
    client.write(frame(FrameType.data, flags, streamId, bytes.subarray(at, end)));
  }
}

/** The window that the stream got in addition to the initial one. */
function granted(client: RawClient, streamId: number): number {
  return client
    .of(FrameType.windowUpdate, streamId)
    .reduce((sum, { payload }) => sum + readUint32(payload, 0), 0);
}

/** Sends halves of messages until the server makes its windows small. Returns the message, and what was sent of it. */
async function press(
  client: RawClient,
  streams: readonly number[],
): Promise<{ readonly whole: Buffer; readonly half: number }> {
  const whole = message(Buffer.alloc(300_000, 1));
  const half = 160_000;
  for (const streamId of streams) {
    open(client, streamId);
    send(client, streamId, whole.subarray(0, half), false);
  }
  await client.until(() => client.of(FrameType.settings, 0).length === 3, "small windows");
  const initial = client.of(FrameType.settings, 0).at(-1)?.payload ?? Buffer.alloc(6);
  assert.equal(readUint32(initial, 2), SMALL_WINDOW_BYTES);
  // Once the PING is answered, the server has read all before it.
  client.write(SETTINGS_ACK, frame(FrameType.ping, 0, 0, Buffer.alloc(8)));
  await client.next(FrameType.ping, 0);
  return { whole, half };
}

afterEach(async () => {
  for (const client of clients.splice(0)) client.close();
  await echo?.server.close();
  assert.deepEqual(echo?.errors, []);
  assert.equal(echo?.server.counters.heldBytes, 0);
});

describe("a server without memory for large requests", () => {
  it("lets clients wait with large requests, serves small ones meanwhile, and continues when there is memory", async () => {
    roomBytes = 0;
    const server = await start();
    const client = await join(server);
    const { whole, half } = await press(client, [1, 3, 5]);
    client.write(unaryRequest(7, "/t.T/Echo", Buffer.from("small")));
    assert.equal((await client.trailers(7)).get("grpc-status"), "0");
    assert.equal(granted(client, 3), 0);
    roomBytes = 10_000_000;
    server.server.flush();
    for (const streamId of [1, 3, 5]) {
      await client.until(() => granted(client, streamId) > 0, "window for the rest");
      assert.equal(
        SMALL_WINDOW_BYTES + granted(client, streamId),
        whole.length,
        "all, and no more",
      );
      send(client, streamId, whole.subarray(half), true);
    }
    await client.until(() => server.held.length === 3, "");
    for (const call of server.held) call.reply(Buffer.from("ok"));
    for (const streamId of [1, 3, 5])
      assert.equal((await client.trailers(streamId)).get("grpc-status"), "0");
  });

  it("accepts one message of each connection, even if other clients do not finish theirs", async () => {
    roomBytes = 0;
    const server = await start();
    const [stuck, other] = [await join(server), await join(server)];
    await press(stuck, [1, 3, 5]);
    const { whole, half } = await press(other, [1, 3]);
    nowMs += 500;
    roomBytes = 1;
    server.server.flush();
    await stuck.until(() => granted(stuck, 1) > 0, "window for the first");
    nowMs += 500;
    server.server.flush();
    await other.until(() => granted(other, 1) > 0, "window for the other connection");
    assert.equal(granted(stuck, 3), 0);
    send(other, 1, whole.subarray(half), true);
    await other.until(() => server.held.length === 1, "the request");
    nowMs += 1_000;
    await other.until(() => granted(other, 3) > 0, "the next one's turn");
    server.held[0]?.reply(Buffer.from("ok"));
    assert.equal((await other.trailers(1)).get("grpc-status"), "0");
  });

  it("ends a call whose message does not arrive while others wait", async () => {
    roomBytes = 0;
    const server = await start({ keepaliveTimeoutMs: 200 });
    const client = await join(server);
    await press(client, [1, 3]);
    roomBytes = 1;
    server.server.flush();
    await client.until(() => granted(client, 1) > 0, "window for the first");
    nowMs += 200;
    const trailers = await client.trailers(1);
    assert.equal(trailers.get("grpc-status"), "8");
    await client.until(() => granted(client, 3) > 0, "window for the next");
  });

  it("leaves an idle stream a window, however much it has sent before", async () => {
    roomBytes = 0;
    const server = await start();
    const client = await join(server);
    const earlier = message(Buffer.alloc(3 * SMALL_WINDOW_BYTES));
    client.write(frame(FrameType.headers, 4, 1, requestBlock("/t.T/Chat")));
    send(client, 1, earlier, false);
    await press(client, [3, 5]);
    assert.equal(granted(client, 1), earlier.length);
  });

  it("makes the windows large again when no client waits", async () => {
    roomBytes = 0;
    const server = await start({ keepaliveTimeoutMs: 200 });
    const client = await join(server);
    const { whole, half } = await press(client, [1, 3]);
    roomBytes = 10_000_000;
    for (const streamId of [1, 3]) {
      await client.until(() => granted(client, streamId) > 0, "window for the rest");
      send(client, streamId, whole.subarray(half), true);
    }
    await client.until(() => client.of(FrameType.settings, 0).length === 4, "large windows");
    await client.until(() => server.held.length === 2, "the requests");
    for (const call of server.held) call.reply(Buffer.from("ok"));
  });
});
