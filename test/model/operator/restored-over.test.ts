/** The data that a restore has set aside on the first member's volume, and the operations that would delete that volume. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { QuorateTaskSpec } from "../../../operator/api/gen/types.ts";
import { shelve } from "./problems.ts";
import type { Sandbox } from "./sandbox.ts";
import { firstDisk, runPrinted } from "./set-aside.ts";
import { MINUTE, idOf, lineageOf, settled } from "./settled.ts";

const DISCARDED = 318;

async function run(
  sandbox: Sandbox,
  name: string,
  spec: Omit<QuorateTaskSpec, "clusterRef">,
): Promise<string> {
  sandbox.task(name, spec);
  const hasEnded = (): boolean => sandbox.taskStatus(name)?.completedAt !== undefined;
  await sandbox.time.until(name, 30 * MINUTE, () => hasEnded() && sandbox.world.isWhole(3));
  await sandbox.time.run(10_000);
  return `${sandbox.taskStatus(name)?.phase}: ${sandbox.taskStatus(name)?.message}`;
}

/** Runs `act` after a restore that has discarded a write. `revision` is the last one before that restore. */
function afterRestore(act: (sandbox: Sandbox, revision: number) => Promise<void>): Promise<void> {
  return settled(1, async (sandbox) => {
    shelve(sandbox);
    const lineage = lineageOf(sandbox);
    lineage.propose({ kind: "write", id: DISCARDED }, sandbox.world.running(lineage));
    const revision = lineage.entries.length;
    const from = { pvc: { claimName: "shelf", path: "snapshot.db" } };
    assert.match(
      await run(sandbox, "back", { restore: { from, acknowledgeDataLoss: true } }),
      /^Complete/,
    );
    await sandbox.time.until("it settles", 10 * MINUTE, () => sandbox.isSettled(3));
    await act(sandbox, revision);
  });
}

describe("data that a restore has set aside", () => {
  it("has a time and a revision", () =>
    afterRestore(async (sandbox, revision) => {
      const [entry] = sandbox.cluster.status?.setAside ?? [];
      const { startedAt = "", completedAt = "" } = sandbox.taskStatus("back") ?? {};
      assert.equal(entry?.revision, revision);
      assert.ok(startedAt <= entry.time && entry.time <= completedAt, entry.time);
    }));

  for (const [what, spec] of Object.entries({
    "a move": { moveVolumes: {} },
    "the replacement of its healthy member": { replaceMember: { member: "kv-0" } },
  }))
    it(`stops ${what} before it begins, until the user has deleted the data`, () =>
      afterRestore(async (sandbox) => {
        sandbox.edit({ storage: { size: "6Gi" } });
        sandbox.actions.length = 0;
        assert.match(await run(sandbox, "first", spec), /^Failed: .*data-kv-0.*status\.setAside/);
        assert.ok(sandbox.actions.every(({ kind }) => !kind.startsWith("member")));
        assert.deepEqual([...(firstDisk(sandbox).setAside?.values() ?? [])], [[DISCARDED]]);
        runPrinted(sandbox, sandbox.cluster.status?.setAside?.[0]?.deleteCommand ?? "");
        await sandbox.time.run(10_000);
        assert.match(await run(sandbox, "second", spec), /^Complete/);
      }));

  it("does not keep a member from being replaced if its own data is damaged", () =>
    afterRestore(async (sandbox) => {
      const before = idOf(sandbox, "kv-0");
      firstDisk(sandbox).isDamaged = true;
      sandbox.world.stop("kv-0");
      const isNew = (): boolean => !lineageOf(sandbox).seats.some(({ id }) => id === before);
      await sandbox.time.until(
        "it is replaced",
        30 * MINUTE,
        () => isNew() && sandbox.isSettled(3),
      );
    }));
});
