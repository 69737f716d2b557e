/** Claims whose data the other members may not contain, and the comparisons that find members that differ. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { OTHER_HISTORY } from "../../../src/api/boot.ts";
import { sleep } from "../../../src/process/time.ts";
import { isTerminating } from "../../../operator/cluster/model/kube-types.ts";
import { PERSISTENT_VOLUME_CLAIM, POD } from "../../../operator/kube/resources.ts";
import { releaseAsTold } from "./decider.ts";
import { identityOf } from "./identities.ts";
import { SHELVED, at, claimUidOf, diskOf, shelve } from "./problems.ts";
import type { Sandbox } from "./sandbox.ts";
import { MINUTE, conditionOf, idOf, lineageOf, settled, voters } from "./settled.ts";

const DAY_MS = 24 * 60 * MINUTE;

function isKept({ api }: Sandbox, uid: string): boolean {
  const claims = api.store.all(PERSISTENT_VOLUME_CLAIM);
  return claims.some((claim) => claim.metadata.uid === uid && !isTerminating(claim));
}

function write(sandbox: Sandbox, id: number): void {
  const lineage = lineageOf(sandbox);
  lineage.propose({ kind: "write", id }, sandbox.world.running(lineage));
}

function says(sandbox: Sandbox, text: RegExp): Promise<unknown> {
  return sandbox.time.until(`${text}`, 15 * MINUTE, () =>
    text.test(conditionOf(sandbox, "Stalled")),
  );
}

async function heals(sandbox: Sandbox, replicas = 3): Promise<void> {
  const isWhole = (): boolean => sandbox.isSettled(replicas) && sandbox.world.isWhole(replicas);
  await sandbox.time.until("it is healthy", 15 * MINUTE, isWhole);
  assert.equal(sandbox.journal?.doubts, undefined);
}

/** kv-1 and kv-2 take a write without kv-0, and then become unreachable. Resolves once the quorum counts as lost. */
async function loseLongerLogs(sandbox: Sandbox): Promise<void> {
  const { world, time } = sandbox;
  world.cut.add("kv-0");
  write(sandbox, 1);
  world.cut.add("kv-1").add("kv-2").delete("kv-0");
  await time.until("lost", 10 * MINUTE, () => sandbox.condition("QuorumLost") === "True");
}

describe("a claim with writes that the others lack", () => {
  it("holds a scale-in before its member is removed, although the member no longer answers", async () => {
    await settled(1, async (sandbox) => {
      const uid = claimUidOf(sandbox, "kv-2");
      diskOf(sandbox, "kv-2").sidelined = OTHER_HISTORY;
      await says(sandbox, /^DataLost: the claim data-kv-2 \(8Gi\) is kept.*recover.*replace/);
      diskOf(sandbox, "kv-2").isDamaged = true;
      sandbox.api.store.delete(POD, at("kv-2"));
      sandbox.edit({ replicas: 1 });
      await sandbox.time.run(15 * MINUTE);
      assert.deepEqual([isKept(sandbox, uid), voters(sandbox)], [true, 3]);
      sandbox.task("out", { replaceMember: { member: "kv-2" } });
      await heals(sandbox, 1);
    });
  });

  it("is not given up by a task that is older than the finding", async () => {
    await settled(2, async (sandbox) => {
      const uid = claimUidOf(sandbox, "kv-2");
      sandbox.edit({ paused: true });
      await sandbox.time.run(5_000);
      sandbox.task("early", { replaceMember: { member: "kv-2" } });
      diskOf(sandbox, "kv-2").sidelined = OTHER_HISTORY;
      sandbox.edit({ paused: false });
      await sandbox.time.run(2 * MINUTE);
      assert.match(sandbox.taskStatus("early")?.message ?? "", /^this was not known/);
      assert.ok(isKept(sandbox, uid));
    });
  });

  it("stays after a recovery if its member returns, and can then be the survivor", async () => {
    await settled(3, async (sandbox) => {
      const { world, time } = sandbox;
      const before = lineageOf(sandbox);
      const uid = claimUidOf(sandbox, "kv-1");
      await loseLongerLogs(sandbox);
      sandbox.task("first", { recoverQuorum: { survivor: "kv-0", acknowledgeDataLoss: true } });
      await time.until("kv-0 continues", 5 * MINUTE, () => before.isGivenUp);
      world.cut.clear();
      await says(sandbox, /data-kv-1 \(8Gi\) is kept/);
      await time.run(5 * MINUTE);
      assert.deepEqual([isKept(sandbox, uid), sandbox.condition("Available")], [true, "True"]);
      sandbox.task("second", { recoverQuorum: { survivor: "kv-1", acknowledgeDataLoss: true } });
      await heals(sandbox);
      assert.ok(lineageOf(sandbox).has(1));
    });
  });

  it("stays after a restore if its member returns before the members stop", async () => {
    await settled(4, async (sandbox) => {
      const { world, time } = sandbox;
      const uids = ["kv-1", "kv-2"].map((pod) => claimUidOf(sandbox, pod));
      await loseLongerLogs(sandbox);
      shelve(sandbox);
      sandbox.task("back", { restore: { from: SHELVED, acknowledgeDataLoss: true } });
      await time.until("it begins", MINUTE, () => sandbox.journal?.operation?.type === "Restore");
      world.cut.clear();
      await time.until("done", 10 * MINUTE, () => sandbox.taskStatus("back")?.phase === "Complete");
      await time.run(5 * MINUTE);
      assert.ok(uids.every((uid) => isKept(sandbox, uid)));
      for (const member of ["kv-1", "kv-2"]) sandbox.task(member, { replaceMember: { member } });
      await heals(sandbox);
    });
  });
});

describe("the volume of another cluster under a member", () => {
  it("stays until a person gives it up", async () => {
    await settled(5, async (sandbox) => {
      const uid = claimUidOf(sandbox, "kv-2");
      sandbox.world.stop("kv-2");
      diskOf(sandbox, "kv-2").identity = identityOf("abc", "def", 1, "elsewhere");
      await says(sandbox, /^RetainedClaim: .*another cluster, abc/);
      await sandbox.time.run(15 * MINUTE);
      assert.ok(isKept(sandbox, uid));
      sandbox.task("out", { replaceMember: { member: "kv-2" } });
      await heals(sandbox);
    });
  });

  it("is not recommended as the survivor, although it has the longest log", async () => {
    await settled(13, async (sandbox) => {
      const { world, time } = sandbox;
      world.stop("kv-2");
      diskOf(sandbox, "kv-2").identity = identityOf("abc", "def", 1, "elsewhere");
      diskOf(sandbox, "kv-2").index = 1_000;
      await says(sandbox, /another cluster, abc/);
      lineageOf(sandbox).term = 1;
      world.cut.add("kv-1");
      await time.until("lost", 10 * MINUTE, () => sandbox.condition("QuorumLost") === "True");
      assert.match(conditionOf(sandbox, "QuorumLost"), /with survivor kv-0 /);
    });
  });
});

describe("the daily comparison", () => {
  it("runs once a day, restarts nothing, and can be turned off", async () => {
    await settled(6, async (sandbox) => {
      const count = async (aheadMs: number): Promise<number | undefined> => {
        sandbox.clockAheadMs = aheadMs;
        await sandbox.time.run(2 * MINUTE);
        return sandbox.journal?.comparison?.count;
      };
      assert.deepEqual([await count(0.9 * DAY_MS), await count(DAY_MS)], [1, 2]);
      sandbox.edit({ repair: { compareMembers: "Never" } });
      assert.deepEqual([await count(DAY_MS), await count(3 * DAY_MS)], [2, 2]);
      assert.ok(!sandbox.actions.some(({ kind }) => kind === "deletePod"));
    });
  });

  it("holds up no operation while the members take minutes for their hashes", async () => {
    await settled(7, async (sandbox) => {
      let calls = 0;
      sandbox.onCall = async (call, when) => {
        if (call.startsWith("hash") && when === "before" && ++calls > 0)
          await sleep(sandbox.time, 8 * MINUTE);
      };
      sandbox.clockAheadMs = DAY_MS;
      await sandbox.time.run(MINUTE);
      sandbox.task("tidy", { defragment: {} });
      await sandbox.time.run(2 * MINUTE);
      assert.equal(sandbox.taskStatus("tidy")?.phase, "Complete");
      await sandbox.time.run(6 * MINUTE);
      assert.deepEqual([calls, sandbox.journal?.comparison?.count], [3, 2]);
    });
  });

  it("forgets a mismatch that it sees only once", async () => {
    await settled(8, async (sandbox) => {
      const { world, time } = sandbox;
      world.odd.add(idOf(sandbox, "kv-1"));
      sandbox.onAction = () => {
        if (sandbox.actions.at(-1)?.kind === "journal") world.odd.clear();
      };
      sandbox.clockAheadMs = DAY_MS;
      await time.run(2 * MINUTE);
      assert.equal(sandbox.journal?.comparison?.count, 3);
      assert.ok(!sandbox.events.some(({ reason }) => reason === "MembersDiffer"));
    });
  });

  it("holds deletions and joins for a mismatch, and nothing else, until that mismatch is released", async () => {
    await settled(9, async (sandbox) => {
      const { world, time } = sandbox;
      const [odd, damaged] = [claimUidOf(sandbox, "kv-1"), claimUidOf(sandbox, "kv-2")];
      world.odd.add(idOf(sandbox, "kv-1"));
      // With a fresh copy on one side, nobody is outvoted.
      diskOf(sandbox, "kv-2").snapshots = 7;
      sandbox.clockAheadMs = DAY_MS;
      await says(sandbox, /^MembersDiffer: .*kv-0 and kv-2 against kv-1.*release this hold/);
      sandbox.clockAheadMs = 0;
      diskOf(sandbox, "kv-2").isDamaged = true;
      await time.run(10 * MINUTE);
      assert.deepEqual([world.alarms.size, sandbox.condition("Available")], [0, "True"]);
      assert.ok(isKept(sandbox, damaged));
      assert.ok(releaseAsTold(sandbox));
      await time.until(
        "replaced",
        10 * MINUTE,
        () => !isKept(sandbox, damaged) && world.isWhole(3),
      );
      assert.ok(isKept(sandbox, odd));
    });
  });
});

describe("copies of a wrong leader", () => {
  /** Leaves kv-0 with wrong data as the leader, and kv-1 with the only right copy. */
  async function spoil(sandbox: Sandbox): Promise<string> {
    const { world } = sandbox;
    lineageOf(sandbox).leader = idOf(sandbox, "kv-0");
    world.odd.add(idOf(sandbox, "kv-0"));
    world.alarms.add("CORRUPT 0");
    diskOf(sandbox, "kv-2").isDamaged = true;
    await says(sandbox, /kv-0 against kv-1\. No side has a majority/);
    await sandbox.time.run(2 * MINUTE);
    assert.equal(lineageOf(sandbox).seats.length, 2, "no member joins");
    return claimUidOf(sandbox, "kv-1");
  }

  it("do not outvote the right member", async () => {
    await settled(10, async (sandbox) => {
      const right = await spoil(sandbox);
      assert.ok(releaseAsTold(sandbox));
      await says(sandbox, /kv-0 and kv-2 against kv-1\. No side has a majority.*release this hold/);
      for (const member of ["kv-0", "kv-2"]) sandbox.task(member, { replaceMember: { member } });
      await heals(sandbox);
      assert.ok(isKept(sandbox, right));
      assert.ok(!lineageOf(sandbox).seats.some(({ id }) => sandbox.world.odd.has(id)));
    });
  });

  it("do not win because the right member is down at the next comparison", async () => {
    await settled(11, async (sandbox) => {
      const right = await spoil(sandbox);
      releaseAsTold(sandbox);
      await says(sandbox, /kv-0 and kv-2 against kv-1/);
      diskOf(sandbox, "kv-1").isDamaged = true;
      await sandbox.time.run(25 * MINUTE);
      assert.ok(isKept(sandbox, right));
    });
  });

  it("count as no witness after a snapshot has replaced a store that had agreed", async () => {
    await settled(12, async (sandbox) => {
      for (const pod of ["kv-0", "kv-2"]) sandbox.world.odd.add(idOf(sandbox, pod));
      diskOf(sandbox, "kv-2").snapshots = 7;
      sandbox.world.alarms.add("CORRUPT 0");
      await says(sandbox, /No side has a majority/);
    });
  });
});
