// @slow
/** Random histories of clients that obey flow control, but send slowly, pause, compress, and cancel. */
import assert from "node:assert/strict";
import { it, mock } from "node:test";
import { gzipSync } from "node:zlib";
import { MemoryAccount } from "../../../../../src/base/memory-account.ts";
import { Prng } from "../../../../../src/base/prng.ts";
import { FrameType, readUint32, Setting } from "../../../../../src/grpc/frame.ts";
import { pick } from "../../../../support/random.ts";
import { frame, message, RawClient, requestBlock } from "../../../../support/raw-client.ts";
import { SEED } from "../../../../support/seed.ts";
import { startEcho } from "../support/echo-server.ts";

const MIB = 2 ** 20;
const [CLIENTS, CALLS, STEPS_MAX] = [3, 400, 20_000];
const FRAME_BYTES = 16_384;
const BODIES = [10, 10, 3_000, 8_000, 50_000, 300_000].map((bytes) => Buffer.alloc(bytes, 1));
const MESSAGES = [...BODIES.map((body) => message(body)), message(gzipSync(Buffer.alloc(MIB)), 1)];

let nowMs = 0;
mock.method(performance, "now", () => nowMs);
// The server looks at that clock only when it sweeps.
const { setInterval } = globalThis;
mock.method(globalThis, "setInterval", (sweep) => setInterval(sweep, 10));

interface Upload {
  readonly id: number;
  rest: Buffer;
  /** What was granted beyond the initial window, minus what was sent. */
  creditBytes: number;
}

class Sender {
  /** The unfinished requests, in the order of their turns. */
  readonly uploads = new Map<number, Upload>();
  /** For each complete request of `Hold` that has not begun: the first stream that was opened after it was complete. */
  readonly unbegun = new Map<number, number>();
  readonly raw: RawClient;
  nextId = 1;
  canceledCount = 0;
  #initialWindowBytes = 0;
  readonly #holds = new Set<number>();

  constructor(raw: RawClient) {
    this.raw = raw;
  }

  open(random: Prng, name: number): void {
    const id = this.nextId;
    this.nextId += 2;
    const method = pick(random, ["Hold", "Hold", "Hold", "Stuck", "Count"]);
    const fields = [
      ["grpc-encoding", "gzip"],
      ["call", `${name} ${id}`],
    ] as const;
    this.raw.write(frame(FrameType.headers, 4, id, requestBlock(`/t.T/${method}`, fields)));
    if (method === "Hold") this.#holds.add(id);
    this.uploads.set(id, { id, rest: pick(random, MESSAGES), creditBytes: 0 });
  }

  cancel(id: number): void {
    this.uploads.delete(id);
    this.canceledCount++;
    this.raw.write(frame(FrameType.rstStream, 0, id, Buffer.alloc(4)));
  }

  /** Sends one frame of each stream in rotation, as Go's client does. */
  send(random: Prng, frames: number): void {
    let left = frames;
    for (const upload of this.uploads.values()) {
      const windowBytes = this.#initialWindowBytes + upload.creditBytes;
      if (windowBytes <= 0) continue;
      if (left-- === 0) return;
      const bytes = Math.min(windowBytes, random.chance(0.1) ? 2 : FRAME_BYTES, upload.rest.length);
      const isLast = bytes === upload.rest.length;
      const { id, rest } = upload;
      this.raw.write(frame(FrameType.data, Number(isLast), id, rest.subarray(0, bytes)));
      upload.rest = rest.subarray(bytes);
      upload.creditBytes -= bytes;
      this.uploads.delete(id);
      if (!isLast) this.uploads.set(id, upload);
      else if (this.#holds.has(id)) this.unbegun.set(id, this.nextId);
    }
  }

  /** Waits until the server has handled all that was sent, and acts on its frames. */
  async read(): Promise<void> {
    const { raw } = this;
    raw.write(frame(FrameType.ping, 0, 0, Buffer.alloc(8)));
    await raw.until(() => raw.of(FrameType.ping, 0).length > 0, "a pong");
    for (const { type, flags, streamId, payload } of raw.frames.splice(0)) {
      const upload = this.uploads.get(streamId);
      if (type === FrameType.windowUpdate && upload) upload.creditBytes += readUint32(payload, 0);
      if (type !== FrameType.settings || flags !== 0) continue;
      assert.equal(payload[1], Setting.initialWindowSize);
      this.#initialWindowBytes = readUint32(payload, 2);
      raw.write(frame(FrameType.settings, 1, 0));
    }
  }
}

async function run(random: Prng): Promise<void> {
  const requests = new MemoryAccount(16 * MIB, undefined, 4 * MIB);
  const calls = new MemoryAccount(2 * MIB);
  const limits = {
    keepaliveTimeoutMs: 3_600_000,
    keepaliveMinTimeMs: 0,
    keepaliveIdleMinTimeMs: 0,
    abusiveFramesPerSecondMax: 1e6,
  };
  const accounts = { requests, calls, lockWaiters: calls, reject: () => assert.fail("rejected") };
  const echo = await startEcho(limits, null, accounts);
  const senders: Sender[] = [];
  try {
    while (senders.length < CLIENTS) senders.push(new Sender(await RawClient.open(echo.port)));
    for (const sender of senders) await sender.read();
    const running = [];
    const ends = () => echo.events.filter((event) => event.startsWith("end"));
    for (let step = 0; ends().length < CLIENTS * CALLS; step++) {
      assert.ok(step < STEPS_MAX, "all calls end");
      const name = random.between(0, CLIENTS);
      const sender = senders[name];
      const burst = random.chance(0.02) ? 300 : random.between(0, 3);
      for (let at = 0; at < burst && sender.nextId < 2 * CALLS; at++) sender.open(random, name);
      if (random.chance(0.03) && sender.uploads.size > 0)
        sender.cancel(pick(random, [...sender.uploads.keys()]));
      sender.send(random, random.between(0, 24));
      if (random.chance(0.05)) nowMs += 1_500;
      await sender.read();
      for (const call of echo.held.splice(0)) {
        running.push(call);
        if (call.path !== "/t.T/Hold") continue;
        const [owner, id] = call.header("call").split(" ").map(Number);
        const { unbegun } = senders[owner];
        unbegun.delete(id);
        for (const [earlier, firstLater] of unbegun)
          assert.ok(id < firstLater, `call ${id} has passed call ${earlier}`);
      }
      for (const call of running.splice(0, random.between(0, 3))) call.reply(Buffer.alloc(0));
      assert.deepEqual(
        ends().filter((end) => end !== "end 0" && end !== "end 1"),
        [],
      );
      assert.ok(requests.bytes <= requests.bytesMax);
    }
    const canceledCount = senders.reduce((sum, sender) => sum + sender.canceledCount, 0);
    assert.equal(ends().filter((end) => end === "end 1").length, canceledCount);
    for (const sender of senders) await sender.read();
    assert.deepEqual([requests.bytes, requests.clients.size, calls.bytes], [0, 0, 0]);
    assert.deepEqual(echo.errors, []);
  } finally {
    for (const { raw } of senders) raw.close();
    await echo.server.close();
  }
}

it("every call succeeds, none passes an earlier complete one, and all memory is returned", async () => {
  for (let round = 0; round < 3; round++) await run(new Prng(SEED).fork(`round ${round}`));
});
