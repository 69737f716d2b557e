// @slow
/** However many calls ask for a reply that grows with the state, only a few are in progress, and clients take turns. */
import assert from "node:assert/strict";
import { after, before, it, type TestContext } from "node:test";
import { setImmediate as nextIteration } from "node:timers/promises";
import { timeToLive } from "../../../../../node/server/rpc/handlers/lease.ts";
import { forwarding } from "../../../../../node/server/rpc/run-on-leader.ts";
import { systemScheduler } from "../../../../../node/base/runtime/scheduler.ts";
import { putRequest } from "../../../../../src/api/gen/kv.ts";
import {
  Auth,
  Events,
  History,
  Holders,
  KV,
  Lease,
  Usage,
} from "../../../../../src/api/gen/methods.ts";
import type { MethodSpec } from "../../../../../src/api/method.ts";
import { EMPTY } from "../../../../../src/base/bytes.ts";
import { Status, type UnaryCall } from "../../../../../src/grpc/service.ts";
import { withWriter } from "../../../../support/fake-outlet.ts";
import { until } from "../../../../support/tools.ts";
import { AuthMember, certified } from "../../../../support/auth/auth-member.ts";

const RITA = certified("rita");
const ROOT = { ...certified("root"), remoteAddress: "192.0.2.1:6" };
const WITH_KEYS = { id: 1n, keys: true };

let member: AuthMember;

const times = <Item>(length: number, make: (at: number) => Item): Item[] =>
  Array.from({ length }, (_, at) => make(at));

before(async () => {
  member = await AuthMember.start(["--unsafe-no-fsync"]);
  await member.enableWithUsers();
  await Promise.all(
    times(1_000, (at) => member.ask(RITA, Lease.leaseGrant, { id: BigInt(at + 1), ttl: 3_600 })),
  );
  await Promise.all(
    times(1_000, (at) =>
      member.ask(RITA, KV.put, putRequest({ key: Buffer.from(`right/${at}`), lease: 1n })),
    ),
  );
});
after(() => member.stop());

function itTakesTurns<Request, Response>(
  method: MethodSpec<Request, Response>,
  fields: Partial<Request> = {},
): void {
  it(`${method.path} overtakes the calls of another user`, async (t) => {
    const request = { ...method.decodeRequest(EMPTY), ...fields };
    // A call that has a slot asks for a turn. The order of the replies would also depend on how long each waits for the disk.
    const turn = t.mock.method(systemScheduler, "turn");
    const callers = [...times(40, () => RITA), ROOT];
    await Promise.all(callers.map((caller) => member.ask(caller, method, request)));
    const begun = [...new Set(turn.mock.calls.map((each) => each.arguments[0]))];
    const earlier = begun.findIndex((call) => call?.remoteAddress === ROOT.remoteAddress);
    assert.ok(earlier >= 0 && earlier <= 20, `${earlier} came first`);
  });
}

itTakesTurns(Lease.leaseTimeToLive, WITH_KEYS);
itTakesTurns(Lease.leaseLeases);
itTakesTurns(Holders.listLocks);
itTakesTurns(Events.list);
itTakesTurns(History.list, { key: Buffer.from("right/1") });
itTakesTurns(Usage.listWriters);
itTakesTurns(Auth.roleGet, { role: "rita" });

/** Begins a call of TimeToLive whose state the test controls. */
function begin(keys: boolean, hasBackpressure = false) {
  const call = withWriter({
    ...RITA,
    path: Lease.leaseTimeToLive.path,
    ended: false,
    backlog: {
      hasBackpressure,
      onDrained(callback: () => void): void {
        call.resume = callback;
      },
    },
    isAnswered: false,
    resume: (): void => {},
    reply(): void {
      call.isAnswered = true;
    },
    end(): void {
      call.isAnswered = true;
    },
  });
  const message = Lease.leaseTimeToLive.encodeRequest({ id: 1n, keys });
  forwarding(timeToLive)(
    member.running.member.contexts.lease,
    call as unknown as UnaryCall,
    message,
    null,
  );
  return call;
}

it("builds no reply for a connection that is not read, and serves the others", async () => {
  const calls = times(20, () => begin(true, true));
  await member.ask(RITA, Lease.leaseTimeToLive, WITH_KEYS);
  assert.ok(!calls.some((call) => call.isAnswered));
  for (const call of calls) {
    call.backlog.hasBackpressure = false;
    call.resume();
  }
  await until("all are answered", 60_000, () => calls.every((call) => call.isAnswered));
});

it("a leader builds the lists for its peers in several turns", async () => {
  let built = 0;
  const all = times(200, () =>
    timeToLive.run(member.running.member.contexts.lease, WITH_KEYS).then(() => built++),
  );
  await all[0];
  await nextIteration();
  assert.ok(built < all.length);
  await Promise.all(all);
});

/** Makes the member forward to a leader that does not answer. Returns the requests that it sends. */
function followSilentLeader({ mock }: TestContext) {
  const sent: { lane: string; fail: (error: unknown) => void }[] = [];
  mock.method(member.running.member.replica, "isLeader", () => false);
  mock.method(
    member.running.member.replica.peers,
    "clientOf",
    (_: unknown, lane: string = "short") => ({
      makeUnaryRequest: (...args: unknown[]) =>
        sent.push({ lane, fail: args.at(-1) as () => void }),
    }),
  );
  return sent;
}

it("a follower forwards few calls, lists apart from renewals, and none whose caller has left", async (t) => {
  const sent = followSilentLeader(t);
  const calls = [...times(200, () => begin(true)), ...times(200, () => begin(false))];
  for (let iteration = 0; iteration < 50; iteration++) await nextIteration();
  const counts = () =>
    ["large", "short"].map((name) => sent.filter(({ lane }) => lane === name).length);
  assert.deepEqual(counts(), [8, 128]);
  for (const call of calls) call.ended = true;
  for (const { fail } of sent) fail({ code: Status.unavailable });
  await until("all are dropped", 60_000, () => calls.every((call) => call.isAnswered));
  assert.deepEqual(counts(), [8, 128]);
});
