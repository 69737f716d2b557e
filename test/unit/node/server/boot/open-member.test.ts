import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { alignLogWithStore } from "../../../../../node/server/boot/open-member.ts";
import { LogDisk } from "../../../../model/simulation/log-device.ts";
import { append, openOn, run, state } from "../../../../model/simulation/wal-harness.ts";

describe("aligning the log with the store", () => {
  it("keeps the log entries after the end of the store", async () => {
    const { wal } = await openOn(new LogDisk());
    await append(wal, run(1, 9, 2), state(2, 4, 3));
    const hardState = await alignLogWithStore(wal, state(2, 4, 3), {
      appliedIndex: 6,
      appliedTerm: 2,
    });
    assert.deepEqual(hardState, state(2, 4, 6));
    assert.equal(wal.lastIndex(), 8);
  });

  it("replaces a log with another entry where the store ends, since its later entries were never committed", async () => {
    const disk = new LogDisk();
    const { wal } = await openOn(disk);
    await append(wal, run(1, 9, 2), state(2, 4, 3));
    const hardState = await alignLogWithStore(wal, state(2, 4, 3), {
      appliedIndex: 6,
      appliedTerm: 3,
    });
    assert.deepEqual(hardState, state(3, 0, 6), "this member has not voted in the newer term");
    assert.equal(wal.firstIndex(), 7);
    assert.equal(wal.lastIndex(), 6);
    assert.equal(wal.term(wal.lastIndex()), 3);
    await wal.close();
    const again = await openOn(disk);
    assert.equal(again.wal.lastIndex(), 6);
    assert.equal(again.recovery.hardState.term, 3);
  });

  it("starts an empty log with the saved vote of a lost one", async () => {
    const { wal } = await openOn(new LogDisk());
    const kept = { ...state(0, 0, 0), term: state(7, 0, 0).term, vote: state(0, 5, 0).vote };
    const hardState = await alignLogWithStore(wal, kept, { appliedIndex: 40, appliedTerm: 6 });
    assert.deepEqual(hardState, state(7, 5, 40));
    assert.equal(wal.lastIndex(), 40);
  });

  it("fails if the store lacks entries that the log has released", async () => {
    const { wal } = await openOn(new LogDisk());
    await new Promise<void>((resolve) => {
      wal.reset(state(0, 0, 10).commit, state(2, 0, 0).term, state(2, 0, 10), resolve);
    });
    const met = alignLogWithStore(wal, state(2, 0, 10), { appliedIndex: 4, appliedTerm: 2 });
    await assert.rejects(met, { code: "corruption", message: /the store ends at entry 4/ });
  });

  it("names a missing log file, but only if the store lacks its entries", async () => {
    const disk = new LogDisk();
    const { wal: whole } = await openOn(disk);
    for (let i = 1; i <= 30; i++) await append(whole, run(i, i + 1, 1));
    await whole.close();
    disk.files.delete("0000000000000002.wal");
    const { wal } = await openOn(disk);
    const align = (appliedIndex: number) =>
      alignLogWithStore(wal, state(1, 0, 0), { appliedIndex, appliedTerm: 1 });
    await assert.rejects(align(2), { code: "corruption", message: /3\.wal .* is missing/ });
    await align(wal.firstIndex() - 1);
    assert.equal(wal.lastIndex(), 30);
  });
});
