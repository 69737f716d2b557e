import assert from "node:assert/strict";
import { it } from "node:test";
import { EventRecord } from "../../../../node/recorder/event-record.ts";
import { type Caller, FailingClients } from "../../../../node/recorder/failing-clients.ts";
import { silentLogger } from "../../../../src/base/ports.ts";

const PUT = "/etcdserverpb.KV/Put";
const TXN = "/etcdserverpb.KV/Txn";
const READ_TXN = "a transaction that only reads";
const RANGE = "/etcdserverpb.KV/Range";
const WATCH = "/etcdserverpb.Watch/Watch";
const REVOKE = "/etcdserverpb.Lease/LeaseRevoke";
const FAILURE = { cause: "leaseNotFound", method: "", address: "10.0.0.1", user: "", reason: "" };

interface Host {
  succeed(port: number, path: string, userAgent?: string): void;
  fail(port: number, path: string, cause?: string): void;
  close(port: number): void;
  hangUp(): void;
}

/** Runs `step` once a second, and returns the number of failures in the events. */
function recorded(seconds: number, step: (host: Host, second: number) => void): number {
  let nowMs = 0;
  const now = (): number => nowMs;
  const events = new EventRecord("never written", silentLogger, { now, unixMs: now });
  const clients = new FailingClients(events, now);
  const caller = (port: number, path: string, userAgent = "app"): Caller => {
    const client = { remoteAddress: `10.0.0.1:${port}`, header: () => userAgent };
    const trace = { describe: () => ({}), phases: () => ({}) };
    return path === READ_TXN ? { ...client, path: TXN, trace } : { ...client, path };
  };
  const host: Host = {
    succeed: (port, path, userAgent) => clients.onSucceeded(caller(port, path, userAgent)),
    fail: (port, path, cause = FAILURE.cause) =>
      clients.onFailed(caller(port, path), { ...FAILURE, cause }),
    close: (port) => clients.onDisconnected(`10.0.0.1:${port}`),
    hangUp: () => clients.onConnectionsFailed(FAILURE, 1),
  };
  for (let second = 0; second < seconds; second++, nowMs += 1000) {
    step(host, second);
    clients.flush();
  }
  return events.list().reduce((sum, { count }) => sum + count, 0);
}

it("records each failure of a streak once, from 20 seconds on", () => {
  assert.deepEqual(
    [20, 21, 60].map((seconds) => recorded(seconds, (host) => host.fail(1, PUT))),
    [0, 21, 60],
  );
});

for (const [failing, succeeding, count] of [
  [PUT, RANGE, 30],
  [WATCH, PUT, 30],
  [PUT, TXN, 0],
  [TXN, READ_TXN, 30],
  [READ_TXN, RANGE, 0],
  [REVOKE, RANGE, 0],
] as const)
  it(`records ${count} failures of ${failing} between successes of ${succeeding}`, () => {
    const step = (host: Host): void => {
      host.fail(1, failing);
      host.succeed(1, succeeding);
    };
    assert.equal(recorded(30, step), count);
  });

it("does not take a transaction with an expired token for a write", () => {
  const step = (host: Host): void => {
    host.fail(1, TXN, "invalidAuthToken");
    host.succeed(1, READ_TXN);
  };
  assert.equal(recorded(30, step), 0);
});

it("records a client that has worked before", () => {
  const step = (host: Host, second: number): void => {
    host.fail(1, PUT);
    if (second < 30) host.succeed(1, PUT);
  };
  assert.equal(recorded(60, step), 30);
});

it("does not count the successes of another open connection of the host", () => {
  for (const reconnects of [false, true]) {
    const step = (host: Host): void => {
      host.fail(1, PUT);
      if (reconnects) host.close(1);
      host.succeed(2, PUT);
    };
    assert.equal(recorded(30, step), 30);
  }
});

it("counts the successes of closed connections only for the same program", () => {
  const beside = (userAgent: string): number =>
    recorded(30, (host) => {
      host.fail(1, PUT);
      host.close(1);
      host.succeed(2, PUT, userAgent);
      host.close(2);
    });
  assert.deepEqual([beside("app"), beside("curl")], [0, 30]);
});

it("excuses the hang-ups of a host that works, but not for a run of doctor", () => {
  const beside = (path: string): number =>
    recorded(30, (host) => {
      host.hangUp();
      host.succeed(2, RANGE);
      host.succeed(2, path);
      host.close(2);
    });
  assert.deepEqual([beside(PUT), beside("/quorate.Events/List")], [0, 30]);
});

it("joins the failures of a client that backs off, but not those that are far apart", () => {
  const every = (seconds: number): number =>
    recorded(600, (host, second) => second % seconds === 0 && host.fail(1, PUT));
  assert.deepEqual([every(120), every(200)], [5, 0]);
});
