import assert from "node:assert/strict";
import { it } from "node:test";

import { EMPTY } from "../../../../src/base/bytes.ts";
import { Prng } from "../../../../src/base/prng.ts";
import { encodeRecord } from "../../../../src/mvcc/record.ts";
import { Retained } from "../../../../src/mvcc/retained.ts";
import type { Revision } from "../../../../src/mvcc/revision.ts";
import { TreeIndex } from "../../../../src/mvcc/tree-index.ts";
import { OPEN_END } from "../../../../src/mvcc/tree-node.ts";
import { k } from "../../../support/fixtures/mvcc.ts";

it("the retained revisions are those that the index names, also in transactions and long ago", () => {
  const random = new Prng(1);
  const index = new TreeIndex(0);
  const changes: { name: string; main: Revision; sub: number }[] = [];
  let main = 1 as Revision;
  for (let write = 0; write < 600; write++) {
    main = (main + (write % 200 === 199 ? 2 ** 26 - 100 : 1)) as Revision;
    const first = random.between(0, 400);
    for (let sub = 0, count = random.between(1, 4); sub < count; sub++) {
      const name = `k${first + sub}`;
      if (random.chance(0.7) || index.tombstone(k(name), main, sub) === null)
        index.put(k(name), main, sub);
      changes.push({ name, main, sub });
    }
  }
  for (const at of [1, ...changes.filter(() => random.chance(0.02)).map((change) => change.main)]) {
    const retained = new Retained(index, at);
    index.visit(OPEN_END, OPEN_END, (leaf, from, end) => {
      for (let slot = from; slot < end; slot++) retained.add(leaf, slot);
      return true;
    });
    const older = changes.filter((change) => change.main <= at);
    const kept = older.filter((change) => {
      const key = k(change.name);
      const head = encodeRecord({ key, create: 1, mod: 1, version: 1, lease: 0n }, EMPTY);
      return retained.has(change, head);
    });
    const expected = older.filter((one) => index.isRetained(k(one.name), at, one.main, one.sub));
    assert.deepEqual(kept, expected);
    assert.equal(retained.isEmpty, expected.length === 0);
  }
});
