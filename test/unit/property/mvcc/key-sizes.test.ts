/** The sizes that the index tells are those of the records, whatever has happened to the store. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { encodeKeyValue, keyValue } from "../../../../src/api/gen/mvcc.ts";
import { OPEN_END } from "../../../../src/mvcc/tree-node.ts";
import { runs } from "../../../support/runs.ts";
import { bytes, checkpointOf, Fixture, k } from "../../../support/fixtures/mvcc.ts";
import { type Entry, Model } from "./model.ts";

type Sizes = Record<string, [live: number, history: number, writes: number]>;

/** Enough for several leaves. */
const KEYS = 300;
const keyOf = (place: number): string => `k${String(place % KEYS).padStart(3, "0")}`;
const write = fc.record({
  kind: fc.constantFrom("put", "put", "delete"),
  first: fc.oneof(fc.nat(3), fc.nat(KEYS)),
  count: fc.constantFrom(1, 2, 150),
  size: fc.constantFrom(0, 5, 200),
});
const compaction = fc.record({ kind: fc.constant("compact"), back: fc.nat(4) });
const step = fc.oneof(
  { weight: 6, arbitrary: write },
  { weight: 2, arbitrary: compaction },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("reopen"), loads: fc.boolean() }) },
  // These happen while the keys are measured.
  fc.record({ kind: fc.constant("race"), steps: fc.array(fc.oneof(write, compaction)) }),
  fc.record({ kind: fc.constant("check") }),
);
type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never;

function sizeOf({ key, value, create, main, version }: Entry): number {
  const fields = value === null ? {} : { createRevision: create, modRevision: main, version };
  return encodeKeyValue(keyValue({ key: bytes(key), value: bytes(value ?? ""), ...fields })).length;
}

function expected(model: Model, after: number): Sizes {
  const live = new Set(model.live(model.revision));
  const sizes: Sizes = {};
  for (const entry of model.history) {
    const own = (sizes[entry.key] ??= [0, 0, 0]);
    own[live.has(entry) ? 0 : 1] += sizeOf(entry);
    if (entry.main > after) own[2]++;
  }
  return sizes;
}

async function measured(fixture: Fixture, after: number, pause = async () => {}): Promise<Sizes> {
  const sizes: Sizes = {};
  const visit = (key: string, ...own: Sizes[string]): void => {
    assert.ok(!(key in sizes), `${key} is visited once`);
    sizes[key] = own;
  };
  const writes = { after, upTo: fixture.store.revision };
  await fixture.store.measure({ from: OPEN_END, end: OPEN_END, writes, visit }, pause);
  return sizes;
}

async function apply(fixture: Fixture, model: Model, of: Step): Promise<Fixture> {
  if (of.kind === "put" || of.kind === "delete") {
    let sub = 0;
    model.revision = fixture.write((txn) => {
      for (let at = 0; at < of.count; at++) {
        const [key, value] = [keyOf(of.first + 7 * at), "v".repeat(of.size + (at % 3))];
        if (of.kind === "put") {
          model.put(txn.main, sub++, key, value, 0n);
          txn.put(k(key), bytes(value), 0n);
        } else if (txn.deleteRange(k(key), null, 1).deleted.length > 0) {
          const position = { main: txn.main, sub: sub++ };
          model.history.push({ ...position, key, value: null, lease: 0n, create: 0, version: 0 });
        }
      }
    });
  } else if (
    of.kind === "compact" &&
    model.revision - of.back > Math.max(0, model.compactRevision)
  ) {
    model.compact(model.revision - of.back);
    await fixture.compacted(model.compactRevision);
  } else if (of.kind === "reopen") {
    const reopened = await fixture.reopened({
      checkpoint: of.loads ? await checkpointOf(fixture) : null,
    });
    assert.equal(reopened.store.loadedCheckpoint !== null, of.loads);
    return reopened;
  } else if (of.kind === "race") {
    const rest = [...of.steps];
    const pause = async (): Promise<void> => {
      for (const next of rest.splice(0, 2)) await apply(fixture, model, next);
    };
    await Promise.all([measured(fixture, 0, pause), measured(fixture, 0)]);
  } else if (of.kind === "check") {
    const after = model.revision - 3;
    assert.deepEqual(await measured(fixture, after), expected(model, after));
  }
  return fixture;
}

describe("the sizes of keys", () => {
  it("equal those of the model after writes, compactions, and starts with and without a checkpoint", async () => {
    const property = fc.property(fc.array(step, { minLength: 12 }), async (steps) => {
      const model = new Model();
      let fixture = await Fixture.open();
      for (const each of [...steps, { kind: "check" } as const])
        fixture = await apply(fixture, model, each);
      assert.deepEqual(fixture.fatal, []);
      await fixture.store.close();
    });
    await fc.assert(property, { numRuns: runs(25) });
  });

  it("under a prefix add up to its tracked size, with writes during the count and after it", async () => {
    const changes = fc.array(fc.oneof({ weight: 4, arbitrary: write }, compaction), {
      minLength: 6,
    });
    const property = fc.property(changes, changes, fc.boolean(), async (first, rest, loads) => {
      const model = new Model();
      let fixture = await Fixture.open();
      for (const each of [...first, { kind: "reopen", loads } as const])
        fixture = await apply(fixture, model, each);
      const size = fixture.store.trackSize(k("k1"));
      let isInterrupted = false;
      const pause = async (): Promise<void> => {
        for (const next of rest.splice(0, 1)) await apply(fixture, model, next);
        if (isInterrupted) return;
        isInterrupted = true;
        throw new Error("interrupted");
      };
      await assert.rejects(size.count(pause), /interrupted/);
      await size.count(pause);
      for (const each of rest) await apply(fixture, model, each);
      const live = model.live(model.revision).filter(({ key }) => key.startsWith("k1"));
      const exact = live.reduce((sum, entry) => sum + sizeOf(entry), 0);
      assert.deepEqual([size.isExact, size.bytes], [true, exact]);
      await fixture.store.close();
    });
    await fc.assert(property, { numRuns: runs(50) });
  });

  it("of a long history are read in slices, and only once", async () => {
    const before = await Fixture.open();
    for (let at = 0; at < 1_000; at++) before.put("hot", "value");
    const known = await measured(before, 0);
    const fixture = await before.reopened({ checkpoint: await checkpointOf(before) });
    const slices = async (): Promise<number> => {
      let count = 0;
      assert.deepEqual(
        await measured(fixture, 0, async () => {
          count++;
        }),
        known,
      );
      return count;
    };
    assert.ok((await slices()) > 3);
    assert.equal(await slices(), 1);
  });

  it("that were often deleted and created again are told in slices, although the keys are few", async () => {
    const fixture = await Fixture.open();
    for (let round = 0; round < 400; round++) {
      fixture.write((txn) => {
        for (let at = 0; at < 100; at++) txn.put(k(keyOf(at)), bytes(""), 0n);
      });
      fixture.write((txn) => void txn.deleteRange(k("k"), OPEN_END, 100));
    }
    let slices = 0;
    const sizes = await measured(fixture, 0, async () => {
      slices++;
    });
    assert.deepEqual(
      Object.values(sizes).map(([, , writes]) => writes),
      Array.from({ length: 100 }, () => 800),
    );
    assert.ok(slices > 1);
  });
});
