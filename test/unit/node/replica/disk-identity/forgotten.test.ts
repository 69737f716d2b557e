import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";

import {
  DiskIdentity,
  type DiskIdentityContext,
} from "../../../../../node/replica/disk-identity/disk-identity.ts";
import { hasForgotten, judge } from "../../../../../node/replica/disk-identity/forgotten.ts";
import { makeHandshake } from "../../../../../node/replica/peer/handshake.ts";
import { DataDir, NO_FENCE } from "../../../../../node/replica/storage/data-dir.ts";
import {
  beginRun,
  readRuns,
  readSeen,
  type Runs,
  saveSeen,
  skipRuns,
} from "../../../../../node/replica/disk-identity/runs.ts";
import { type Sighting, standing } from "../../../../../src/api/gen/peer.ts";
import { silentLogger } from "../../../../../src/base/ports.ts";
import type { MemberId } from "../../../../../src/raft/types.ts";

const SEEN: Sighting = { run: 2, runId: 22n, term: 5, index: 100 };

function verdict({ count, ids }: Runs, term = 5, lastIndex = 100): string {
  return hasForgotten({ run: count, runIds: ids, term, lastIndex }, SEEN)
    ? "forgetful"
    : "accepted";
}

describe("a disk that a peer compares with its sighting", () => {
  const own: Runs = { count: 3, ids: [11n, 22n, 33n] };

  it("integrity-4: is accepted in the run that was seen, and any number of runs later", () => {
    assert.equal(verdict({ count: 2, ids: [11n, 22n] }), "accepted");
    assert.equal(verdict(own, 6, 101), "accepted");
    assert.equal(verdict({ count: 90, ids: [88n, 99n] }), "accepted");
  });

  it("has forgotten without that run, however often it has started since, or with an earlier term", () => {
    assert.equal(verdict({ count: 1, ids: [7n] }), "forgetful");
    assert.equal(verdict({ count: 2, ids: [11n, 7n] }), "forgetful");
    assert.equal(verdict({ count: 4, ids: [11n, 7n, 8n, 9n] }, 9, 900), "forgetful");
    assert.equal(verdict(own, 4, 99), "forgetful");
  });

  it("has forgotten if it lacks only entries", () => {
    assert.equal(verdict(own, 5, 99), "forgetful");
  });
});

describe("two members whose histories an earlier release wrote", () => {
  const intact = { standing: standing({ lastIndex: 100 }), seen: null };
  const disk = (runIds: bigint[], lastIndex: number, settled: bigint[] = []) => ({
    standing: standing({ run: runIds.length, runIds, term: 5, lastIndex, settled }),
    seen: SEEN,
  });

  for (const [what, own, peer, areApart, isAccused] of [
    ["catch up an empty disk", disk([7n], 1), intact, false, true],
    ["catch up a copy from the run that was seen", disk([11n, 22n, 7n], 50), intact, false, true],
    ["stay apart if one lacks a run", disk([7n], 500), intact, true, true],
    ["stay apart if one has served since", disk([11n, 22n, 7n], 50, [22n]), intact, true, false],
    ["disregard each other if both lack a run", disk([7n], 500), disk([8n], 500), true, false],
  ] as const)
    it(what, () => {
      assert.partialDeepStrictEqual(judge(own, peer), { areApart, isAccused });
      assert.equal(judge(peer, own).areApart, areApart);
    });
});

describe("a member that cannot record its first run, because its disk is full", () => {
  it("does not take itself for another process", async (t) => {
    const identity = { clusterId: 7n, memberId: 1n as MemberId, idSeed: 1n, ...NO_FENCE };
    let nowMs = 0;
    t.mock.method(performance, "now", () => nowMs);
    const context = {
      identity,
      raftStatus: () => ({ leader: 0n, lastIndex: 100, membership: { voters: [] } }),
      loop: { applied: 100, termAt: () => 5 },
      config: { fsync: true },
    } as unknown as DiskIdentityContext;
    const disk = {
      runs: { count: 0, ids: [] },
      seen: { sightings: new Map(), settled: [], history: [] },
      lastIndex: 100,
      term: 5,
      isBlank: false,
    };
    const errors: unknown[] = [];
    const diskIdentity = new DiskIdentity(
      context,
      disk,
      () => assert.fail("dials"),
      (error) => errors.push(error),
    );
    const answer = makeHandshake({ ...identity, memberId: 2n as MemberId }, identity.memberId, "");
    const sighting = { ...SEEN, run: 0, runId: 0n };
    for (; nowMs < 60_000; nowMs += 1_000)
      diskIdentity.onHandshake({ ...answer, sighting, running: true });
    await setImmediate();
    assert.deepEqual(errors, []);
  });
});

describe("the files of runs and sightings", () => {
  const dataDir = new DataDir(mkdtempSync(join(tmpdir(), "quorate-runs-")), null);
  dataDir.prepare(silentLogger);
  after(() => rmSync(dataDir.root, { recursive: true }));
  const identity = { clusterId: 7n, memberId: 1n as MemberId, idSeed: 1n, ...NO_FENCE };

  function withEachByteDamaged(name: string, check: () => void): void {
    const path = join(dataDir.member, name);
    const bytes = readFileSync(path);
    for (const [at, byte] of bytes.entries()) {
      writeFileSync(path, bytes.with(at, byte ^ 1));
      check();
    }
  }

  it("integrity-4: lock no member out if a byte of its runs is damaged", () => {
    const runs = beginRun(dataDir, { count: 2, ids: [11n, 22n] });
    assert.deepEqual(readRuns(dataDir), runs);
    withEachByteDamaged("RUNS", () => assert.equal(verdict(readRuns(dataDir)), "accepted"));
  });

  it("match the sightings of runs that a reinstated member has skipped", () => {
    skipRuns(dataDir, { count: 2, ids: [6n, 7n] }, 3);
    assert.equal(verdict(readRuns(dataDir)), "accepted");
  });

  it("return sightings only as they were saved, and only in the same cluster", async () => {
    const saved = {
      sightings: new Map([[2n, SEEN]]),
      settled: [9n],
      history: [{ term: 5, start: 7, id: 3n }],
    };
    await saveSeen(dataDir, identity, saved);
    assert.deepEqual(readSeen(dataDir, identity), saved);
    assert.equal(readSeen(dataDir, { ...identity, clusterId: 8n }).sightings.size, 0);
    withEachByteDamaged("SEEN", () => {
      for (const found of readSeen(dataDir, identity).sightings)
        assert.deepEqual(found, [2n, SEEN]);
    });
  });
});
