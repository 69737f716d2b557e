/** The data of a member survives the conversion to an etcd database and back. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { encodeStoredLease } from "../../../../src/api/gen/command.ts";
import { leaseGrantRequest } from "../../../../src/api/gen/lease.ts";
import { Bucket } from "../../../../src/backend/buckets.ts";
import { MachineFixture } from "../../../support/fixtures/state-machine.ts";
import { databaseOf, machineFrom } from "../../../support/fixtures/offline.ts";
import { runs } from "../../../support/runs.ts";

type Step =
  | { readonly kind: "put"; readonly key: number; readonly size: number; readonly lease: number }
  | { readonly kind: "delete"; readonly from: number; readonly count: number }
  | { readonly kind: "grant"; readonly id: number; readonly ttl: number }
  | { readonly kind: "compact"; readonly back: number }
  | { readonly kind: "alarm"; readonly member: number };

const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 10,
    arbitrary: fc.record({
      kind: fc.constant("put" as const),
      key: fc.nat(30),
      size: fc.oneof(fc.nat(50), fc.nat(9_000)),
      lease: fc.nat(6),
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constant("delete" as const),
      from: fc.nat(30),
      count: fc.nat(5),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant("grant" as const),
      id: fc.nat(6),
      ttl: fc.integer({ min: 1, max: 1e9 }),
    }),
  },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("compact" as const), back: fc.nat(20) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("alarm" as const), member: fc.nat(3) }) },
);

const keyOf = (at: number): string => `k${String(at).padStart(3, "0")}`;

function run(fixture: MachineFixture, of: Step): void {
  switch (of.kind) {
    case "put":
      fixture.put(keyOf(of.key), "v".repeat(of.size), { lease: BigInt(of.lease) });
      return;
    case "delete":
      fixture.deleteRange(keyOf(of.from), keyOf(of.from + of.count));
      return;
    case "grant":
      fixture.apply({
        kind: "leaseGrant",
        value: leaseGrantRequest({ id: BigInt(of.id), ttl: of.ttl }),
      });
      return;
    case "compact":
      fixture.compact(fixture.machine.store.revision - of.back);
      return;
    default:
      // NOSPACE still allows deletes and compactions. CORRUPT would reject all later steps.
      fixture.apply({ kind: "alarm", value: { action: 1, memberId: BigInt(of.member), alarm: 1 } });
      fixture.apply({
        kind: "alarm",
        value: { action: 2, memberId: BigInt(of.member + 1), alarm: 1 },
      });
  }
}

/** What the conversion must preserve. */
async function summary(fixture: MachineFixture): Promise<object> {
  const { store, lessor, alarms, buffer } = fixture.machine;
  return {
    revision: store.revision,
    compactRevision: store.compactRevision,
    hash: await fixture.hash(),
    live: await fixture.live(),
    leases: lessor.list().map(String).toSorted(),
    // Alarms have no order: a member lists them as they were raised, and after a start by their keys.
    alarms: alarms
      .list()
      .map(({ alarm, memberId }) => `${alarm}/${memberId}`)
      .toSorted(),
    keys: buffer.totals(Bucket.keys).toString(),
    lease: buffer.totals(Bucket.lease).toString(),
    alarm: buffer.totals(Bucket.alarms).toString(),
  };
}

describe("the data of a member", () => {
  it("is the same after its conversion to an etcd database and back", async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 120 }), fc.nat(10), async (steps, iterations) => {
        const fixture = await MachineFixture.open();
        for (const each of steps) run(fixture, each);
        await fixture.iterations(iterations);
        const database = await databaseOf(fixture);
        const restored = await machineFrom(database);
        // Lets a compaction in progress end in both.
        await restored.iterations(60);
        await fixture.iterations(60);
        assert.deepEqual(await summary(restored), await summary(fixture));
      }),
      { numRuns: runs(60) },
    );
  });

  it("has no remaining time of a lease, which etcd would apply to every later renewal", async () => {
    const fixture = await MachineFixture.open();
    run(fixture, { kind: "grant", id: 1, ttl: 600 });
    fixture.apply({ kind: "leaseCheckpoint", value: { leases: [{ id: 1n, remainingTtl: 20 }] } });
    const database = await databaseOf(fixture);
    const stored = (remainingTtl: number): Buffer =>
      Buffer.from(encodeStoredLease({ id: 1n, ttl: 600, remainingTtl }));
    assert.deepEqual([database.includes(stored(0)), database.includes(stored(20))], [true, false]);
  });
});
