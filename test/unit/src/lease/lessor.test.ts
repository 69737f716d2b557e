import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { Coverage, singleKey } from "../../../../src/auth/permission.ts";
import { BackendBuffer } from "../../../../src/backend/buffer.ts";
import { Bucket } from "../../../../src/backend/buckets.ts";
import { MemoryBackend } from "../../../support/memory-backend.ts";
import { readBucket } from "../../../../src/backend/scan.ts";
import { totalsOf } from "../../../../src/backend/state.ts";
import type { Key } from "../../../../src/base/bytes.ts";
import {
  CHECKPOINT_INTERVAL_MS,
  grantedTtl,
  LEASE_TTL_MAX,
  Lessor,
} from "../../../../src/lease/lessor.ts";

const INT64_MIN = -(2n ** 63n);
const INT64_MAX = 2n ** 63n - 1n;
const ELECTION_MS = 1_000;
const key = (text: string): Key => text as Key;

interface Setup {
  readonly backend: MemoryBackend;
  readonly buffer: BackendBuffer;
  readonly lessor: Lessor;
}

function setup(): Setup {
  const backend = new MemoryBackend();
  const buffer = BackendBuffer.open(backend);
  return { backend, buffer, lessor: new Lessor(buffer) };
}

/** A lessor after a restart, with the stored records. */
async function restarted({ backend, buffer }: Setup): Promise<Setup> {
  buffer.seal(buffer.appliedIndex + 1, 1);
  await buffer.drain();
  const again = backend.crash(backend.unflushedBatches);
  const reopened = BackendBuffer.open(again);
  const { totals } = await reopened.sealedView();
  const rows = await readBucket(again, Bucket.lease, totalsOf(totals, Bucket.lease));
  const lessor = new Lessor(reopened);
  for (const [name, payload] of rows) lessor.load(name, payload);
  return { backend: again, buffer: reopened, lessor };
}

function leader(): Setup {
  const made = setup();
  made.lessor.promote(0, 0);
  return made;
}

describe("Lessor, when entries are applied,", () => {
  it("grants each id once, and any int64 but zero", () => {
    const { lessor } = setup();
    for (const id of [1n, -1n, INT64_MIN, INT64_MAX]) {
      assert.deepEqual(lessor.grant(id, 10, 0), { kind: "granted", ttl: 10 });
      assert.deepEqual(lessor.grant(id, 10, 0), { kind: "exists" });
    }
    assert.deepEqual(lessor.grant(0n, 10, 0), { kind: "notFound" });
    assert.equal(lessor.size, 4);
  });

  it("counts granted TTLs in buckets that end at powers of two", () => {
    const { lessor } = setup();
    const ttls = [1, 2, 3, 4, 5, 2 ** 23, 2 ** 23 + 1, LEASE_TTL_MAX];
    for (const [at, ttl] of ttls.entries()) lessor.grant(BigInt(at + 1), ttl, 0);
    const counted = lessor.grantedTtls.flatMap((count, power) =>
      count > 0 ? [[power, count]] : [],
    );
    assert.deepEqual(counted, [
      [0, 1],
      [1, 1],
      [2, 2],
      [3, 1],
      [23, 1],
      [24, 2],
    ]);
    assert.equal(
      lessor.grantedSeconds,
      ttls.reduce((sum, ttl) => sum + ttl, 0),
    );
  });

  it("accepts a TTL at the limit and rejects one above it", () => {
    const { lessor } = setup();
    assert.deepEqual(lessor.grant(1n, LEASE_TTL_MAX + 1, 0), { kind: "tooLarge" });
    assert.equal(lessor.has(1n), false);
    assert.deepEqual(lessor.grant(1n, LEASE_TTL_MAX, 0), { kind: "granted", ttl: LEASE_TTL_MAX });
  });

  it("raises short TTLs to one and a half election timeouts, in whole seconds", () => {
    assert.equal(grantedTtl(1, 1_000), 2);
    assert.equal(grantedTtl(-5, 1_000), 2);
    assert.equal(grantedTtl(0, 100), 1);
    assert.equal(grantedTtl(60, 1_000), 60);
    assert.equal(
      grantedTtl(LEASE_TTL_MAX + 1, 1_000),
      LEASE_TTL_MAX + 1,
      "too large stays too large",
    );
  });

  it("returns the keys of a revoked lease in byte order, and forgets the lease", () => {
    const { lessor } = setup();
    lessor.grant(7n, 10, 0);
    for (const name of ["b", "\xff", "a", "a\0", "\x80"]) lessor.attach(7n, key(name));
    assert.deepEqual(lessor.revoke(7n), {
      kind: "revoked",
      keys: ["a", "a\0", "b", "\x80", "\xff"],
    });
    assert.deepEqual(lessor.revoke(7n), { kind: "notFound" });
    assert.equal(lessor.leaseOf(key("a")), 0n);
    assert.equal(lessor.keysOf(7n), undefined);
  });

  it("attaches a key to one lease at a time", () => {
    const { lessor } = setup();
    lessor.grant(1n, 10, 0);
    lessor.grant(2n, 10, 0);
    lessor.attach(1n, key("k"));
    lessor.attach(2n, key("k"));
    lessor.attach(2n, key("k"));
    assert.deepEqual(lessor.keysOf(1n), []);
    assert.deepEqual(lessor.keysOf(2n), ["k"]);
    assert.equal(lessor.areKeysIn(2n, new Coverage([singleKey(key("k"))])), true);
    assert.equal(lessor.areKeysIn(2n, new Coverage([])), false);
    assert.equal(lessor.areKeysIn(404n, new Coverage([])), true);
    assert.equal(lessor.leaseOf(key("k")), 2n);
    lessor.detach(key("k"));
    lessor.detach(key("never"));
    assert.deepEqual(lessor.revoke(2n), { kind: "revoked", keys: [] });
  });

  it("detaches and attaches keys again, one or several", () => {
    const { lessor } = setup();
    lessor.grant(1n, 10, 0);
    const keysAfter = (change) => {
      change();
      return lessor.keysOf(1n);
    };
    const attach = (name) => () => lessor.attach(1n, key(name));
    const detach = (name) => () => lessor.detach(key(name));
    assert.deepEqual(keysAfter(attach("b")), ["b"]);
    assert.deepEqual(keysAfter(detach("b")), []);
    assert.deepEqual(keysAfter(attach("c")), ["c"]);
    assert.deepEqual(keysAfter(attach("a")), ["a", "c"]);
    assert.deepEqual(keysAfter(detach("c")), ["a"]);
    assert.deepEqual(keysAfter(detach("a")), []);
    assert.deepEqual(keysAfter(attach("d")), ["d"]);
  });

  it("has all leases after a restart, also those with negative ids", async () => {
    const before = setup();
    for (const id of [1n, -1n, INT64_MIN, INT64_MAX, 5n]) before.lessor.grant(id, 100, 0);
    before.lessor.checkpoint({ id: -1n, remainingTtl: 40 }, 0);
    before.lessor.revoke(5n);
    const { lessor } = await restarted(before);
    assert.deepEqual(lessor.list(), [INT64_MIN, -1n, 1n, INT64_MAX]);
    lessor.promote(0, 0);
    assert.equal(lessor.timeToLive(-1n, 0)?.ttl, 40);
    assert.equal(lessor.timeToLive(INT64_MIN, 0)?.ttl, 100);
    lessor.attach(INT64_MIN, key("k"));
    assert.deepEqual(lessor.revoke(INT64_MIN), { kind: "revoked", keys: ["k"] });
  });

  it("rejects a damaged lease record at the start", async () => {
    const before = setup();
    before.lessor.grant(1n, 100, 0);
    before.lessor.grant(2n, 100, 0);
    before.buffer.seal(1, 1);
    await before.buffer.drain();
    await before.buffer.flush();
    before.backend.damage(Buffer.from("030000000000000002", "hex"), () => null);
    await assert.rejects(restarted(before), { code: "corruption", message: /bucket 3/ });
  });

  it("ignores the checkpoint of an unknown lease", () => {
    const { lessor, buffer } = setup();
    lessor.checkpoint({ id: 9n, remainingTtl: 4 }, 0);
    assert.equal(buffer.totals(Bucket.lease).count, 0);
  });
});

describe("Lessor, on the leader,", () => {
  it("expires a lease one TTL after the last renewal, not earlier", () => {
    const { lessor } = leader();
    lessor.grant(1n, 10, 0);
    assert.deepEqual(lessor.takeDueRevokes(9_999), []);
    assert.deepEqual(lessor.renew(1n, 9_999), { kind: "renewed", ttl: 10 });
    assert.deepEqual(lessor.takeDueRevokes(19_998), []);
    assert.deepEqual(lessor.takeDueRevokes(19_999), [1n]);
  });

  it("returns the time to live in whole seconds, rounded down, and never negative for an existing lease", () => {
    const { lessor } = leader();
    lessor.grant(1n, 10, 0);
    lessor.attach(1n, key("b"));
    lessor.attach(1n, key("a"));
    assert.deepEqual(lessor.timeToLive(1n, 1), { ttl: 9, grantedTtl: 10 });
    assert.deepEqual(lessor.keysOf(1n), ["a", "b"]);
    assert.equal(lessor.timeToLive(1n, 60_000)?.ttl, 0);
    assert.equal(lessor.timeToLive(2n, 0), undefined);
  });

  it("lists leases by the time left", () => {
    const { lessor } = leader();
    lessor.grant(1n, 30, 0);
    lessor.grant(2n, 10, 0);
    lessor.grant(3n, 20, 0);
    assert.deepEqual(lessor.list(), [2n, 3n, 1n]);
    lessor.demote();
    assert.deepEqual(lessor.list(), [1n, 2n, 3n]);
  });

  it("does not renew an unknown, expired or revoked lease", () => {
    const { lessor } = leader();
    assert.deepEqual(lessor.renew(1n, 0), { kind: "notFound" });
    lessor.grant(1n, 10, 0);
    assert.deepEqual(lessor.renew(1n, 10_000), { kind: "expiring" }, "before the scan saw it");
    assert.deepEqual(lessor.takeDueRevokes(10_000), [1n]);
    assert.deepEqual(
      lessor.renew(1n, 10_001),
      { kind: "expiring" },
      "while its revoke is in flight",
    );
    lessor.revoke(1n);
    assert.deepEqual(lessor.renew(1n, 10_002), { kind: "notFound" });
  });

  it("renews and expires nothing after it stopped leading", () => {
    const { lessor } = leader();
    lessor.grant(1n, 10, 0);
    lessor.grant(2n, 1_000, 0);
    lessor.demote();
    assert.deepEqual(lessor.renew(1n, 1), { kind: "notPrimary" });
    assert.deepEqual(lessor.takeDueRevokes(100_000), []);
    assert.deepEqual(lessor.dueCheckpoints(10 * CHECKPOINT_INTERVAL_MS), []);
    lessor.checkpoint({ id: 2n, remainingTtl: 500 }, 0);
    assert.deepEqual(lessor.dueCheckpoints(10 * CHECKPOINT_INTERVAL_MS), []);
    lessor.promote(200_000, ELECTION_MS);
    assert.deepEqual(lessor.takeDueRevokes(210_999), [], "a new term starts with the full time");
    assert.deepEqual(lessor.takeDueRevokes(211_000), [1n]);
  });

  it("keeps at least the time left over five changes of leader", () => {
    const { lessor } = setup();
    const ttl = 3_600;
    lessor.grant(1n, ttl, 0);
    let now = 0;
    let term = 0;
    for (; term < 5; term++) {
      lessor.promote(now, ELECTION_MS);
      now += CHECKPOINT_INTERVAL_MS;
      for (const due of lessor.dueCheckpoints(now)) lessor.checkpoint(due, now);
      now += 60_000;
      lessor.demote();
    }
    lessor.promote(now, ELECTION_MS);
    const left = lessor.timeToLive(1n, now)?.ttl ?? 0;
    const elapsed = now / 1000;
    assert.ok(left >= ttl - elapsed, "never early");
    assert.ok(
      left <= ttl - elapsed + 6 * 61,
      "at most what ran since the last checkpoint of each term",
    );
  });

  it("ends a long lease although the leader changes every minute", () => {
    const { lessor } = setup();
    lessor.grant(1n, 200, 0);
    let now = 0;
    for (; lessor.takeDueRevokes(now).length === 0; now += 1_000) {
      assert.ok(now < 600_000, "the lease has not ended");
      if (now % 60_000 === 0) lessor.promote(now, ELECTION_MS);
      for (const due of lessor.dueCheckpoints(now)) lessor.checkpoint(due, now);
    }
    assert.ok(now >= 200_000, "never early");
  });

  it("clears a checkpoint before a renewal, so that a change of leader does not shorten the renewal", () => {
    const { lessor } = leader();
    lessor.grant(1n, 1_000, 0);
    const [due] = lessor.dueCheckpoints(CHECKPOINT_INTERVAL_MS);
    assert.deepEqual(due, { id: 1n, remainingTtl: 700 });
    lessor.checkpoint({ id: 1n, remainingTtl: 700 }, CHECKPOINT_INTERVAL_MS);
    const now = CHECKPOINT_INTERVAL_MS + 1;
    const checkpoint = { id: 1n, remainingTtl: 0 };
    assert.deepEqual(lessor.renew(1n, now), { kind: "checkpointFirst", checkpoint });
    lessor.checkpoint(checkpoint, now);
    assert.deepEqual(lessor.renew(1n, now), { kind: "renewed", ttl: 1_000 });
    lessor.promote(now, 0);
    assert.equal(lessor.timeToLive(1n, now)?.ttl, 1_000);
  });

  it("also clears a checkpoint that is proposed, and would be applied after the renewal", () => {
    const { lessor } = leader();
    lessor.grant(1n, 330, 0);
    const now = CHECKPOINT_INTERVAL_MS;
    const [due] = lessor.dueCheckpoints(now);
    const clearing = { kind: "checkpointFirst", checkpoint: { id: 1n, remainingTtl: 0 } };
    assert.deepEqual([lessor.renew(1n, now), lessor.renew(1n, now)], [clearing, clearing]);
    lessor.checkpoint(due, now);
    lessor.checkpoint(clearing.checkpoint, now);
    assert.deepEqual(lessor.renew(1n, now), { kind: "renewed", ttl: 330 });
    lessor.promote(now, 0);
    assert.equal(lessor.timeToLive(1n, now)?.ttl, 330);
  });

  it("honors a renewal of the previous leader that it applies only after its election", () => {
    const { lessor } = leader();
    lessor.grant(1n, 330, 0);
    lessor.checkpoint({ id: 1n, remainingTtl: 30 }, 0);
    lessor.promote(0, 0);
    lessor.checkpoint({ id: 1n, remainingTtl: 0 }, 0);
    assert.equal(lessor.timeToLive(1n, 0)?.ttl, 330);
  });

  it("checkpoints every five minutes only leases that have more time left", () => {
    const { lessor } = leader();
    lessor.grant(1n, 300, 0);
    lessor.grant(2n, 301, 0);
    lessor.grant(3n, 900, 0);
    assert.deepEqual(lessor.dueCheckpoints(CHECKPOINT_INTERVAL_MS - 1), []);
    assert.deepEqual(
      lessor.dueCheckpoints(CHECKPOINT_INTERVAL_MS).map((due) => due.id),
      [2n, 3n],
    );
    assert.deepEqual(lessor.dueCheckpoints(CHECKPOINT_INTERVAL_MS + 1), []);
    assert.deepEqual(lessor.dueCheckpoints(2 * CHECKPOINT_INTERVAL_MS), [
      { id: 3n, remainingTtl: 300 },
    ]);
  });

  it("has at most 16 revokes in flight, and repeats each after three seconds", () => {
    const { lessor } = leader();
    for (let id = 1n; id <= 40n; id++) lessor.grant(id, 10, 0);
    const first = lessor.takeDueRevokes(10_000);
    assert.equal(first.length, 16);
    assert.deepEqual(lessor.takeDueRevokes(10_001), []);
    for (const id of first.slice(0, 4)) lessor.revoke(id);
    assert.equal(lessor.takeDueRevokes(10_002).length, 4);
    assert.deepEqual(
      lessor.takeDueRevokes(13_000),
      first.slice(4),
      "lost ones again, though others wait",
    );
    lessor.revokeFailed(first[4] ?? 0n);
    assert.equal(lessor.takeDueRevokes(13_001).length, 1, "one that failed makes room at once");
  });

  for (const since of ["grant", "election"])
    it(`revokes any number of leases one TTL after their ${since}`, () => {
      const { lessor } = leader();
      for (let id = 1n; id <= 3_000n; id++) lessor.grant(id, 10, 0);
      if (since === "election") lessor.promote(0, 0);
      assert.deepEqual(lessor.takeDueRevokes(9_999), []);
      for (let round = 0; round < 3_000 / 16; round++)
        for (const id of lessor.takeDueRevokes(10_000)) lessor.revoke(id);
      assert.equal(lessor.size, 0);
    });
});

describe("Lessor: very many leases", () => {
  const COUNT = 20_010;
  const LAST = BigInt(COUNT);

  /** The last five leases have a TTL of 10 s, and the others of an hour. */
  function promoted(): Lessor {
    const { lessor } = setup();
    for (let id = 1; id <= COUNT; id++) lessor.grant(BigInt(id), id > COUNT - 5 ? 10 : 3_600, 0);
    lessor.promote(0, ELECTION_MS);
    return lessor;
  }

  it("are promoted in slices, and have their deadlines from the start", () => {
    const lessor = promoted();
    assert.equal(lessor.secondsLeft(LAST, 4_000), 7);
    assert.deepEqual(lessor.renew(LAST - 1n, 5_000), { kind: "renewed", ttl: 10 });
    lessor.postpone(LAST - 2n, 5_000);
    lessor.checkpoint({ id: LAST - 3n, remainingTtl: 2 }, 5_000);
    assert.equal(lessor.secondsLeft(LAST - 3n, 5_000), 6, "a checkpoint shortens no deadline");
    lessor.revoke(LAST - 4n);
    assert.deepEqual(lessor.renew(LAST, 11_000), { kind: "expiring" });
    assert.deepEqual(lessor.takeDueRevokes(11_000), [LAST - 3n]);
    lessor.continuePromotion();
    assert.deepEqual(lessor.takeDueRevokes(11_000), [LAST]);
    assert.equal(lessor.secondsLeft(LAST - 1n, 11_000), 4);
    assert.equal(lessor.secondsLeft(LAST - 2n, 11_000), 4);
  });

  it("are listed in slices, as they were at the first step", () => {
    const lessor = promoted();
    const listing = lessor.listInSlices();
    let step = listing.next();
    assert.equal(step.done, false);
    lessor.revoke(LAST);
    while (step.done !== true) step = listing.next();
    assert.equal(step.value.length, COUNT);
    assert.deepEqual(step.value.slice(4, 7), [LAST, 1n, 2n]);
  });
});
