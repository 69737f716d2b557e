// @slow
/** The client library against real servers that reject calls or keep silent, on a virtual clock. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { API_ERRORS } from "../../../../src/api/api-errors.ts";
import { responseHeader } from "../../../../src/api/gen/header.ts";
import { Auth, Health, KV, Lease, Watch } from "../../../../src/api/gen/methods.ts";
import { txnResponse, rangeResponse } from "../../../../src/api/gen/kv.ts";
import { watchResponse } from "../../../../src/api/gen/watch.ts";
import { Client, type ClientOptions } from "../../../../src/client/client.ts";
import { defaultLimits } from "../../../../src/grpc/limits.ts";
import { GrpcServer } from "../../../../src/grpc/server.ts";
import { TcpProxy } from "../../../support/library-clients.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";

const NEVER_MS = 3_600_000;
const UNAVAILABLE = 14;
const USER = { name: "app", password: "secret" };
const NO_LEADER = { code: "deadlineExceeded", message: /etcdserver: no leader$/ };
const header = responseHeader({ revision: 1 });

let clock: VirtualClock;
let cleanups: (() => unknown)[];
beforeEach(() => {
  clock = new VirtualClock();
  cleanups = [];
});
afterEach(async () => {
  for (const cleanup of cleanups.reverse()) await clock.run(Promise.resolve(cleanup()), 100);
  clock[Symbol.dispose]();
});

/** Starts a server that passes each request of these methods to its function. By default, it answers health checks. */
async function serve(handlers: Record<string, (call) => void>, limits = {}): Promise<string> {
  const all = { [Health.check.path]: (call) => reply(call, Buffer.alloc(0)), ...handlers };
  const routes = Object.entries(all).map(([path, handle]) => {
    const open = (call) => ({ onMessage: () => handle(call), onHalfClose() {}, onClose() {} });
    return [path, { kind: "bidiStream", open }] as const;
  });
  const server = new GrpcServer({
    router: new Map(routes),
    http: null,
    limits: { ...defaultLimits, ...limits },
    observer: null,
    onError: assert.ifError,
  });
  const { port } = await server.listen({ host: "127.0.0.1", port: 0 }, null);
  cleanups.push(() => server.close());
  return `127.0.0.1:${port}`;
}

function reply(call, message: Uint8Array): void {
  call.send(message);
  call.end(0, "");
}

const rejectWithoutLeader = (call): void => call.end(UNAVAILABLE, API_ERRORS.noLeader.text);
const confirm = (call, ttl = 5): void =>
  call.send(Lease.leaseKeepAlive.encodeResponse({ header, id: 1n, ttl }));

async function connect(endpoints: string[], options: Partial<ClientOptions> = {}): Promise<Client> {
  const client = new Client({ endpoints, attemptTimeoutMs: NEVER_MS, ...options });
  cleanups.push(() => client.close());
  if (options.user !== undefined) return client;
  for (const endpoint of endpoints)
    await clock.run(client.call(Health.check, { service: "" }, "local", { endpoint }), 1);
  return client;
}

describe("without a leader", () => {
  const CALLS = {
    "a read": (client) => client.kv.get("k"),
    "a write": (client) => client.kv.put("k", "v"),
    "a call to a named member": (client) => client.kv.get("k", { endpoint: client.endpoints[0] }),
    "a single renewal": (client) => client.leases.keepAliveOnce(1n),
    "a kept lease": (client) =>
      new Promise((_, onLost) => client.leases.hold({ id: 1n, ttl: 10 }, { onLost })),
  };
  for (const [name, begin] of Object.entries(CALLS)) {
    it(`${name} pauses longer and longer, tries again shortly before its end, and names the cause`, async () => {
      const times: number[] = [];
      const reject = (call): void => {
        times.push(performance.now());
        rejectWithoutLeader(call);
      };
      const methods = [KV.range, KV.put, Lease.leaseKeepAlive];
      const endpoint = await serve(Object.fromEntries(methods.map(({ path }) => [path, reject])));
      const client = await connect([endpoint]);
      const endMs = performance.now() + 10_000;
      await assert.rejects(clock.run(begin(client), 10), NO_LEADER);
      assert.ok(times.length < 35, `${times.length} attempts`);
      assert.ok(times.some((ms) => ms > endMs - 300));
    });
  }

  it("an attempt that the deadline cuts short does not hide the cause", async () => {
    let attempts = 0;
    const rejectOnce = (call) => attempts++ === 0 && rejectWithoutLeader(call);
    const client = await connect([await serve({ [KV.range.path]: rejectOnce })]);
    await assert.rejects(clock.run(client.kv.get("k"), 100), NO_LEADER);
    const message = /no answer from 127\.0\.0\.1/;
    await assert.rejects(clock.run(client.kv.get("k"), 100), { message });
  });
});

describe("`timeoutMs` and `signal` end the wait for", () => {
  const WAITS = {
    async "a login"() {
      const endpoint = await serve({ [Auth.authenticate.path]: rejectWithoutLeader });
      const client = await connect([endpoint], { user: USER, timeoutMs: NEVER_MS });
      return { call: (options) => client.kv.get("k", options), message: /no leader/ };
    },
    async "the health check before a write"() {
      const client = new Client({
        endpoints: [await serve({ [Health.check.path]: () => {} })],
        attemptTimeoutMs: NEVER_MS,
      });
      cleanups.push(() => client.close());
      return { call: (options) => client.kv.put("k", "v", options), message: /no answer from/ };
    },
    async "the function of an update"() {
      const responses = [{ response: { kind: "responseRange", value: rangeResponse() } }] as const;
      const read = KV.txn.encodeResponse(txnResponse({ header, succeeded: true, responses }));
      const bytes = Buffer.from(read);
      const client = await connect([await serve({ [KV.txn.path]: (call) => reply(call, bytes) })]);
      const call = (options) => client.kv.update("k", () => new Promise(() => {}), options);
      return { call, message: /has not returned/ };
    },
  };
  for (const [name, prepare] of Object.entries(WAITS)) {
    it(name, async () => {
      const { call, message } = await prepare();
      const startMs = performance.now();
      const expected = { message, outcomeUnknown: false };
      const timedOut = clock.run(call({ timeoutMs: 1_000 }), 10);
      await assert.rejects(timedOut, { ...expected, code: "deadlineExceeded" });
      const controller = new AbortController();
      setTimeout(() => controller.abort(), 1_000);
      const aborted = clock.run(call({ signal: controller.signal }), 10);
      await assert.rejects(aborted, { ...expected, code: "cancelled" });
      assert.ok(performance.now() - startMs < 2_100);
    });
  }
});

it("a call with a long timeout outlasts a login that has the client's timeout", async () => {
  const endpoint = await serve({ [Auth.authenticate.path]: rejectWithoutLeader });
  const client = await connect([endpoint], { user: USER, timeoutMs: 1_000 });
  const startMs = performance.now();
  await assert.rejects(clock.run(client.kv.get("k", { timeoutMs: 3_500 }), 10), NO_LEADER);
  assert.ok(performance.now() - startMs >= 3_500);
});

describe("a renewal that gets no answer", () => {
  /** Holds a lease of five seconds at two members that answer health checks, and records their renewals. */
  async function hold() {
    const renewals: { member: number; call; atMs: number }[] = [];
    const start = (member: number) =>
      serve({
        [Lease.leaseKeepAlive.path]: (call) => {
          renewals.push({ member, call, atMs: performance.now() });
        },
      });
    const client = await connect([await start(0), await start(1)]);
    const endMs = performance.now() + 5_000;
    const { lost } = client.leases.hold({ id: 1n, ttl: 5 });
    const reach = (ms: number) => clock.until("time passes", () => performance.now() >= ms, 10);
    return { renewals, lost, endMs, reach };
  }

  it("is repeated at another member in time", async () => {
    const { renewals, lost, endMs, reach } = await hold();
    await clock.until("it is repeated", () => renewals.length === 2, 10);
    const [first, second] = renewals;
    assert.notEqual(second.member, first.member);
    confirm(second.call);
    await clock.until("the silent stream is canceled", () => first.call.ended);
    await reach(endMs + 1_000);
    assert.equal(lost.aborted, false);
  });

  it("still counts if its answer is late, from the time at which it was sent", async () => {
    const { renewals, lost, endMs, reach } = await hold();
    await reach(endMs - 50);
    const [first, ...others] = renewals;
    confirm(first.call);
    const isOver = ({ call }) => call === first.call || call.ended;
    await clock.until("the other streams are canceled", () => others.every(isOver));
    await reach(first.atMs + 4_900);
    assert.equal(lost.aborted, false);
    await reach(first.atMs + 5_000);
    assert.match(lost.reason.message, /not renewed in time: no answer from/);
  });

  it("leaves a member that hangs within an attempt's timeout, if it is a single one", async () => {
    const endpoint = await serve({ [Lease.leaseKeepAlive.path]: confirm });
    const proxy = await TcpProxy.open(endpoint);
    cleanups.push(() => proxy.close());
    const client = await connect([proxy.endpoint], { attemptTimeoutMs: 3_000 });
    proxy.holdRequests();
    assert.equal(await clock.run(client.leases.keepAliveOnce(1n, { timeoutMs: 3_000 }), 10), 5);
  });
});

describe("behind a limit on streams", () => {
  const LIMIT = 10;

  async function watchBeyondLimit() {
    const streams = new Set<{ ended: boolean }>();
    const create = (call): void => {
      if (streams.has(call)) return;
      streams.add(call);
      call.send(Watch.watch.encodeResponse(watchResponse({ header, created: true })));
    };
    const endpoint = await serve({ [Watch.watch.path]: create }, { concurrentStreamsMax: LIMIT });
    const proxy = await TcpProxy.open(endpoint);
    cleanups.push(() => proxy.close());
    const client = await connect([proxy.endpoint], { attemptTimeoutMs: 3_000 });
    const watches = Array.from({ length: LIMIT + 3 }, (_, at) => client.watch(`key-${at}`));
    const endMs = performance.now() + 20_000;
    await clock.until("time passes", () => performance.now() > endMs, 50);
    return { streams, watches, proxy };
  }

  it("all watches start, and only one is interrupted", async () => {
    const { streams, watches } = await watchBeyondLimit();
    assert.equal([...streams].filter(({ ended }) => !ended).length, watches.length);
    assert.equal(streams.size, watches.length + 1);
  });

  it("the watches of the full connection still move if it hangs", async () => {
    const { streams, watches, proxy } = await watchBeyondLimit();
    const before = streams.size;
    proxy.holdRequests();
    await clock.until("they have moved", () => streams.size >= before + watches.length, 50);
  });
});
