/** Moves, full databases, and lost nodes on the storage and the nodes that users have. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { findCondition } from "../../../operator/api/conditions.ts";
import { ZONE_LABEL } from "../../../operator/cluster/model/names.ts";
import { journalText } from "../../../operator/cluster/model/stored-journal.ts";
import {
  CONFIG_MAP,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  QUORATE_TASK,
} from "../../../operator/kube/resources.ts";
import * as environments from "./environments.ts";
import { ObedientUser } from "./obedient-user.ts";
import { at, claimUidOf } from "./problems.ts";
import { MINUTE, lineageOf, settled, started, voters } from "./settled.ts";
import { fillQuota } from "./theme-environments.ts";

const { autoresizer, autoscaler, classInOneZone, disksInOneZone, fixedClass } = environments;
const FAST = { storage: { storageClassName: "fast" } };

/** Runs `act` on a healthy cluster in the environment. */
function within(environment, act, spec = {}) {
  const enterAndAct = async (sandbox) => {
    const nodes = environments.enter(sandbox, environment);
    await untilHealthy(sandbox);
    await act(sandbox, nodes);
  };
  return started(1, enterAndAct, { ...environment.spec, ...spec });
}

const untilHealthy = (sandbox) =>
  sandbox.time.until(
    "it is healthy",
    20 * MINUTE,
    () => sandbox.isSettled(sandbox.cluster.spec.replicas) && sandbox.world.alarms.size === 0,
  );

const conditionOf = ({ cluster }, type) => findCondition(cluster.status.conditions, type);
const untilStalled = (sandbox, pattern) =>
  sandbox.time.until(`${pattern}`, 10 * MINUTE, () => {
    const { status, message } = conditionOf(sandbox, "Stalled");
    return status === "True" && pattern.test(message);
  });
const claimsOf = ({ api }) => api.store.all(PERSISTENT_VOLUME_CLAIM);
const uidsOf = (sandbox) => claimsOf(sandbox).map(({ metadata }) => metadata.uid);
const quotasOf = ({ world }) => new Set([...world.processes.values()].map((it) => it.quotaBytes));

/** Lets time pass in which the cluster only waits. */
async function pass({ time }, milliseconds) {
  await time.run(10_000);
  time.skip(milliseconds);
  await time.run(10_000);
}

function setData(sandbox, percent) {
  for (const { id } of lineageOf(sandbox).seats) sandbox.world.sizes.set(id, percent);
}

/** Resolves with "PHASE: MESSAGE" of the task. */
async function move(sandbox, moveVolumes = {}, meanwhile = async () => {}) {
  const name = `move-${sandbox.time.now()}`;
  sandbox.task(name, { moveVolumes });
  await meanwhile();
  const status = () => sandbox.taskStatus(name);
  await sandbox.time.until("the task ends", 30 * MINUTE, () => status()?.completedAt !== undefined);
  return `${status().phase}: ${status().message}`;
}

describe("a full cluster on a class that cannot expand", () => {
  const fullWithLargerSize = async (sandbox, storage = {}) => {
    fillQuota(sandbox);
    await untilStalled(sandbox, /raise spec.storage.size/);
    sandbox.edit({ storage: { size: "16Gi", ...storage } });
    await untilStalled(sandbox, /move-volumes kv -n data/);
  };

  for (const replicas of [1, 3])
    it(`of ${replicas} takes writes again after the two steps that its status prints`, () =>
      within(
        fixedClass,
        async (sandbox) => {
          fillQuota(sandbox);
          const user = new ObedientUser(sandbox);
          user.start();
          await untilHealthy(sandbox);
          assert.deepEqual(user.steps, ["raises the size", "moves the volumes"]);
        },
        { replicas },
      ));

  it("is told to move to another class too, and not to raise the size again", () =>
    within(fixedClass, async (sandbox) => {
      await fullWithLargerSize(sandbox, FAST.storage);
      assert.doesNotMatch(JSON.stringify(sandbox.cluster.status), /raise spec/);
      assert.match(await move(sandbox), /^Complete/);
      await untilHealthy(sandbox);
    }));

  it("loses the additional member of a canceled move, so that another move can begin", () =>
    within(fixedClass, async (sandbox) => {
      await fullWithLargerSize(sandbox);
      sandbox.task("canceled", { moveVolumes: {} });
      await sandbox.time.until("it votes", 5 * MINUTE, () => voters(sandbox) === 4);
      sandbox.api.store.delete(QUORATE_TASK, at("canceled"));
      assert.match(await move(sandbox), /^Complete/);
      await untilHealthy(sandbox);
    }));
});

describe("a full cluster", () => {
  it("needs only a larger size if its volumes are larger than their claims ask for", () =>
    within(fixedClass, async (sandbox) => {
      // A claim gets a whole local disk, or a provider rounds its size up.
      for (const { metadata, status } of claimsOf(sandbox)) {
        const larger = { ...status, capacity: { storage: "100Gi" } };
        sandbox.api.setStatus(PERSISTENT_VOLUME_CLAIM, at(metadata.name), larger);
      }
      fillQuota(sandbox);
      const user = new ObedientUser(sandbox);
      user.start();
      await sandbox.time.until(
        "a second step, or health",
        10 * MINUTE,
        () => user.steps.length > 1 || (sandbox.isSettled(3) && sandbox.world.alarms.size === 0),
      );
      assert.deepEqual(user.steps, ["raises the size"]);
    }));

  for (const replicas of [1, 3])
    it(`of ${replicas} is told to replace its members if nothing expands their volumes`, () =>
      settled(
        1,
        async (sandbox) => {
          // The class allows expansion, but its provisioner has no resizer. Such a claim gets no condition.
          sandbox.volumes.isSlow = true;
          fillQuota(sandbox);
          await untilStalled(sandbox, /raise spec.storage.size/);
          sandbox.edit({ storage: { size: "16Gi" } });
          await pass(sandbox, 10 * MINUTE);
          await untilStalled(sandbox, /data-kv-0.* replace each of these members/);
          if (conditionOf(sandbox, "Stalled").message.includes("set spec.replicas to 3"))
            sandbox.edit({ replicas: 3 });
          await sandbox.time.until("three vote", 5 * MINUTE, () => voters(sandbox) === 3);
          for (const member of ["kv-0", "kv-1", "kv-2"].slice(0, replicas))
            sandbox.task(member, { replaceMember: { member } });
          await untilHealthy(sandbox);
        },
        { replicas },
      ));
});

// 0.3.0 keeps the properties that it does not know, but does not update them.
for (const [when, oversizedClaims] of [
  ["", undefined],
  [" after a rollback", []],
] as const)
  it(`a move to a smaller size that 0.3.0 has begun${when} moves the remaining members too`, () =>
    within(fixedClass, async (sandbox) => {
      const before = uidsOf(sandbox);
      sandbox.edit({ storage: { size: "4Gi" } });
      const upgrade = async () => {
        await sandbox.time.until("four vote", 5 * MINUTE, () => voters(sandbox) === 4);
        await sandbox.time.until("one has left", 5 * MINUTE, () => voters(sandbox) === 3);
        const { volumeMove, ...rest } = sandbox.journal;
        const journal = journalText({
          ...rest,
          oversizedClaims,
          volumeMove: { ...volumeMove, crowding: undefined },
        });
        sandbox.api.store.mergePatch(CONFIG_MAP, at("kv-journal"), { data: { journal } }, "person");
      };
      assert.match(await move(sandbox, {}, upgrade), /^Complete/);
      assert.deepEqual(
        uidsOf(sandbox).filter((uid) => before.includes(uid)),
        [],
      );
    }));

describe("a lower quota", () => {
  it("is taken back if the data outgrows it in the middle of a move", () =>
    within(fixedClass, async (sandbox) => {
      const before = quotasOf(sandbox);
      sandbox.edit({ storage: { size: "4Gi" } });
      const grow = async () => {
        await sandbox.time.until("four vote", 5 * MINUTE, () => voters(sandbox) === 4);
        await sandbox.time.until("one has left", 5 * MINUTE, () => voters(sandbox) === 3);
        setData(sandbox, 60);
      };
      assert.match(await move(sandbox, {}, grow), /^Failed: .*too little room/);
      await sandbox.time.run(2 * MINUTE);
      assert.deepEqual(quotasOf(sandbox), before);
      assert.match(conditionOf(sandbox, "Stalled").message, /keep the quota .* delete keys/);
    }));

  for (const [when, restarts] of [
    ["before", 0],
    ["during", 1],
  ])
    it(`waits for data that has outgrown it ${when} its rollout`, () =>
      within(
        fixedClass,
        async (sandbox) => {
          const deletions = () => sandbox.actions.filter(({ kind }) => kind === "deletePod").length;
          sandbox.edit({ server: { quotaBackend: "1Gi" } });
          await sandbox.time.until(
            "restarts",
            MINUTE,
            () => quotasOf(sandbox).size === restarts + 1,
          );
          setData(sandbox, 60);
          await sandbox.time.run(MINUTE);
          assert.deepEqual(quotasOf(sandbox), new Set([2 * 2 ** 30]));
          // A member that already has the lower quota restarts once more.
          assert.equal(deletions(), 2 * restarts);
          setData(sandbox, 10);
          await sandbox.time.run(10_000);
          await untilHealthy(sandbox);
          assert.deepEqual(quotasOf(sandbox), new Set([2 ** 30]));
        },
        { server: { quotaBackend: "2Gi" } },
      ));
});

describe("a move to volumes that only one zone has", () => {
  it("changes nothing if the class names its zone, unless the task accepts the risk", () =>
    within(classInOneZone, async (sandbox, nodes) => {
      const before = uidsOf(sandbox);
      sandbox.edit(FAST);
      assert.match(
        await move(sandbox),
        /^Failed: nothing was .* 3 of 3 members in one zone.* -n data$/,
      );
      assert.deepEqual(uidsOf(sandbox), before);
      assert.match(await move(sandbox, { allowLessSpread: true }), /^Complete/);
      await untilHealthy(sandbox);
      assert.deepEqual(nodes.taken, ["a1", "a1", "a1"]);
    }));

  it("otherwise stops at the first crowded member, and a move back spreads them again", () =>
    within(disksInOneZone, async (sandbox, nodes) => {
      sandbox.edit(FAST);
      assert.match(await move(sandbox), /^Failed: .* 2 of 3 members in one zone/);
      await untilHealthy(sandbox);
      sandbox.edit({ storage: { storageClassName: "standard" } });
      assert.match(await move(sandbox), /^Complete/);
      await untilHealthy(sandbox);
      assert.deepEqual(nodes.taken.toSorted(), ["a1", "b2", "c3"]);
    }));

  it("crowds no further member when it is run again, unless the task accepts the risk", () =>
    within(disksInOneZone, async (sandbox, nodes) => {
      sandbox.edit(FAST);
      await move(sandbox);
      await untilHealthy(sandbox);
      const before = uidsOf(sandbox);
      assert.match(await move(sandbox), /^Failed: nothing was changed.* 2 of 3 .* instead of 1/);
      assert.deepEqual(uidsOf(sandbox), before);
      assert.match(await move(sandbox, { allowLessSpread: true }), /^Complete/);
      await untilHealthy(sandbox);
      assert.deepEqual(nodes.taken, ["a1", "a1", "a1"]);
    }));

  it("is made if the spec ignores zones and nodes", () =>
    within(
      classInOneZone,
      async (sandbox) => {
        sandbox.edit(FAST);
        assert.match(await move(sandbox), /^Complete/);
      },
      { scheduling: { zones: "Ignored", hosts: "Ignored" } },
    ));
});

describe("a move while a node accepts no new pods", () => {
  const CLOSED = {
    "a cordon": { unschedulable: true },
    "a taint": { taints: [{ key: "node.kubernetes.io/disk-pressure", effect: "NoSchedule" }] },
  };
  for (const [cause, spec] of Object.entries(CLOSED))
    it(`removes no member, names the node, and works when ${cause} is gone`, () =>
      within(fixedClass, async (sandbox, nodes) => {
        const before = uidsOf(sandbox);
        // Like a node of the control plane, this one never takes a member.
        nodes.addNode("d");
        nodes.setNode("d4", CLOSED["a taint"]);
        nodes.setNode("b2", spec);
        sandbox.edit(FAST);
        assert.match(await move(sandbox), /^Failed: nothing was changed.* The node b2 accepts no/);
        assert.deepEqual(uidsOf(sandbox), before);
        nodes.setNode("b2", {});
        assert.match(await move(sandbox), /^Complete/);
        await untilHealthy(sandbox);
        assert.deepEqual(nodes.taken.toSorted(), ["a1", "b2", "c3"]);
      }));

  it("goes on if the zone has another node", () =>
    within(fixedClass, async (sandbox, nodes) => {
      nodes.addNode("b");
      nodes.setNode("b2", CLOSED["a cordon"]);
      sandbox.edit(FAST);
      assert.match(await move(sandbox), /^Complete/);
      await untilHealthy(sandbox);
      assert.deepEqual(nodes.taken.toSorted(), ["a1", "b4", "c3"]);
    }));

  for (const node of ["a1", "b2", "c3"])
    it(`keeps the spread if ${node} is cordoned after the first member has moved`, () =>
      within(fixedClass, async (sandbox, nodes) => {
        sandbox.edit(FAST);
        let hadMoved;
        const result = await move(sandbox, {}, async () => {
          const outdated = () => sandbox.cluster.status.outdatedVolumes ?? [];
          const hasOneMoved = () => outdated().length === 2 && nodes.taken.length === 4;
          await sandbox.time.until("one member has moved", 10 * MINUTE, hasOneMoved);
          hadMoved = outdated().every((pod) => sandbox.world.podOf(pod).spec.nodeName !== node);
          nodes.setNode(node, CLOSED["a cordon"]);
        });
        assert.match(result, hadMoved ? /^Complete/ : /^Failed: .* accepts no new pods/);
        await untilHealthy(sandbox);
        assert.deepEqual(nodes.taken.toSorted(), ["a1", "b2", "c3"]);
      }));

  it("crowds the members if the task accepts that, and the status names the command that spreads them", () =>
    within(fixedClass, async (sandbox, nodes) => {
      nodes.setNode("b2", CLOSED["a cordon"]);
      sandbox.edit(FAST);
      assert.match(await move(sandbox, { allowLessSpread: true }), /^Complete/);
      await untilHealthy(sandbox);
      nodes.setNode("b2", {});
      const { message } = conditionOf(sandbox, "TopologySatisfied");
      const [, member] = /kubectl quorate replace kv (\S+) -n data$/.exec(message);
      sandbox.task("spread", { replaceMember: { member } });
      await sandbox.time.run(MINUTE);
      await untilHealthy(sandbox);
      assert.deepEqual(nodes.taken.toSorted(), ["a1", "b2", "c3"]);
    }));
});

it("a move fails if its last member lands beside another, and its advice spreads the members again", () =>
  within(fixedClass, async (sandbox, nodes) => {
    // The leader moves last.
    sandbox.task("lead", { moveLeader: { to: "kv-2" } });
    assert.equal(sandbox.world.podOf("kv-2").spec.nodeName, "c3");
    nodes.zonesOfClass.set("fast", ["a", "b"]);
    sandbox.edit(FAST);
    await sandbox.time.run(10_000);
    assert.match(
      await move(sandbox),
      /^Failed: all members have moved, but 2 of 3 are in one zone, instead of 1\. Set storage/,
    );
    sandbox.edit({ storage: { storageClassName: "wide" } });
    assert.match(await move(sandbox), /^Complete/);
    await untilHealthy(sandbox);
    assert.deepEqual(nodes.taken.toSorted(), ["a1", "b2", "c3"]);
  }));

it("a class whose topology has an invalid label value does not stop the operator", () =>
  within(fixedClass, async (sandbox) => {
    const allowedTopologies = [["a", "b", "c"], ["zone d"]].map((values) => ({
      matchLabelExpressions: [{ key: ZONE_LABEL, values }],
    }));
    environments.changeClass(sandbox, "fast", { allowedTopologies });
    sandbox.edit(FAST);
    const hasNoFailure = async () => {
      await sandbox.time.run(10_000);
      assert.deepEqual(sandbox.failures, []);
    };
    assert.match(await move(sandbox, {}, hasNoFailure), /^Complete/);
  }));

it("TopologySatisfied is False while one zone has two of four voters", () =>
  within(fixedClass, async (sandbox) => {
    const seen = new Set();
    sandbox.onAction = () => seen.add(conditionOf(sandbox, "TopologySatisfied").message);
    sandbox.edit(FAST);
    assert.match(await move(sandbox), /^Complete/);
    await untilHealthy(sandbox);
    assert.match([...seen].join("\n"), /zone a has 2 of 4 voters/);
    assert.equal(sandbox.condition("TopologySatisfied"), "True");
  }));

it("a move waits for an autoscaler, and says why", () =>
  within(autoscaler, async (sandbox) => {
    sandbox.edit(FAST);
    const readTask = async () => {
      await pass(sandbox, 3 * MINUTE);
      const [{ status }] = sandbox.api.store.all(QUORATE_TASK);
      assert.match(`${status.phase}: ${status.message}`, /^Running: .*kv-3 .* not scheduled/);
      await pass(sandbox, MINUTE);
    };
    assert.match(await move(sandbox, {}, readTask), /^Complete/);
  }));

it("a volume that no node matches is reported with the command to replace it, and is kept", () =>
  within(fixedClass, async (sandbox, nodes) => {
    const uid = claimUidOf(sandbox, "kv-1");
    nodes.deleteNode(sandbox.world.podOf("kv-1").spec.nodeName);
    await pass(sandbox, 4 * MINUTE);
    assert.equal(sandbox.condition("Stalled"), "False");
    await pass(sandbox, MINUTE);
    await untilStalled(
      sandbox,
      /no node matches the volume of kv-1.* quorate replace kv kv-1 -n \w+$/,
    );
    await pass(sandbox, 60 * MINUTE);
    assert.equal(claimUidOf(sandbox, "kv-1"), uid);
  }));

const retention = (onScaleIn) => ({ storage: { retention: { onScaleIn } } });

/** An edit during an outage makes the operator abandon its operation. */
async function interrupt(sandbox, pods) {
  for (const pod of pods) sandbox.world.cut.add(pod);
  sandbox.edit({ server: { extraArgs: { "log-level": "debug" } } });
  const isAbandoned = () => sandbox.journal.history.at(-1).outcome === "Abandoned";
  await sandbox.time.until("it is abandoned", MINUTE, isAbandoned);
  sandbox.world.cut.clear();
}

for (const [onScaleIn, claimCount] of [
  ["Delete", 1],
  ["Retain", 3],
])
  it(`an interrupted scale-in follows its policy ${onScaleIn}, and no later one`, () =>
    within(fixedClass, async (sandbox) => {
      sandbox.edit({ replicas: 1, ...retention(onScaleIn) });
      await sandbox.time.until("a pod is stopping", MINUTE, () => sandbox.journal.size === 2);
      await interrupt(sandbox, ["kv-0"]);
      await untilHealthy(sandbox);
      assert.equal(claimsOf(sandbox).length, claimCount);
      sandbox.edit(retention("Delete"));
      await sandbox.time.run(20_000);
      assert.equal(claimsOf(sandbox).length, claimCount);
    }));

it("a scale-in keeps the claim if the policy becomes Retain while the pod stops", () =>
  within(fixedClass, async (sandbox) => {
    sandbox.edit({ replicas: 1 });
    await sandbox.time.until("a pod is stopping", MINUTE, () => sandbox.journal.size === 2);
    sandbox.edit(retention("Retain"));
    await untilHealthy(sandbox);
    assert.equal(claimsOf(sandbox).length, 3);
  }));

it("a claim that Retain has saved from an interrupted scale-in stays if the policy becomes Delete again", () =>
  within(fixedClass, async (sandbox) => {
    sandbox.edit({ replicas: 1 });
    await sandbox.time.until("a pod is stopping", MINUTE, () => sandbox.journal.size === 2);
    sandbox.edit(retention("Retain"));
    await interrupt(sandbox, ["kv-0"]);
    await untilHealthy(sandbox);
    sandbox.edit(retention("Delete"));
    await sandbox.time.run(20_000);
    assert.equal(claimsOf(sandbox).length, 3);
  }));

it("an interrupted scale-in deletes the claim of a surge member whose pod stops slowly", () =>
  within(fixedClass, async (sandbox) => {
    const { time, world } = sandbox;
    sandbox.edit(retention("Retain"));
    sandbox.edit(FAST);
    sandbox.onAction = ({ document }) => {
      if (document?.operation?.type !== "RemoveMember" || document.size !== 3) return;
      sandbox.onAction = () => {};
      world.off.add(world.podOf("kv-3").metadata.uid);
    };
    await move(sandbox);
    await time.until("the pod is stopping", MINUTE, () => sandbox.journal.size === 3);
    await interrupt(sandbox, ["kv-0", "kv-1"]);
    await time.run(15_000);
    world.off.clear();
    await untilHealthy(sandbox);
    assert.equal(claimsOf(sandbox).length, 3);
  }));

it("a scale-in deletes a claim that the operator had not seen yet when the removal began", () =>
  within(fixedClass, async (sandbox) => {
    sandbox.edit({ replicas: 1 });
    await sandbox.time.until("a pod is stopping", MINUTE, () => sandbox.journal.size === 2);
    const operation = { ...sandbox.journal.operation, claimUid: null };
    const journal = journalText({ ...sandbox.journal, operation });
    sandbox.api.store.mergePatch(CONFIG_MAP, at("kv-journal"), { data: { journal } }, "person");
    await untilHealthy(sandbox);
    assert.equal(claimsOf(sandbox).length, 1);
  }));

describe("a new pod that waits for a node of its own", () => {
  const withWaitingPod = (act) =>
    within(
      fixedClass,
      async (sandbox, nodes) => {
        sandbox.edit({ replicas: 5 });
        await sandbox.time.until("a pod waits", MINUTE, () => nodes.needsNode);
        await act(sandbox, nodes);
      },
      { scheduling: { hosts: "Required" } },
    );

  it("is removed before a rollout frees a node, if the spec no longer asks for it", () =>
    withWaitingPod(async (sandbox) => {
      sandbox.edit({ server: { extraArgs: { "log-level": "debug" } } });
      await sandbox.time.run(20_000);
      sandbox.edit({ replicas: 3 });
      const isRolling = () => sandbox.journal.operation?.type === "Roll";
      await sandbox.time.until("a rollout", MINUTE, isRolling);
      assert.equal(sandbox.world.podOf("kv-3"), null);
      await untilHealthy(sandbox);
    }));

  it("may take the node of a deleted pod, and the status then says how to get that member back", () =>
    withWaitingPod(async (sandbox, nodes) => {
      const { nodeName } = sandbox.world.podOf("kv-1").spec;
      sandbox.api.store.delete(POD, at("kv-1"), { gracePeriodSeconds: 0 });
      // The scheduler gets to the waiting pod before the StatefulSet has recreated the other one.
      sandbox.api.store.amend(POD, at("kv-3"), (pod) => {
        pod.spec = { ...pod.spec, nodeName };
        delete pod.status;
      });
      nodes.addNode("a");
      nodes.addNode("b");
      await pass(sandbox, 5 * MINUTE);
      await untilStalled(sandbox, /no node .* volume of kv-1.* replace kv kv-1/);
      new ObedientUser(sandbox).start();
      await untilHealthy(sandbox);
    }));
});

it("the status never advises deleting a disk with another program's files to free a node", () =>
  within(
    fixedClass,
    async (sandbox, nodes) => {
      const { api, time, world } = sandbox;
      nodes.open = [...nodes.taken];
      sandbox.edit({ replicas: 3 });
      await time.until("a pod waits", MINUTE, () => nodes.needsNode);
      api.store.delete(POD, at("kv-0"), { gracePeriodSeconds: 0 });
      await pass(sandbox, 5 * MINUTE);
      await untilStalled(sandbox, /delete pvc/);
      const report = world.report.bind(world);
      const reason = "the directory has files of another program";
      world.report = (pod) => (pod === "kv-1" ? { ...report(pod), reason } : report(pod));
      await time.run(10_000);
      assert.doesNotMatch(conditionOf(sandbox, "Stalled").message, /delete pvc/);
    },
    { replicas: 1, scheduling: { hosts: "Required" } },
  ));

describe("claims that an autoresizer has enlarged", () => {
  it("are not outdated, even after the size in the spec was raised a little", () =>
    within(autoresizer, async (sandbox) => {
      await pass(sandbox, 3 * MINUTE);
      assert.equal(claimsOf(sandbox)[0].status.capacity.storage, String(16 * 2 ** 30));
      assert.equal(sandbox.cluster.status.outdatedVolumes, undefined);
      sandbox.edit({ storage: { size: "10Gi" } });
      await untilHealthy(sandbox);
      assert.equal(sandbox.cluster.status.outdatedVolumes, undefined);
    }));

  it("are moved once for a smaller size, although the new ones are enlarged too", () =>
    within(autoresizer, async (sandbox) => {
      await pass(sandbox, 3 * MINUTE);
      const before = uidsOf(sandbox);
      sandbox.edit({ storage: { size: "6Gi" } });
      assert.match(await move(sandbox), /^Complete/);
      await pass(sandbox, 3 * MINUTE);
      assert.ok(uidsOf(sandbox).every((uid) => !before.includes(uid)));
      assert.equal(sandbox.cluster.status.outdatedVolumes, undefined);
    }));

  /** Moves to 6Gi, and sets `size` once the claim of the joining member has grown to 12Gi. */
  const moveWithSlowJoin = (sandbox, size) => {
    sandbox.edit({ storage: { size: "6Gi" } });
    sandbox.world.receiving.add("kv-3");
    return move(sandbox, {}, async () => {
      await sandbox.time.until("a learner", MINUTE, () => lineageOf(sandbox).seats.length === 4);
      await pass(sandbox, 2 * MINUTE);
      assert.equal(claimsOf(sandbox)[3].status.capacity.storage, String(12 * 2 ** 30));
      sandbox.edit({ storage: { size } });
      sandbox.world.receiving.delete("kv-3");
    });
  };

  it("prove a smaller size, although they grew while the additional member joined", () =>
    within(autoresizer, async (sandbox) => {
      assert.match(await moveWithSlowJoin(sandbox, "6Gi"), /^Complete/);
      await untilHealthy(sandbox);
      assert.equal(sandbox.cluster.status.outdatedVolumes, undefined);
    }));

  it("prove no size below the one that they were created with", () =>
    within(autoresizer, async (sandbox) => {
      assert.match(await moveWithSlowJoin(sandbox, "4Gi"), /^Failed: .*kv-3 no longer matches/);
      assert.equal(sandbox.journal.accepted.spec.storage.size, "8Gi");
    }));
});
