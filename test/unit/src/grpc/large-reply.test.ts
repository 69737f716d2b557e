/** A large reply to a client that reads at once. */
import assert from "node:assert/strict";
import type { Socket } from "node:net";
import { Writable } from "node:stream";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { PingPolicy } from "../../../../src/grpc/abuse.ts";
import { IterationClock } from "../../../../src/grpc/clock.ts";
import { Engine } from "../../../../src/grpc/engine.ts";
import { ErrorCode } from "../../../../src/grpc/frame.ts";
import { defaultLimits } from "../../../../src/grpc/limits.ts";
import { ConnectionWriter } from "../../../../src/grpc/send/connection-writer.ts";
import { Stream } from "../../../../src/grpc/stream.ts";
import { until } from "../../../support/tools.ts";

const PART_BYTES = 100_000;
const PARTS = 200;
/** A byte that frame headers hardly contain. */
const FILLED = 0xa5;

/** A stream over `socket` with enough window for the reply. */
function open(
  socket: Writable,
  onFinished: (stream: Stream, reset: ErrorCode | null) => void,
): Stream {
  const engine = new Engine({
    router: new Map(),
    http: null,
    limits: defaultLimits,
    observer: null,
    onError: assert.fail,
  });
  const owner = { remoteAddress: "127.0.0.1:1", onFinished, onSlowReader: assert.fail };
  const pings = new PingPolicy(0, 0);
  const writer = new ConnectionWriter(engine, socket as unknown as Socket, owner, pings);
  writer.sendWindow = 2 ** 30;
  return new Stream(writer, 1, 2 ** 30, true);
}

describe("a large reply", () => {
  for (const [when, coldPart] of [
    ["all parts are ready", -1],
    ["some parts wait for the disk", 49],
  ] as const) {
    it(`is sent over many event-loop iterations, even if the client reads fast and ${when}`, async () => {
      const socket = new Writable({ write: (_chunk, _encoding, done) => done() });
      let [left, inIteration, most] = [PARTS, 0, 0];
      await new Promise<void>((resolve) => {
        const next = (): Buffer | Promise<Buffer> => {
          if (inIteration++ === 0) setImmediate(() => (inIteration = 0));
          most = Math.max(most, inIteration);
          left--;
          const part = Buffer.alloc(PART_BYTES);
          return left % 50 === coldPart ? sleep(1, part) : part;
        };
        open(socket, () => resolve()).writeParts(PARTS * PART_BYTES, {
          next,
          onSent: () => {},
          onDropped: assert.fail,
        });
      });
      assert.equal(left, 0);
      assert.ok(most <= 4, `${most} parts in one iteration`);
    });
  }

  it("waits for its turn if other connections have used up the flush", async () => {
    const steps: (() => void)[] = [];
    const onTurn = (_: unknown, step: () => void): void => void steps.push(step);
    const engine = new Engine({
      router: new Map(),
      http: null,
      limits: defaultLimits,
      observer: null,
      onError: assert.fail,
      onTurn,
    });
    let finished = 0;
    const writers = Array.from({ length: 50 }, () => {
      const socket = new Writable({ write: (_chunk, _encoding, done) => done() });
      const owner = {
        remoteAddress: "a:1",
        onFinished: () => finished++,
        onSlowReader: assert.fail,
      };
      const writer = new ConnectionWriter(
        engine,
        socket as unknown as Socket,
        owner,
        new PingPolicy(0, 0),
      );
      writer.sendWindow = 0;
      new Stream(writer, 1, 2 ** 30, true).writeUnaryParts([Buffer.alloc(PART_BYTES)]);
      return writer;
    });
    for (const writer of writers) writer.widen(2 ** 30);
    engine.flush();
    assert.deepEqual([finished, steps.length], [6, 44]);
    for (const step of steps) step();
    await until("all are sent", 20_000, () => finished === 50);
  });

  it("goes ahead of later large ones for a while, but starves neither them nor a message", async (t) => {
    t.mock.method(IterationClock.prototype, "now", () => 0);
    const socket = new Writable({ write: (_chunk, _encoding, done) => done() });
    const ended: number[] = [];
    const first = open(socket, ({ id }) => ended.push(id));
    const made: number[] = [];
    const begin = (id: number, parts: number): void => {
      const next = (): Buffer => (made.push(id), Buffer.alloc(PART_BYTES));
      const stream = id === 1 ? first : new Stream(first.host, id, 2 ** 30, true);
      stream.writeParts(parts * PART_BYTES, { next, onSent: () => {}, onDropped: assert.fail });
    };
    begin(1, PARTS);
    for (const id of [3, 5]) begin(id, 10);
    new Stream(first.host, 7, 2 ** 30, true).writeUnary(Buffer.alloc(10));
    await until("all replies are sent", 20_000, () => ended.length === 4);
    assert.deepEqual(ended, [7, 3, 5, 1]);
    assert.ok(made.lastIndexOf(3) < made.indexOf(5), "one reply after the other");
    assert.ok(made.lastIndexOf(5) < 60, "the long reply has yielded");
  });

  it("is not overtaken by those that begin in later iterations", async (t) => {
    t.mock.method(IterationClock.prototype, "now", () => 0);
    const socket = new Writable({ write: (_chunk, _encoding, done) => done() });
    const ended: number[] = [];
    const { host } = open(socket, ({ id }) => ended.push(id));
    const ids = [3, 5, 7, 9, 11, 13];
    const source = { next: () => Buffer.alloc(PART_BYTES), onSent() {}, onDropped: assert.fail };
    for (const [at, id] of ids.entries()) {
      const parts = at === 0 ? 20 : 13;
      new Stream(host, id, 2 ** 30, true).writeParts(parts * PART_BYTES, source);
      await new Promise(setImmediate);
    }
    await until("all replies are sent", 20_000, () => ended.length === ids.length);
    assert.deepEqual(ended, ids);
  });

  it("yields sooner on a slow link, where the others would count as unread", async () => {
    const socket = new Writable({ write: (_chunk, _encoding, done) => done() });
    const first = open(socket, () => {});
    const writer = first.host as ConnectionWriter;
    writer.sendWindow = 0;
    const made: number[] = [];
    for (const stream of [first, new Stream(writer, 3, 2 ** 30, true)]) {
      const next = (): Buffer => (made.push(stream.id), Buffer.alloc(PART_BYTES));
      stream.writeParts(PARTS * PART_BYTES, { next, onSent: () => {}, onDropped: assert.fail });
    }
    const link = setInterval(() => writer.widen(PART_BYTES), 40);
    await until("the second reply has begun", 20_000, () => made.includes(3)).finally(() =>
      clearInterval(link),
    );
    assert.ok(made.indexOf(3) < 10, `it waited for ${made.indexOf(3)} parts`);
  });

  it("reports each part once the socket does not need its memory any more", async () => {
    let [written, reported] = [0, 0];
    const socket = new Writable({
      write: (chunk: Buffer, _encoding, done) => {
        // A socket may read the memory until it reports the end of the write.
        setImmediate(() => {
          for (const byte of chunk) if (byte === FILLED) written++;
          done();
        });
      },
    });
    const stream = open(socket, () => {});
    let made = 0;
    stream.writeParts(PARTS * PART_BYTES, {
      next: () => {
        const part = Buffer.alloc(PART_BYTES, FILLED);
        // Some parts have to wait for the disk.
        return made++ % 3 === 0 ? new Promise((resolve) => setImmediate(resolve, part)) : part;
      },
      onSent: (part) => {
        part.fill(0);
        reported++;
      },
      onDropped: assert.fail,
    });
    await until("all parts are reported", 20_000, () => reported === PARTS);
    assert.ok(written >= PARTS * PART_BYTES, `${written} bytes were sent unchanged`);
  });

  it("is reset with an internal error if a part cannot be made", async () => {
    const error = new Error("the disk has failed");
    const throwing = (): never => {
      throw error;
    };
    for (const next of [throwing, () => Promise.reject(error)]) {
      const socket = new Writable({ write: (_chunk, _encoding, done) => done() });
      let dropped = 0;
      const code = await new Promise((resolve) => {
        const source = { next, onSent: () => {}, onDropped: () => dropped++ };
        open(socket, (_stream, reset) => resolve(reset)).writeParts(PART_BYTES, source);
      });
      assert.deepEqual([code, dropped], [ErrorCode.internalError, 1]);
    }
  });
});
