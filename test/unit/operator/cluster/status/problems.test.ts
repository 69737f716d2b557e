// @slow
/** The status is true, and names the cause. The model has no Node objects, like an operator that may not read them. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { findCondition } from "../../../../../operator/api/conditions.ts";
import type { Condition } from "../../../../../operator/api/gen/types.ts";
import { POD, STATEFUL_SET } from "../../../../../operator/kube/resources.ts";
import { memoryLimitOf } from "../../../../model/operator/pod-status.ts";
import { at, limited } from "../../../../model/operator/problems.ts";
import type { Sandbox } from "../../../../model/operator/sandbox.ts";
import { MINUTE, lineageOf, settled, started } from "../../../../model/operator/settled.ts";
import { untruthOf } from "../../../../model/operator/true-status.ts";

function condition({ cluster }: Sandbox, type: string): Condition {
  const found = findCondition(cluster.status?.conditions, type);
  return found ?? { type, status: "Unknown", reason: "", message: "", lastTransitionTime: "" };
}

function warnings({ events }: Sandbox, reason: string): string[] {
  return events.flatMap((each) =>
    each.type === "Warning" && each.reason === reason ? each.note : [],
  );
}

/** What `kubectl wait --for=condition=Ready` waits for. */
function endsWait(sandbox: Sandbox): boolean {
  const { status, observedGeneration } = condition(sandbox, "Ready");
  return status === "True" && observedGeneration === sandbox.cluster.metadata.generation;
}

/** Collects what is wrong with each status, which is looked at before the next action. */
function judged(
  sandbox: Sandbox,
  judge: (sandbox: Sandbox) => string | null = untruthOf,
): Set<string> {
  const found = new Set<string>();
  sandbox.onAction = () => {
    const untruth = judge(sandbox);
    if (untruth !== null) found.add(untruth);
  };
  return found;
}

function fill(sandbox: Sandbox, percent: number): void {
  const { seats } = lineageOf(sandbox);
  for (const { id } of seats) sandbox.world.sizes.set(id, percent);
  sandbox.world.alarms.add(`NOSPACE ${seats[0]?.id}`);
}

describe("Ready", () => {
  it("is false while the database is full, and shows its size beside the quota", async () => {
    await settled(
      91,
      async (sandbox) => {
        const untruths = judged(sandbox);
        const sizes = (): unknown[] => [
          sandbox.cluster.status?.dbSize,
          sandbox.cluster.status?.dbQuota,
        ];
        assert.deepEqual(sizes(), ["660Ki", "64Mi"]);
        fill(sandbox, 101);
        await sandbox.time.run(2 * MINUTE);
        assert.deepEqual([...untruths], []);
        assert.deepEqual(sizes(), ["65Mi", "64Mi"]);
        for (const type of ["Ready", "Stalled", "SpaceLow"]) {
          assert.equal(condition(sandbox, type).reason, "NoSpace");
          assert.match(condition(sandbox, type).message, /largest prefix is \/registry\/events\//);
        }
        assert.match(condition(sandbox, "Available").message, /refuses writes/);
      },
      { server: { quotaBackend: "64Mi" } },
    );
  });

  it("is true for a new generation only when every pod has it", async () => {
    await settled(
      92,
      async (sandbox) => {
        const isDone = (): boolean =>
          sandbox.api.store.all(POD).every((pod) => memoryLimitOf(pod) === 2 ** 30);
        sandbox.edit(limited("1Gi"));
        const untruths = judged(sandbox, () => {
          const { status, observedGeneration } = condition(sandbox, "Updated");
          if (status === "True" && observedGeneration === 2 && !isDone())
            return "Updated too early";
          return endsWait(sandbox) && !isDone() ? "Ready too early" : untruthOf(sandbox);
        });
        await sandbox.time.until("rolled out", 5 * MINUTE, () => isDone() && endsWait(sandbox));
        assert.deepEqual([...untruths], []);
      },
      limited("512Mi"),
    );
  });

  for (const update of [{ strategy: "Manual" as const }, { windows: ["Sun 03:00-03:01"] }])
    it(`describes the generation before while ${JSON.stringify(update)} puts a rollout off`, async () => {
      await settled(
        93,
        async (sandbox) => {
          sandbox.edit(limited("1Gi"));
          await sandbox.time.run(MINUTE);
          assert.equal(sandbox.condition("Updated"), "False");
          assert.equal(sandbox.condition("Ready"), "True");
          assert.equal(endsWait(sandbox), false);
        },
        { update },
      );
    });

  it("stays true while the operator corrects a label of the StatefulSet", async () => {
    await settled(
      89,
      async (sandbox) => {
        const untruths = judged(sandbox, () => (endsWait(sandbox) ? null : "not Ready"));
        const metadata = { labels: { "app.kubernetes.io/instance": "other" } };
        sandbox.api.store.mergePatch(STATEFUL_SET, at("kv"), { metadata }, "person");
        await sandbox.time.run(10_000);
        assert.ok(sandbox.actions.some(({ kind }) => kind === "apply"));
        assert.deepEqual([...untruths], []);
      },
      { replicas: 1 },
    );
  });

  it("counts the members that there are while some leave", async () => {
    await settled(
      94,
      async (sandbox) => {
        const untruths = judged(sandbox);
        sandbox.edit({ replicas: 3 });
        await sandbox.time.until("three", 5 * MINUTE, () => sandbox.isSettled(3));
        assert.deepEqual([...untruths], []);
      },
      { replicas: 5 },
    );
  });
});

describe("within a minute the status and a Warning name", () => {
  async function named(sandbox: Sandbox, reason: string, text: RegExp): Promise<void> {
    const untruths = judged(sandbox);
    await sandbox.time.run(MINUTE);
    const ready = condition(sandbox, "Ready");
    assert.deepEqual([ready.status, ready.reason], ["False", reason]);
    assert.match(ready.message, text);
    assert.match(warnings(sandbox, reason).at(-1) ?? "", text);
    const { length } = sandbox.events;
    await sandbox.time.run(MINUTE);
    assert.deepEqual(sandbox.events.slice(length), [], "nothing is repeated");
    assert.deepEqual([...untruths], []);
  }

  it("a lack of memory, without the lines that the members happened to log last", async () => {
    await settled(
      95,
      async (sandbox) => {
        sandbox.world.memoryBytes = 100 * 2 ** 20;
        await named(sandbox, "OutOfMemory", /kv-0, kv-1, kv-2 ran out of memory.* 80Mi/);
        assert.equal(condition(sandbox, "Stalled").reason, "OutOfMemory");
        assert.equal(sandbox.condition("MemoryPressure"), "True");
        assert.doesNotMatch(JSON.stringify(sandbox.cluster.status), /msg|\\n/);
      },
      limited("80Mi"),
    );
  });

  it("a node that is down", async () => {
    await settled(96, async (sandbox) => {
      sandbox.world.loseMachine("kv-1");
      await named(sandbox, "NodeDown", /the node node-kv-1 does not answer/);
      assert.equal(sandbox.condition("Stalled"), "False", "it may only be restarting");
      assert.equal(sandbox.cluster.status?.readyMembers, "2/3");
    });
  });

  it("a StorageClass that does not exist", async () => {
    await started(
      97,
      async (sandbox) => {
        await named(sandbox, "NoStorageClass", /the StorageClass fast does not exist/);
        assert.equal(condition(sandbox, "Stalled").reason, "NoStorageClass");
      },
      { storage: { size: "8Gi", storageClassName: "fast" } },
    );
  });

  it("a missing quorum", async () => {
    await settled(98, async (sandbox) => {
      const lineage = lineageOf(sandbox);
      sandbox.world.cut.add("kv-0").add("kv-1");
      lineage.elect(sandbox.world.running(lineage));
      await named(sandbox, "NoQuorum", /no quorum/);
      assert.match(condition(sandbox, "Degraded").message, /kv-0: it does not answer/);
      const calm = sandbox.events.filter(
        ({ type, note }) => type === "Normal" && /no quorum/.test(note),
      );
      assert.deepEqual(calm, []);
    });
  });
});

describe("the events", () => {
  it("warn once before the keys outgrow the memory, while the cluster stays Ready", async () => {
    await settled(
      90,
      async (sandbox) => {
        const pressure = async (mebibytes: number): Promise<string> => {
          sandbox.world.memoryBytes = mebibytes * 2 ** 20;
          await sandbox.time.run(10_000);
          return condition(sandbox, "MemoryPressure").reason;
        };
        assert.equal(await pressure(400), "None");
        assert.equal(await pressure(420), "KeysNearLimit");
        assert.equal(await pressure(450), "KeysNearLimit");
        assert.equal(warnings(sandbox, "KeysNearLimit").length, 1);
        assert.match(condition(sandbox, "MemoryPressure").message, /kv-0 .* limit of 512Mi/);
        assert.ok(sandbox.isSettled(1));
      },
      { replicas: 1, ...limited("512Mi") },
    );
  });

  it("name the largest prefix once when space gets low, which holds nothing up", async () => {
    await settled(100, async (sandbox) => {
      assert.equal(sandbox.condition("SpaceLow"), "False");
      for (const { id } of lineageOf(sandbox).seats) sandbox.world.sizes.set(id, 85);
      await sandbox.time.run(2 * MINUTE);
      assert.match(condition(sandbox, "SpaceLow").message, /events\/, with about 60% of the data/);
      assert.equal(warnings(sandbox, "NearQuota").length, 1);
      assert.ok(sandbox.isSettled(3));
    });
  });

  it("ignore space in the files that does not count toward the quota", async () => {
    await settled(100, async (sandbox) => {
      sandbox.world.overheadPercent = 90;
      await sandbox.time.run(MINUTE);
      const before = sandbox.condition("SpaceLow");
      fill(sandbox, 98);
      await sandbox.time.run(2 * MINUTE);
      assert.deepEqual([before, [...sandbox.world.alarms]], ["False", []]);
    });
  });

  it("tell of a lack of space that the operator has repaired", async () => {
    await settled(99, async (sandbox) => {
      fill(sandbox, 98);
      await sandbox.time.run(MINUTE);
      assert.ok(sandbox.isSettled(3));
      assert.equal(warnings(sandbox, "NoSpace").length, 1);
      assert.equal(sandbox.events.filter(({ reason }) => reason === "SpaceRepaired").length, 1);
    });
  });
});
