/** The rule for memory: who waits, who frees what can be read again, and who is evicted. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { MemoryAccount } from "../../../../src/base/memory-account.ts";

const PATIENCE_MS = 20_000;

function open(t) {
  t.mock.timers.enable({ apis: ["setInterval"] });
  const account = new MemoryAccount(100, PATIENCE_MS);
  const log = [];
  const pass = async (ms) => {
    for (let passed = 0; passed <= ms; passed += 500) {
      await new Promise(setImmediate);
      if (passed < ms) t.mock.timers.tick(500);
    }
  };
  const hold = (name, bytes, more = {}) => {
    const free = (what) => {
      log.push(`${name} ${what}`);
      account.add(-holder.heldBytes);
      holder.heldBytes = 0;
    };
    const holder = {
      progress: 0,
      readProgress: 0,
      heldBytes: bytes,
      evict: () => free("was evicted"),
      ...more,
    };
    if (more.canReadAgain) holder.setAside = () => free("was set aside");
    account.add(bytes);
    account.addHolder(holder, holder);
    return holder;
  };
  const wait = (host, bytes = 0, more = {}) => {
    const caller = { remoteAddress: `${host}:1`, ended: false };
    const resume = () => {
      log.push(`${host} began`);
      if (!caller.ended) account.add(bytes);
    };
    account.wait({ caller, resume, ...more });
    return caller;
  };
  return { account, log, pass, hold, wait };
}

it("clients take turns, as room becomes free", async (t) => {
  const { account, log, pass, wait } = open(t);
  account.add(100);
  for (const host of ["a", "a", "a", "b"]) wait(host, 50);
  await pass(0);
  account.add(-100);
  await pass(0);
  assert.deepEqual(log, ["a began", "b began"]);
});

it("a waiter without room of its own does not hold up the next one", async (t) => {
  const { log, pass, wait } = open(t);
  wait("heavy", 0, { hasRoom: () => false });
  wait("light", 0, { hasRoom: () => true });
  await pass(0);
  assert.deepEqual(log, ["light began"]);
});

it("a call that has ended stops waiting, although there is no room", async (t) => {
  const { account, pass, wait } = open(t);
  account.add(100);
  wait("a").ended = true;
  await pass(500);
  assert.equal(account.waitingCount, 0);
});

it("a holder keeps everything for as long as nothing waits", async (t) => {
  const { log, pass, hold } = open(t);
  hold("frozen", 500, { canReadAgain: true });
  await pass(3 * PATIENCE_MS);
  assert.deepEqual(log, []);
});

it("a holder frees what can be read again, and is not ended", async (t) => {
  const { log, pass, hold, wait } = open(t);
  hold("frozen", 500, { canReadAgain: true });
  wait("a");
  await pass(3 * PATIENCE_MS);
  assert.deepEqual(log, ["frozen was set aside", "a began"]);
});

it("only the holder whose client has stopped is evicted, after the others have waited for long", async (t) => {
  const { log, pass, hold, wait } = open(t);
  const reading = hold("reading", 30);
  Object.defineProperty(reading, "progress", { get: () => process.hrtime.bigint() });
  hold("waiting for the disk", 30, { progress: null });
  hold("frozen", 60);
  await pass(3 * PATIENCE_MS);
  wait("a");
  await pass(PATIENCE_MS - 1_000);
  assert.deepEqual(log, []);
  await pass(1_000);
  assert.deepEqual(log, ["frozen was evicted", "a began"]);
});

it("a holder is not evicted while the waiting calls get their turns", async (t) => {
  const { account, log, pass, hold, wait } = open(t);
  hold("frozen", 60);
  account.add(40);
  for (let count = 0; count < 50; count++) wait("a", 40);
  for (let count = 0; count < 40; count++) {
    await pass(1_000);
    account.add(-40);
  }
  assert.ok(!log.includes("frozen was evicted"));
});

it("a holder is evicted for a compaction only after that has waited for long", async (t) => {
  const { log, pass, hold } = open(t);
  const holder = hold("frozen", 0);
  await pass(3 * PATIENCE_MS);
  holder.delaysCompaction = true;
  await pass(PATIENCE_MS - 1_000);
  assert.deepEqual(log, []);
  await pass(1_000);
  assert.deepEqual(log, ["frozen was evicted"]);
});

it("a client that reads too slowly to finish a part is set aside, but is evicted only once it stops", async (t) => {
  const { log, pass, hold, wait } = open(t);
  const holders = [hold("local", 100, { canReadAgain: true }), hold("forwarded", 100)];
  wait("other");
  for (let step = 1; step <= 100; step++) {
    for (const holder of holders) holder.readProgress = step;
    await pass(500);
  }
  assert.deepEqual(log, ["local was set aside"]);
  await pass(PATIENCE_MS);
  assert.deepEqual(log, ["local was set aside", "forwarded was evicted", "other began"]);
});
