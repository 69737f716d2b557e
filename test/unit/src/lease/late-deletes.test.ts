import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { BackendBuffer } from "../../../../src/backend/buffer.ts";
import type { Key } from "../../../../src/base/bytes.ts";
import { Prng } from "../../../../src/base/prng.ts";
import { LARGE_SIZE, LateDeletes } from "../../../../src/lease/late-deletes.ts";
import { Lessor } from "../../../../src/lease/lessor.ts";
import { MemoryBackend } from "../../../support/memory-backend.ts";

const key = (name: string | number): Key => `${name}` as Key;
const keysUpTo = (count: number): Key[] => Array.from({ length: count }, (_, at) => key(at));

/** Lease 1 has the keys, and lease 2 has none. */
function lessorWith(keys: readonly Key[]): Lessor {
  const lessor = new Lessor(BackendBuffer.open(new MemoryBackend()));
  for (const id of [1n, 2n]) lessor.grant(id, 60, 0);
  for (const each of keys) lessor.attach(1n, each);
  return lessor;
}

describe("among many leased keys", () => {
  it("keys that come and go are not deleted from a large map or set", (t) => {
    const lessor = lessorWith(keysUpTo(2 * LARGE_SIZE));
    const spies = [t.mock.method(Map.prototype, "delete"), t.mock.method(Set.prototype, "delete")];
    for (let at = 0; at < 100; at++) {
      lessor.attach(1n, key(`lock${at % 3}`));
      lessor.detach(key(`lock${at % 3}`));
    }
    t.mock.restoreAll();
    const sizes = spies.flatMap(({ mock }) => mock.calls.map((c) => (c.this as Set<Key>).size));
    assert.equal(sizes.filter((size) => size >= LARGE_SIZE).length, 0);
  });

  it("a detached key belongs to no lease, and counts for no permission", () => {
    const lessor = lessorWith(keysUpTo(2 * LARGE_SIZE));
    const permitted = { has: (each: Key) => each !== "secret", covers: () => false };
    for (let time = 0; time < 2; time++) {
      lessor.attach(1n, key("secret"));
      assert.equal(lessor.areKeysIn(1n, permitted), false);
      lessor.detach(key("secret"));
      assert.equal(lessor.areKeysIn(1n, permitted), true);
      assert.equal(lessor.leaseOf(key("secret")), 0n);
    }
  });

  it("each lease has exactly its keys, in any order of changes", () => {
    const random = new Prng(1);
    const keys = keysUpTo(LARGE_SIZE + 100);
    const lessor = lessorWith(keys);
    const leases = new Map(keys.map((each) => [each, 1n]));
    for (let step = 1; step <= 5_000; step++) {
      const changed = key(random.between(0, 200));
      const id = BigInt(random.between(0, 2));
      if (id === 0n) lessor.detach(changed);
      else lessor.attach(id, changed);
      leases.set(changed, id);
      assert.equal(lessor.leaseOf(changed), id);
      if (step % 100 !== 0) continue;
      for (const lease of [1n, 2n]) {
        const expected = keys.filter((each) => leases.get(each) === lease).toSorted();
        assert.deepEqual(lessor.keysOf(lease), expected);
        assert.equal(lessor.find(lease)?.keyCount, expected.length);
      }
      assert.equal(lessor.keyCount, [...leases.values()].filter(Boolean).length);
    }
  });
});

it("late deletes keep only a few short keys, and none once the collection is small", () => {
  const long = key("x".repeat(2_000));
  const all = new Set([long, ...keysUpTo(2 * LARGE_SIZE)]);
  const deletes = new LateDeletes(all);
  for (const each of all) {
    deletes.add(each);
    assert.ok(deletes.size <= 64 && !all.has(long));
  }
  assert.equal(all.size, 0);
});
