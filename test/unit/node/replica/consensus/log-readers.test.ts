import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { LogReaders, type LogStream } from "../../../../../node/replica/consensus/log-readers.ts";

const MINUTE = 60_000;

describe("readers of the log", () => {
  it("need what the slowest of them has not acknowledged", () => {
    const readers = new LogReaders(false, 0);
    assert.equal(readers.firstNeeded(0), Number.POSITIVE_INFINITY);
    readers.begin("archive", 100, 0);
    readers.begin("standby", 40, 0);
    assert.equal(readers.firstNeeded(0), 41);
    readers.acknowledge("standby", 120, 1);
    assert.equal(readers.firstNeeded(1), 101);
    readers.acknowledge("archive", 90, 2);
    assert.equal(readers.firstNeeded(2), 101, "an acknowledgement is not taken back");
    readers.begin("archive", 70, 3);
    assert.equal(readers.firstNeeded(3), 71, "but a reader may begin again");
  });

  it("are forgotten ten minutes after their last word", () => {
    const readers = new LogReaders(false, 0);
    readers.begin("archive", 100, 0);
    readers.acknowledge("archive", 0, 5 * MINUTE);
    assert.equal(readers.firstNeeded(14 * MINUTE), 101);
    assert.equal(readers.firstNeeded(16 * MINUTE), Number.POSITIVE_INFINITY);
    readers.acknowledge("archive", 300, 17 * MINUTE);
    assert.equal(readers.firstNeeded(17 * MINUTE), 301, "an acknowledgement brings them back");
  });

  it("have a minute to return after a restart", () => {
    const readers = new LogReaders(true, 1_000);
    assert.equal(readers.firstNeeded(MINUTE), 0);
    assert.equal(readers.firstNeeded(MINUTE + 1_000), Number.POSITIVE_INFINITY);
  });

  it("are limited in number, but silent names make room", () => {
    const readers = new LogReaders(false, 0);
    const add = (name: string, now: number): boolean => readers.begin(name, 1, now);
    for (let at = 0; at < 16; at++) assert.ok(add(`r${at}`, at === 0 ? 0 : MINUTE));
    assert.equal(add("more", MINUTE), false);
    assert.equal(add("r3", MINUTE), true, "a known name is no further one");
    assert.equal(add("more", 10 * MINUTE + 1), true);
  });

  it("have 32 streams at most, but the one that has been silent longest makes room", () => {
    const readers = new LogReaders(false, 0);
    const evicted: number[] = [];
    const add = (nowMs: number): boolean => {
      const stream: LogStream = {
        heardAtMs: nowMs,
        onEvicted: () => void evicted.push(nowMs),
        onCycle() {},
        onMark() {},
        onPing() {},
      };
      return readers.add(stream, nowMs);
    };
    for (let at = 0; at < 32; at++) assert.ok(add(at));
    assert.equal(add(29_000), false);
    assert.deepEqual([add(MINUTE), add(MINUTE)], [true, true]);
    assert.deepEqual([evicted, readers.streamCount], [[0, 1], 32]);
  });
});
