/** The summaries of writers, up to the rows of the report. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Writers } from "../../../../node/recorder/writers.ts";
import {
  acceptedBytesPerSecond,
  busiestWriters,
  prefixTextOf,
} from "../../../../src/reports/writers-report.ts";
import { mergeWriters } from "../../../../src/reports/writers.ts";
import { callFrom, PUT_REPLY, putOf } from "../../../support/writes.ts";

class Counted {
  readonly writers = new Writers(0, () => null);

  put(address: string, key: string, valueBytes: number = 0, user: string = ""): void {
    const intent = this.writers.intentOf(callFrom(address), user, putOf(key, valueBytes));
    assert.ok(intent);
    this.writers.onApplied(intent, PUT_REPLY);
  }

  putAs(userAgent: string, address: string, key: string): void {
    const intent = this.writers.intentOf(callFrom(address, userAgent), "", putOf(key, 0));
    assert.ok(intent);
    this.writers.onApplied(intent, PUT_REPLY);
  }

  /** Client, place, and writes, as people are shown them. */
  rows(): [string, string, number][] {
    const counts = this.writers.counts().map((one) => ({ ...one, member: "m0", windowMs: 1_000 }));
    return busiestWriters(mergeWriters(counts)).map((row) => [
      row.client.replace(" (grpc-go/1.71.0)", ""),
      prefixTextOf(row),
      row.writesPerSecond,
    ]);
  }
}

const hostOf = (at: number): string => `10.1.${at >> 8}.${at & 255}:1`;

describe("the count of writers", () => {
  it("remembers the caller at an address only for one period", () => {
    const { writers } = new Counted();
    const callerNow = () => writers.intentOf(callFrom(hostOf(1)), "", putOf("a", 0))?.caller;
    const first = callerNow();
    assert.equal(callerNow(), first);
    writers.tick(30_000);
    assert.notEqual(callerNow(), first);
  });

  it("groups by resource or first segment, and names the next segment only if it dominates", () => {
    const counted = new Counted();
    for (let at = 0; at < 100; at++) {
      const put = (key: string, bytes: number): void => counted.put("10.0.0.1:1", key, bytes);
      put(`/registry/example.com/widgets/${at % 5 === 0 ? `n${at}` : "prod"}/w${at}`, 900);
      put(`/registry/pods/n${at % 3}/p${at}`, 700);
      put(`/registry/minions/node-${at}`, 500);
      put(`jobs/queue/${at}/state`, 300);
      put(`flat-${at}`, 100);
    }
    assert.deepEqual(
      counted.rows().map(([, place]) => place),
      [
        "/registry/example.com/widgets/ (mostly prod/)",
        "/registry/pods/",
        "/registry/minions/",
        "jobs/ (mostly queue/)",
        "(other)",
      ],
    );
  });

  it("keeps the total of a client with endless prefixes and connections, and its one heavy prefix", () => {
    const counted = new Counted();
    for (let at = 0; at < 20_000; at++) {
      counted.put(`10.0.0.1:${at}`, `/${at}/${"x/".repeat(at % 300)}`);
      if (at % 10 === 0 && at >= 10_000) counted.put(`10.0.0.1:${at}`, "/late/key", 2_000);
      if (at % 10 === 0) counted.put("10.0.0.2:1", "/steady/key");
    }
    assert.ok(counted.writers.counts().length <= 34);
    assert.deepEqual(counted.rows(), [
      ["10.0.0.1", "(other)", 20_000],
      ["10.0.0.1", "/late/", 1_000],
      ["10.0.0.2", "/steady/", 2_000],
    ]);
  });

  it("finds a heavy client that writes rarely among endless others, and keeps where those write", () => {
    const counted = new Counted();
    for (let at = 0; at < 20_000; at++) {
      counted.put(hostOf(at), "/agents/key");
      if (at % 2_000 === 0) counted.put("10.0.0.1:1", "/reports/key", 1_000_000);
    }
    assert.ok(counted.writers.counts().length <= 65);
    assert.deepEqual(counted.rows().slice(0, 2), [
      ["10.0.0.1", "/reports/", 10],
      ["other clients", "/agents/", 20_000 - 9],
    ]);
  });

  it("does not let one client's many prefixes push a heavier client out of the table", () => {
    const counted = new Counted();
    for (let at = 0; at < 3_000; at++) counted.put("10.0.0.1:1", `/tenant-${at % 30}/key`);
    for (let at = 0; at < 6_000; at++) counted.put(hostOf(at % 12), "/agents/key");
    assert.deepEqual(counted.rows()[0], ["10.0.0.1", "(other)", 2_500]);
  });

  it("tells the users of one connection apart, and escapes their names", () => {
    const counted = new Counted();
    for (const user of ["a", "b\x1b", "a"]) counted.put(":0", "/app/key", 0, user);
    assert.deepEqual(counted.rows(), [
      ["a at a Unix socket", "/app/", 2],
      [String.raw`b\x1b at a Unix socket`, "/app/", 1],
    ]);
  });

  it("does not blame one program for the writes of another on its host, or behind its proxy", () => {
    for (const second of ["10.0.0.1:2", "10.0.0.1:1"]) {
      const counted = new Counted();
      for (let at = 0; at < 3; at++)
        counted.putAs("loader/1.0 (linux)", "10.0.0.1:1", "/flood/key");
      counted.putAs("loader/1", second, "/config/key");
      assert.deepEqual(counted.rows(), [
        ["10.0.0.1 (loader/1.0)", "/flood/", 3],
        ["10.0.0.1 (loader/1)", "/config/", 1],
      ]);
    }
  });

  it("shortens and escapes a user agent, and keeps the prefix of a client with endless ones", () => {
    const counted = new Counted();
    counted.putAs(`\x1b${"x".repeat(16_000)}`, "10.0.0.1:1", "/app/key");
    assert.equal(counted.rows()[0]?.[0], String.raw`10.0.0.1 (\x1b${"x".repeat(63)})`);
    for (let at = 0; at < 5_000; at++) counted.putAs(`job-${at}`, "10.0.0.1:1", "/jobs/key");
    assert.ok(counted.writers.counts().length <= 66);
    assert.equal(counted.rows()[0]?.[1], "/jobs/");
  });

  it("keeps what each client has stored since the start, apart from what was rejected", () => {
    const counted = new Counted();
    const { writers } = counted;
    for (let second = 1; second <= 300; second++) {
      if (second <= 100) counted.put("10.0.0.1:1", "/fill/k", 93);
      else writers.onNoSpace(writers.intentOf(callFrom("10.0.0.2:1"), "", putOf("/fill/k", 993)));
      writers.tick(second * 1000);
    }
    const counts = writers.counts({ sinceStart: true });
    const rows = mergeWriters(counts.map((one) => ({ ...one, member: "m0", windowMs: 1_000 })));
    assert.deepEqual(
      rows.map((row) => [
        row.client.split(" ")[0],
        row.writesPerSecond,
        acceptedBytesPerSecond(row),
      ]),
      [
        ["10.0.0.2", 200, 0],
        ["10.0.0.1", 100, 10_000],
      ],
    );
  });

  it("forgets a write after a minute", () => {
    const counted = new Counted();
    counted.put("10.0.0.1:1", "/app/key");
    for (let second = 1; second < 60; second++) counted.writers.tick(second * 1000);
    assert.deepEqual([counted.rows().length, counted.writers.sinceMs], [1, 0]);
    counted.writers.tick(60_000);
    assert.deepEqual([counted.rows().length, counted.writers.sinceMs], [0, 30_000]);
  });
});
