/** Another StorageClass or a smaller size, and the task that moves the members to such volumes. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  CONFIG_MAP,
  PERSISTENT_VOLUME_CLAIM,
  QUORATE_TASK,
  STATEFUL_SET,
  STORAGE_CLASS,
} from "../../../operator/kube/resources.ts";
import { at } from "./problems.ts";
import { MINUTE, lineageOf, settled, voters } from "./settled.ts";
import { createClass } from "./theme-moves.ts";

const NEW = { storageClassName: "fast", size: "4Gi" };
const OLD_VOLUMES = Array(3).fill("standard 8Gi");
const WRITE = 4711;

const claimsOf = ({ api }) => api.store.all(PERSISTENT_VOLUME_CLAIM);
const volumesOf = (sandbox) =>
  claimsOf(sandbox)
    .toSorted((a, b) => a.metadata.name.localeCompare(b.metadata.name))
    .map(({ spec }) => `${spec.storageClassName} ${spec.resources.requests.storage}`);
const quotasOf = ({ world }) => new Set([...world.processes.values()].map((it) => it.quotaBytes));
const shareOf = (gibibytes) => new Set([((gibibytes - 1) / 4) * 2 ** 30]);

/** Changes if a pod restarts or a claim is replaced. */
function livesOf(sandbox) {
  const pods = [...sandbox.world.processes.values()].map(({ podUid }) => podUid);
  return new Set([...pods, ...claimsOf(sandbox).map(({ metadata }) => metadata.uid)]);
}

async function atRest({ time, actions }) {
  actions.length = 0;
  await time.until("it is at rest", 20 * MINUTE, () => actions.at(-1)?.kind === "settled");
}

/** Runs `act` on a settled cluster with one write, which the cluster must still have at the end. */
function withEdit(storage, act, spec = {}) {
  const edited = async (sandbox) => {
    const lineage = lineageOf(sandbox);
    lineage.propose({ kind: "write", id: WRITE }, sandbox.world.running(lineage));
    createClass(sandbox, "fast");
    const lives = livesOf(sandbox);
    sandbox.edit({ storage });
    await atRest(sandbox);
    await act(sandbox, lives);
    assert.ok(lineageOf(sandbox).has(WRITE));
    assert.deepEqual([sandbox.journal.surge, sandbox.journal.volumeMove], [undefined, undefined]);
  };
  return settled(1, edited, spec);
}

/** Resolves with "PHASE: MESSAGE" of the task. */
async function move(sandbox, meanwhile = async () => {}) {
  sandbox.task("move", { moveVolumes: {} });
  await meanwhile();
  const status = () => sandbox.taskStatus("move");
  await sandbox.time.until("the task ends", 30 * MINUTE, () => status()?.completedAt !== undefined);
  return `${status().phase}: ${status().message}`;
}

/** Lets the time pass for which a move waits for its additional member. */
async function outwait({ time }) {
  await time.run(10_000);
  time.skip(10 * MINUTE);
}

const untilVolume = (sandbox, ordinal, wanted) =>
  sandbox.time.until(wanted, 5 * MINUTE, () => volumesOf(sandbox)[ordinal] === wanted);

describe("another class and a smaller size", () => {
  it("change nothing by themselves, and the status names the members", () =>
    withEdit(NEW, (sandbox, lives) => {
      assert.deepEqual([livesOf(sandbox), quotasOf(sandbox)], [lives, shareOf(8)]);
      assert.deepEqual(sandbox.cluster.status.outdatedVolumes, ["kv-0", "kv-1", "kv-2"]);
      assert.ok(sandbox.isSettled(3));
    }));

  it("hold back the lower quota that the smaller size requires", () =>
    withEdit(
      {},
      async (sandbox, lives) => {
        sandbox.edit({ storage: { size: "4Gi" }, server: { quotaBackend: "1Gi" } });
        await atRest(sandbox);
        assert.deepEqual([livesOf(sandbox), quotasOf(sandbox)], [lives, new Set([3 * 2 ** 30])]);
        assert.match(await move(sandbox), /^Complete/);
        await atRest(sandbox);
        assert.deepEqual(quotasOf(sandbox), new Set([2 ** 30]));
        const events = sandbox.events.filter(({ note }) => note.startsWith("MoveVolumes"));
        assert.deepEqual(
          events.map(({ reason }) => reason),
          ["OperationStarted", "OperationCompleted"],
        );
      },
      { server: { quotaBackend: "3Gi" } },
    ));

  it("are not used for a repair, even after the journal was lost", () =>
    withEdit(NEW, async (sandbox) => {
      sandbox.api.store.delete(CONFIG_MAP, at("kv-journal"));
      await atRest(sandbox);
      sandbox.api.store.delete(PERSISTENT_VOLUME_CLAIM, at("data-kv-1"));
      await atRest(sandbox);
      assert.deepEqual([volumesOf(sandbox), quotasOf(sandbox)], [OLD_VOLUMES, shareOf(8)]);
    }));

  it("do not keep the existing volumes from growing", () =>
    withEdit({ ...NEW, size: "16Gi" }, (sandbox) => {
      assert.deepEqual(volumesOf(sandbox), Array(3).fill("standard 16Gi"));
    }));
});

describe("a move to other volumes", () => {
  for (const replicas of [1, 3])
    it(`removes each of ${replicas} members while one more votes, and restarts no pod`, () =>
      withEdit(
        NEW,
        async (sandbox) => {
          const counts = [];
          sandbox.onAction = ({ kind }) => kind === "memberRemove" && counts.push(voters(sandbox));
          assert.match(await move(sandbox), /^Complete/);
          await atRest(sandbox);
          assert.deepEqual(counts, Array(replicas + 1).fill(replicas + 1));
          assert.deepEqual(volumesOf(sandbox), Array(replicas).fill("fast 4Gi"));
          assert.deepEqual(quotasOf(sandbox), shareOf(4));
          assert.ok(!sandbox.journal.history.some(({ type }) => type === "Roll"));
          assert.equal(sandbox.cluster.status.outdatedVolumes, undefined);
        },
        { replicas },
      ));

  it("fails and removes nothing if the class does not exist", () =>
    withEdit({ ...NEW, storageClassName: "missing" }, async (sandbox, lives) => {
      assert.match(
        await move(sandbox, () => outwait(sandbox)),
        /^Failed: .*kv-3 could not join.*StorageClass missing.*kv-0, kv-1, kv-2$/,
      );
      await atRest(sandbox);
      assert.deepEqual([livesOf(sandbox), quotasOf(sandbox)], [lives, shareOf(8)]);
    }));

  it("names the access mode if the scheduler is waiting for the new volume", () =>
    withEdit({ ...NEW, storageClassName: "missing" }, async (sandbox) => {
      const selectNode = async () => {
        await untilVolume(sandbox, 3, "missing 4Gi");
        const metadata = { annotations: { "volume.kubernetes.io/selected-node": "node-kv-3" } };
        sandbox.api.store.mergePatch(PERSISTENT_VOLUME_CLAIM, at("data-kv-3"), { metadata }, "k8s");
        await outwait(sandbox);
      };
      assert.match(
        await move(sandbox, selectNode),
        /^Failed: .*data-kv-3, which has the access mode ReadWriteOnce\w*, has no volume yet/,
      );
      await atRest(sandbox);
    }));

  it("fails and removes nothing if the data outgrow the new quota while the surge member joins", () =>
    withEdit(NEW, async (sandbox, lives) => {
      const grow = async () => {
        await untilVolume(sandbox, 3, "fast 4Gi");
        for (const { id } of lineageOf(sandbox).seats) sandbox.world.sizes.set(id, 45);
      };
      assert.match(await move(sandbox, grow), /^Failed: .*too little room/);
      await atRest(sandbox);
      assert.deepEqual([livesOf(sandbox), quotasOf(sandbox)], [lives, shareOf(8)]);
    }));

  it("fails after ten minutes if a member is down, and holds up no later task", () =>
    withEdit(
      NEW,
      async (sandbox) => {
        sandbox.world.cut.add("kv-1");
        assert.match(await move(sandbox), /^Failed: nothing was changed, because kv-1 is not/);
        assert.deepEqual(volumesOf(sandbox), OLD_VOLUMES);
      },
      { repair: { mode: "Manual" } },
    ));

  it("leaves no trace if it is canceled while the surge member copies the data", () =>
    withEdit(NEW, async (sandbox, lives) => {
      sandbox.world.receiving.add("kv-3");
      sandbox.task("move", { moveVolumes: {} });
      await sandbox.time.until("a learner", MINUTE, () => lineageOf(sandbox).seats.length === 4);
      sandbox.api.store.delete(QUORATE_TASK, at("move"));
      await sandbox.time.until("it is gone", 2 * MINUTE, () => claimsOf(sandbox).length === 3);
      await atRest(sandbox);
      assert.deepEqual([livesOf(sandbox), quotasOf(sandbox)], [lives, shareOf(8)]);
    }));

  it("keeps the lower quota after a late cancellation, until the size is set back", () =>
    withEdit(NEW, async (sandbox) => {
      sandbox.task("move", { moveVolumes: {} });
      const isAccepted = () => sandbox.journal.accepted.spec.storage.size === NEW.size;
      await sandbox.time.until("the size is accepted", 5 * MINUTE, isAccepted);
      sandbox.api.store.delete(QUORATE_TASK, at("move"));
      await atRest(sandbox);
      assert.deepEqual([volumesOf(sandbox), quotasOf(sandbox)], [OLD_VOLUMES, shareOf(4)]);
      // The data must fit the volume that a repair would create.
      const [set] = sandbox.api.store.all(STATEFUL_SET);
      assert.equal(set.spec.volumeClaimTemplates[0].spec.resources.requests.storage, NEW.size);
      sandbox.edit({ storage: { size: "8Gi" } });
      await atRest(sandbox);
      assert.deepEqual([volumesOf(sandbox), quotasOf(sandbox)], [OLD_VOLUMES, shareOf(8)]);
    }));

  it("is complete if it is canceled after the last old volume was deleted", () =>
    withEdit(NEW, async (sandbox) => {
      sandbox.task("move", { moveVolumes: {} });
      const isLastGone = () => !volumesOf(sandbox).includes(OLD_VOLUMES[0]);
      await sandbox.time.until("no old volume is left", 20 * MINUTE, isLastGone);
      const { task } = sandbox.journal.volumeMove;
      sandbox.api.store.delete(QUORATE_TASK, at("move"));
      await atRest(sandbox);
      assert.deepEqual(volumesOf(sandbox), Array(3).fill("fast 4Gi"));
      assert.equal(sandbox.journal.history.findLast((each) => each.task === task).outcome, "Done");
    }));

  it("is named, with the command that cancels it, by a task that waits for it", () =>
    withEdit(NEW, async (sandbox) => {
      sandbox.world.receiving.add("kv-3");
      sandbox.task("move", { moveVolumes: {} });
      await sandbox.time.until("a learner", MINUTE, () => lineageOf(sandbox).seats.length === 4);
      sandbox.task("urgent", { moveLeader: {} });
      await sandbox.time.run(10_000);
      const { message } = sandbox.taskStatus("urgent");
      assert.match(message, /^waiting for the QuorateTask move\. .* cancel kv move -n \w+$/);
      sandbox.api.store.delete(QUORATE_TASK, at("move"));
      await atRest(sandbox);
      assert.equal(sandbox.taskStatus("urgent").phase, "Complete");
    }));

  it("can be canceled halfway, and another task moves the rest", () =>
    withEdit(NEW, async (sandbox) => {
      sandbox.task("first", { moveVolumes: {} });
      await untilVolume(sandbox, 1, "fast 4Gi");
      sandbox.api.store.delete(QUORATE_TASK, at("first"));
      await atRest(sandbox);
      assert.equal(sandbox.cluster.status.outdatedVolumes.length, 2);
      const moved = sandbox.api.store.get(PERSISTENT_VOLUME_CLAIM, at("data-kv-1")).metadata.uid;
      assert.match(await move(sandbox), /^Complete/);
      await atRest(sandbox);
      assert.deepEqual(volumesOf(sandbox), Array(3).fill("fast 4Gi"));
      assert.ok(livesOf(sandbox).has(moved));
    }));

  it("can go back to the old class if the new one stops providing volumes halfway", () =>
    withEdit({ storageClassName: "fast" }, async (sandbox) => {
      const exhaust = async () => {
        await sandbox.time.until("it votes", 5 * MINUTE, () => voters(sandbox) === 4);
        sandbox.api.store.delete(STORAGE_CLASS, { namespace: null, name: "fast" });
      };
      assert.match(await move(sandbox, exhaust), /^Failed/);
      sandbox.edit({ storage: { storageClassName: "standard" } });
      await sandbox.time.until("it is whole", 10 * MINUTE, () => sandbox.isSettled(3));
      await atRest(sandbox);
      assert.deepEqual(volumesOf(sandbox), OLD_VOLUMES);
    }));

  for (const replicas of [1, 3])
    it(`keeps ${replicas} voters if the last member gets no volume, and can go back to the old class`, () =>
      withEdit(
        { storageClassName: "fast" },
        async (sandbox) => {
          const exhaust = async () => {
            const isLast = () =>
              sandbox.cluster.status.outdatedVolumes?.length === 1 &&
              voters(sandbox) === replicas + 1;
            await sandbox.time.until("one is left", 10 * MINUTE, isLast);
            sandbox.api.store.delete(STORAGE_CLASS, { namespace: null, name: "fast" });
          };
          assert.match(await move(sandbox, exhaust), /^Failed.*a volume of the StorageClass fast/);
          assert.equal(voters(sandbox), replicas);
          sandbox.edit({ storage: { storageClassName: "standard" } });
          await sandbox.time.until("it is whole", 10 * MINUTE, () => sandbox.isSettled(replicas));
          await atRest(sandbox);
        },
        { replicas },
      ));

  it("fails and removes nothing if the new volume is full although the quota is not", () =>
    withEdit(NEW, async (sandbox, lives) => {
      const fill = async () => {
        await sandbox.time.until("it runs", 5 * MINUTE, () => sandbox.world.processes.has("kv-3"));
        sandbox.world.hindrances.fillDisk("kv-3", 0);
      };
      assert.match(await move(sandbox, fill), /^Failed: .*too little room on the new volume/);
      await atRest(sandbox);
      assert.deepEqual([livesOf(sandbox), quotasOf(sandbox)], [lives, shareOf(8)]);
    }));

  for (const storageClassName of ["manual", "fast"])
    it(`replaces volumes that cannot grow with larger ones of the class ${storageClassName}`, () =>
      withEdit(
        {},
        async (sandbox) => {
          sandbox.edit({ storage: { storageClassName, size: "16Gi" } });
          await sandbox.time.run(MINUTE);
          assert.equal(sandbox.condition("Stalled") === "True", storageClassName === "manual");
          assert.match(await move(sandbox), /^Complete/);
          await atRest(sandbox);
          assert.deepEqual(volumesOf(sandbox), [`${storageClassName} 16Gi`]);
        },
        { replicas: 1, storage: { size: "8Gi", storageClassName: "manual" } },
      ));

  for (const storage of [NEW, { size: "16Gi" }])
    it(`to ${storage.size} is not advised by any condition while it runs`, () =>
      withEdit(
        {},
        async (sandbox) => {
          const isAdvised = () => JSON.stringify(sandbox.cluster.status).includes("move-volumes");
          sandbox.edit({ storage });
          await sandbox.time.until("it is advised", MINUTE, isAdvised);
          const advised = [];
          sandbox.onAction = () => {
            if (sandbox.journal.volumeMove !== undefined) advised.push(isAdvised());
          };
          assert.match(await move(sandbox), /^Complete/);
          // The first status was written before the move began.
          assert.deepEqual(new Set(advised.slice(1)), new Set([false]));
          await atRest(sandbox);
        },
        { replicas: 1, storage: { size: "8Gi", storageClassName: "manual" } },
      ));

  it("runs between two tasks that replace members", () =>
    withEdit(NEW, async (sandbox) => {
      sandbox.task("a", { replaceMember: { member: "kv-1" } });
      const queue = async () => sandbox.task("z", { replaceMember: { member: "kv-2" } });
      assert.match(await move(sandbox, queue), /^Complete/);
      await atRest(sandbox);
      assert.equal(sandbox.taskStatus("z").phase, "Complete");
      assert.deepEqual(volumesOf(sandbox), Array(3).fill("fast 4Gi"));
    }));
});
