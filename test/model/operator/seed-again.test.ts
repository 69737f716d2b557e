/** A standby whose source was restored to an older state. It has the only copy of some writes when it needs a new seed. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { QuorateClusterSpec, SetAsideStatus } from "../../../operator/api/gen/types.ts";
import { CONFIG_MAP, JOB, PERSISTENT_VOLUME_CLAIM, POD } from "../../../operator/kube/resources.ts";
import { emptyDisk } from "./consensus.ts";
import { at } from "./problems.ts";
import type { Sandbox } from "./sandbox.ts";
import {
  EARLIER_IMAGE,
  EARLIER_JOBS,
  STANDBY,
  firstDisk,
  runPrinted,
  seedAgain,
} from "./set-aside.ts";
import { MINUTE, conditionOf, lineageOf, settled } from "./settled.ts";

const TODAY = 3;

function standby(
  act: (sandbox: Sandbox) => Promise<void>,
  more: Partial<QuorateClusterSpec> = {},
): Promise<void> {
  const withWrites = async (sandbox: Sandbox): Promise<void> => {
    sandbox.world.source.writes = [1, 2, TODAY];
    await sandbox.time.run(5 * MINUTE);
    await act(sandbox);
  };
  return settled(1, withWrites, { ...STANDBY, ...more });
}

function listed({ cluster }: Sandbox): readonly SetAsideStatus[] {
  return cluster.status?.setAside ?? [];
}

function keptWrites(sandbox: Sandbox): number[] {
  return [...(firstDisk(sandbox).setAside?.values() ?? [])].flat();
}

async function stalls(sandbox: Sandbox, reason: string): Promise<void> {
  const isStalled = (): boolean => conditionOf(sandbox, "Stalled").startsWith(reason);
  await sandbox.time.until(reason, 90 * MINUTE, () => isStalled() && sandbox.world.isWhole(3));
  const { counter } = sandbox.journal ?? {};
  await sandbox.time.run(20 * MINUTE);
  assert.equal(sandbox.journal?.counter, counter, "the members do not stop again");
  assert.ok(isStalled() && sandbox.world.isWhole(3));
}

async function followsAgain(sandbox: Sandbox): Promise<void> {
  const isUpToDate = (): boolean => conditionOf(sandbox, "Following").startsWith("UpToDate");
  await sandbox.time.until("it follows", 90 * MINUTE, () => isUpToDate() && sandbox.isSettled(3));
}

describe("a new seed", () => {
  it("sets the data aside, and the printed commands work", async () => {
    await standby(async (sandbox) => {
      const { time } = sandbox;
      await seedAgain(sandbox);
      assert.equal(lineageOf(sandbox).has(TODAY), false);
      assert.match(conditionOf(sandbox, "Following"), /UpToDate.*status\.setAside/);
      const [copy = assert.fail()] = listed(sandbox);
      assert.deepEqual([copy.cause, copy.member, copy.size], ["Seed", "kv-0", "1Gi"]);
      runPrinted(sandbox, copy.restoreCommand);
      await time.until(
        "it is back",
        10 * MINUTE,
        () => listed(sandbox).length === 2 && sandbox.isSettled(3),
      );
      assert.deepEqual(lineageOf(sandbox).writes, [1, 2, TODAY]);
      for (const { deleteCommand } of listed(sandbox)) {
        runPrinted(sandbox, deleteCommand);
        await time.run(10_000);
      }
      assert.deepEqual([listed(sandbox), keptWrites(sandbox)], [[], []]);
    });
  });

  it("is listed again after the journal was lost", async () => {
    await standby(async (sandbox) => {
      await seedAgain(sandbox);
      // Only the journal knows the time and the revision.
      const before = listed(sandbox).map(({ time: _time, revision: _revision, ...entry }) => entry);
      sandbox.api.store.delete(CONFIG_MAP, at("kv-journal"));
      await sandbox.time.run(2 * MINUTE);
      assert.deepEqual(listed(sandbox), before);
    });
  });

  it("stops and asks when the volume has no room for one more copy", async () => {
    const act = async (sandbox: Sandbox): Promise<void> => {
      await seedAgain(sandbox);
      await seedAgain(sandbox);
      sandbox.world.source.restore(1);
      await stalls(sandbox, "NoRoomToSeed");
      assert.equal(listed(sandbox).length, 2);
      assert.ok(keptWrites(sandbox).includes(TODAY));
      runPrinted(sandbox, /kubectl .*/.exec(conditionOf(sandbox, "Stalled"))?.[0] ?? "");
      await followsAgain(sandbox);
    };
    await standby(act, { storage: { size: "2250Mi" } });
  });

  it("is not repeated until the volume has grown, if only the Job finds too little room", async () => {
    await standby(async (sandbox) => {
      sandbox.restores.isTooLarge = true;
      sandbox.world.source.restore(1);
      await stalls(sandbox, "NoRoomToSeed");
      assert.ok(lineageOf(sandbox).has(TODAY));
      sandbox.restores.isTooLarge = false;
      sandbox.edit({ storage: { size: "16Gi" } });
      await followsAgain(sandbox);
    });
  });

  it("is canceled if the Job has the program of 0.4.0, which would delete the data", async () => {
    const act = async (sandbox: Sandbox): Promise<void> => {
      sandbox.restores.images.set(EARLIER_IMAGE, "deleting");
      sandbox.world.source.restore(1);
      await stalls(sandbox, "SeedWouldDelete");
      assert.ok(lineageOf(sandbox).has(TODAY));
    };
    await standby(act, { jobTemplate: EARLIER_JOBS });
  });

  it("begins without a pause once the cause of its refusal is gone", async () => {
    const act = async (sandbox: Sandbox): Promise<void> => {
      sandbox.restores.images.set(EARLIER_IMAGE, "deleting");
      sandbox.world.source.restore(1);
      const isRefused = (): boolean => sandbox.journal?.refusedSeed !== undefined;
      await sandbox.time.until("the seed is refused", 90 * MINUTE, isRefused);
      sandbox.edit({ jobTemplate: { spec: { containers: [] } } });
      await sandbox.time.until("the next seed begins", 2 * MINUTE, () => !isRefused());
      await followsAgain(sandbox);
    };
    await standby(act, { jobTemplate: EARLIER_JOBS });
  });

  it("waits for a first member that lacks the newest writes", async () => {
    await standby(async (sandbox) => {
      const { time, world } = sandbox;
      world.cut.add("kv-0");
      world.source.writes = [1, 2, TODAY, 4];
      await time.until("the others have it", MINUTE, () => lineageOf(sandbox).has(4));
      world.source.restore(1);
      await time.run(MINUTE);
      assert.match(conditionOf(sandbox, "Following"), /kv-0 is not known to have all/);
      world.cut.clear();
      await followsAgain(sandbox);
      assert.ok(keptWrites(sandbox).includes(4));
    });
  });

  it("keeps the first claim from being replaced until its data is deleted", async () => {
    await standby(async (sandbox) => {
      await seedAgain(sandbox);
      const replace = async (name: string): Promise<string> => {
        sandbox.task(name, { replaceMember: { member: "kv-0" } });
        await sandbox.time.run(5 * MINUTE);
        return `${sandbox.taskStatus(name)?.phase}: ${sandbox.taskStatus(name)?.message}`;
      };
      assert.match(await replace("early"), /^Failed: .*data-kv-0 is kept.*status\.setAside/);
      assert.ok(keptWrites(sandbox).includes(TODAY));
      runPrinted(sandbox, listed(sandbox)[0]?.deleteCommand ?? "");
      await sandbox.time.run(MINUTE);
      assert.match(await replace("late"), /^Complete/);
    });
  });

  it("keeps the first claim if its member is damaged, until a person deletes it", async () => {
    await standby(async (sandbox) => {
      await seedAgain(sandbox);
      firstDisk(sandbox).isDamaged = true;
      sandbox.world.stop("kv-0");
      await sandbox.time.run(30 * MINUTE);
      assert.match(conditionOf(sandbox, "Stalled"), /^RetainedClaim.*delete the claim and its pod/);
      assert.ok(keptWrites(sandbox).includes(TODAY));
      sandbox.api.store.delete(PERSISTENT_VOLUME_CLAIM, at("data-kv-0"));
      sandbox.api.store.delete(POD, at("kv-0"));
      await followsAgain(sandbox);
      assert.deepEqual(listed(sandbox), []);
    });
  });

  for (const word of ["build", "restore"])
    it(`keeps the other volumes if the first one is emptied before the ${word} Job`, async () => {
      await standby(async (sandbox) => {
        const { api, time, world } = sandbox;
        const uidOf = (pod: string): string =>
          api.store.get(PERSISTENT_VOLUME_CLAIM, at(`data-${pod}`))?.metadata.uid ?? "";
        const second = uidOf("kv-1");
        const { clusterId } = lineageOf(sandbox);
        const earlier = api.store.all(JOB).map(({ metadata }) => metadata.name);
        world.source.restore(1);
        const isCreated = (): boolean =>
          api.store
            .all(JOB)
            .some(({ metadata: { name } }) => name.includes(word) && !earlier.includes(name));
        await time.until("the Job exists", 10 * MINUTE, isCreated);
        world.disks.set(uidOf("kv-0"), emptyDisk());
        await time.run(20 * MINUTE);
        assert.notEqual(sandbox.journal?.clusterId, clusterId);
        if (word === "build") assert.ok(keptWrites(sandbox).includes(TODAY));
        else assert.equal(uidOf("kv-1"), second);
      });
    });
});

describe("a restore of data that is not set aside", () => {
  it("stops no member", async () => {
    await settled(1, async (sandbox) => {
      sandbox.task("back", { restore: { from: { setAside: "x" }, acknowledgeDataLoss: true } });
      await sandbox.time.run(MINUTE);
      assert.match(
        sandbox.taskStatus("back")?.message ?? "",
        /has no entry.*No member was stopped/,
      );
    });
  });
});
