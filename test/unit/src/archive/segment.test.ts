import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SegmentChain } from "../../../../src/archive/chain.ts";
import {
  decodeSegment,
  decodeSegmentHead,
  encodeSegment,
  UNKNOWN_HASH,
} from "../../../../src/archive/segment.ts";
import { SegmentBuilder } from "../../../../src/archive/segment-builder.ts";

const CLUSTER = 0xfedc_ba98_7654_3210n;
const START = { index: 0, term: 0, hash: UNKNOWN_HASH };

function entry(text, term = 1) {
  return { term, data: Buffer.from(text) };
}

/** Segments of the log a, b, c, …, cut after these entries. */
function segments(letters, ...cuts) {
  const builder = new SegmentBuilder(CLUSTER, START, 0);
  return [...letters].flatMap((letter, at) => {
    builder.add(at + 1, [entry(letter)], null);
    return cuts.includes(at + 1) ? [decodeSegment(builder.build().bytes)] : [];
  });
}

function textOf({ entries }) {
  return entries.map(({ index, data }) => `${index}${data.toString()}`).join(" ");
}

describe("a segment of the log", () => {
  it("is read as it was written", () => {
    const entries = [entry("first", 3), entry(""), entry("x".repeat(100_000), 7)];
    entries[1].term = 3;
    const marks = [
      { index: 40, revision: 9, unixMs: 1000 },
      { index: 43, revision: 2 ** 40, unixMs: 2000 },
    ];
    const previous = { index: 40, term: 2, hash: UNKNOWN_HASH };
    const { head, ...read } = decodeSegment(encodeSegment(CLUSTER, previous, entries, marks));
    assert.deepEqual(read, { entries, marks });
    assert.deepEqual(head.previous, previous);
    const { clusterId, count, revision, firstMs, lastMs, last } = head;
    assert.deepEqual(
      { clusterId, count, revision, firstMs, lastMs, last: [last.index, last.term] },
      {
        clusterId: CLUSTER,
        count: 3,
        revision: 2 ** 40,
        firstMs: 1000,
        lastMs: 2000,
        last: [43, 7],
      },
    );
  });

  it("reports each changed byte, and each end that is missing", () => {
    const bytes = encodeSegment(CLUSTER, START, [entry("a"), entry("b")], []);
    for (let at = 0; at < bytes.length; at++) {
      const changed = Buffer.from(bytes);
      changed[at] ^= 1 << (at % 8);
      // Bytes 4 to 7 are the version.
      const code = at >= 4 && at < 8 ? "configuration" : "corruption";
      assert.throws(() => decodeSegment(changed), { code }, `byte ${at}`);
      assert.throws(
        () => decodeSegment(bytes.subarray(0, at)),
        { code: "corruption" },
        `${at} bytes`,
      );
    }
    assert.throws(() => decodeSegment(Buffer.concat([bytes, bytes])), { code: "corruption" });
  });

  it("names the release problem if a newer one wrote it", () => {
    const bytes = encodeSegment(CLUSTER, START, [], []);
    bytes.writeUInt32BE(2, 4);
    assert.throws(
      () => decodeSegmentHead(bytes),
      /format version 2, but this release reads version 1/,
    );
  });
});

describe("a segment that is being built", () => {
  it("also has the time of the entry before it, which may come late", () => {
    const builder = new SegmentBuilder(CLUSTER, START, 0);
    builder.add(1, [entry("a")], null);
    builder.build();
    builder.add(2, [], { index: 1, revision: 2, unixMs: 20 });
    builder.add(2, [entry("b")], { index: 2, revision: 3, unixMs: 60 });
    assert.deepEqual(timesOf(builder), [20, 60]);
  });

  it("has no time that goes back", () => {
    const builder = new SegmentBuilder(CLUSTER, START, 100);
    builder.add(1, [entry("a")], { index: 1, revision: 2, unixMs: 90 });
    builder.add(2, [entry("b")], { index: 2, revision: 3, unixMs: 120 });
    builder.add(3, [entry("c")], { index: 3, revision: 4, unixMs: 110 });
    assert.deepEqual(timesOf(builder), [100, 120, 120]);
  });
});

function timesOf(builder) {
  return decodeSegment(builder.build().bytes).marks.map(({ unixMs }) => unixMs);
}

describe("the segments of one log", () => {
  it("continue each other, and what overlaps is read once", () => {
    const [ab, cd] = segments("abcd", 2, 4);
    const [abc, de] = segments("abcde", 3, 5);
    const chain = new SegmentChain(0, 0);
    assert.deepEqual(
      [ab, abc, cd, de, ab].map((segment) => textOf(chain.add(segment))),
      ["1a 2b", "3c", "4d", "5e", ""],
    );
    assert.equal(chain.position.index, 5);
  });

  it("may begin within a segment, after the last entry of a snapshot", () => {
    const [abc] = segments("abc", 3);
    assert.equal(textOf(new SegmentChain(2, 1).add(abc)), "3c");
    assert.throws(() => new SegmentChain(2, 9).add(abc), /its entry 2 does not match/);
  });

  it("are refused if one is missing", () => {
    const [a, , c] = segments("abc", 1, 2, 3);
    const chain = new SegmentChain(0, 0);
    chain.add(a);
    assert.throws(() => chain.add(c), {
      code: "outOfRange",
      message: "the entries 2 to 2 are missing",
    });
  });

  it("are refused if one is of another log", () => {
    const [ab] = segments("ab", 2);
    const [, c] = segments("axc", 2, 3);
    const [axc] = segments("axc", 3);
    for (const other of [c, axc]) {
      const chain = new SegmentChain(0, 0);
      chain.add(ab);
      assert.throws(
        () => chain.add(other),
        /belongs to a different log: its entry 2 does not match/,
      );
    }
    const chain = new SegmentChain(0, 0);
    chain.add(ab);
    const foreign = decodeSegment(encodeSegment(5n, START, [entry("a")], []));
    assert.throws(() => chain.add(foreign), /belongs to the cluster 5, .* fedcba9876543210/);
  });
});
