import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { EndedLeases, type ExplainedEnd } from "../../../../node/recorder/ended-leases.ts";
import { EventRecord } from "../../../../node/recorder/event-record.ts";
import { clientInfo, leaseEnd, leaseInfo } from "../../../../src/api/gen/holders.ts";
import { END_REASONS, type EndReason } from "../../../../src/api/lease-ends.ts";
import { scratch } from "../../../support/fixtures/offline.ts";
import { usedMemory } from "../../../support/used-memory.ts";

function endOf(number: number, reason: EndReason): ExplainedEnd {
  const lease = leaseInfo({
    id: BigInt(number),
    keys: [Buffer.from("key")],
    keyCount: 1,
    holder: clientInfo({}),
  });
  return { ...leaseEnd({ unixMs: number }), lease, reason };
}

function open(folder: string): { ended: EndedLeases; events: EventRecord; lines: string[] } {
  const lines: string[] = [];
  const log = (fields: object, message: string): void =>
    void lines.push(`${message} ${"leases" in fields ? String(fields.leases) : ""}`.trim());
  const logger = { debug: log, info: log, warn: log, error: log };
  const events = new EventRecord(join(folder, "events"), logger);
  return { ended: new EndedLeases({ events, logger }), events, lines };
}

describe("ended leases", () => {
  it("keeps a fault through 100,000 planned expiries, which reach neither the events nor the log", () => {
    using folder = scratch();
    const { ended, events, lines } = open(folder.path);
    ended.record(endOf(1, "leaderLost"));
    for (let number = 2; number <= 100_001; number++) ended.record(endOf(number, "neverRenewed"));
    const kept = [...ended.endsSince(0)].map(({ end }) => end);
    assert.deepEqual(
      [kept.length, kept[0]?.reason, kept[0]?.lease.keys.length],
      [501, "leaderLost", 1],
    );
    assert.deepEqual([events.list().length, lines.length], [1, 1]);
    assert.deepEqual(
      [ended.counts.get("neverRenewed"), ended.droppedUnixMs("neverRenewed")],
      [100_000, 99_501],
    );
  });

  it("keeps an end with sixteen short keys in less than a kilobyte, and returns all of it", () => {
    using folder = scratch();
    const { ended } = open(folder.path);
    const keys = Array.from({ length: 16 }, (_, at) => Buffer.of(0xff, at));
    const all = END_REASONS.flatMap((reason) =>
      Array.from({ length: 500 }, (_, at) => {
        const end = endOf(at + 1, reason);
        return { ...end, lease: { ...end.lease, keys, keyCount: keys.length } };
      }),
    );
    const before = usedMemory().bytes;
    for (const end of all) ended.copy(end);
    const bytes = (usedMemory().bytes - before) / all.length;
    assert.ok(bytes < 1000, `${bytes} bytes`);
    assert.deepEqual(
      Array.from(ended.endsSince(0), ({ end }) => end),
      all,
    );
  });

  it("logs ten ends a second, and then how many more there were", () => {
    using folder = scratch();
    const { ended, lines } = open(folder.path);
    for (let number = 1; number <= 25; number++) ended.record(endOf(number, "disconnected"));
    ended.tick(0);
    assert.deepEqual(lines.slice(9), ["a lease ended", "more leases ended 15"]);
  });
});
