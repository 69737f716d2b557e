// @slow
/** The server's budget for responses that clients have not read: who has room, and what is ended. */
import assert from "node:assert/strict";
import { mkdtempDisposableSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { describe, it, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { FrameType } from "../../../../src/grpc/frame.ts";
import { defaultLimits } from "../../../../src/grpc/limits.ts";
import { MemoryAccount } from "../../../../src/base/memory-account.ts";
import { UnsentShare } from "../../../../src/grpc/send/unsent-share.ts";
import { GrpcServer } from "../../../../src/grpc/server.ts";
import type { HttpStream, Method, StreamCall } from "../../../../src/grpc/service.ts";
import { headers } from "../../../process/excess/raw-requests.ts";
import { until } from "../../../support/tools.ts";
import { frame, RawClient, windowUpdate } from "../../../support/raw-client.ts";
import { writerOf } from "../../../support/fake-outlet.ts";

const BUDGET_BYTES = 600_000;
const INITIAL_WINDOW_SIZE = 4;
const IGNORED = { onMessage() {}, onHalfClose() {}, onData() {}, onEnd() {}, onClose() {} };

describe("the budget for unsent responses", () => {
  /** Adds small responses for as long as there is room, and returns their total. */
  function fill(account: UnsentShare): number {
    let bytes = 0;
    for (; account.hasRoom; bytes += 1_000) account.add(1_000);
    return bytes;
  }

  it("gives a third to one connection and half to one client, and the same of the rest to the next", () => {
    const budget = new MemoryAccount(BUDGET_BYTES);
    let port = 0;
    const open = (user: string): UnsentShare =>
      new UnsentShare(budget, { remoteAddress: `127.0.0.1:${++port}`, user }, new PassThrough());
    const heavy = Array.from({ length: 50 }, () => open("heavy"));
    assert.equal(heavy.map(fill)[0], BUDGET_BYTES / 3);
    assert.equal(budget.bytes, BUDGET_BYTES / 2);
    const light = open("light");
    assert.equal(fill(light), BUDGET_BYTES / 6);
    for (const account of [light, ...heavy]) account.close();
    light.add(-1_000);
    assert.deepEqual([budget.bytes, budget.clients.size], [0, 0]);
  });

  it("gives each connection to a Unix socket a share of its own", async (t) => {
    using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-socket-"));
    const path = join(folder.path, "c.sock");
    const calls: StreamCall[] = [];
    const method: Method = { kind: "bidiStream", open: (call) => (calls.push(call), IGNORED) };
    const server = new GrpcServer({
      router: new Map([["/t.T/Open", method]]),
      http: null,
      limits: defaultLimits,
      unsent: new MemoryAccount(BUDGET_BYTES),
      observer: null,
      onError: assert.ifError,
    });
    await server.listen({ path }, null);
    for (let count = 0; count < 2; count++) {
      const session = connectHttp2("http://localhost", { createConnection: () => connect(path) });
      session.request({
        ":method": "POST",
        ":path": "/t.T/Open",
        "content-type": "application/grpc",
      });
      t.after(() => session.destroy());
    }
    t.after(() => server.close());
    await until("the calls", 10_000, () => calls.length === 2);
    const [unread, other] = calls as [StreamCall, StreamCall];
    unread.send(Buffer.alloc(0.45 * BUDGET_BYTES));
    assert.deepEqual([writerOf(unread).bytes, writerOf(other).bytes], [0, Infinity]);
  });
});

describe("a connection without room", () => {
  async function start(t: TestContext, keepaliveTimeoutMs: number, addedWindowBytes = 2 ** 30) {
    const unsent = new MemoryAccount(BUDGET_BYTES);
    const calls: StreamCall[] = [];
    const replies: HttpStream[] = [];
    const method: Method = { kind: "bidiStream", open: (call) => (calls.push(call), IGNORED) };
    const server = new GrpcServer({
      router: new Map([["/t.T/Open", method]]),
      http: null,
      streams: { open: (_, reply) => (replies.push(reply), IGNORED), upgrade: () => false },
      limits: { ...defaultLimits, keepaliveTimeoutMs, keepaliveMinTimeMs: 0 },
      unsent,
      observer: null,
      onError: assert.ifError,
    });
    const { port } = await server.listen({ host: "127.0.0.1", port: 0 }, null);
    const raw = await RawClient.open(port, [[INITIAL_WINDOW_SIZE, 1_000]]);
    t.after(async () => {
      raw.close();
      await server.close();
      assert.equal(unsent.bytes, 0);
    });
    raw.write(windowUpdate(0, addedWindowBytes));
    raw.write(headers(1, "/t.T/Open"), headers(3, "/t.T/Open"));
    await until("the calls", 10_000, () => calls.length === 2);
    const [unread, other] = calls as [StreamCall, StreamCall];
    return { server, port, unsent, raw, unread, other, replies };
  }

  it("may send only what fits into a stream's window, until the client reads", async (t) => {
    const { raw, unread, other } = await start(t, 3_600_000);
    unread.send(Buffer.alloc(BUDGET_BYTES / 2));
    assert.deepEqual(
      [writerOf(unread).bytes, writerOf(other).bytes, writerOf(other).isCongested],
      [0, 1_000, true],
    );
    const hasRoom = new Promise((produce) => other.pull({ neededBytes: 100_000, produce }));
    raw.write(windowUpdate(1, 2 ** 30));
    await hasRoom;
    assert.equal(writerOf(other).bytes, Infinity);
  });

  it("counts expected replies until their calls end, without a remainder", async (t) => {
    const { unsent, unread, other } = await start(t, 3_600_000);
    writerOf(unread).reserve(1_000.1);
    writerOf(other).reserve(2_000.7);
    assert.equal(unsent.bytes, 3_000);
    for (const call of [unread, other]) call.end(0, "");
    assert.deepEqual([unsent.bytes, unsent.clients.size], [0, 0]);
  });

  for (const windowBytes of [1, 2 ** 30]) {
    it(`keeps what is unread while no call waits, with a window of ${windowBytes}`, async (t) => {
      const { server, raw, unread } = await start(t, 40, windowBytes);
      if (windowBytes === 1) raw.write(windowUpdate(1, 2 ** 30));
      unread.send(Buffer.alloc(BUDGET_BYTES / 2));
      await sleep(400);
      assert.deepEqual([server.counters.slowReaders, unread.ended], [0, false]);
    });
  }

  it("loses the unread streams for which a call waits, with UNAVAILABLE, and keeps the others", async (t) => {
    const { raw, unsent, unread, other } = await start(t, 100);
    unread.send(Buffer.alloc(BUDGET_BYTES / 2));
    other.pull({ neededBytes: 100_000, produce() {} });
    const trailers = await raw.trailers(1);
    assert.equal(trailers.get("grpc-status"), "14");
    assert.match(decodeURIComponent(trailers.get("grpc-message") ?? ""), /has stopped reading/);
    assert.deepEqual([unread.ended, other.ended, unsent.bytes], [true, false, 0]);
  });

  it("loses them long before the timeout if it has used up the whole budget", async (t) => {
    const { raw, unread } = await start(t, 3_600_000);
    unread.send(Buffer.alloc(2 * BUDGET_BYTES));
    assert.equal((await raw.trailers(1)).get("grpc-status"), "14");
  });

  it("is closed if its client sends PINGs, but no window for the connection", async (t) => {
    const { server, raw, unread } = await start(t, 500, 1);
    const pings = setInterval(() => raw.write(frame(FrameType.ping, 0, 0, Buffer.alloc(8))), 20);
    t.after(() => clearInterval(pings));
    raw.write(windowUpdate(1, 2 ** 30));
    await raw.next(FrameType.ping, 0);
    unread.send(Buffer.alloc(2 * BUDGET_BYTES));
    await until("the end of the connection", 10_000, () => raw.closed);
    assert.equal(server.counters.slowReaders, 1);
  });

  it("is closed if its client does not read the socket", async (t) => {
    const { server, port, raw, unread, replies } = await start(t, 100);
    raw.write(windowUpdate(1, 2 ** 30));
    unread.send(Buffer.alloc(2_000));
    await raw.until(() => raw.of(FrameType.data, 1).length > 0 && unread.unreadBytes === 0, "data");
    raw.socket.pause();
    const http1 = connect(port, "127.0.0.1").on("error", () => {});
    t.after(() => http1.destroy());
    http1.pause().write("GET / HTTP/1.1\r\nhost: test\r\n\r\n");
    await until("the request", 10_000, () => replies.length === 1);
    const [reply] = replies as [HttpStream];
    reply.writeHead(200, {});
    // This is more than the kernel's buffers take.
    const bytes = Buffer.alloc(32 * 1024 * 1024);
    reply.write(bytes);
    unread.send({ parts: [bytes] });
    await until("the end of both", 30_000, () => server.counters.connections === 0);
    assert.equal(server.counters.slowReaders, 2);
  });
});
