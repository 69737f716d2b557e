import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";

import { Admission, type AdmissionContext } from "../../../../node/integrity/admission.ts";
import { findForgotten } from "../../../../node/integrity/forgotten.ts";
import { makeHandshake } from "../../../../node/peer/handshake.ts";
import { DataDir, NO_FENCE } from "../../../../node/storage/data-dir.ts";
import {
  beginRun,
  readRuns,
  readSightings,
  type Runs,
  saveSightings,
} from "../../../../node/storage/runs.ts";
import type { Sighting } from "../../../../src/api/gen/peer.ts";
import { silentLogger } from "../../../../src/base/ports.ts";
import type { MemberId } from "../../../../src/raft/types.ts";

const SEEN: Sighting = { run: 2, runId: 22n, term: 5, index: 100 };

function verdict({ count, ids }: Runs, term = 5, lastIndex = 100): string {
  return findForgotten(1n, { run: count, runIds: ids, term, lastIndex }, SEEN)?.code ?? "accepted";
}

describe("a disk that a peer compares with its sighting", () => {
  const own: Runs = { count: 3, ids: [11n, 22n, 33n] };

  it("integrity-4: is accepted in the run that was seen, and any number of runs later", () => {
    assert.equal(verdict({ count: 2, ids: [11n, 22n] }), "accepted");
    assert.equal(verdict(own, 6, 101), "accepted");
    assert.equal(verdict({ count: 90, ids: [88n, 99n] }), "accepted");
  });

  it("is refused without that run, however often it has started since, or with an earlier term", () => {
    assert.equal(verdict({ count: 1, ids: [7n] }), "configuration");
    assert.equal(verdict({ count: 2, ids: [11n, 7n] }), "configuration");
    assert.equal(verdict({ count: 4, ids: [11n, 7n, 8n, 9n] }, 9, 900), "configuration");
    assert.equal(verdict(own, 4, 99), "configuration");
  });

  it("counts as a damaged log if it lacks only entries", () => {
    assert.equal(verdict(own, 5, 99), "logCorruption");
  });
});

describe("a member that cannot record its first run, because its disk is full", () => {
  it("does not take itself for another process", async (t) => {
    const identity = { clusterId: 7n, memberId: 1n as MemberId, incarnation: 1n, ...NO_FENCE };
    let nowMs = 0;
    t.mock.method(performance, "now", () => nowMs);
    const context = {
      identity,
      raftStatus: () => ({ lastIndex: 100 }),
      loop: { applied: 100 },
      config: { fsync: true },
    } as unknown as AdmissionContext;
    const disk = { runs: { count: 0, ids: [] }, sightings: new Map(), term: 5, isBlank: false };
    const errors: unknown[] = [];
    const admission = new Admission(
      context,
      disk,
      () => assert.fail("dials"),
      (error) => errors.push(error),
    );
    const answer = makeHandshake({ ...identity, memberId: 2n as MemberId }, identity.memberId, "");
    const sighting = { ...SEEN, run: 0, runId: 0n };
    for (; nowMs < 60_000; nowMs += 1_000)
      admission.onHandshake({ ...answer, sighting, running: true });
    await setImmediate();
    assert.deepEqual(errors, []);
  });
});

describe("the files of runs and sightings", () => {
  const dataDir = new DataDir(mkdtempSync(join(tmpdir(), "quorate-runs-")), null);
  dataDir.prepare(silentLogger);
  after(() => rmSync(dataDir.root, { recursive: true }));
  const identity = { clusterId: 7n, memberId: 1n as MemberId, incarnation: 1n, ...NO_FENCE };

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

  it("return sightings only as they were saved, and only in the same cluster", async () => {
    const saved = new Map([[2n, SEEN]]);
    await saveSightings(dataDir, identity, saved);
    assert.deepEqual(readSightings(dataDir, identity), saved);
    assert.equal(readSightings(dataDir, { ...identity, clusterId: 8n }).size, 0);
    withEachByteDamaged("SEEN", () => {
      for (const found of readSightings(dataDir, identity)) assert.deepEqual(found, [2n, SEEN]);
    });
  });
});
