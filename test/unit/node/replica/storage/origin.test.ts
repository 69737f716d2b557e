import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";
import { type Identity, NO_FENCE } from "../../../../../node/replica/storage/data-dir.ts";
import { markOriginal, Origin } from "../../../../../node/replica/storage/origin.ts";
import type { MemberId } from "../../../../../src/raft/types.ts";

const IDENTITY: Identity = { clusterId: 1n, memberId: 2n as MemberId, idSeed: 3n, ...NO_FENCE };

describe("the origin of a store", () => {
  let path = "";
  beforeEach(() => void (path = mkdtempSync(join(tmpdir(), "quorate-origin-"))));
  afterEach(() => rmSync(path, { recursive: true }));
  const start = (pastRuns: number, identity = IDENTITY, store = path): Origin =>
    new Origin({ path: store, revision: 10 }, identity, pastRuns, false);

  it("makes a first member a witness with one copy ID, across restarts", () => {
    markOriginal(path, IDENTITY);
    const [first, second] = [start(0), start(1)];
    assert.deepEqual([first.isWitness, second.isWitness], [true, true]);
    assert.equal(second.copyId, first.copyId);
  });

  it("is unknown without a record, with a damaged one, or with that of another member", () => {
    assert.equal(start(4).isWitness, false);
    for (const text of ["", "null", "{}", '{"owner":"1/3/2","isWitness":true}']) {
      writeFileSync(join(path, "ORIGIN"), text);
      assert.equal(start(0).isWitness, false);
    }
    markOriginal(path, IDENTITY);
    assert.equal(start(0, { ...IDENTITY, memberId: 5n as MemberId }).isWitness, false);
  });

  it("is unknown after an older release has run", () => {
    markOriginal(path, IDENTITY);
    start(0);
    assert.equal(start(2).isWitness, false);
    assert.equal(start(3).isWitness, false);
  });

  it("does not matter for the only member", () => {
    assert.equal(new Origin({ path, revision: 10 }, IDENTITY, 4, true).isWitness, true);
    assert.equal(start(5).isWitness, true);
  });

  it("makes a copy a witness only if all members agreed with this copy, on all that was copied", () => {
    markOriginal(path, IDENTITY);
    const origin = start(0);
    const replacedId = origin.copyId;
    const copy = join(path, "copy");
    mkdirSync(copy);
    origin.onReplaced({ path: copy, revision: 20 });
    origin.onAgreed(replacedId, 20);
    origin.onAgreed(origin.copyId, 19);
    assert.equal(origin.isWitness, false);
    const restarted = start(1, IDENTITY, copy);
    assert.deepEqual([restarted.isWitness, restarted.copyId], [false, origin.copyId]);
    restarted.onAgreed(origin.copyId, 20);
    assert.equal(start(2, IDENTITY, copy).isWitness, true);
  });
});
