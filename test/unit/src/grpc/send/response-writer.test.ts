/** The waits of one call's writer, where several meet, and where a client stops. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { setImmediate as nextIteration } from "node:timers/promises";
import { MemoryAccount } from "../../../../../src/base/memory-account.ts";
import { ONE_AT_A_TIME } from "../../../../../src/base/producer.ts";
import { Backlog } from "../../../../../src/grpc/send/backlog.ts";
import { UNREAD } from "../../../../../src/grpc/send/lost-reply.ts";
import { ResponseWriter } from "../../../../../src/grpc/send/response-writer.ts";
import { withWriter } from "../../../../support/fake-outlet.ts";

/** Begins a wait of a producer and one of a long message, on a carried call whose connection is congested. */
function waitTwice() {
  const backlog = new Backlog(100);
  backlog.bytes = 100;
  const log: string[] = [];
  const carried = { send: () => log.push("sent") };
  const writer = new ResponseWriter(withWriter({ backlog, ended: false }), carried);
  writer.pull({ neededBytes: 1, produce: () => log.push("produced") });
  writer.write({
    bytes: 1,
    parts: [{ bytes: 1, read: async () => Buffer.alloc(1) }],
    stake: { account: new MemoryAccount(1), heldBytes: 0 },
    onDone() {},
  });
  return { backlog, log, writer };
}

it("a producer and a long message both continue after they have waited for the connection", async () => {
  const { backlog, log } = waitTwice();
  backlog.bytes = 0;
  backlog.resumeWaiting();
  await nextIteration();
  assert.deepEqual(log, ["produced", "sent"]);
});

it("a call that ends leaves no wait in its connection", () => {
  const { backlog, writer } = waitTwice();
  writer.close();
  assert.equal(backlog.hasWaiters, false);
});

it("a producer that begins to wait may hand its call over to another one", () => {
  const call = withWriter({ unreadBytes: 1 });
  let isProduced = false;
  const next = { pace: ONE_AT_A_TIME, produce: () => (isProduced = true) };
  call.pull({ pace: ONE_AT_A_TIME, produce() {}, onWait: () => call.pull(next) });
  call.unreadBytes = 0;
  call.writer.onQueueShrunk();
  assert.ok(isProduced);
});

it("a stream is evicted only while it waits for a client that has stopped, and others need its stake", (t) => {
  t.mock.timers.enable({ apis: ["setInterval"] });
  const account = new MemoryAccount(1, 2_000, /* slowedAtBytes */ 0);
  const ends: string[] = [];
  const open = (name: string) => {
    const end = (_: number, text: string) => ends.push(`${name}: ${text}`);
    const call = withWriter({ unreadBytes: 1, readProgress: 0, end });
    call.pull({ pace: ONE_AT_A_TIME, stake: { account, heldBytes: 1 }, produce() {} });
    return call;
  };
  const [, slow, done] = ["stopped", "slow", "done"].map(open);
  done.unreadBytes = 0;
  done.writer.onQueueShrunk();
  for (; slow.readProgress < 20; slow.readProgress++) t.mock.timers.tick(500);
  assert.deepEqual(ends, [`stopped: ${UNREAD.text}`]);
});
