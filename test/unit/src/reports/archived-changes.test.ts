import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ChangeCause } from "../../../../src/api/gen/history.ts";
import { keyValue } from "../../../../src/api/gen/mvcc.ts";
import { type KeyArchive, withArchived } from "../../../../src/reports/archived-changes.ts";
import { bareChange, type Change } from "../../../../src/reports/key-changes.ts";

const key = Buffer.from("k");

function change(modRevision: number, value: string, user: string | null): Change {
  const kv = keyValue({ key, modRevision, version: 1, value: Buffer.from(value) });
  const author = user === null ? null : { user, cause: ChangeCause.request };
  return { ...bareChange(kv, "store"), author };
}

/** The store has "new" at revision 20, and nothing before. */
async function combine(lastRevision: number, ...changes: readonly Change[]): Promise<string[]> {
  const origin = { clusterId: "1", memberId: "2", revision: 30, knowsAuthors: true, gaps: [] };
  const stored = { ...origin, changes: [change(20, "new", null)], completeFrom: 20 };
  const read = async () => ({ changes, completeFrom: 0 });
  const archive: KeyArchive = {
    clusterId: null,
    sinceUnixMs: 0,
    changeAt: async () => null,
    async *stretches() {
      yield { snapshotRevision: 1, lastRevision, endUnixMs: 1, lacksPrecedingLog: true, read };
    },
  };
  const all = await withArchived(stored, archive, { key, before: Infinity, count: 10 });
  return [...all.changes.map(({ kv, author }) => `${kv.modRevision} ${author?.user}`), ...all.gaps];
}

describe("the changes of the store with those of an archive", () => {
  const old = change(5, "old", "bob");

  it("take their users from the archive only if it has the same data", async () => {
    assert.deepEqual(await combine(25, change(20, "new", "ann"), old), ["20 ann", "5 bob"]);
    assert.deepEqual(await combine(25, change(20, "other", "ann"), old), [
      "20 undefined",
      "The archive has other data at the same revisions than the store, so it is left out.",
    ]);
  });

  it("name the revisions that neither has", async () => {
    assert.deepEqual(await combine(19, old), ["20 undefined", "5 bob"]);
    assert.match((await combine(12, old)).join(), /from revision 13 to 19 were compacted/);
  });
});
