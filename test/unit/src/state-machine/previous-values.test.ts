import assert from "node:assert/strict";
import { it } from "node:test";
import { deletion, MachineFixture, op } from "../../../support/fixtures/state-machine.ts";
import { rangeAt } from "../../../support/fixtures/mvcc.ts";

it("a delete of many keys keeps no object for each previous value, and omits what was deleted before it", async () => {
  const fixture = await MachineFixture.open();
  for (let at = 0; at < 300; at++) fixture.put(`k${at}`);
  const deletes = [deletion("k7"), deletion("k", "l", { prevKv: true })];
  const reply = fixture.txn({
    success: deletes.map((value) => op({ kind: "requestDeleteRange", value })),
  });
  const deleted = reply.kind === "op" && reply.op.kind === "txn" ? reply.op.responses[1] : null;
  assert.ok(deleted?.kind === "deleteRange" && deleted.previousRange !== undefined);
  const { query, position } = deleted.previousRange;
  const { rows } = await rangeAt(fixture.machine.store, query, position);
  assert.deepEqual([deleted.deleted, rows.length, deleted.previous.length], [299, 299, 0]);
});
