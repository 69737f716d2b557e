/** More requests than fit into memory: their clients wait, small requests pass, and no client blocks the others. */
import assert from "node:assert/strict";
import { afterEach, describe, it, mock } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { MemoryAccount } from "../../../../../src/base/memory-account.ts";
import { FrameType, readUint32 } from "../../../../../src/grpc/frame.ts";
import { SMALL_WINDOW_BYTES, STREAM_WINDOW_BYTES } from "../../../../../src/grpc/limits.ts";
import { Status } from "../../../../../src/grpc/service.ts";
import { fillAccount } from "../../../../support/full-account.ts";
import { startEcho, type EchoServer } from "../support/echo-server.ts";
import {
  frame,
  message,
  RawClient,
  requestBlock,
  unaryRequest,
  windowUpdate,
} from "../../../../support/raw-client.ts";

const SETTINGS_ACK = frame(FrameType.settings, 1, 0);
const FRAME_BYTES = 16_384;
const CALLS_BYTES = 3_000_000;
const SMALL = Buffer.from("small");
let echo: EchoServer;
let requests: MemoryAccount;
let calls: MemoryAccount;
const clients: RawClient[] = [];
/** The server's clock. Time passes only when a test says so. */
let nowMs = 0;
mock.method(performance, "now", () => nowMs);

/** Starts a server whose account `calls` is full, until `makeRoom`. */
async function start({ slowedAtBytes = Infinity, requestsBytes = 2 ** 30 } = {}): Promise<void> {
  requests = new MemoryAccount(requestsBytes, undefined, slowedAtBytes);
  calls = new MemoryAccount(CALLS_BYTES);
  calls.add(CALLS_BYTES);
  const lockWaiters = new MemoryAccount(300_000);
  const reject = (call) => call.end(Status.unknown, "too many");
  const limits = { keepaliveTimeoutMs: 200, keepaliveMinTimeMs: 0, abusiveFramesPerSecondMax: 100 };
  echo = await startEcho(limits, null, { requests, calls, lockWaiters, reject });
}

const makeRoom = () => calls.add(-CALLS_BYTES);
const idsFrom = (first, count) => Array.from({ length: count }, (_, at) => first + 2 * at);
const windowsOf = (client) =>
  client
    .of(FrameType.settings, 0)
    .slice(2)
    .map(({ payload }) => readUint32(payload, 2));

/** A client that has connected while there was enough memory, and has acknowledged the server's SETTINGS. */
async function join(): Promise<RawClient> {
  const { bytes } = calls;
  calls.add(-bytes);
  const client = await RawClient.open(echo.port);
  clients.push(client);
  await client.next(FrameType.settings, 0);
  await client.until(() => client.of(FrameType.settings, 0).length >= 2, "an acknowledgment");
  calls.add(bytes);
  client.write(SETTINGS_ACK);
  return client;
}

/** Resolves once the server has read all that the client has sent, and has acted on it. */
async function sync(client: RawClient): Promise<void> {
  for (let round = 0; round < 2; round++) {
    const count = client.of(FrameType.ping, 0).length;
    client.write(frame(FrameType.ping, 0, 0, Buffer.alloc(8)));
    await client.until(() => client.of(FrameType.ping, 0).length > count, "a pong");
  }
}

function open(client: RawClient, streamId: number, method = "Hold"): void {
  client.write(frame(FrameType.headers, 4, streamId, requestBlock(`/t.T/${method}`)));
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

const WHOLE = message(Buffer.alloc(300_000, 1));
const HALF = 160_000;

/** Sends halves of messages, and acknowledges the small windows. */
async function press(client: RawClient, streams: readonly number[], bytes = HALF): Promise<void> {
  for (const streamId of streams) {
    open(client, streamId);
    send(client, streamId, WHOLE.subarray(0, bytes), false);
  }
  await client.until(() => windowsOf(client).length > 0, "small windows");
  assert.deepEqual(windowsOf(client), [SMALL_WINDOW_BYTES]);
  client.write(SETTINGS_ACK);
  await sync(client);
}

async function finish(client: RawClient, streamId: number): Promise<void> {
  await client.until(() => granted(client, streamId) > 0, "window for the rest");
  assert.equal(SMALL_WINDOW_BYTES + granted(client, streamId), WHOLE.length, "all, and no more");
  send(client, streamId, WHOLE.subarray(HALF), true);
}

/** Answers the calls as they begin, until there were `count`. */
async function answer(client: RawClient, count: number): Promise<void> {
  for (let at = 0; at < count; at++) {
    await client.until(() => echo.held.length > at, "the next call");
    echo.held[at].reply(SMALL);
  }
}

afterEach(async () => {
  for (const client of clients.splice(0)) client.close();
  await echo.server.close();
  assert.deepEqual(echo.errors, []);
  assert.deepEqual([requests.bytes, calls.bytes % CALLS_BYTES, calls.clients.size], [0, 0, 0]);
});

/** Lets time pass until `condition` holds. */
async function passTime(client: RawClient, condition: () => boolean, what: string): Promise<void> {
  const timer = setInterval(() => (nowMs += 1_000), 20);
  await client.until(condition, what).finally(() => clearInterval(timer));
}

describe("a server without memory for large requests", () => {
  /** Clients divide 3 MB of `requests`. */
  const TIGHT = { slowedAtBytes: 1_500_000 };
  /** More messages than one connection may have on their way. */
  const MANY = idsFrom(1, 200);
  const admittedAt = (client) => MANY.filter((id) => granted(client, id) > 0).length;

  it("lets them wait, serves small ones meanwhile, and later restores the windows", async () => {
    await start(TIGHT);
    const client = await join();
    const empty = fillAccount(requests);
    await press(client, [1, 3, 5]);
    client.write(unaryRequest(7, "/t.T/Echo", SMALL));
    assert.equal((await client.trailers(7)).get("grpc-status"), "0");
    assert.equal(granted(client, 3), 0);
    makeRoom();
    empty();
    for (const streamId of [1, 3, 5]) await finish(client, streamId);
    await answer(client, 3);
    for (const streamId of [1, 3, 5])
      assert.equal((await client.trailers(streamId)).get("grpc-status"), "0");
    await client.until(() => windowsOf(client).at(-1) === STREAM_WINDOW_BYTES, "large windows");
  });

  it("begins the calls of one method in their order, whatever their sizes", async () => {
    await start(TIGHT);
    const client = await join();
    const empty = fillAccount(requests);
    await press(client, [1, 3]);
    const numbered = (id) => unaryRequest(id, "/t.T/Hold", SMALL, [["id", `${id}`]]);
    client.write(...idsFrom(5, 20).map(numbered));
    await sync(client);
    assert.equal(echo.held.length, 0);
    client.write(...[1, 3].map((id) => frame(FrameType.rstStream, 0, id, Buffer.alloc(4))));
    await answer(client, 20);
    empty();
    assert.deepEqual(
      echo.held.map((call) => Number(call.header("id"))),
      idsFrom(5, 20),
    );
  });

  it("leaves an idle stream a window, however much it has sent before", async () => {
    await start();
    const client = await join();
    const earlier = message(Buffer.alloc(3 * SMALL_WINDOW_BYTES));
    open(client, 1, "Chat");
    send(client, 1, earlier, false);
    await press(client, [3, 5]);
    assert.equal(granted(client, 1), earlier.length);
  });

  it("admits a light connection's message while a heavy one has used up its share", async () => {
    await start(TIGHT);
    const [heavy, light] = [await join(), await join()];
    await press(heavy, idsFrom(1, 20));
    await press(light, [1]);
    makeRoom();
    await finish(light, 1);
    await sync(heavy);
    assert.ok(granted(heavy, 1) > 0 && granted(heavy, 21) === 0);
  });

  it("counts unfinished messages only in the account of requests", async () => {
    await start();
    const client = await join();
    await press(client, [1, 3, 5]);
    makeRoom();
    await client.until(() => granted(client, 5) > 0, "window for all");
    assert.equal(calls.bytes, 0);
    assert.ok(requests.bytes >= 3 * WHOLE.length);
  });

  it("lets an admitted message finish and wait, although the last limit is reached", async () => {
    await start();
    const client = await join();
    await press(client, [1, 3]);
    await client.until(() => granted(client, 3) > 0, "window for both");
    const { freeBytes } = requests;
    requests.add(freeBytes);
    for (const streamId of [1, 3]) await finish(client, streamId);
    await sync(client);
    requests.add(-freeBytes);
    await answer(client, 2);
  });

  it("keeps the room of all messages while any of them arrives, and admits no more", async () => {
    await start();
    const client = await join();
    await press(client, MANY, SMALL_WINDOW_BYTES);
    const [admitted, { bytes }] = [admittedAt(client), requests];
    assert.ok(admitted > 1 && admitted < MANY.length);
    for (let at = 0; at < 5; at++) {
      send(client, 1, Buffer.alloc(1), false);
      await sync(client);
      nowMs += 600;
      await sleep(70);
    }
    assert.deepEqual([admittedAt(client), windowsOf(client).length], [admitted, 1]);
    assert.equal(requests.bytes, bytes);
  });

  it("frees the room of a paused client, takes none of its calls, and returns the room", async () => {
    await start();
    const client = await join();
    await press(client, MANY, SMALL_WINDOW_BYTES);
    const [admitted, { bytes }] = [admittedAt(client), requests];
    await passTime(client, () => windowsOf(client).length === 2, "the question whether it runs");
    await sync(client);
    assert.ok(requests.bytes < bytes / 10);
    assert.deepEqual([admittedAt(client), client.of(FrameType.headers, 1)], [admitted, []]);
    send(client, 1, Buffer.alloc(1), false);
    client.write(SETTINGS_ACK);
    await sync(client);
    assert.deepEqual([admittedAt(client), requests.bytes], [admitted, bytes]);
  });

  it("admits further messages of a client that runs, but has abandoned the first ones", async () => {
    await start();
    const client = await join();
    await press(client, MANY, SMALL_WINDOW_BYTES);
    const admitted = admittedAt(client);
    await passTime(client, () => windowsOf(client).length === 2, "the question whether it runs");
    client.write(SETTINGS_ACK);
    await client.until(() => admittedAt(client) > admitted, "further room");
  });

  it("ends all messages of a silent connection once they slow others down", async () => {
    await start({ slowedAtBytes: 2 * HALF });
    const client = await join();
    await press(client, [1, 3, 5, 7]);
    await passTime(client, () => client.of(FrameType.headers, 7).length > 0, "the last status");
    for (const id of [1, 7]) assert.equal((await client.trailers(id)).get("grpc-status"), "14");
  });
});

describe("a connection with more small calls than fit into memory", () => {
  const IDS = idsFrom(1, 400);

  async function flood(): Promise<RawClient> {
    const client = await join();
    client.write(...IDS.map((id) => unaryRequest(id, "/t.T/Hold", SMALL)));
    await client.until(() => windowsOf(client).includes(0), "closed windows");
    client.write(...windowsOf(client).map(() => SETTINGS_ACK));
    return client;
  }

  it("gets no window for further ones, and all are answered", async () => {
    await start();
    const client = await flood();
    open(client, 1_001);
    await sync(client);
    assert.ok(echo.held.length < 20 && granted(client, 1_001) === 0);
    await answer(client, IDS.length);
    await client.until(() => granted(client, 1_001) > 0, "window for the last");
    send(client, 1_001, message(SMALL), true);
    await answer(client, IDS.length + 1);
    for (const id of [...IDS, 1_001])
      assert.equal((await client.trailers(id)).get("grpc-status"), "0");
  });

  it("may widen the window of each of them, and cancel them all", async () => {
    await start();
    const client = await flood();
    client.write(...IDS.map((id) => windowUpdate(id, 5)));
    client.write(
      ...IDS.toReversed().map((id) => frame(FrameType.rstStream, 0, id, Buffer.alloc(4))),
    );
    await sync(client);
    assert.deepEqual([client.of(FrameType.goaway, 0), echo.server.counters.streams], [[], 0]);
  });

  for (const method of ["Echo", "Chat"]) {
    it(`can still call ${method}`, async () => {
      await start();
      const client = await flood();
      open(client, 1_001, method);
      await client.until(() => granted(client, 1_001) > 0, "a window");
      send(client, 1_001, message(SMALL), true);
      assert.equal((await client.trailers(1_001)).get("grpc-status"), "0");
    });
  }

  it("is rejected at the last limit, which a light connection does not reach", async () => {
    await start({ requestsBytes: 4_000_000 });
    const [heavy, light] = [await join(), await join()];
    const ids = idsFrom(1, 1_000);
    heavy.write(...ids.map((id) => unaryRequest(id, "/t.T/Hold", Buffer.alloc(4_000))));
    assert.equal((await heavy.trailers(ids.at(-1))).get("grpc-status"), "8");
    open(light, 1, "Echo");
    send(light, 1, message(Buffer.alloc(30_000)), true);
    assert.equal((await light.trailers(1)).get("grpc-status"), "0");
  });
});

describe("compressed requests that wait", () => {
  const compressed = (id: number, body: Buffer): Buffer =>
    Buffer.concat([
      frame(FrameType.headers, 4, id, requestBlock("/t.T/Hold", [["grpc-encoding", "gzip"]])),
      frame(FrameType.data, 1, id, message(body, 1)),
    ]);

  it("take only the memory that flow control has seen, and all begin", async () => {
    await start();
    const client = await join();
    const [ids, body] = [idsFrom(1, 100), gzipSync(Buffer.alloc(1_000_000))];
    client.write(...ids.map((id) => compressed(id, body)));
    await sync(client);
    assert.ok(requests.bytes < 300_000, `${requests.bytes} bytes wait`);
    assert.equal(echo.held.length, 1, "a running call counts with its inflated size");
    await answer(client, ids.length);
  });

  it("fail in their turn if they are too large or damaged", async () => {
    await start();
    const client = await join();
    const [usual, bomb] = [1_000_000, 10_000_000].map((bytes) => gzipSync(Buffer.alloc(bytes)));
    client.write(...[usual, bomb, SMALL, usual].map((body, at) => compressed(1 + 2 * at, body)));
    await answer(client, 2);
    const statuses = [];
    for (const id of idsFrom(1, 4)) statuses.push((await client.trailers(id)).get("grpc-status"));
    assert.deepEqual(statuses, ["0", "8", "13", "0"]);
  });
});

it("calls that await other clients take no room from others, and have their own last limit", async () => {
  await start();
  makeRoom();
  const client = await join();
  const ids = idsFrom(1, 100);
  client.write(...ids.map((id) => unaryRequest(id, "/t.T/Lock", SMALL)));
  assert.equal((await client.trailers(ids.at(-1))).get("grpc-message"), "too many");
  assert.ok(echo.held.length > 30);
  assert.equal(calls.bytes, 0);
});

it("one message on each of many idle connections fits into half of the account", async () => {
  await start({ requestsBytes: 32 * 2 ** 20 });
  makeRoom();
  for (let count = 0; count < 30; count++) await join();
  for (const client of clients) await sync(client);
  const lastWindowOf = (client) =>
    readUint32(client.of(FrameType.settings, 0).findLast(({ flags }) => flags === 0).payload, 2);
  assert.deepEqual(new Set(clients.map(lastWindowOf)), new Set([2 ** 19]));
});
