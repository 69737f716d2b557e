import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";

import type { VersionIndex } from "../../../../../node/replica/storage/kept-stretches.ts";
import { LogTimes } from "../../../../../node/replica/storage/log-times.ts";
import { type Logger, silentLogger } from "../../../../../src/base/ports.ts";

const MARK_BYTES = 32;
const ROOMY = { fits: () => true };

function scratch(): { readonly path: string } & Disposable {
  const folder = mkdtempSync(join(tmpdir(), "quorate-times-"));
  return {
    path: join(folder, "times"),
    [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true }),
  };
}

const mark = (index: number) => ({
  index,
  revision: index * 2,
  unixMs: 1_790_000_000_000 + index,
  isLate: false,
});

/** Notes a mark, and waits until the file has it. */
async function note(times: LogTimes, index: number, readers = 0): Promise<boolean> {
  const isNew = times.note(mark(index), readers);
  await times.close();
  return isNew;
}

describe("the times of the log", () => {
  it("say which marks are late, as the oldest one always is", async () => {
    using file = scratch();
    const first = await LogTimes.open(file.path, silentLogger, ROOMY);
    for (const index of [1, 2, 3]) {
      first.note({ ...mark(index), isLate: index === 3 }, 0);
      await first.close();
    }
    const times = await LogTimes.open(file.path, silentLogger, ROOMY);
    assert.deepEqual(
      [1, 2, 3].map((index) => times.firstMarkFrom(index)?.isLate),
      [true, false, true],
    );
    assert.equal(times.hadReaders, false);
  });

  it("enclose a revision, with the present in place of the next mark", async () => {
    using file = scratch();
    const times = await LogTimes.open(file.path, silentLogger, ROOMY);
    for (const index of [10, 20]) await note(times, index);
    const around = (revision: number, now = mark(25)): unknown => {
      const { previous, next } = times.marksAround(revision, now);
      return [previous?.index, next.index, next.isLate];
    };
    assert.deepEqual(around(20), [undefined, 10, true]);
    assert.deepEqual(around(21), [10, 20, false]);
    assert.deepEqual(around(40), [10, 20, false]);
    assert.deepEqual(around(41), [20, 25, false]);
    assert.deepEqual(around(41, mark(9_000)), [20, 9_000, true], "no quorum has answered for long");
    assert.deepEqual(around(21, mark(15)), [undefined, 15, true], "the marks are of another log");
  });

  it("are found by entry, before and after a restart", async () => {
    using file = scratch();
    const first = await LogTimes.open(file.path, silentLogger, ROOMY);
    assert.deepEqual([first.last, first.firstMarkFrom(0)], [null, null]);
    for (const index of [10, 20, 30]) assert.equal(await note(first, index), true);
    assert.equal(await note(first, 30), false, "nothing was applied since");
    for (const times of [first, await LogTimes.open(file.path, silentLogger, ROOMY)]) {
      assert.deepEqual(times.last, mark(30));
      assert.deepEqual(
        [0, 10, 11, 30, 31].map((index) => times.firstMarkFrom(index)?.index ?? null),
        [10, 10, 20, 30, null],
      );
      assert.equal(times.hadReaders, false);
    }
  });

  it("lose a damaged end, and continue after it", async () => {
    using file = scratch();
    const first = await LogTimes.open(file.path, silentLogger, ROOMY);
    for (const index of [10, 20, 30]) await note(first, index);
    const whole = readFileSync(file.path);
    const cases: readonly (readonly [what: string, bytes: Buffer, last: number])[] = [
      ["half a mark", whole.subarray(0, 2 * MARK_BYTES + 7), 20],
      ["a flipped bit", Buffer.from(whole.map((byte, at) => (at === 40 ? byte ^ 4 : byte))), 10],
      ["zeros", Buffer.concat([whole, Buffer.alloc(100)]), 30],
    ];
    for (const [what, bytes, last] of cases) {
      writeFileSync(file.path, bytes);
      const warnings: string[] = [];
      const logger: Logger = { ...silentLogger, warn: (_, message) => warnings.push(message) };
      const times = await LogTimes.open(file.path, logger, ROOMY);
      assert.equal(times.last?.index, last, what);
      assert.equal(warnings.length, 1, what);
      await note(times, 40);
      const again = await LogTimes.open(file.path, logger, ROOMY);
      assert.deepEqual(
        [again.firstMarkFrom(last)?.index, again.firstMarkFrom(last + 1)?.index],
        [last, 40],
        what,
      );
      assert.equal(warnings.length, 1, what);
    }
  });

  it("keep those of a day, and older ones for as long as they tell the time of a version", async () => {
    using file = scratch();
    const times = await LogTimes.open(file.path, silentLogger, ROOMY);
    await note(times, 1);
    for (let index = 2; index <= 100_000; index++) times.note(mark(index), 0);
    await times.close();
    const storeWith = (compactRevision: number, ...revisions: number[]): VersionIndex => ({
      compactRevision,
      forEachRevisionAt: async (main, visit) => {
        for (const revision of revisions) if (revision <= main) visit(revision);
        return true;
      },
    });
    await times.maybeDropOldMarks(storeWith(-1));
    assert.equal(times.firstMarkFrom(5)?.index, 5, "nothing is compacted");
    for (let index = 100_001; index <= 104_000; index++) times.note(mark(index), 0);
    await times.close();
    await times.maybeDropOldMarks(storeWith(200_000, 999, 1_002, 5_000));
    await note(times, 104_001);
    assert.equal(readFileSync(file.path).length, (5 + 1 + 86_400 + 1) * MARK_BYTES);
    for (const each of [times, await LogTimes.open(file.path, silentLogger, ROOMY)]) {
      const around = (revision: number): unknown => {
        const { previous, next } = each.marksAround(revision, mark(104_001));
        return [previous?.index, next.index, next.isLate];
      };
      assert.deepEqual(around(999), [499, 500, false]);
      assert.deepEqual(around(1_002), [500, 501, false]);
      assert.deepEqual(around(5_000), [2_499, 2_500, false]);
      assert.deepEqual(around(3_000), [501, 2_499, true], "its mark was dropped");
      assert.deepEqual(around(35_000), [2_500, 17_600, true], "its mark was dropped");
      assert.deepEqual(around(35_201), [17_600, 17_601, false]);
      assert.deepEqual(each.last, mark(104_001));
    }
  });

  it("begin anew if the log is older than they are", async () => {
    using file = scratch();
    const times = await LogTimes.open(file.path, silentLogger, ROOMY);
    await note(times, 50, 3);
    assert.equal((await LogTimes.open(file.path, silentLogger, ROOMY)).hadReaders, true);
    await note(times, 20);
    for (const each of [times, await LogTimes.open(file.path, silentLogger, ROOMY)]) {
      assert.deepEqual([each.firstMarkFrom(0)?.index, each.last?.index], [20, 20]);
      assert.equal(each.hadReaders, false);
    }
  });

  it("are rewritten only if that leaves the store its room", async () => {
    using file = scratch();
    writeFileSync(file.path, "damaged");
    let freeBytes = MARK_BYTES - 1;
    const times = await LogTimes.open(file.path, silentLogger, {
      fits: (bytes) => bytes <= freeBytes,
    });
    await note(times, 1);
    assert.equal(readFileSync(file.path, "latin1"), "damaged");
    freeBytes = 2 * MARK_BYTES;
    await note(times, 2);
    assert.equal((await LogTimes.open(file.path, silentLogger, ROOMY)).firstMarkFrom(1)?.index, 1);
  });

  it("stay in memory while the file cannot be written, and are all saved later", async () => {
    using file = scratch();
    const warnings: string[] = [];
    const logger: Logger = { ...silentLogger, warn: (_, message) => warnings.push(message) };
    const path = join(file.path, "times");
    const times = await LogTimes.open(path, logger, ROOMY);
    await note(times, 1);
    await note(times, 2);
    assert.equal(warnings.length, 1, "one warning for all failures");
    assert.equal(times.firstMarkFrom(1)?.index, 1);
    mkdirSync(file.path);
    await note(times, 3);
    assert.equal((await LogTimes.open(path, logger, ROOMY)).firstMarkFrom(1)?.index, 1);
  });
});
