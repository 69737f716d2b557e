import assert from "node:assert/strict";
import { it } from "node:test";
import { type Caller, clientOf, FairQueue, UPKEEP } from "../../../../src/base/fair-queue.ts";

function drain<Item>(queue: FairQueue<Item>, count: number = queue.size): (Item | undefined)[] {
  return Array.from({ length: count }, () => queue.shift());
}

function fill(queue: FairQueue<string>, caller: Caller, items: string, cost?: number): void {
  for (const item of items) queue.push(caller, item, cost);
}

it("users take turns however many connections they have, and so do a user's connections", () => {
  const queue = new FairQueue<string>();
  fill(queue, { remoteAddress: "h1:1", user: "a" }, "123");
  fill(queue, { remoteAddress: "h2:1", user: "a" }, "789");
  fill(queue, { remoteAddress: "h1:2", user: "b" }, "xyz");
  assert.equal(drain(queue).join(""), "1x7y2z839");
  assert.equal(queue.shift(), undefined);
});

it("without a user, a client is a host with the name in its certificate", () => {
  const named = (remoteAddress: string, CN: string): string =>
    clientOf({ remoteAddress, certificate: { subject: { CN } } });
  assert.equal(named("[::1]:1", "a"), named("[::1]:2", "a"));
  const different = [named("h:1", "a"), named("h:1", "b"), named("g:1", "a"), named(":0", "a")];
  assert.equal(new Set([...different, clientOf({ remoteAddress: "h:1", user: "a" })]).size, 5);
});

it("clients get equal cost, not equal numbers of items", () => {
  const queue = new FairQueue<string>();
  fill(queue, { remoteAddress: "large:1" }, "L".repeat(100), 1_000);
  fill(queue, { remoteAddress: "small:1" }, "s".repeat(2_000), 30);
  const served = drain(queue, 1_030).join("");
  assert.equal(served.replaceAll("s", "").length, 30);
});

it("evicts the newest item of the heaviest client, and of its heaviest connection, but not for a heavier one", () => {
  const queue = new FairQueue<string>();
  const [lists, leases] = [1, 2].map((port) => ({ remoteAddress: `a:${port}` })) as [
    Caller,
    Caller,
  ];
  fill(queue, lists, "1234");
  fill(queue, leases, "x");
  assert.equal(queue.evictFor(lists), undefined);
  assert.equal(queue.evictFor({ remoteAddress: "b:1" }, 5), undefined);
  assert.equal(queue.evictFor({ remoteAddress: "b:1" }), "4");
  assert.equal(queue.evictFor(leases), "3");
  assert.deepEqual(
    queue.remove((item) => item !== "2"),
    ["1", "x"],
  );
  assert.deepEqual(drain(queue), ["2"]);
});

it("names the heaviest client, which is never upkeep", () => {
  const queue = new FairQueue<string>();
  fill(queue, UPKEEP, "uuuuuu");
  assert.equal(queue.heaviest(), null);
  // This is the address of a client on a Unix socket.
  const caller = { remoteAddress: ":0" };
  fill(queue, { remoteAddress: "b:1" }, "b");
  fill(queue, caller, "aaa");
  assert.deepEqual(queue.heaviest(), { caller, items: 3, part: 0.75 });
});
