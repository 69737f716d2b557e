/** The times that an archiver stores, judged by what a restore makes of them. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { ArchiveStore } from "../../../../../src/backup/archiver/archive-store.ts";
import { Clocks, SETTLE_MS } from "../../../../../src/backup/archiver/clocks.ts";
import { LogWriter } from "../../../../../src/backup/archiver/log-writer.ts";
import { findResume } from "../../../../../src/backup/archiver/place.ts";
import { ClaimStore } from "../../../../../src/backup/claim.ts";
import { StoreError } from "../../../../../src/backup/store.ts";
import { SegmentChain } from "../../../../../src/archive/chain.ts";
import { RestorePoint } from "../../../../../src/archive/restore-point.ts";
import { UNKNOWN_HASH } from "../../../../../src/archive/segment.ts";
import { pathAfter } from "../../../../../src/archive/segment-names.ts";
import { scratch } from "../../../../support/fixtures/offline.ts";

const NOON = Date.UTC(2026, 11, 19, 12);
const DAY = 86_400;
const { signal } = new AbortController();

/** Like a bucket with a retention policy. */
class LockedStore extends ClaimStore {
  async put(key, body, options) {
    if ((await this.head(key)) !== null) throw new StoreError("immutable", `${key} is retained`);
    return await super.put(key, body, options);
  }
}

/** Each entry makes a revision of the same number. Times are seconds after noon. */
function archiver() {
  const folder = scratch();
  const archive = new ArchiveStore(new LockedStore(folder.path), "kv");
  const time = { ms: 0, now: () => time.ms, wall: () => NOON + time.ms };
  const breaks = [];
  let clocks = new Clocks(time);
  const open = (resume) =>
    new LogWriter({
      ...resume,
      archive,
      folder: "kv/5",
      clusterId: 5n,
      clocks,
      time,
      retry: (store) => store(),
      onStored: () => {},
      onBreak: (reason) => breaks.push(reason),
      signal,
    });
  const self = {
    root: folder.path,
    time,
    breaks,
    writer: open({
      position: { index: 0, term: 0, hash: UNKNOWN_HASH },
      mark: null,
      tailMarks: [],
    }),
    [Symbol.dispose]: () => folder[Symbol.dispose](),
    /** Without `seconds`, the entry has no mark yet. */
    add(index, seconds, { isLate = false, isConfirmed = true } = {}) {
      const unixMs = NOON + seconds * 1000;
      const mark = seconds === undefined ? null : { index, revision: index, unixMs, isLate };
      const entries = [{ term: 1, data: Buffer.from(`${index}`) }];
      self.writer.add({ firstIndex: index, entries, mark }, isConfirmed);
    },
    async restart() {
      const [history] = await archive.inventory(signal);
      clocks = new Clocks(time);
      self.writer = open(await findResume(archive, history, signal));
    },
    /** Whether the store has told a time that agrees with this one of a member. */
    storeConfirms: (unixMs) => clocks.confirms(unixMs, time.ms),
    /** The last entry of a restore from a snapshot up to `base`, or why there is none. */
    async restore(seconds, base = 0) {
      await self.writer.flush();
      const [history] = await archive.inventory(signal);
      const chain = new SegmentChain(base, 0);
      const point = new RestorePoint({ kind: "time", unixMs: NOON + seconds * 1000 }, base, base);
      for (const range of pathAfter(history.segments, base))
        point.add(chain.add(await archive.segment("kv/5", range, signal)));
      const tail = await archive.tail(history, chain.position.index, signal);
      if (tail !== null) point.add(chain.add(tail.segment));
      return point.shortfall("end")?.kind ?? point.lastIndex;
    },
    async restores(...times) {
      const found = [];
      for (const seconds of times) found.push(await self.restore(seconds));
      return found;
    },
  };
  return self;
}

describe("the times in an archive", () => {
  it("are unknown before a late mark, back to the last time without writes", async () => {
    using kv = archiver();
    kv.add(1, 1);
    kv.writer.onIdle(1, NOON + 50_000);
    kv.add(2, 60, { isLate: true });
    kv.add(3, 70);
    assert.deepEqual(await kv.restores(40, 55, 65, 70), [1, "untimed", 2, 3]);
  });

  it("go on after one that no other clock has confirmed", async () => {
    for (const wrong of [DAY, -DAY]) {
      using kv = archiver();
      kv.add(1, 1);
      kv.add(2, wrong, { isConfirmed: false });
      kv.add(3, 20);
      kv.add(4, 30);
      assert.deepEqual(await kv.restores(10, 25, 30), ["untimed", 3, 4]);
    }
  });

  it("are refused after one in the future, until the clocks have long agreed on an earlier one", async () => {
    using kv = archiver();
    kv.add(1, 1);
    kv.add(2, DAY);
    kv.add(3, 20);
    assert.deepEqual(await kv.restores(25, DAY + 1), ["untimed", "untimed"]);
    await kv.restart();
    kv.add(4, 30);
    kv.time.ms += SETTLE_MS;
    kv.add(5, 330);
    await kv.writer.flush();
    assert.equal(kv.breaks.length, 1, "a new snapshot is asked for");
    for (const index of [6, 7, 8]) kv.add(index, index * 60);
    assert.equal(await kv.restore(430, 6), 7);
  });

  it("include those that only a tail had when the archiver was restarted", async () => {
    using kv = archiver();
    kv.add(1, 1);
    kv.add(2);
    await kv.writer.flush();
    kv.add(2, 5);
    await kv.writer.storeTail();
    await kv.restart();
    await kv.writer.storeTail();
    kv.add(3, 100);
    assert.equal(await kv.restore(50), 2);
  });

  it("can be confirmed by the store after a restart, although nothing is written", async () => {
    using kv = archiver();
    kv.time.wall = () => 0;
    kv.add(1, 1);
    await kv.writer.flush();
    await kv.writer.storeTail();
    await kv.restart();
    await kv.writer.storeTail();
    assert.ok(kv.storeConfirms(Date.now()));
  });

  it("include those of entries that were stored without one, which are not stored again", async () => {
    using kv = archiver();
    kv.add(1, 1);
    await kv.writer.flush();
    kv.add(2);
    await kv.writer.flush();
    await kv.restart();
    assert.deepEqual([kv.writer.unmarkedIndex, kv.writer.nextIndex], [2, 3]);
    kv.add(2, 5);
    kv.add(3, 100);
    assert.equal(await kv.restore(50), 2);
  });

  it("are unknown where the mark of stored entries comes too late to be stored", async () => {
    using kv = archiver();
    kv.add(1, 1);
    kv.add(2);
    kv.add(3);
    await kv.writer.flush();
    kv.add(2, 10);
    kv.add(3, 20);
    kv.add(4, 21);
    assert.deepEqual(await kv.restores(15, 20), ["untimed", 3]);
  });
});

describe("a part that the store has already", () => {
  async function twice(change) {
    using first = archiver();
    using second = archiver();
    for (const kv of [first, second]) kv.add(1, 1);
    await first.writer.flush();
    const key = "kv/5/log/0000000000000001-0000000000000001.qlog";
    await new ClaimStore(second.root).put(key, [], { owner: "log", signal });
    writeFileSync(join(second.root, key), change(readFileSync(join(first.root, key))));
    await second.writer.flush();
    return [second.writer.storedIndex, second.breaks.length];
  }

  it("is left as it is", async () => {
    assert.deepEqual(await twice((bytes) => bytes), [1, 0]);
  });

  it("costs a new snapshot if it is damaged and cannot be replaced", async () => {
    assert.deepEqual(await twice((bytes) => bytes.subarray(1)), [1, 1]);
  });
});
