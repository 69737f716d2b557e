/** Compares the changes that the index finds for some keys with those that a read of all records finds. */
import assert from "node:assert/strict";
import { it } from "node:test";
import * as fc from "fast-check";
import type { Change, EventRecord, Hold, KeyRange } from "../../../../src/mvcc/change.ts";
import type { Revision } from "../../../../src/mvcc/revision.ts";
import { bytes, checkpointOf, deleteAll, Fixture, k } from "../../../support/fixtures/mvcc.ts";
import { MemoryBackend } from "../../../support/memory-backend.ts";
import { runs } from "../../../support/runs.ts";

const key = fc.constantFrom("a", "a\0", "b", "m", "m1", "m15", "m150", "m2", "m299", "z");
const end = fc.option(fc.oneof(key, fc.constant("")));
const range = fc
  .tuple(key, end)
  .map(([from, to]): KeyRange => ({ key: k(from), end: k(to ?? `${from}\0`) }));
const op = fc.oneof(
  { weight: 3, arbitrary: fc.record({ put: key }) },
  fc.record({ delete: key, end }),
);
const back = fc.nat(20);
const step = fc.oneof(
  {
    weight: 20,
    arbitrary: fc.record({ kind: fc.constant("write"), ops: fc.array(op, { maxLength: 4 }) }),
  },
  {
    weight: 8,
    arbitrary: fc.record({
      kind: fc.constant("read"),
      back,
      ranges: fc.array(range, { minLength: 1, maxLength: 3 }),
      revisionsMax: fc.integer({ min: 1, max: 6 }),
    }),
  },
  { weight: 5, arbitrary: fc.record({ kind: fc.constant("commit") }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constantFrom("compact", "hold"), back }) },
  {
    weight: 3,
    arbitrary: fc.record({ kind: fc.constantFrom("fill", "release", "raise", "restart") }),
  },
);
type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never;

/** The index is used only if LevelDB has no large values. */
function asConverted(backend: MemoryBackend): MemoryBackend {
  Object.assign(backend.values, { isConverted: true });
  return backend;
}

class Trial {
  /** The number of changes that were compared, and that came from a slice of the index. */
  static indexedCount = 0;
  #fixture: Fixture;
  readonly #holds: Hold[] = [];

  constructor(fixture: Fixture) {
    this.#fixture = fixture;
  }

  async take(of: Step): Promise<void> {
    const fixture = this.#fixture;
    const { store } = fixture;
    const past = Math.max(1, store.keptRevision, store.revision - ("back" in of ? of.back : 0));
    switch (of.kind) {
      case "write":
        return void fixture.write((txn) => {
          for (const each of of.ops) {
            if ("put" in each) txn.put(k(each.put), bytes(`${txn.main}`), 0n);
            else deleteAll(txn, each.delete, each.end);
          }
        });
      case "fill": // Several leaves.
        return void fixture.write((txn) => {
          for (let at = 0; at < 300; at++) txn.put(k(`m${at}`), bytes("v"), 0n);
        });
      case "read": {
        // A running compaction may remove records of its own revision between the two reads.
        const from = Math.max(past, store.keptRevision + 1);
        return assert.deepEqual(
          await this.#read(from, of.ranges, of.revisionsMax, true),
          await this.#read(from, of.ranges, 1_000, false),
        );
      }
      case "commit":
        return await fixture.buffer.drain();
      case "compact": // It runs beside the next steps.
        return void fixture.compact(past);
      case "hold":
        return void this.#holds.push(store.hold(past));
      case "release":
        return this.#holds.shift()?.release();
      case "raise":
        store.raise(7);
        return fixture.seal();
      case "restart": {
        this.#holds.length = 0;
        const checkpoint = store.isCompacting ? null : await checkpointOf(fixture);
        this.#fixture = await fixture.reopened({ checkpoint }, async (backend) =>
          asConverted(backend),
        );
      }
    }
  }

  async end(): Promise<void> {
    await this.#fixture.store.close();
    assert.deepEqual(this.#fixture.fatal, []);
  }

  /** Reads slice after slice, up to the newest revision. */
  async #read(
    first: number,
    ranges: readonly KeyRange[],
    revisionsMax: number,
    passesRanges: boolean,
  ): Promise<unknown[]> {
    const { store } = this.#fixture;
    const until = (store.revision + 1) as Revision;
    const isWanted = (change: Change<EventRecord>): boolean =>
      ranges.some((each) => change.key >= each.key && (each.end === "" || change.key < each.end));
    const found: unknown[] = [];
    for (let from = first as Revision; from < until;) {
      const asked = passesRanges ? ranges : undefined;
      const { changes, next, isPartial } = await store.readChanges(
        from,
        until,
        revisionsMax,
        0,
        asked,
      );
      for (const change of changes.filter(isWanted)) {
        const { main, sub, tombstone, record } = change;
        const records = [record, await this.#fixture.previousOf(change)].map(
          (each) => each && Buffer.from(each as Uint8Array).toString("hex"),
        );
        found.push([change.key, main, sub, tombstone, ...records]);
        if (isPartial === true) Trial.indexedCount++;
      }
      assert.ok(next > from);
      from = next;
    }
    return found;
  }
}

it("the index finds the changes of some keys that a read of all records finds", async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(step, { minLength: 30, maxLength: 80 }), async (steps) => {
      const trial = new Trial(await Fixture.open({ backend: asConverted(new MemoryBackend()) }));
      for (const each of steps) await trial.take(each);
      await trial.end();
    }),
    { numRuns: runs(80) },
  );
  assert.ok(
    Trial.indexedCount > runs(80),
    `only ${Trial.indexedCount} changes came from the index`,
  );
});
