import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { loadConfig } from "../../../../../node/base/config/config.ts";
import { buildMemoryReport, type MemoryBudgets } from "../../../../../node/base/config/memory.ts";
import { Proposals } from "../../../../../node/replica/consensus/proposals.ts";
import { EntryKind } from "../../../../../src/raft/types.ts";

const MIB = 1024 * 1024;

/** In the order of the table in docs/reference/settings.md. */
function mebibytesOf(budgets: MemoryBudgets): number[] {
  return [
    budgets.responseBudgetBytes,
    budgets.proposalBudgetBytes,
    budgets.storeBufferBytes,
    budgets.blockCacheBytes,
    budgets.raftCacheBytes,
    budgets.valueCacheBytes,
    budgets.watchStreamBytes,
    budgets.connectionBacklogBytes,
    budgets.incompleteRequestBytes,
  ].map((bytes) => bytes / MIB);
}

describe("the memory budgets", () => {
  it("have their defaults without a limit, and under any that is changed without a restart", () => {
    for (const limit of [null, 4096 * MIB])
      assert.deepEqual(mebibytesOf(loadConfig([], {}, limit)), [256, 64, 64, 32, 8, 8, 1, 32, 256]);
  });

  it("shrink with the limit, but not below what their flags accept", () => {
    assert.deepEqual(mebibytesOf(loadConfig([], {}, 256 * MIB)), [16, 8, 8, 4, 2, 2, 1 / 8, 2, 64]);
    assert.deepEqual(mebibytesOf(loadConfig([], {}, 32 * MIB)), [8, 4, 4, 2, 1, 1, 1 / 16, 1, 32]);
  });

  it("are what a flag or a variable says, even if that is the default", () => {
    const environment = { QUORATE_VALUE_CACHE_BYTES: "0" };
    const config = loadConfig([`--response-budget-bytes=${256 * MIB}`], environment, 256 * MIB);
    assert.deepEqual(mebibytesOf(config), [256, 8, 8, 4, 2, 0, 1 / 8, 2, 64]);
  });

  it("leave room to receive the largest request", () => {
    const config = loadConfig([`--max-request-bytes=${40 * MIB}`], {}, 256 * MIB);
    assert.equal(config.incompleteRequestBytes, 160 * MIB);
  });

  it("leave room to propose the largest request", () => {
    const config = loadConfig([`--max-request-bytes=${40 * MIB}`], {}, 256 * MIB);
    const proposal = {
      sequence: 1,
      kind: EntryKind.normal,
      data: new Uint8Array(config.maxRequestBytes),
      sentAtMs: -1,
      index: 0,
      mayWait: true,
      onReply: (): void => {},
      onFailure: (): void => {},
    };
    assert.ok(new Proposals(config.proposalBudgetBytes, 1_000).add(proposal, 0));
  });
});

describe("the room for keys", () => {
  const budgets = loadConfig([], {}, 256 * MIB);
  const toDelete = { bytes: 0, heapBytes: 0 };
  const roomAt = (limit: number | null): number | null =>
    buildMemoryReport(budgets, { bytes: 200, heapBytes: 100, toDelete }, limit, 1072 * MIB)
      .keysBytesMax;

  it("is what the current limit leaves beside the process and the budgets of its start", () => {
    assert.equal(roomAt(256 * MIB), 24 * MIB);
    assert.equal(roomAt(512 * MIB), 280 * MIB);
    assert.equal(roomAt(80 * MIB), 0);
  });

  it("leaves room to delete all keys at once", () => {
    const keys = { bytes: 200, heapBytes: 100, toDelete: { bytes: 600, heapBytes: 100 } };
    const rooms = [512 * MIB, null].map(
      (limit) => buildMemoryReport(budgets, keys, limit, 1072 * MIB).keysBytesMax,
    );
    assert.deepEqual(rooms, [((280 + 8 + 64) / 4) * MIB, 800 * MIB]);
  });

  it("ends where the keys' share in the heap would fill it, and then names the heap", () => {
    assert.deepEqual([roomAt(8192 * MIB), roomAt(null)], [1600 * MIB, 1600 * MIB]);
    const named = (heapBytes: number): number | undefined =>
      buildMemoryReport(budgets, { bytes: 200, heapBytes, toDelete }, 4096 * MIB, 1072 * MIB)
        .heapLimitBytes;
    assert.deepEqual([named(100), named(10)], [1072 * MIB, undefined]);
  });
});
