import assert from "node:assert/strict";
import { it } from "node:test";
import { CallEvents, type Listeners } from "../../../../node/recorder/call-events.ts";
import type { RecorderContext } from "../../../../node/recorder/context.ts";
import { EventRecord } from "../../../../node/recorder/event-record.ts";
import { silentLogger } from "../../../../src/base/ports.ts";

/** One second in which each user makes 20 calls on a connection of its own, all from one host. */
function observe(users: readonly string[]): { callers: string[]; lookups: number } {
  const events = new EventRecord("never written", silentLogger);
  const traffic = users.map((user, port) => {
    return { calls: 20, bytes: 1, path: "", remoteAddress: `10.0.0.1:${port}`, header: () => user };
  });
  let lookups = 0;
  const userOf: Listeners["userOf"] = (caller) => {
    lookups++;
    return caller.header("token") ?? "";
  };
  const clients = { counters: {}, takeTraffic: () => traffic };
  const side = { takeFailedHandshakes: () => [] };
  const listeners = { clients, calls: {}, slow: {}, tls: { client: side, peer: side }, userOf };
  new CallEvents({ events } as RecorderContext, listeners as unknown as Listeners).tick();
  return { callers: events.list().map(({ user, count }) => `${user}: ${count}`), lookups };
}

it("names the user of 5,000 connections without checking the token of each", () => {
  const { callers, lookups } = observe(Array.from({ length: 5_000 }, () => "rita"));
  assert.deepEqual(callers, ["rita: 100000"]);
  assert.ok(lookups <= 32, `${lookups} tokens were checked`);
});

it("names only the host if its many connections have several users", () => {
  const { callers } = observe(Array.from({ length: 5_000 }, (_, at) => `user${at}`));
  assert.deepEqual(callers, [": 99360"]);
});
