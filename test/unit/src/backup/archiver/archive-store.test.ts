import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ArchiveStore } from "../../../../../src/backup/archiver/archive-store.ts";
import { UNKNOWN_HASH } from "../../../../../src/archive/segment.ts";
import { SegmentBuilder } from "../../../../../src/archive/segment-builder.ts";

describe("an archived part that is read back", () => {
  it("is damaged if it is longer or shorter than what was stored", async () => {
    const builder = new SegmentBuilder(5n, { index: 0, term: 0, hash: UNKNOWN_HASH }, 0);
    builder.add(1, [{ term: 1, data: Buffer.from("a") }], null);
    const segment = builder.build();
    const { signal } = new AbortController();
    const holds = (...chunks) => {
      const get = async function* () {
        yield* chunks;
      };
      return new ArchiveStore({ get, uri: (key) => key }, "kv").hasEntriesOf(
        "part",
        segment,
        signal,
      );
    };
    const { bytes } = segment;
    assert.equal(await holds(bytes.subarray(0, 50), bytes.subarray(50)), true);
    const damaged = { reason: "SnapshotDamaged" };
    await assert.rejects(holds(bytes, Buffer.from("more")), damaged);
    await assert.rejects(holds(bytes.subarray(0, 50)), damaged);
  });
});
