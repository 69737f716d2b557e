// @slow
/** A cluster after a failed rollout runs the last good template, and reports what failed. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { POD, QUORATE_CLUSTER } from "../../../../../../operator/kube/resources.ts";
import type { Condition } from "../../../../../../operator/api/gen/types.ts";
import type { Pod } from "../../../../../../operator/cluster/model/kube-types.ts";
import { RETRY_ANNOTATION } from "../../../../../../operator/cluster/plan/rollout/rollout-rollback.ts";
import { versionOf } from "../../../../../model/operator/pod-status.ts";
import { CLUSTER, type Sandbox } from "../../../../../model/operator/sandbox.ts";
import { MINUTE, settled } from "../../../../../model/operator/settled.ts";
import { NAMESPACE } from "../../../../../model/operator/world.ts";

const SAYS = "no such thing";

function condition({ cluster }: Sandbox, type: string): Condition | undefined {
  return cluster.status?.conditions?.find((each) => each.type === type);
}

function hasFailed(sandbox: Sandbox): boolean {
  return condition(sandbox, "Stalled")?.reason === "RollFailed";
}

function versions({ api }: Sandbox): string[] {
  return (api.store.all(POD) as Pod[]).map(versionOf);
}

/** All members are healthy, though not with the template of the spec. */
function isWhole({ cluster, world }: Sandbox, replicas: number): boolean {
  return cluster.status?.readyReplicas === replicas && world.isWhole(replicas);
}

async function failed(sandbox: Sandbox, replicas = 3, version = "1.4.3"): Promise<void> {
  sandbox.world.broken.set(version, SAYS);
  sandbox.edit({ version });
  await sandbox.time.until("reported", 2 * MINUTE, () => hasFailed(sandbox));
  await sandbox.time.until("whole", 5 * MINUTE, () => isWhole(sandbox, replicas));
}

function drain({ api }: Sandbox, name: string): void {
  api.store.delete(POD, { namespace: NAMESPACE, name });
}

function annotate({ api }: Sandbox, word: string): void {
  const metadata = { annotations: { [RETRY_ANNOTATION]: word } };
  const ref = { namespace: NAMESPACE, name: CLUSTER };
  api.store.mergePatch(QUORATE_CLUSTER, ref, { metadata }, "person");
}

/** Actions that changed the template or deleted a pod. */
function disruptions({ actions }: Sandbox): string[] {
  return actions.flatMap((action) => {
    if (action.kind === "deletePod") return [`delete ${action.name}`];
    if (action.kind !== "apply") return [];
    return action.objects.flatMap(({ object }) => (object.kind === "StatefulSet" ? ["apply"] : []));
  });
}

describe("a cluster after a failed rollout", () => {
  it("restarts other pods with the version that works", async () => {
    await settled(61, async (sandbox) => {
      sandbox.world.broken.set("1.4.3", SAYS);
      sandbox.edit({ version: "1.4.3" });
      await sandbox.time.until("reported", 2 * MINUTE, () => hasFailed(sandbox));
      await sandbox.time.run(MINUTE);
      const [victim] = ["kv-0", "kv-1"].filter((pod) => pod !== sandbox.cluster.status?.leader);
      drain(sandbox, victim ?? "");
      await sandbox.time.run(2 * MINUTE);
      assert.equal(sandbox.condition("Available"), "True");
      assert.deepEqual(versions(sandbox), ["1.4.2", "1.4.2", "1.4.2"]);
      assert.ok(isWhole(sandbox, 3));
    });
  });

  it("is healthy again with the old version, reports the failure, and does not try again", async () => {
    await settled(62, async (sandbox) => {
      await failed(sandbox);
      assert.equal(disruptions(sandbox).filter((kind) => kind === "apply").length, 2);
      sandbox.actions.length = 0;
      await sandbox.time.run(30 * MINUTE);
      assert.deepEqual(disruptions(sandbox), []);
      assert.deepEqual(versions(sandbox), ["1.4.2", "1.4.2", "1.4.2"]);
      const stalled = condition(sandbox, "Stalled");
      assert.equal(stalled?.reason, "RollFailed");
      assert.match(
        stalled?.message ?? "",
        /the rollout to example\.org\/quorate:1\.4\.3 failed: kv-\d/,
      );
      assert.match(stalled?.message ?? "", /no such thing.*Correct or revert the spec/s);
      const reported = ["Ready", "Available", "Degraded", "Updated"].map((type) =>
        sandbox.condition(type),
      );
      assert.deepEqual(reported, ["False", "True", "False", "False"]);
      assert.match(condition(sandbox, "Ready")?.message ?? "", /3 of 3 members.*no such thing/s);
      assert.equal(sandbox.cluster.status?.targetVersion, "1.4.3");
      assert.equal(sandbox.cluster.status?.updatedReplicas, 0);
      const events = sandbox.events.filter(({ reason }) => reason === "RollFailed");
      assert.deepEqual([events.length, events[0]?.type], [1, "Warning"]);
    });
  });

  it("can be scaled without another attempt, and follows a corrected spec", async () => {
    await settled(63, async (sandbox) => {
      await failed(sandbox);
      sandbox.actions.length = 0;
      sandbox.edit({ replicas: 5 });
      await sandbox.time.until("five", 10 * MINUTE, () => isWhole(sandbox, 5));
      assert.ok(hasFailed(sandbox));
      assert.deepEqual(new Set(versions(sandbox)), new Set(["1.4.2"]));
      assert.deepEqual(disruptions(sandbox), []);
      sandbox.edit({ version: "1.4.4" });
      await sandbox.time.until("rolled", 10 * MINUTE, () => sandbox.isSettled(5));
      assert.deepEqual(new Set(versions(sandbox)), new Set(["1.4.4"]));
      assert.equal(sandbox.condition("Stalled"), "False");
    });
  });

  it("tries again once for each new value of the annotation", async () => {
    await settled(64, async (sandbox) => {
      await failed(sandbox);
      sandbox.actions.length = 0;
      annotate(sandbox, "1");
      const deleted = (): number => disruptions(sandbox).filter((kind) => kind !== "apply").length;
      await sandbox.time.until("tried", 5 * MINUTE, () => deleted() === 2 && hasFailed(sandbox));
      await sandbox.time.run(10 * MINUTE);
      assert.equal(deleted(), 2, "one by the rollout, and one by the rollback");
      sandbox.world.broken.clear();
      annotate(sandbox, "2");
      await sandbox.time.until("rolled", 10 * MINUTE, () => sandbox.isSettled(3));
      assert.deepEqual(versions(sandbox), ["1.4.3", "1.4.3", "1.4.3"]);
    });
  });

  it("needs no restart when the old spec returns, and a later failure goes back to the newest good version", async () => {
    await settled(65, async (sandbox) => {
      await failed(sandbox);
      sandbox.actions.length = 0;
      sandbox.edit({ version: "1.4.2" });
      await sandbox.time.until("healed", MINUTE, () => sandbox.isSettled(3));
      assert.deepEqual(disruptions(sandbox), []);
      sandbox.edit({ version: "1.4.5" });
      await sandbox.time.until("rolled", 10 * MINUTE, () => sandbox.isSettled(3));
      await failed(sandbox, 3, "1.4.6");
      assert.deepEqual(versions(sandbox), ["1.4.5", "1.4.5", "1.4.5"]);
    });
  });

  it("serves again if it has a single member", async () => {
    await settled(
      66,
      async (sandbox) => {
        await failed(sandbox, 1);
        assert.equal(sandbox.condition("Available"), "True");
        assert.deepEqual(versions(sandbox), ["1.4.2"]);
      },
      { replicas: 1 },
    );
  });

  it("needs a downgrade task if the next minor version may have written to a disk", async () => {
    await settled(67, async (sandbox) => {
      sandbox.world.broken.set("1.5.0", SAYS);
      sandbox.edit({ version: "1.5.0" });
      await sandbox.time.until("reported", 2 * MINUTE, () => hasFailed(sandbox));
      await sandbox.time.run(30 * MINUTE);
      assert.deepEqual(versions(sandbox).toSorted(), ["1.4.2", "1.4.2", "1.5.0"]);
      assert.match(
        condition(sandbox, "Stalled")?.message ?? "",
        /Not rolled back: kv-\d\. Version 1\.4\.2 may not be able to read/,
      );
      assert.equal(sandbox.events.filter(({ reason }) => reason === "RollFailed").length, 1);
      sandbox.edit({ version: "1.4.2" });
      const refused = (): boolean => condition(sandbox, "Ready")?.reason === "SpecRefused";
      await sandbox.time.until("refused", MINUTE, refused);
      sandbox.task("down", { downgrade: { version: "1.4.2" } });
      await sandbox.time.until("healed", 10 * MINUTE, () => sandbox.isSettled(3));
      assert.deepEqual(versions(sandbox), ["1.4.2", "1.4.2", "1.4.2"]);
    });
  });
});
