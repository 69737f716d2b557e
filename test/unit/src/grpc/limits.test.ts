// @slow
import assert from "node:assert/strict";
import { afterEach, describe, it } from "node:test";
import {
  CLIENT_PREFACE,
  ErrorCode,
  FRAME_PAYLOAD_BYTES_MAX,
  FrameType,
} from "../../../../src/grpc/frame.ts";
import { encodeFields } from "../../../../src/grpc/hpack.ts";
import type { Limits } from "../../../../src/grpc/service.ts";
import { until } from "../../../support/tools.ts";
import { startEcho, type EchoServer } from "./support/echo-server.ts";
import {
  frame,
  message,
  RawClient,
  requestBlock,
  settings,
  uint32,
  unaryRequest,
  windowUpdate,
} from "../../../support/raw-client.ts";

const CALM = 11;
let echo: EchoServer | null = null;
let client: RawClient | null = null;

async function open(
  limits: Partial<Limits> = {},
  pairs: readonly (readonly [number, number])[] = [],
  silent = false,
): Promise<{ raw: RawClient; server: EchoServer }> {
  echo = await startEcho(limits);
  client = await RawClient.open(echo.port, pairs, silent);
  return { raw: client, server: echo };
}

afterEach(async () => {
  client?.close();
  await echo?.server.close();
  assert.equal(echo?.server.counters.streams, 0);
  assert.equal(echo?.server.heldBytes, 0);
  assert.deepEqual(echo?.errors, [], "no fault of a client is a fault of ours");
});

function times(count: number, one: (at: number) => Uint8Array): Uint8Array[] {
  return Array.from({ length: count }, (_, at) => one(at));
}

describe("floods end with ENHANCE_YOUR_CALM", () => {
  const limits = { abusiveFramesPerSecondMax: 50 };
  const headers = frame(FrameType.headers, 4, 1, requestBlock("/t.T/Chat"));
  const floods: Record<string, () => Uint8Array[]> = {
    SETTINGS: () => times(60, () => settings()),
    PRIORITY: () => times(60, () => frame(FrameType.priority, 0, 5, Buffer.alloc(5))),
    "empty DATA": () => [headers, ...times(60, () => frame(FrameType.data, 0, 1))],
    "WINDOW_UPDATE to no effect": () => times(60, () => windowUpdate(0, 1)),
    "frames of unknown types": () => times(60, () => frame(0x77, 0, 0)),
    "streams reset at once": () =>
      times(60, (at) =>
        Buffer.concat([
          frame(FrameType.headers, 4, at * 2 + 1, requestBlock("/t.T/Hold")),
          frame(FrameType.rstStream, 0, at * 2 + 1, uint32(8)),
        ]),
      ),
    "malformed requests": () =>
      times(60, (at) => frame(FrameType.headers, 5, at * 2 + 1, encodeFields([[":path", "/"]]))),
  };
  for (const [name, build] of Object.entries(floods)) {
    it(name, async () => {
      const { raw } = await open(limits);
      raw.write(...build());
      assert.equal(await raw.goaway(), CALM);
    });
  }

  it("PING, with too_many_pings, if three came too early", async () => {
    const { raw } = await open();
    raw.write(frame(FrameType.headers, 4, 1, requestBlock("/t.T/Chat")));
    for (let at = 0; at < 5; at++) raw.write(frame(FrameType.ping, 0, 0, Buffer.alloc(8, at)));
    assert.equal(await raw.goaway(), CALM);
    assert.equal(raw.of(FrameType.ping, 0).length, 3);
    const goaway = await raw.next(FrameType.goaway, 0);
    assert.equal(goaway.payload.subarray(8).toString(), "too_many_pings");
  });

  it("but not PINGs that follow replies", async () => {
    const { raw } = await open();
    for (let id = 1; id < 41; id += 2) {
      raw.write(
        unaryRequest(id, "/t.T/Echo", Buffer.from("x")),
        frame(FrameType.ping, 0, 0, Buffer.alloc(8)),
      );
      await raw.trailers(id);
    }
    await raw.until(() => raw.of(FrameType.ping, 0).length === 20, "an answer to each");
    assert.equal(raw.of(FrameType.goaway, 0).length, 0);
  });

  it("but not resets of answered streams", async () => {
    const { raw } = await open(limits);
    for (let id = 1; id < 161; id += 2) {
      raw.write(
        frame(FrameType.headers, 4, id, requestBlock("/t.T/Chat")),
        frame(FrameType.data, 0, id, message(Buffer.from("x"))),
      );
      await raw.next(FrameType.data, id);
      raw.write(frame(FrameType.rstStream, 0, id, uint32(8)));
    }
    raw.write(unaryRequest(161, "/t.T/Echo", Buffer.from("x")));
    assert.equal((await raw.trailers(161)).get("grpc-status"), "0");
  });

  it("CONTINUATION without end", async () => {
    const { raw } = await open({ continuationFramesMax: 8 });
    raw.write(
      frame(FrameType.headers, 0, 1, requestBlock("/t.T/Echo")),
      ...times(9, () => frame(FrameType.continuation, 0, 1)),
    );
    assert.equal(await raw.goaway(), CALM);
  });

  it("a header block of more than twice the limit", async () => {
    const { raw } = await open({ headerListBytesMax: 1_000 });
    raw.write(frame(FrameType.headers, 0, 1, Buffer.alloc(2_001)));
    assert.equal(await raw.goaway(), CALM);
  });
});

describe("bounds", () => {
  it("headers over the limit end their call, but not the connection", async () => {
    const { raw } = await open({ headerListBytesMax: 1_000 });
    raw.write(unaryRequest(1, "/t.T/Echo", Buffer.from("x"), [["long", "v".repeat(900)]]));
    assert.equal(await raw.resetCode(1), ErrorCode.frameSizeError);
    raw.write(unaryRequest(3, "/t.T/Echo", Buffer.from("x")));
    assert.equal((await raw.trailers(3)).get("grpc-status"), "0");
  });

  it("metadata of 15 MiB are accepted, over many frames, and their memory is returned", async () => {
    const { raw } = await open();
    const head = requestBlock("/t.T/Echo", [["long", "v".repeat(15 * 1024 * 1024)]]);
    const frames: Buffer[] = [];
    for (let from = 0; from < head.length; from += FRAME_PAYLOAD_BYTES_MAX) {
      const part = head.subarray(from, from + FRAME_PAYLOAD_BYTES_MAX);
      const last = from + FRAME_PAYLOAD_BYTES_MAX >= head.length ? 4 : 0;
      frames.push(frame(from === 0 ? FrameType.headers : FrameType.continuation, last, 1, part));
    }
    raw.write(...frames, frame(FrameType.data, 1, 1, message(Buffer.from("x"))));
    assert.equal((await raw.trailers(1)).get("grpc-status"), "0");
  });

  it("the memory of an unfinished header block is returned when its connection closes", async () => {
    const { raw } = await open();
    const part = requestBlock("/t.T/Echo", [["long", "v".repeat(9_000)]]);
    raw.write(frame(FrameType.headers, 0, 1, part), frame(FrameType.ping, 0, 3, Buffer.alloc(8)));
    assert.equal(await raw.goaway(), ErrorCode.protocolError);
  });

  it("streams over the advertised limit are rejected", async () => {
    const { raw } = await open({ concurrentStreamsMax: 2 });
    const ours = await raw.next(FrameType.settings, 0);
    assert.ok(ours.payload.includes(Buffer.from([0, 3, 0, 0, 0, 2])));
    for (const id of [1, 3, 5]) raw.write(unaryRequest(id, "/t.T/Hold", Buffer.from("x")));
    assert.equal(await raw.resetCode(5), 7);
  });

  it("the limit on streams is advertised by default too", async () => {
    const { raw } = await open();
    const ours = await raw.next(FrameType.settings, 0);
    assert.ok(ours.payload.includes(Buffer.concat([Buffer.of(0, 3), uint32(65_536)])));
  });

  it("rejected streams and their data do not end the connection, however many they are", async () => {
    const { raw, server } = await open({ concurrentStreamsMax: 1, abusiveFramesPerSecondMax: 50 });
    const ids = Array.from({ length: 2_000 }, (_, at) => 3 + 2 * at);
    raw.write(
      unaryRequest(1, "/t.T/Hold", Buffer.from("x")),
      ...ids.map((id) => frame(FrameType.headers, 4, id, requestBlock("/t.T/Hold"))),
      ...ids.map((id) => frame(FrameType.data, 1, id, Buffer.alloc(5))),
      frame(FrameType.ping, 0, 0, Buffer.alloc(8)),
    );
    await raw.until(() => raw.closed || raw.of(FrameType.ping, 0).length > 0, "a pong");
    assert.deepEqual(raw.of(FrameType.goaway, 0), []);
    server.held[0].reply(Buffer.from("x"));
    assert.equal((await raw.trailers(1)).get("grpc-status"), "0");
  });

  it("announcing large messages costs no memory, and sending halves of many fails", async () => {
    const { raw, server } = await open({ messageBytesMax: 100_000_000 });
    const prefix = Buffer.concat([Buffer.of(0), uint32(90_000_000), Buffer.from("x")]);
    for (let id = 1; id < 1_001; id += 2) {
      raw.write(
        frame(FrameType.headers, 4, id, requestBlock("/t.T/Echo")),
        frame(FrameType.data, 0, id, prefix),
      );
    }
    raw.write(frame(FrameType.ping, 0, 0, Buffer.alloc(8)));
    await raw.next(FrameType.ping, 0);
    assert.equal(server.server.counters.streams, 500);
    assert.ok(server.server.heldBytes < 500 * 8_192, String(server.server.heldBytes));
  });

  it("unfinished messages over the limit fail with RESOURCE_EXHAUSTED, and their memory is returned (grpc-6)", async () => {
    const { raw, server } = await open({ messageBytesMax: 4_000_000 });
    const ids = Array.from({ length: 40 }, (_, at) => at * 2 + 1);
    const prefix = Buffer.concat([Buffer.of(0), uint32(3_000_000)]);
    for (const id of ids) {
      raw.write(
        frame(FrameType.headers, 4, id, requestBlock("/t.T/Echo")),
        frame(FrameType.data, 0, id, prefix),
      );
      for (let at = 0; at < 130; at++)
        raw.write(frame(FrameType.data, 0, id, Buffer.alloc(16_384)));
    }
    await raw.until(
      () => raw.frames.some((one) => one.type === FrameType.headers && (one.flags & 1) === 1),
      "a refusal",
    );
    const refused = raw.frames.find(
      (one) => one.type === FrameType.headers && (one.flags & 1) === 1,
    );
    assert.equal((await raw.trailers(refused?.streamId ?? 0)).get("grpc-status"), "8");
    assert.ok(server.server.heldBytes <= 67_108_864);
  });

  it("a connection that stays silent, or stops within preface or headers, is closed after the handshake timeout", async () => {
    const { raw, server } = await open({ handshakeTimeoutMs: 100 }, [], true);
    const half = await RawClient.open(server.port, [], true);
    half.write(Buffer.from(CLIENT_PREFACE.slice(0, 10)));
    const noSettings = await RawClient.open(server.port, [], true);
    noSettings.write(Buffer.from(CLIENT_PREFACE));
    const block = await RawClient.open(server.port);
    block.write(frame(FrameType.headers, 0, 1, requestBlock("/t.T/Echo")));
    for (const one of [raw, half, noSettings, block]) await one.until(() => one.closed, "the end");
  });

  it("connections over the limit are closed at once", async () => {
    const { server } = await open({ connectionsMax: 1 });
    await until("the first", 5_000, () => server.server.counters.connections === 1);
    const second = await RawClient.open(server.port);
    await second.until(() => second.closed, "the end");
    await until("the refusal", 5_000, () => server.server.counters.connectionsRefused === 1);
  });

  it("an idle client gets a PING, and is disconnected if it does not answer", async () => {
    const { raw, server } = await open({ keepaliveIntervalMs: 60, keepaliveTimeoutMs: 200 });
    const ping = await raw.next(FrameType.ping, 0);
    raw.write(frame(FrameType.ping, 1, 0, ping.payload));
    await raw.until(() => raw.of(FrameType.ping, 0).length === 2, "the next ping");
    await raw.until(() => raw.closed, "the end");
    await raw.until(() => server.server.counters.connections === 0, "the count of it");
  });
});

describe("invalid frames end the connection with the right code", () => {
  const headers = (id: number): Buffer =>
    frame(FrameType.headers, 4, id, requestBlock("/t.T/Chat"));
  const cases: Record<string, { code: number; bytes: Uint8Array[] }> = {
    "a frame over 16 KiB": { code: 6, bytes: [frame(FrameType.data, 0, 1, Buffer.alloc(16_385))] },
    "DATA on an idle stream": { code: 1, bytes: [frame(FrameType.data, 0, 1)] },
    "DATA on stream 0": { code: 1, bytes: [frame(FrameType.data, 0, 0)] },
    "HEADERS on an even stream": { code: 1, bytes: [headers(2)] },
    "a stream id that goes back": { code: 1, bytes: [headers(5), headers(3)] },
    "padding longer than its frame": {
      code: 1,
      bytes: [headers(1), frame(FrameType.data, 8, 1, Buffer.from([9, 0]))],
    },
    "HPACK of nothing": {
      code: 9,
      bytes: [frame(FrameType.headers, 4, 1, Buffer.from([0xff, 0xff, 0xff]))],
    },
    "a window over 2^31-1 in SETTINGS": { code: 3, bytes: [settings([[4, 0x8000_0000]])] },
    "a SETTINGS of odd length": {
      code: 6,
      bytes: [frame(FrameType.settings, 0, 0, Buffer.alloc(5))],
    },
    "a frame inside a header block": {
      code: 1,
      bytes: [frame(FrameType.headers, 0, 1), frame(FrameType.ping, 0, 0, Buffer.alloc(8))],
    },
    PUSH_PROMISE: { code: 1, bytes: [frame(FrameType.pushPromise, 4, 1, Buffer.alloc(8))] },
    "a PING of seven bytes": { code: 6, bytes: [frame(FrameType.ping, 0, 0, Buffer.alloc(7))] },
  };
  for (const [name, { code, bytes }] of Object.entries(cases)) {
    it(name, async () => {
      const { raw } = await open();
      raw.write(...bytes);
      assert.equal(await raw.goaway(), code);
    });
  }

  it("random bytes after the preface end at most the connection (grpc-9)", async () => {
    const { raw, server } = await open();
    let state = 12_345;
    const random = (): number => (state = (Math.imul(state, 1_103_515_245) + 12_345) >>> 0) >>> 24;
    for (let round = 0; round < 200; round++) {
      const fuzz = await RawClient.open(server.port);
      const payload = Buffer.from(
        times(1 + (random() % 60), () => Buffer.of(random())).map((one) => one[0] ?? 0),
      );
      fuzz.write(
        headers(1),
        frame(random() % 12, random(), random() % 4, payload),
        Buffer.from(payload),
      );
      fuzz.socket.end();
    }
    raw.write(unaryRequest(1, "/t.T/Echo", Buffer.from("x")));
    assert.equal((await raw.trailers(1)).get("grpc-status"), "0");
  });
});
