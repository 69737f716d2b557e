/**
 * A cluster is frozen when another one takes over from it, by a CORRUPT alarm that names no member. If the operator cleared that
 * alarm, both clusters would take writes.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { freezeId } from "../../../src/api/freeze-alarm.ts";
import type { Condition } from "../../../operator/api/gen/types.ts";
import { POD } from "../../../operator/kube/resources.ts";
import type { Sandbox } from "./sandbox.ts";
import { MINUTE, idOf, lineageOf, settled } from "./settled.ts";

const FREEZE = `CORRUPT ${freezeId(7).toString(16)}`;

function pods({ api }: Sandbox): readonly (string | undefined)[] {
  return api.store.all(POD).map(({ metadata }) => metadata.uid);
}

function ready({ cluster }: Sandbox): Condition | undefined {
  return cluster.status?.conditions?.find(({ type }) => type === "Ready");
}

async function frozen(sandbox: Sandbox): Promise<void> {
  sandbox.world.alarms.add(FREEZE);
  await sandbox.time.until("frozen", MINUTE, () => ready(sandbox)?.reason === "Frozen");
}

describe("a frozen cluster", () => {
  for (const replicas of [1, 3])
    it(`of ${replicas} stays frozen, and no member is repaired, replaced or restarted`, async () => {
      await settled(
        101,
        async (sandbox) => {
          const before = pods(sandbox);
          await frozen(sandbox);
          // Longer than the operator waits before it repairs a member that is not ready.
          await sandbox.time.run(12 * MINUTE);
          const { alarms, care } = sandbox.world;
          assert.deepEqual([[...alarms], care], [[FREEZE], []]);
          assert.deepEqual(pods(sandbox), before);
          const done = sandbox.actions.filter(({ kind }) => kind !== "settled" && kind !== "wait");
          assert.deepEqual(done, []);
          assert.equal(ready(sandbox)?.status, "False");
          const { conditions } = sandbox.cluster.status ?? {};
          const available = conditions?.find(({ type }) => type === "Available");
          assert.equal(available?.reason, "Frozen");
          assert.equal(conditions?.find(({ type }) => type === "QuorumLost")?.reason, "None");
        },
        { replicas },
      );
    });

  it("is not thawed by the repair of a member that really differs, which waits", async () => {
    await settled(102, async (sandbox) => {
      const { world, time } = sandbox;
      const odd = idOf(sandbox, "kv-1");
      world.odd.add(odd);
      world.alarms.add(`CORRUPT ${odd}`);
      await frozen(sandbox);
      await time.run(12 * MINUTE);
      assert.ok(world.alarms.has(FREEZE));
      world.alarms.delete(FREEZE);
      await time.until("it takes writes", 20 * MINUTE, () => world.alarms.size === 0);
      sandbox.task("out", { replaceMember: { member: "kv-1" } });
      await time.until("repaired", 20 * MINUTE, () => sandbox.isSettled(3));
      assert.notEqual(idOf(sandbox, "kv-1"), odd);
      assert.deepEqual([...world.alarms], []);
    });
  });

  it("follows the one that has taken over, once the spec names it", async () => {
    await settled(104, async (sandbox) => {
      const { world, time } = sandbox;
      await frozen(sandbox);
      const { clusterId, writes } = lineageOf(sandbox);
      world.source.writes = [...writes, 70];
      const endpoints = ["http://10.1.0.1:2379"];
      sandbox.edit({ follow: { cluster: { endpoints } } });
      const says = (): string => ready(sandbox)?.message ?? "";
      await time.until("it is refused", 20 * MINUTE, () => /switch to it first/.test(says()));
      assert.equal(ready(sandbox)?.reason, "Frozen");
      assert.deepEqual([...world.alarms], [FREEZE]);
      const following = sandbox.cluster.status?.conditions?.find(
        ({ type }) => type === "Following",
      );
      assert.match(following?.message ?? "", /^this cluster is frozen/);
      world.source.hasTakenOver = true;
      await time.until("settled", 5 * MINUTE, () => sandbox.isSettled(3));
      await time.until("it has the new write", MINUTE, () => lineageOf(sandbox).has(70));
      assert.equal(lineageOf(sandbox).clusterId, clusterId, "nothing was copied");
      await time.until("followed", MINUTE, () => sandbox.condition("Following") === "True");
    });
  });

  it("can be stopped and started, and is still frozen then", async () => {
    await settled(103, async (sandbox) => {
      await frozen(sandbox);
      sandbox.edit({ replicas: 0 });
      await sandbox.time.until("asleep", 5 * MINUTE, () => pods(sandbox).length === 0);
      sandbox.edit({ replicas: 3 });
      await sandbox.time.until("awake", 5 * MINUTE, () => ready(sandbox)?.reason === "Frozen");
      assert.deepEqual([...sandbox.world.alarms], [FREEZE]);
    });
  });
});
