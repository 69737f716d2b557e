import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { QuorateError } from "../../../../src/base/errors.ts";
import { ELEMENT_BYTES, PAGE_BYTES } from "../../../../src/etcd-files/bbolt/format.ts";
import { BoltWriter } from "../../../../src/etcd-files/bbolt/writer.ts";
import { type Content, planOf, readFile, writeFile } from "../../../support/fixtures/bbolt.ts";
import { runs } from "../../../support/runs.ts";

/** The rows of a bucket: few or many, with values between nothing and several pages. */
const rows = fc
  .tuple(
    fc.array(
      fc.tuple(
        fc.uint8Array({ minLength: 1, maxLength: 40 }),
        fc.oneof(
          { weight: 8, arbitrary: fc.nat(300) },
          { weight: 2, arbitrary: fc.nat(20_000) },
          { weight: 1, arbitrary: fc.integer({ min: 60_000, max: 400_000 }) },
        ),
      ),
      { maxLength: 60 },
    ),
    fc.nat(255),
  )
  .map(([entries, fill]) => {
    const byKey = new Map(
      entries.map(([key, size]) => [Buffer.from(key).toString("latin1"), size]),
    );
    return [...byKey]
      .map(([key, size]) => [Buffer.from(key, "latin1"), Buffer.alloc(size, fill)] as const)
      .toSorted(([a], [b]) => Buffer.compare(a, b));
  });

const content: fc.Arbitrary<Content> = fc
  .dictionary(fc.stringMatching(/^[a-z_]{1,12}$/), rows, {
    maxKeys: 6,
    noNullPrototype: true,
  })
  .map((buckets) => new Map(Object.entries(buckets)));

const sorted = (of: Content): Content =>
  new Map([...of].toSorted(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b))));

describe("a database file", () => {
  it("has the rows that were written (bbolt-1)", async () => {
    await fc.assert(
      fc.property(content, async (written) => {
        const bytes = writeFile(written);
        assert.equal(bytes.length % PAGE_BYTES, 0);
        assert.deepEqual(await readFile(bytes), sorted(written));
      }),
      { numRuns: runs(150) },
    );
  });

  it("of a gigabyte is less than 1% larger than its rows", () => {
    const plan = { name: "key", count: 170_000, bytes: 2 ** 30, keyBytesMax: 18 };
    assert.ok(new BoltWriter([plan]).fileBytes < 1.01 * (plan.bytes + plan.count * ELEMENT_BYTES));
  });

  it("with the largest leaves has its rows, even the smallest ones", async () => {
    const written = Array.from(
      { length: 60_000 },
      (_, at) => [Buffer.of(at >> 8, at), Buffer.alloc(0)] as const,
    );
    const writer = new BoltWriter([{ ...planOf("key", written), bytes: 2 ** 28 }]);
    writer.begin("key");
    for (const [key, value] of written) writer.add(key, value);
    writer.end();
    const start = Buffer.from(writer.take().bytes);
    while (!writer.finish()) writer.take();
    // Untouched zeros take no memory.
    const bytes = Buffer.alloc(writer.fileBytes);
    const root = writer.take().bytes;
    bytes.set(start);
    bytes.set(root, bytes.length - root.length);
    const read = (await readFile(bytes)).get("key") ?? [];
    assert.deepEqual(Buffer.concat(read.flat()), Buffer.concat(written.flat()));
  });

  it("with many levels of branches has its rows in order, also with keys larger than a node", async () => {
    // With keys of nearly 32 KiB, a branch has room for two.
    const keys = Array.from({ length: 300 }, (_, at) => {
      const key = Buffer.alloc(at < 290 ? 32_700 : 70_000, 0x61);
      key.writeUInt32BE(at, 0);
      return key;
    });
    const written: Content = new Map([
      ["key", keys.map((key) => [key, Buffer.from("v")] as const)],
    ]);
    assert.deepEqual(await readFile(writeFile(written)), written);
  });

  it("is rejected if it is cut off anywhere (bbolt-6)", async () => {
    const bytes = writeFile(await example());
    await fc.assert(
      fc.property(fc.nat(bytes.length - 1), async (length) => {
        await assert.rejects(readFile(bytes.subarray(0, length)), isCorruption);
      }),
      { numRuns: runs(100) },
    );
  });

  it("with a flipped byte is rejected, or has the same number of rows in order (bbolt-6)", async () => {
    const written = await example();
    const bytes = writeFile(written);
    let refused = 0;
    await fc.assert(
      fc.property(fc.nat(bytes.length - 1), fc.integer({ min: 1, max: 255 }), async (at, flip) => {
        const altered = Buffer.from(bytes);
        altered[at] = (altered[at] ?? 0) ^ flip;
        let found: Content;
        try {
          found = await readFile(altered);
        } catch (error) {
          if (!isCorruption(error)) throw error;
          refused++;
          return;
        }
        assert.deepEqual(shapeOf(found), shapeOf(written));
      }),
      { numRuns: runs(400) },
    );
    assert.ok(refused > runs(400) / 8, `refused ${refused} of ${runs(400)}`);
  });
});

/** Small rows, so that much of the file is structure. */
async function example(): Promise<Content> {
  const row = (at: number): readonly [Buffer, Buffer] => {
    const key = Buffer.alloc(17);
    key.writeUInt32BE(at, 4);
    return [key, Buffer.from(`${at}`)];
  };
  const short = Array.from({ length: 4000 }, (_, at) => row(at));
  return await Promise.resolve(
    new Map([
      ["key", short],
      ["lease", []],
      ["meta", short.slice(0, 3)],
    ]),
  );
}

function shapeOf(of: Content): readonly number[] {
  return [...of.values()].map((bucket) => bucket.length);
}

function isCorruption(error: unknown): boolean {
  return error instanceof QuorateError && error.code === "corruption";
}
