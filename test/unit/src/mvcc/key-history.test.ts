import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { deleteRangeRequest } from "../../../../src/api/gen/kv.ts";
import type { Key } from "../../../../src/base/bytes.ts";
import { MachineFixture } from "../../../support/fixtures/state-machine.ts";

/** put 2, put 3, another key 4, delete 5, another key 6, put 7 */
async function twoLives(compactAt: number): Promise<(before?: number, count?: number) => string> {
  const fixture = await MachineFixture.open();
  for (const key of ["k", "k", "k2"]) fixture.put(key);
  fixture.apply({ kind: "deleteRange", value: deleteRangeRequest({ key: Buffer.from("k") }) });
  for (const key of ["j", "k"]) fixture.put(key);
  if (compactAt > 0) fixture.machine.store.compact(compactAt);
  return (before = Infinity, count = 10) =>
    fixture.machine.store
      .pastChanges("k" as Key, before, count)
      .map(({ main, version }) => `${main}:${version?.version ?? "deleted"}`)
      .join(" ");
}

describe("the past changes of a key", () => {
  it("reach through its deletions, in pages", async () => {
    const list = await twoLives(0);
    assert.equal(list(), "7:1 5:deleted 3:2 2:1");
    assert.equal(list(7, 2), "5:deleted 3:2");
    assert.equal(list(2), "");
  });

  it("end with what a compaction keeps, even while it still runs", async () => {
    const atFour = await twoLives(4);
    assert.deepEqual([atFour(), atFour(4), atFour(3)], ["7:1 5:deleted 3:2", "3:2", ""]);
    assert.equal((await twoLives(5))(), "7:1 5:deleted");
    assert.equal((await twoLives(6))(), "7:1");
  });
});
