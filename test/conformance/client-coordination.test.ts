/** Locks, guarded writes, updates, mirrors, and registrations with one member of each product. */
import assert from "node:assert/strict";
import { after, afterEach, before, beforeEach, describe, it } from "node:test";
import { setImmediate as nextIteration } from "node:timers/promises";
import {
  Client,
  ClientError,
  type GuardedKv,
  type KeyValue,
  type Mirror,
  compare,
  op,
} from "../../src/client/client.ts";
import { TcpProxy } from "../support/library-clients.ts";
import { Cluster } from "../support/cluster.ts";
import { scrape, valueOf } from "../support/scrape.ts";
import { until } from "../support/tools.ts";
import { restore, saveSnapshot } from "./support/client-scenes.ts";

/** No lease expires and no call times out, however busy the machine is. */
const LONG = { ttl: 600 };
const PATIENT = { timeoutMs: 120_000, attemptTimeoutMs: 60_000 };

let cluster: Cluster;
let proxy: TcpProxy;
/** Connects through the proxy. */
let client: Client;
let admin: Client;

function eventually(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
  return until(what, 30_000, condition);
}

function queued(name: string, count: number): Promise<void> {
  return eventually(`${count} keys are queued`, async () => {
    return (await admin.kv.count({ prefix: `${name}/` })) === count;
  });
}

async function textOf(key: string): Promise<string | undefined> {
  return (await admin.kv.get(key))?.text;
}

async function watcherCount(): Promise<number> {
  const metrics = await scrape(cluster.member(0).clientUrl);
  return valueOf(metrics.get("etcd_debugging_mvcc_watcher_total"));
}

/** Disconnects `client` during `body`. */
async function whileAway(body: () => Promise<unknown>): Promise<void> {
  const release = proxy.hold();
  proxy.disconnect();
  await body().finally(release);
}

function queueTests(): void {
  it("tells the leader and the candidates when the election's keys are deleted", async () => {
    const election = client.election("chair", LONG);
    const leadership = await election.campaign("a");
    const others = Promise.allSettled([election.campaign("b"), election.campaign("c")]);
    await queued("chair", 3);
    await admin.kv.delete({ prefix: "chair/" });
    assert.deepEqual(
      (await others).map(({ status }) => status),
      ["rejected", "rejected"],
    );
    await eventually("the leader is told", () => leadership.lost.aborted);
  });

  it("gives a holder whose lease is revoked the error that its next renewal would get", async () => {
    const { key, lost } = await client.lock("door", LONG);
    await admin.leases.revoke((await admin.kv.get(key))?.lease ?? assert.fail());
    await eventually("the holder is told", () => lost.aborted);
    assert.deepEqual([lost.reason.code, lost.reason.is("leaseNotFound")], ["notFound", true]);
  });

  it("tells a waiter whose key is deleted while the holder stays, and keeps the others in line", async () => {
    const held = await admin.lock("door", LONG);
    const errors: string[] = [];
    const onRejected = ({ code }: ClientError): number => errors.push(code);
    void client.lock("door", LONG).catch(onRejected);
    await queued("door", 2);
    void client.election("door", LONG).campaign("").catch(onRejected);
    await queued("door", 3);
    const last = client.lock("door", LONG);
    await queued("door", 4);
    await eventually("all four have watches", async () => (await watcherCount()) >= 4);
    const { rows } = await admin.kv.range({ prefix: "door/" }, { sort: { by: "create" } });
    await admin.kv.delete(rows[2].key);
    await eventually("the candidate is told", () => errors.length === 1);
    await whileAway(() => admin.kv.delete(rows[1].key));
    await eventually("the waiter that was away is told", () => errors.length === 2);
    assert.deepEqual([errors, held.lost.aborted], [["aborted", "aborted"], false]);
    await held.unlock();
    await (await last).unlock();
    await eventually("no watch is left", async () => (await watcherCount()) === 0);
  });

  it("tells a holder whose key was deleted and compacted while it was away, and no other", async () => {
    const [gone, kept] = [await client.lock("gone", LONG), await client.lock("kept", LONG)];
    await whileAway(async () => {
      await admin.kv.delete(gone.key);
      await admin.kv.compact((await admin.kv.put("other", "")).revision);
    });
    await eventually("the holder is told", () => gone.lost.aborted);
    await client.kv.get("other");
    assert.equal(kept.lost.aborted, false);
  });

  it("ends a wait at `timeoutMs` or with the signal's reason, and leaves the queue", async () => {
    const controller = new AbortController();
    const held = await admin.lock("door", { ...LONG, signal: controller.signal });
    const waiting = client.lock("door", { ...LONG, signal: controller.signal });
    await queued("door", 2);
    controller.abort("enough");
    await assert.rejects(waiting, { code: "cancelled", cause: "enough" });
    const late = { code: "deadlineExceeded" };
    const options = { timeoutMs: 300, signal: AbortSignal.timeout(30_000) };
    await assert.rejects(client.lock("door", options), late);
    await assert.rejects(client.election("door").campaign("", options), late);
    await assert.rejects(client.election("door", options).campaign(""), late);
    await queued("door", 1);
    assert.equal(held.lost.aborted, false);
  });

  it("reports an unknown outcome if `lost` aborts a write that was sent", async () => {
    const lock = await admin.lock("door", LONG);
    await client.kv.get("warm");
    proxy.holdResponses();
    const writing = client.kv.put("k", "v", { signal: lock.lost });
    await eventually("the write is applied", async () => (await textOf("k")) === "v");
    await Promise.all([assert.rejects(writing, { outcomeUnknown: true }), lock.unlock()]);
  });

  it("after a restore, has neither two holders nor a former holder that writes", async () => {
    const former = await client.election("door", LONG).campaign("former");
    const waiting = client.election("door", LONG).campaign("current");
    await queued("door", 2);
    const snapshot = await saveSnapshot(cluster);
    await former.resign();
    const current = await waiting;
    const seen: string[] = [];
    const observing = (async () => {
      for await (const { text } of client.election("door").observe())
        if (seen.push(text) === 2) break;
    })();
    await eventually("the leader is seen", () => seen.length === 1);
    await restore(cluster, snapshot);
    await queued("door", 2);
    await eventually("the displaced holder is told", () => current.lost.aborted);
    for (const { kv } of [former, current])
      await assert.rejects(kv.put("k", "v"), { code: "aborted" });
    await observing;
    assert.deepEqual(seen, ["current", "former"]);
  });
}

function waitErrorTests(): void {
  it("matches both names if the waiter's lease is revoked", async () => {
    const held = await admin.lock("door", LONG);
    const rejected = assert.rejects(client.lock("door", LONG), (error: ClientError) => {
      return error.is("leaseNotFound") && error.is("lockSessionExpired") && !error.is("noSpace");
    });
    await queued("door", 2);
    const { rows } = await admin.kv.range({ prefix: "door/" });
    await admin.leases.revoke(rows.find((row) => row.keyText !== held.key)?.lease ?? 0n);
    await rejected;
  });

  it("matches for a write that was under way when `lost` aborted it", async () => {
    const { key, lost } = await admin.lock("door", LONG);
    await client.kv.get("connected");
    const release = proxy.holdResponses();
    const rejected = assert.rejects(
      client.kv.put("k", "sent", { signal: lost }),
      (error: ClientError) => error.outcomeUnknown && error.is("leaseNotFound"),
    );
    await eventually("the write is applied", async () => (await textOf("k")) === "sent");
    await admin.kv.delete(key);
    await rejected.finally(release);
  });

  it("names the key that is in the way, and comes although the client cannot leave the queue", async () => {
    await admin.kv.put("jobs/7", "done");
    const controller = new AbortController();
    await using endless = new Client({
      ...PATIENT,
      endpoints: [proxy.endpoint],
      timeoutMs: Infinity,
    });
    let error: ClientError | undefined;
    endless.lock("jobs", { ...LONG, signal: controller.signal }).catch((each) => (error = each));
    await eventually("the waiter watches", async () => (await watcherCount()) === 2);
    await whileAway(async () => {
      controller.abort();
      await eventually("the wait ends", () => error !== undefined);
    });
    assert.match(error?.message ?? "", /aborted: the key jobs\/7 is ahead/);
  });

  it("names that key after `timeoutMs` too", async () => {
    await admin.kv.put("jobs/7", "done");
    // On a busy machine, the time may run out before the client has read the queue.
    let timeoutMs = 100;
    await eventually("the key is named", async () => {
      const error = await client.lock("jobs", { timeoutMs: (timeoutMs *= 2) }).catch((e) => e);
      return error.is("deadlineExceeded") && error.message.includes("jobs/7");
    });
  });
}

function guardTests(): void {
  it("has the results of ordinary writes while the lock is held", async () => {
    const { kv } = await client.lock("door", LONG);
    await kv.put("k", "1");
    const put = await kv.put("k", "2", { previous: true });
    assert.deepEqual(
      [put.previous?.text, put.revision],
      ["1", (await admin.kv.get("k"))?.modRevision],
    );
    const result = await kv.txn().if(compare.missing("k")).else(op.put("k", "3")).commit();
    assert.deepEqual([result.succeeded, result.revision], [false, put.revision + 1]);
    assert.equal((await kv.update("k", (row) => `${row?.text}4`))?.text, "34");
    const { deleted, revision } = await kv.delete("k");
    assert.deepEqual([deleted, revision], [1, put.revision + 3]);
  });

  it("is rejected by the member before the holder knows of its loss", async () => {
    await admin.kv.put("k", "old");
    for (const write of [
      (kv) => kv.put("k", "new"),
      (kv) => kv.delete("k"),
      (kv) => kv.txn().if(compare.missing("k")).else(op.put("k", "new")).commit(),
    ] satisfies ((kv: GuardedKv) => Promise<unknown>)[]) {
      const lock = await client.lock("door", LONG);
      const release = proxy.holdResponses();
      await admin.kv.delete(lock.key);
      assert.equal(lock.lost.aborted, false);
      const writing = write(lock.kv);
      await nextIteration();
      release();
      await assert.rejects(writing, { code: "aborted", outcomeUnknown: false });
      assert.deepEqual([await textOf("k"), lock.lost.aborted], ["old", true]);
      assert.ok(lock.lost.reason.is("leaseNotFound"));
    }
  });

  it("keeps its guard as an operation, at any depth and in either branch", async () => {
    const [from, to] = [await client.lock("from", LONG), await client.lock("to", LONG)];
    const put = (value: string) => to.kv.txn().do(op.put("k", value)).asOp();
    const { responses } = await from.kv.txn().do(put("held")).commit();
    assert.equal(responses[0].succeeded, true);
    const release = proxy.holdResponses();
    await admin.kv.delete(to.key);
    const deep = client.kv.txn().if(compare.missing("k")).else(put("lost")).asOp();
    const writing = from.kv.txn().do(deep).commit();
    await nextIteration();
    release();
    await assert.rejects(writing, { code: "aborted" });
    await assert.rejects(admin.kv.txn().do(put("lost")).commit(), { code: "aborted" });
    assert.deepEqual(
      [await textOf("k"), from.lost.aborted, to.lost.aborted],
      ["held", false, true],
    );
  });

  it("fails an update of a former holder, even if it would change nothing", async () => {
    const lock = await client.lock("door", LONG);
    await admin.kv.delete(lock.key);
    for (const result of [undefined, null])
      await assert.rejects(
        lock.kv.update("k", () => result),
        { code: "aborted" },
      );
  });
}

function updateTests(): void {
  const increment = (row: KeyValue | null): string => String(Number(row?.text ?? 0) + 1);

  it("loses no concurrent change", async () => {
    const rows = await Promise.all(
      Array.from({ length: 12 }, () => client.kv.update("n", increment)),
    );
    assert.equal(new Set(rows.map((row) => row?.text)).size, 12);
    assert.equal(await textOf("n"), "12");
  });

  it("keeps the lease, leaves or deletes the key, and passes on the function's error", async () => {
    const { id } = await admin.leases.grant(600);
    await admin.kv.put("n", "1", { lease: id });
    const row = await client.kv.update("n", increment);
    assert.deepEqual([row?.text, row?.lease], ["2", id]);
    assert.deepEqual(await client.kv.update("n", () => undefined), row);
    await assert.rejects(
      client.kv.update("n", () => Promise.reject(new RangeError())),
      RangeError,
    );
    await assert.rejects(
      client.kv.update("n", () => 3 as never),
      /result of change must be a string/,
    );
    assert.equal(await client.kv.update("n", () => null), null);
    assert.equal(await textOf("n"), undefined);
  });

  it("ends if it is aborted with the unknown outcome of another write", async () => {
    const controller = new AbortController();
    const { signal } = controller;
    const reason = new ClientError("unavailable", "another write", { outcomeUnknown: true });
    const notSent = { message: reason.message, outcomeUnknown: false };
    // If the error kept that outcome, the update below would try again without end, and block the test runner.
    await assert.rejects(client.kv.put("n", "1", { signal: AbortSignal.abort(reason) }), notSent);
    await admin.kv.put("n", "1");
    const abortAndIncrement = (row: KeyValue | null): string => {
      controller.abort(reason);
      return increment(row);
    };
    await assert.rejects(client.kv.update("n", abortAndIncrement, { signal }), notSent);
    assert.equal(await textOf("n"), "1");
  });

  /** Increments `n`. The write's request or response is lost, and `meanwhile` runs before the client reconnects. */
  async function interrupted(
    lose: "request" | "response",
    meanwhile: () => Promise<unknown>,
  ): Promise<unknown> {
    const before = await textOf("n");
    let calls = 0;
    const updating = client.kv.update("n", (row) => {
      if (++calls > 1) return increment(row);
      if (lose === "request") proxy.holdRequests();
      else proxy.holdResponses();
      return increment(row);
    });
    const outcome = updating.then(
      (row) => row?.text,
      (error: unknown) =>
        error instanceof ClientError && error.outcomeUnknown ? "unknown" : error,
    );
    await eventually("the write is sent", async () =>
      lose === "request" ? calls > 0 : (await textOf("n")) !== before,
    );
    await whileAway(meanwhile);
    return await outcome;
  }

  it("applies a change once if its request is lost", async () => {
    await admin.kv.put("n", "1");
    assert.equal(await interrupted("request", async () => {}), "2");
    assert.equal(await interrupted("request", () => admin.kv.put("n", "10")), "11");
  });

  it("does not apply a change again if its response is lost", async () => {
    await admin.kv.put("n", "1");
    assert.equal(await interrupted("response", async () => {}), "unknown");
    assert.equal(await textOf("n"), "2");
    assert.equal(await interrupted("response", () => admin.kv.put("n", "10")), "unknown");
    assert.equal(await textOf("n"), "10");
    await admin.kv.delete("n");
    assert.equal(await interrupted("response", () => admin.kv.delete("n")), "unknown");
    assert.equal(await textOf("n"), undefined);
  });
}

function mirrorTests(): void {
  async function equalsStore(mirror: Mirror): Promise<void> {
    const stored = JSON.stringify((await admin.kv.getAll({ prefix: "m/" })).rows);
    await eventually("the mirror equals the store", () => {
      return mirror.stale === null && JSON.stringify(mirror.rows) === stored;
    });
  }

  it("shows only whole revisions, and ends its iterations when it is closed", async () => {
    const write = (at: number): Promise<unknown> =>
      admin.kv
        .txn()
        .do(op.put("m/z", String(at)), op.put(`m/${at}`, ""), op.delete(`m/${at - 1}`))
        .commit();
    await write(0);
    const writing = (async () => {
      for (let at = 1; at <= 40; at++) await write(at);
    })();
    const mirror = await client.mirror({ prefix: "m/" });
    const seen: (readonly [readonly KeyValue[], number])[] = [];
    const iterating = (async () => {
      for await (const { rows, revision } of mirror) seen.push([rows, revision]);
    })();
    await writing;
    await equalsStore(mirror);
    await mirror.close();
    await iterating;
    for (const [rows, revision] of seen)
      assert.equal(
        JSON.stringify(rows),
        JSON.stringify((await admin.kv.getAll({ prefix: "m/" }, { revision })).rows),
      );
    assert.equal(seen.at(-1)?.[0].at(-1)?.text, "40");
    assert.deepEqual(
      [mirror.get("m/z")?.text, mirror.get("m/0"), mirror.stale?.code],
      ["40", null, "cancelled"],
    );
  });

  it("keeps its rows and says that it is stale while it is away, and survives a compaction", async () => {
    await admin.kv.put("m/old", "1");
    await using mirror = await client.mirror({ prefix: "m/" });
    await whileAway(async () => {
      await admin.kv.delete("m/old");
      await admin.kv.compact((await admin.kv.put("m/new", "2")).revision);
      await eventually("the mirror is stale", () => mirror.stale !== null);
      assert.equal(mirror.get("m/old")?.text, "1");
    });
    await equalsStore(mirror);
  });

  it("waits for a revision, also of a deletion or of another key, but not beyond its limits", async () => {
    await using mirror = await client.mirror({ prefix: "m/" });
    await mirror.waitFor((await admin.kv.put("m/k", "1")).revision);
    assert.equal(mirror.get("m/k")?.text, "1");
    await mirror.waitFor((await admin.kv.delete("m/k")).revision);
    assert.equal(mirror.get("m/k"), null);
    const { revision } = await admin.kv.put("outside", "");
    await mirror.waitFor(revision);
    assert.equal(mirror.revision, revision);
    const next = revision + 1;
    await assert.rejects(mirror.waitFor(next, { timeoutMs: 100 }), { code: "deadlineExceeded" });
    const aborted = { code: "cancelled" };
    await assert.rejects(mirror.waitFor(next, { signal: AbortSignal.timeout(100) }), aborted);
    await Promise.all([assert.rejects(mirror.waitFor(next), aborted), mirror.close()]);
  });

  it("notices a member that hangs", async () => {
    await using quick = new Client({
      endpoints: [proxy.endpoint],
      timeoutMs: 120_000,
      attemptTimeoutMs: 1_000,
    });
    await using mirror = await quick.mirror({ prefix: "m/" });
    proxy.silence();
    await eventually("the mirror is stale", () => mirror.stale !== null);
    await assert.rejects(quick.mirror("k", { timeoutMs: 200 }), { code: "deadlineExceeded" });
    await admin.kv.put("m/new", "2");
    proxy.restore();
    await equalsStore(mirror);
  });

  it("follows a restore, although the new history has the same revisions", async () => {
    const snapshot = await saveSnapshot(cluster);
    await admin.kv.put("m/k", "undone");
    await using mirror = await client.mirror({ prefix: "m/" });
    await whileAway(async () => {
      await restore(cluster, snapshot);
      await admin.kv.get("reconnected");
      assert.equal((await admin.kv.put("m/k", "new")).revision, mirror.revision);
      await assert.rejects(mirror.waitFor(mirror.revision, { timeoutMs: 100 }), /deadline/);
    });
    await mirror.waitFor(mirror.revision);
    assert.equal(mirror.get("m/k")?.text, "new");
    await equalsStore(mirror);
  });
}

function registrationTests(): void {
  it("comes back after its lease is revoked or its key is deleted, until it is ended", async () => {
    const errors: string[] = [];
    const onError = ({ code }: ClientError): number => errors.push(code);
    const registration = await client.register("web", "here", { ...LONG, onError });
    const isBack = async (): Promise<boolean> =>
      (await textOf("web")) === "here" && registration.isRegistered;
    await admin.leases.revoke((await admin.kv.get("web"))?.lease ?? 0n);
    await eventually("the key is back", isBack);
    await whileAway(() => admin.kv.delete("web"));
    await eventually("the key is back again", isBack);
    await registration.unregister();
    assert.deepEqual([await textOf("web"), registration.isRegistered], [undefined, false]);
    assert.deepEqual(errors, ["notFound", "notFound"]);
  });

  it("leaves its key to a successor, and takes it back when that one ends", async () => {
    const first = await client.register("web", "first", LONG);
    await using second = await client.register("web", "second", LONG);
    const third = await admin.register("web", "third", LONG);
    await first.unregister();
    const row = await admin.kv.get("web");
    assert.deepEqual([row?.text, row?.version], ["third", 3]);
    await third.unregister();
    await eventually("the key is back", async () => {
      return (await textOf("web")) === "second" && second.isRegistered;
    });
  });

  it("is told that it was replaced, and then cannot change the value", async () => {
    const errors: string[] = [];
    const onError = ({ code }: ClientError): number => errors.push(code);
    await using old = await client.register("web", "old", { ...LONG, onError });
    const told: string[] = [];
    const next = await admin.register("web", "new", { ...LONG, onError: (e) => told.push(e.code) });
    await eventually("the old one is told", () => errors.length === 1);
    await assert.rejects(old.setValue("late"), { code: "aborted" });
    await next.unregister();
    await eventually("the key is back", () => old.isRegistered);
    assert.deepEqual([errors[0], told, await textOf("web")], ["alreadyExists", [], "old"]);
  });

  it("does not replace a key that was registered while it was away", async () => {
    const errors: string[] = [];
    const onError = ({ code }: ClientError): number => errors.push(code);
    await using old = await client.register("web", "old", { ttl: 3, onError });
    await whileAway(async () => {
      await eventually("the key expires", async () => (await textOf("web")) === undefined);
      await admin.register("web", "new", LONG);
    });
    await eventually("the old one is told", () => errors.includes("alreadyExists"));
    assert.deepEqual([await textOf("web"), old.isRegistered], ["new", false]);
  });

  it("comes back with the value that was set last", async () => {
    const registration = await client.register("web", "starting", LONG);
    await registration.setValue("ready");
    assert.equal(await textOf("web"), "ready");
    await admin.kv.delete("web");
    await eventually("the key is back", async () => (await textOf("web")) === "ready");
    await registration.unregister();
    await assert.rejects(registration.setValue("late"), { code: "aborted" });
    assert.equal(await textOf("web"), undefined);
  });
}

for (const product of ["quorate", "etcd"] as const)
  describe(product, () => {
    before(async () => {
      cluster = await Cluster.start({ product, members: 1 });
    });
    after(() => cluster.stop());
    beforeEach(async () => {
      const { endpoint } = cluster.member(0);
      proxy = await TcpProxy.open(endpoint);
      client = new Client({ endpoints: [proxy.endpoint], ...PATIENT });
      admin = new Client({ endpoints: [endpoint], ...PATIENT });
      await admin.kv.delete({ prefix: "" });
    });
    afterEach(() => {
      for (const each of [client, admin, proxy]) each.close();
    });

    describe("the queue of locks and elections", queueTests);
    describe("the error of a wait", waitErrorTests);
    describe("a guarded write", guardTests);
    describe("an update", updateTests);
    describe("a mirror", mirrorTests);
    describe("a registration", registrationTests);
  });
