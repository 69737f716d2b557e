import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { EndedLeases, type ExplainedEnd } from "../../../../node/recorder/ended-leases.ts";
import { EventRecord } from "../../../../node/recorder/event-record.ts";
import { clientInfo, leaseEnd, leaseInfo } from "../../../../src/api/gen/holders.ts";
import type { EndReason } from "../../../../src/api/lease-ends.ts";
import { scratch } from "../../../support/fixtures/offline.ts";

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

  it("logs ten ends a second, and then how many more there were", () => {
    using folder = scratch();
    const { ended, lines } = open(folder.path);
    for (let number = 1; number <= 25; number++) ended.record(endOf(number, "disconnected"));
    ended.tick(0);
    assert.deepEqual(lines.slice(9), ["a lease ended", "more leases ended 15"]);
  });
});
