import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { Bucket } from "../../../../src/backend/buckets.ts";
import { Prng } from "../../../../src/base/prng.ts";
import { bytes, Fixture, k } from "../../../support/fixtures/mvcc.ts";

describe("a compaction after another", () => {
  for (const seed of [1, 2, 3]) {
    it(`has the hash and the effect of one that reads all records (seed ${seed})`, async () => {
      const random = new Prng(seed);
      const running = await Fixture.open();
      let restarted = await Fixture.open();
      const both = (write: (f: Fixture) => void): void => [running, restarted].forEach(write);
      const putMany = (from: number, count: number): void =>
        both((f) =>
          f.write((txn) => {
            for (let at = from; at < from + count; at++)
              txn.put(k(`k${1000 + at}`), bytes(`${at}`), 0n);
          }),
        );
      for (let at = 0; at < 400; at++) putMany(at, 1);
      for (let round = 0; round < 25; round++) {
        for (let writes = random.between(1, 5); writes > 0; writes--) {
          const [at, count] = [random.between(0, 400), random.chance(0.15) ? 90 : 1];
          if (random.chance(0.7)) putMany(at, count);
          else both((f) => f.delete(`k${1000 + at}`, `k${1000 + at + count}`));
        }
        if (round === 20) both((f) => f.delete("k", "l"));
        if (round === 20) both((f) => f.put("z"));
        const main = running.store.revision - random.between(0, 3);
        if (main <= running.store.compactRevision) continue;
        restarted = await restarted.reopened();
        await Promise.all([running.compacted(main), restarted.compacted(main)]);
        assert.equal(running.store.compactHashes.at(-1)?.revision, main);
        assert.deepEqual(running.store.compactHashes.at(-1), restarted.store.compactHashes.at(-1));
        assert.deepEqual(running.buffer.totals(Bucket.keys), restarted.buffer.totals(Bucket.keys));
      }
    });
  }

  it("reads the new records and the neighbors of those that it removes, not the whole store", async () => {
    let read = 0;
    const compactionObserver = { onRows: () => read++, onIndex: () => {}, onEnd: () => {} };
    const f = await Fixture.open({ compactionRowsMax: 1, compactionObserver });
    for (let at = 0; at < 1000; at++) f.put(`k${at}`, "old");
    await f.compacted(f.store.revision);
    assert.equal(read, 1000);
    read = 0;
    f.put("k500", "new");
    await f.compacted(f.store.revision);
    assert.equal(read, 64 + 1);
    assert.equal(f.store.counts.compactedRecords, 1);
  });
});
