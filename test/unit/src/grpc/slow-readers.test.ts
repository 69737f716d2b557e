// @slow
/** Clients that do not read their replies: when they are disconnected, and how services notice. */
import assert from "node:assert/strict";
import { afterEach, describe, it } from "node:test";
import { Backlog } from "../../../../src/grpc/send/backlog.ts";
import { FrameType } from "../../../../src/grpc/frame.ts";
import { BACKPRESSURE_BYTES } from "../../../../src/grpc/limits.ts";
import type { Limits, UnaryCall } from "../../../../src/grpc/service.ts";
import { until } from "../../../support/tools.ts";
import { startEcho, type EchoServer } from "./support/echo-server.ts";
import {
  frame,
  message,
  RawClient,
  requestBlock,
  unaryRequest,
  windowUpdate,
} from "../../../support/raw-client.ts";
import { writerOf } from "../../../support/fake-outlet.ts";

const MEGABYTE = 1_048_576;
const INITIAL_WINDOW_SIZE = 4;
const WINDOW_MAX = 0x7fff_ffff;
let echo: EchoServer | null = null;
let client: RawClient | null = null;

/** A client whose streams have a large window. `readAll` opens the window of the connection. */
async function open(limits: Partial<Limits> = {}): Promise<{ raw: RawClient; server: EchoServer }> {
  echo = await startEcho(limits);
  client = await RawClient.open(echo.port, [[INITIAL_WINDOW_SIZE, WINDOW_MAX]]);
  return { raw: client, server: echo };
}

/** Opens the connection's window, so that all replies can be sent. */
function readAll(raw: RawClient): void {
  raw.write(windowUpdate(0, 2 ** 30));
}

/** Causes `count` replies of 100 000 bytes in one event-loop iteration. Returns their streams. */
async function reply(raw: RawClient, server: EchoServer, count: number): Promise<number[]> {
  const calls = await hold(raw, server, count);
  for (const call of calls) call.reply(Buffer.alloc(100_000, 3));
  return calls.map((_, at) => at * 2 + 1);
}

async function hold(raw: RawClient, server: EchoServer, count: number): Promise<UnaryCall[]> {
  for (let at = 0; at < count; at++) {
    raw.write(unaryRequest(at * 2 + 1, "/t.T/Hold", Buffer.alloc(1)));
  }
  await until("the calls", 10_000, () => server.held.length === count);
  return server.held;
}

afterEach(async () => {
  client?.close();
  await echo?.server.close();
  assert.equal(echo?.server.counters.streams, 0);
  assert.deepEqual(echo?.errors, []);
});

describe("a client that does not read its replies", () => {
  it("gets all of them later, even if they filled their account before it could read one", async () => {
    const { raw, server } = await open({ connectionQueueBytesMax: 8 * MEGABYTE });
    const ids = await reply(raw, server, 60);
    await raw.until(() => raw.of(FrameType.data, 1).length > 0, "the first reply");
    readAll(raw);
    for (const id of ids) {
      assert.equal((await raw.trailers(id)).get("grpc-status"), "0");
      assert.equal(raw.body(id).length, 100_005);
    }
    assert.equal(server.server.counters.slowReaders, 0);
  });

  it("is disconnected when it has read nothing for the keepalive timeout, and the account is full", async () => {
    const { raw, server } = await open({
      connectionQueueBytesMax: 3 * MEGABYTE,
      keepaliveTimeoutMs: 150,
    });
    await reply(raw, server, 20);
    await raw.until(() => raw.closed, "the end of the connection");
    assert.equal(server.server.counters.slowReaders, 1);
  });

  it("stays connected as long as it reads now and then", async ({ mock }) => {
    // This is the server's clock. With the real one, a pause of this process would count as a pause of the client.
    let nowMs = 0;
    mock.method(performance, "now", () => nowMs);
    const { raw, server } = await open({
      connectionQueueBytesMax: 4 * MEGABYTE,
      keepaliveTimeoutMs: 1_000,
    });
    await reply(raw, server, 30);
    for (let at = 0; at < 15; at++) {
      await new Promise((resolve) => setTimeout(resolve, 100));
      nowMs += 100;
      raw.write(windowUpdate(0, 1_000));
    }
    assert.ok(!raw.closed);
    assert.equal(server.server.counters.slowReaders, 0);
  });

  it("is disconnected at once above the last limit", async () => {
    const { raw, server } = await open({ connectionQueueBytesMax: 8 * MEGABYTE });
    await reply(raw, server, 90);
    await raw.until(() => raw.closed, "the end of the connection");
    assert.equal(server.server.counters.slowReaders, 1);
  });
});

describe("a service on a connection with back pressure", () => {
  const PART = Buffer.alloc(MEGABYTE);
  const FILL = BACKPRESSURE_BYTES / MEGABYTE + 1;

  it("notices it, and is called back in order once half was read", async () => {
    const { raw, server } = await open();
    const calls = await hold(raw, server, FILL + 40);
    for (const call of calls.slice(0, FILL)) call.reply(PART);
    const late = calls.slice(FILL);
    const answered: number[] = [];
    assert.ok(late.every((call) => writerOf(call).isCongested));
    for (const [at, call] of late.entries()) {
      const produce = (): void => {
        answered.push(at);
        call.reply(PART);
      };
      call.pull({ pace: "connection", produce });
    }
    await new Promise((resolve) => setTimeout(resolve, 20));
    assert.deepEqual(answered, [], "nothing was taken yet");
    raw.write(windowUpdate(0, BACKPRESSURE_BYTES / 2 + 2 * MEGABYTE));
    await until("the first answer", 10_000, () => answered.length > 0);
    await new Promise((resolve) => setTimeout(resolve, 20));
    assert.ok(answered.length < late.length, "until it is crowded again");
    assert.ok((late.at(-1)?.backlog.bytes ?? 0) <= BACKPRESSURE_BYTES + 2 * MEGABYTE);
    readAll(raw);
    await until("all answers", 10_000, () => answered.length === late.length);
    assert.deepEqual(
      answered,
      late.map((_, at) => at),
    );
    await raw.trailers((FILL + 40) * 2 - 1);
  });

  it("is not called back for a call that has ended", async () => {
    const { raw, server } = await open();
    const calls = await hold(raw, server, FILL + 1);
    for (const call of calls.slice(0, FILL)) call.reply(PART);
    const last = calls[FILL];
    last?.pull({ pace: "connection", produce: () => assert.fail("it has ended") });
    raw.write(frame(FrameType.rstStream, 0, FILL * 2 + 1, Buffer.from([0, 0, 0, 8])));
    await until("the reset", 10_000, () => last?.ended === true);
    readAll(raw);
    await raw.trailers(FILL * 2 - 1);
  });

  it("does not count as running for calls that ended while they waited", async () => {
    const { raw, server } = await open({ abusiveFramesPerSecondMax: 50 });
    for (const call of await hold(raw, server, FILL)) call.reply(PART);
    const timeout = [["grpc-timeout", "20m"]] as const;
    const late = Array.from({ length: 60 }, (_, at) => (FILL + at) * 2 + 1);
    for (const id of late) raw.write(unaryRequest(id, "/t.T/Wait", Buffer.alloc(1), timeout));
    await until("the calls", 10_000, () => server.held.length === FILL + late.length);
    const waiting = server.held.slice(FILL);
    await until("the deadlines", 10_000, () => waiting.every((call) => call.ended));
    const next = (FILL + late.length) * 2 + 1;
    raw.write(unaryRequest(next, "/t.T/Echo", Buffer.alloc(1)));
    readAll(raw);
    assert.equal((await raw.trailers(next)).get("grpc-status"), "0");
    assert.ok(!server.events.includes("drained"), "the calls had ended");
  });

  it("leaves no callback behind when its call ends", () => {
    const backlog = new Backlog();
    const called: string[] = [];
    const gone = (): void => void called.push("gone");
    backlog.bytes = BACKPRESSURE_BYTES;
    backlog.onDrained(gone);
    backlog.onDrained(() => called.push("here"));
    backlog.forget(gone);
    backlog.bytes = 0;
    backlog.resumeWaiting();
    assert.deepEqual(called, ["here"]);
    backlog.bytes = BACKPRESSURE_BYTES;
    backlog.onDrained(gone);
    backlog.forget(gone);
    backlog.bytes = 0;
    assert.equal(backlog.hasDrained, false);
  });

  it("can reply to unary calls while the client does not read its streams", async () => {
    const { raw, server } = await open({ connectionQueueBytesMax: 16 * BACKPRESSURE_BYTES });
    raw.write(frame(FrameType.headers, 4, 1, requestBlock("/t.T/Chat")));
    const body = message(Buffer.alloc(MEGABYTE));
    for (let at = 0; at < FILL; at++) {
      for (let from = 0; from < body.length; from += 16_384) {
        raw.write(frame(FrameType.data, 0, 1, body.subarray(from, from + 16_384)));
      }
    }
    raw.write(unaryRequest(3, "/t.T/Hold", Buffer.alloc(1)));
    await until("the call", 10_000, () => server.held.length === 1);
    const [call] = server.held;
    assert.equal(writerOf(call).isCongested, false);
    assert.equal(call?.backlog.bytes, 0);
    call?.end(0, "");
  });
});
