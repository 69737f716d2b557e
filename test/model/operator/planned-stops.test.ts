/** The time for which the operator has stopped the members is no loss of the quorum, which would page someone. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Sandbox } from "./sandbox.ts";
import { MINUTE, settled } from "./settled.ts";

function losses({ events }: Sandbox): string[] {
  return events.filter(({ reason }) => reason === "QuorumLost").map(({ note }) => note);
}

async function hibernate(sandbox: Sandbox): Promise<void> {
  sandbox.edit({ replicas: 0 });
  await sandbox.time.run(10 * MINUTE);
}

describe("a cluster that wakes after a long hibernation", () => {
  it("reports no lost quorum", async () => {
    await settled(1, async (sandbox) => {
      await hibernate(sandbox);
      sandbox.edit({ replicas: 3 });
      await sandbox.time.until("it is awake", 5 * MINUTE, () => sandbox.isSettled(3));
      assert.deepEqual(losses(sandbox), []);
    });
  });

  it("reports a lost quorum once a majority has stayed away for five minutes", async () => {
    await settled(1, async (sandbox) => {
      await hibernate(sandbox);
      sandbox.world.cut.add("kv-1").add("kv-2");
      sandbox.edit({ replicas: 3 });
      await sandbox.time.run(4 * MINUTE);
      assert.deepEqual(losses(sandbox), []);
      await sandbox.time.run(2 * MINUTE);
      assert.equal(sandbox.condition("QuorumLost"), "True");
    });
  });
});
