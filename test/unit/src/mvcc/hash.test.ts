import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";
import * as fc from "fast-check";

import { crc32c } from "../../../../src/base/checksum.ts";
import { BackendBuffer } from "../../../../src/backend/buffer.ts";
import { ValueFile } from "../../../../src/backend/values/file.ts";
import { openValueFiles } from "../../../support/value-files.ts";
import { MemoryBackend } from "../../../support/memory-backend.ts";
import { Core } from "../../../../src/mvcc/core.ts";
import { TreeIndex } from "../../../../src/mvcc/tree-index.ts";
import { anySlot, HistoryHasher } from "../../../../src/mvcc/hash.ts";
import { type Revision, toRevisionKey } from "../../../../src/mvcc/revision.ts";
import { bytes, Fixture, k, testScheduler } from "../../../support/fixtures/mvcc.ts";

type Step =
  | { readonly put: readonly [key: string, value: string] }
  | { readonly delete: readonly [key: string, end: string | null] }
  | { readonly txn: readonly Step[] }
  | { readonly compact: number }
  | { readonly restart: true }
  | { readonly hash: number; readonly expect: HashStep };

interface HashStep {
  readonly hash: number;
  readonly revision: number;
  readonly compactRevision: number;
}

/** Histories with the hashes of etcd 3.6.8, as `etcdctl endpoint hashkv` prints them. */
const histories = JSON.parse(
  readFileSync(new URL("../../../support/fixtures/hashkv/histories.json", import.meta.url), "utf8"),
) as readonly { readonly name: string; readonly steps: readonly Step[] }[];

async function run(steps: readonly Step[]): Promise<number> {
  let f = await Fixture.open({ compactionRowsMax: 2 });
  let hashes = 0;
  for (const [at, step] of steps.entries()) {
    if ("hash" in step) {
      const outcome = await f.store.hash(step.hash, AbortSignal.timeout(60_000));
      assert.equal(outcome.kind, "hash", `step ${at}`);
      if (outcome.kind === "hash") assert.deepEqual(outcome.hash, step.expect, `step ${at}`);
      hashes++;
    } else if ("compact" in step) {
      await f.compacted(step.compact);
    } else if ("restart" in step) {
      f = await f.reopened({ compactionRowsMax: 2 });
    } else {
      f.write((txn) => {
        for (const op of "txn" in step ? step.txn : [step]) {
          if ("put" in op) txn.put(k(op.put[0]), bytes(op.put[1]), 0n);
          if (!("delete" in op)) continue;
          txn.deleteRange(k(op.delete[0]), op.delete[1] === null ? null : k(op.delete[1]), 1_000);
        }
      });
    }
  }
  return hashes;
}

describe("HistoryHasher", () => {
  it("has the checksum of all bytes in order, for records of any size", () => {
    const sizes = fc.array(fc.oneof(fc.nat(2_100), fc.nat(40_000)), { maxLength: 20 });
    fc.assert(
      fc.property(sizes, fc.nat(400), (first, smallCount) => {
        const hasher = new HistoryHasher(-1, Infinity, null);
        let expected = crc32c(bytes("key"));
        for (const [main, size] of [...first, ...Array(smallCount).fill(200), ...first].entries()) {
          const key = toRevisionKey((main + 1) as Revision, 0, false);
          const record = Buffer.alloc(size, `${main}`);
          hasher.add(key, record);
          expected = crc32c(
            Buffer.concat([key.subarray(0, 8), bytes("_"), key.subarray(8), record]),
            expected,
          );
        }
        assert.equal(hasher.finish().hash, expected);
      }),
    );
  });

  for (const { name, steps } of histories) {
    it(`equals the hash of etcd (mvcc-10): ${name}`, async () => {
      assert.ok((await run(steps)) > 0);
    });
  }
});

describe("Store.hash", () => {
  it("a negative revision has the hash of no records, as in etcd", async () => {
    const f = await Fixture.open();
    f.put("a", "1");
    const outcome = await f.store.hash(-1, AbortSignal.timeout(60_000));
    const hash = { hash: 1_084_519_789, revision: -1, compactRevision: -1 };
    assert.deepEqual(outcome, { kind: "hash", hash, current: 2 });
  });

  it("is the same during and after a compaction at a revision without live keys", async () => {
    const f = await Fixture.open();
    f.put("a", "1");
    f.delete("a");
    f.put("a", "2");
    const outcome = f.compact(3);
    const during = await f.store.hash(3, AbortSignal.timeout(60_000));
    if (outcome.kind === "scheduled") await outcome.done;
    const again = await f.reopened();
    assert.deepEqual(during, await again.store.hash(3, AbortSignal.timeout(60_000)));
  });

  it("a hash from summaries needs no value file, and any other hash does", async (t) => {
    await using files = await openValueFiles(1 << 20);
    const f = await Fixture.open(files);
    for (const key of ["a", "b", "a"]) f.put(key, key.repeat(2_000));
    const signal = AbortSignal.timeout(60_000);
    const reads = t.mock.method(ValueFile.prototype, "readValues");
    const fromSummaries = await f.store.hash(0, signal, { usesSummaries: true });
    assert.equal(reads.mock.callCount(), 0);
    assert.deepEqual(await f.store.hash(0, signal), fromSummaries);
    assert.ok(reads.mock.callCount() > 0);
  });
});

describe("anySlot", () => {
  it("visits every key of the index, and yields to the event loop", async () => {
    const backend = new MemoryBackend();
    let turns = 0;
    const turn = async (): Promise<void> => {
      turns++;
      await testScheduler.turn();
    };
    const core = new Core(
      backend,
      BackendBuffer.open(backend),
      { ...testScheduler, turn },
      new TreeIndex(0),
      () => assert.fail("the store is damaged"),
    );
    const name = (at: number): string => String(at).padStart(6, "0");
    for (let at = 0; at < 20_000; at++) core.index.put(k(name(at)), 2, at);
    for (const at of [0, 8_191, 8_192, 8_193, 19_999]) {
      assert.ok(await anySlot(core, (leaf, slot) => leaf.keyAt(slot) === name(at)), name(at));
    }
    turns = 0;
    assert.equal(await anySlot(core, () => false), false);
    assert.equal(turns, 2);
  });
});

describe("crc32c", () => {
  it("has the check value of the Castagnoli polynomial, in one part or many", () => {
    assert.equal(crc32c(bytes("123456789")), 0xe3069283);
    assert.equal(crc32c(bytes("")), 0);
    const long = Buffer.alloc(100, "quorate ");
    for (let cut = 0; cut <= long.length; cut++) {
      assert.equal(crc32c(long.subarray(cut), crc32c(long.subarray(0, cut))), crc32c(long));
    }
  });

  it("has the values of RFC 3720", () => {
    assert.equal(crc32c(Buffer.alloc(32)), 0x8a9136aa);
    assert.equal(crc32c(Buffer.alloc(32, 0xff)), 0x62a8ab43);
    assert.equal(crc32c(Buffer.from(Array.from({ length: 32 }, (_, at) => at))), 0x46dd794e);
  });
});
