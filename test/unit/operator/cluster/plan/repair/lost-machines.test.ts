// @slow
/** Machines that are off while their Node objects stay, so that nothing confirms that their pods have stopped. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Condition } from "../../../../../../operator/api/gen/types.ts";
import type { Sandbox } from "../../../../../model/operator/sandbox.ts";
import { MINUTE, idOf, settled, voters } from "../../../../../model/operator/settled.ts";

function stalledOf({ cluster }: Sandbox): Condition | undefined {
  return cluster.status?.conditions?.find(({ type }) => type === "Stalled");
}

describe("a cluster with a machine that is off", () => {
  it("says once that the node does not answer, and what to do", async () => {
    await settled(81, async (sandbox) => {
      sandbox.world.loseMachine("kv-1");
      await sandbox.time.until("told", 12 * MINUTE, () => stalledOf(sandbox)?.status === "True");
      const { reason, message = "" } = stalledOf(sandbox) ?? {};
      assert.equal(reason, "PodNotStopped");
      assert.match(message, /the node node-kv-1 does not answer/);
      for (const way of [
        "node.kubernetes.io/out-of-service",
        "kubectl delete node node-kv-1",
        "kubectl delete pod kv-1 --force -n data",
        "kubectl quorate replace kv kv-1 -n data",
      ])
        assert.ok(message.includes(way), way);
      await sandbox.time.run(10 * MINUTE);
      const told = sandbox.events.filter(({ reason: why }) => why === "PodNotStopped");
      assert.deepEqual(
        told.map(({ type, note }) => [type, note]),
        [["Warning", message]],
      );
    });
  });

  it("has three members again when a task replaces the lost one", async () => {
    await settled(82, async (sandbox) => {
      const before = idOf(sandbox, "kv-1");
      sandbox.world.loseMachine("kv-1");
      await sandbox.time.until("told", 12 * MINUTE, () => stalledOf(sandbox)?.status === "True");
      sandbox.task("new", { replaceMember: { member: "kv-1" } });
      await sandbox.time.until("whole", 5 * MINUTE, () => sandbox.isSettled(3));
      assert.equal(sandbox.taskStatus("new")?.phase, "Complete");
      assert.notEqual(idOf(sandbox, "kv-1"), before);
      assert.equal(voters(sandbox), 3);
      assert.equal(stalledOf(sandbox)?.status, "False");
    });
  });
});
