/** Recovery of a lost quorum while another operation or task is in progress. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { PERSISTENT_VOLUME_CLAIM } from "../../../operator/kube/resources.ts";
import { emptyDisk } from "./consensus.ts";
import type { Sandbox } from "./sandbox.ts";
import { MINUTE, settled, voters } from "./settled.ts";
import { NAMESPACE } from "./world.ts";

function loseDisks({ api, world }: Sandbox, ...pods: readonly string[]): void {
  for (const pod of pods) {
    const ref = { namespace: NAMESPACE, name: `data-${pod}` };
    world.disks.set(api.store.get(PERSISTENT_VOLUME_CLAIM, ref)?.metadata.uid ?? "", emptyDisk());
    world.stop(pod);
  }
}

async function rescue(sandbox: Sandbox): Promise<void> {
  const { time } = sandbox;
  await time.until("lost", 10 * MINUTE, () => sandbox.condition("QuorumLost") === "True");
  sandbox.task("rescue", { recoverQuorum: { survivor: "kv-2", acknowledgeDataLoss: true } });
  await time.until("rescued", 5 * MINUTE, () => {
    return sandbox.taskStatus("rescue")?.phase === "Complete";
  });
}

describe("a recovery of the quorum", () => {
  it("does not wait for an operation that needs the lost members", async () => {
    await settled(71, async (sandbox) => {
      sandbox.edit({ replicas: 5 });
      await sandbox.time.until("growing", 5 * MINUTE, () => {
        return sandbox.journal?.operation?.type === "AddMember";
      });
      loseDisks(sandbox, "kv-0", "kv-1");
      await rescue(sandbox);
      const given = sandbox.journal?.history.find(({ outcome }) => outcome === "Abandoned");
      assert.equal(given?.type, "AddMember");
      await sandbox.time.until("whole", 15 * MINUTE, () => sandbox.isSettled(5));
      assert.equal(voters(sandbox), 5);
    });
  });

  it("does not wait for an older task that needs a quorum", async () => {
    await settled(72, async (sandbox) => {
      loseDisks(sandbox, "kv-0", "kv-1");
      sandbox.task("older", { defragment: {} });
      await rescue(sandbox);
      await sandbox.time.until("whole", 15 * MINUTE, () => sandbox.isSettled(3));
      await sandbox.time.until("then the other", 5 * MINUTE, () => {
        return sandbox.taskStatus("older")?.phase === "Complete";
      });
    });
  });

  it("is advised at once if too many disks are empty", async () => {
    await settled(74, async (sandbox) => {
      loseDisks(sandbox, "kv-0", "kv-1");
      await sandbox.time.until("lost", MINUTE, () => sandbox.condition("QuorumLost") === "True");
      const stalled = sandbox.cluster.status?.conditions?.find(({ type }) => type === "Stalled");
      assert.match(stalled?.message ?? "", /kv-0, kv-1 are empty.* recover kv .*--survivor kv-2/);
    });
  });

  it("is not advised early while the members with data could form a quorum", async () => {
    await settled(75, async (sandbox) => {
      sandbox.world.cut.add("kv-1");
      loseDisks(sandbox, "kv-0");
      await sandbox.time.run(MINUTE);
      assert.deepEqual(
        ["Available", "QuorumLost"].map((type) => sandbox.condition(type)),
        ["False", "False"],
      );
    });
  });

  it("ends a waiting operation at once if it is requested without a quorum", async () => {
    await settled(76, async (sandbox) => {
      const runs = (type: string) => () => sandbox.journal?.operation?.type === type;
      sandbox.edit({ replicas: 5 });
      await sandbox.time.until("growing", 5 * MINUTE, runs("AddMember"));
      sandbox.world.cut.add("kv-0").add("kv-1");
      await sandbox.time.run(20_000);
      sandbox.task("rescue", { recoverQuorum: { survivor: "kv-2", acknowledgeDataLoss: true } });
      await sandbox.time.until("recovering", MINUTE, runs("RecoverQuorum"));
    });
  });

  it("is rejected while the quorum may return by itself and an operation is in progress", async () => {
    await settled(73, async (sandbox) => {
      sandbox.edit({ replicas: 5 });
      await sandbox.time.until("growing", 5 * MINUTE, () => {
        return sandbox.journal?.operation?.type === "AddMember";
      });
      sandbox.world.cut.add("kv-0").add("kv-1");
      sandbox.task("rescue", { recoverQuorum: { survivor: "kv-2", acknowledgeDataLoss: true } });
      await sandbox.time.run(MINUTE);
      assert.equal(
        sandbox.journal?.operation?.type,
        "AddMember",
        "the quorum does not count as lost yet",
      );
      sandbox.world.cut.clear();
      await sandbox.time.until("five", 15 * MINUTE, () => sandbox.isSettled(5));
      assert.equal(sandbox.taskStatus("rescue")?.phase, "Failed");
    });
  });
});
