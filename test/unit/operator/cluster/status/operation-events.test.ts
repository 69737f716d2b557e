// @slow
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Operation } from "../../../../../operator/cluster/model/journal.ts";
import { KubeError } from "../../../../../operator/kube/api.ts";
import { QUORATE_TASK } from "../../../../../operator/kube/resources.ts";
import { SHELVED, at, full, shelve } from "../../../../model/operator/problems.ts";
import type { Sandbox } from "../../../../model/operator/sandbox.ts";
import { MINUTE, settled } from "../../../../model/operator/settled.ts";

/** The events of the operations whose names match, each as "TYPE REASON: NOTE". */
function eventsOf({ events }: Sandbox, operation: RegExp): string[] {
  return events
    .filter(({ reason, note }) => reason.startsWith("Operation") && operation.test(note))
    .map(({ type, reason, note }) => `${type} ${reason}: ${note}`);
}

/** Deletes the task of a restore that has reached this stage, and returns the events of the restore. */
async function deleteRestoreAt(stage: Operation<"Restore">["stage"]): Promise<string[]> {
  let events: string[] = [];
  const act = async (sandbox: Sandbox): Promise<void> => {
    shelve(sandbox);
    sandbox.task("back", { restore: { from: SHELVED, acknowledgeDataLoss: true } });
    await sandbox.time.until("the members are stopped", 5 * MINUTE, () => {
      const { operation, size } = sandbox.journal ?? {};
      return operation?.type === "Restore" && operation.stage === stage && size === 0;
    });
    sandbox.api.store.delete(QUORATE_TASK, at("back"));
    await sandbox.time.until("it serves again", 5 * MINUTE, () => sandbox.isSettled(1));
    events = eventsOf(sandbox, /^Restore/);
  };
  await settled(3, act, { replicas: 1 });
  return events;
}

describe("the events of operations", () => {
  it("are one at the start and one at the end of each, also if writes of the journal fail", async () => {
    await settled(1, async (sandbox) => {
      const error = new KubeError("unavailable", "the API server is restarting");
      sandbox.api.faults.plan({ on: { verb: "update", resource: "configmaps" }, times: 2, error });
      sandbox.task("new", { replaceMember: { member: "kv-1" } });
      const isDone = (): boolean => sandbox.taskStatus("new")?.phase === "Complete";
      await sandbox.time.until("replaced", 5 * MINUTE, () => isDone() && sandbox.isSettled(3));
      const history = sandbox.journal?.history ?? [];
      assert.ok(history.some(({ type }) => type === "Bootstrap"));
      assert.deepEqual(
        eventsOf(sandbox, /./).map((event) =>
          /^\w+ (\w+): .*?\(operation (\S+)\)/.exec(event)?.slice(1),
        ),
        history.flatMap(({ id }) => [
          ["OperationStarted", id],
          ["OperationCompleted", id],
        ]),
      );
      assert.match(eventsOf(sandbox, /^ReplaceMember kv-1/)[0] ?? "", /for the QuorateTask new/);
    });
  });

  it("warn of a failure, with the journal's message", async () => {
    await settled(
      2,
      async (sandbox) => {
        await full().later?.(sandbox);
        await sandbox.time.until("stalled", MINUTE, () => sandbox.condition("Stalled") === "True");
        assert.match(
          eventsOf(sandbox, /^RepairSpace/).at(-1) ?? "",
          /^Warning OperationFailed: .* has failed: live data fills the database$/,
        );
      },
      { replicas: 1 },
    );
  });

  it("say that a restore was canceled if its task is deleted in time", async () => {
    const [, outcome = "", ...more] = await deleteRestoreAt("Build");
    assert.match(outcome, /^Normal OperationCanceled: .* with their old data$/);
    assert.deepEqual(more, []);
  });

  it("say that a restore is complete if its task is deleted too late", async () => {
    const [, outcome = "", ...more] = await deleteRestoreAt("Replace");
    assert.match(
      outcome,
      /^Normal OperationCompleted: .* although its QuorateTask was deleted: restored/,
    );
    assert.deepEqual(more, []);
  });
});
