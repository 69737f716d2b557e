import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  createRing,
  PAYLOAD_BYTES_MAX,
  RingReceiver,
  RingSender,
} from "../../../../../src/grpc/threads/byte-ring.ts";
import { nextConnection } from "../../../../../src/grpc/threads/protocol.ts";
import { deadline } from "../../../../support/deadline.ts";

/** A payload whose bytes tell whether any of them was lost or moved. */
function payloadOf(size: number, seed: number): Buffer {
  const bytes = Buffer.alloc(size);
  for (let at = 0; at < size; at++) bytes[at] = (at * 31 + seed) & 0xff;
  return bytes;
}

async function turns(count: number): Promise<void> {
  for (let i = 0; i < count; i++) await new Promise((resolve) => setImmediate(resolve));
}

describe("a ring of bytes", () => {
  it("delivers records of every size in order, far beyond its own size", async () => {
    const memory = createRing();
    const received: object[] = [];
    const receiver = new RingReceiver(memory, (kind, connection, payload) => {
      received.push({ kind, connection, payload: Buffer.from(payload) });
    });
    const running = receiver.run();
    const sender = new RingSender(memory, () => {});
    const sent: object[] = [];
    for (let at = 0; at < 600; at++) {
      const payload = payloadOf(
        (at * 7_919) % ((at % 50 === 0 ? 20 : 1) * PAYLOAD_BYTES_MAX + 1),
        at,
      );
      sent.push({ kind: at % 13, connection: at, payload });
      sender.send(at % 13, at, payload);
      if (at % 10 !== 0) continue;
      sender.publish();
      await turns(1);
    }
    sender.publish();
    for (const inTime = deadline(); received.length < sent.length; inTime()) await turns(1);
    assert.deepEqual(received, sent);
    receiver.stop();
    await running;
  });

  it("splits bytes that are more than a record, and keeps what has no room", async () => {
    const memory = createRing();
    let rooms = 0;
    const sender = new RingSender(memory, () => rooms++);
    const whole = payloadOf(5_000_001, 7);
    sender.sendBytes(2, 1, whole);
    sender.send(3, 1);
    sender.publish();
    assert.ok(sender.waitingBytes > 3_500_000, `${sender.waitingBytes}`);
    const parts: Buffer[] = [];
    let end = false;
    const receiver = new RingReceiver(memory, (kind, _connection, payload) => {
      if (kind === 3) end = true;
      else parts.push(Buffer.from(payload));
    });
    const running = receiver.run();
    for (const inTime = deadline(); !end; inTime()) await turns(1);
    assert.ok(Buffer.concat(parts).equals(whole));
    assert.equal(sender.waitingBytes, 0);
    assert.equal(rooms, 1);
    receiver.stop();
    await running;
  });

  it("leaves a batch unchanged if its receiver keeps it", async () => {
    const memory = createRing();
    const kept: Buffer[] = [];
    const receiver = new RingReceiver(memory, (_kind, _connection, payload) => {
      kept.push(payload);
      receiver.keepBatch();
    });
    const running = receiver.run();
    const sender = new RingSender(memory, () => {});
    for (let at = 0; at < 5; at++) {
      sender.send(1, at, payloadOf(1_000, at));
      sender.publish();
      await turns(3);
    }
    assert.equal(kept.length, 5);
    for (const [at, payload] of kept.entries()) assert.ok(payload.equals(payloadOf(1_000, at)));
    receiver.stop();
    await running;
  });

  it("carries the number of every connection, also after two billion of them", async () => {
    const memory = createRing();
    const received: number[] = [];
    const receiver = new RingReceiver(memory, (_kind, number) => void received.push(number));
    const running = receiver.run();
    const sender = new RingSender(memory, () => {});
    const open = new Map([1, 3].map((number) => [number, "an old connection"]));
    for (let last = 2 ** 31 - 2; open.size < 5; open.set(last, "a new one")) {
      last = nextConnection(last, open);
      sender.send(1, last);
    }
    sender.publish();
    for (const inTime = deadline(); received.length < 3; inTime()) await turns(1);
    receiver.stop();
    await running;
    assert.deepEqual(received, [2 ** 31 - 1, 2, 4]);
  });

  it("wakes a receiver for the next record, although an empty publication came just before it slept", async (t) => {
    const memory = createRing();
    const sender = new RingSender(memory, () => {});
    const receiver = new RingReceiver(memory, () => {});
    const waitAsync = Atomics.waitAsync.bind(Atomics);
    t.mock.method(Atomics, "waitAsync").mock.mockImplementationOnce((slots, slot, seen) => {
      sender.publish();
      return waitAsync(slots, slot, seen);
    });
    const running = receiver.run();
    await turns(2);
    // Delivery alone would prove nothing: a receiver also polls.
    const notifications = t.mock.method(Atomics, "notify").mock;
    sender.send(1, 1);
    sender.publish();
    const woken = notifications.calls.map(({ result }) => result);
    receiver.stop();
    await running;
    assert.deepEqual(woken, [1]);
  });
});
