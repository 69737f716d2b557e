/** A member has wrong data, and no alarm is raised. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { QuorateBackup } from "../../../operator/api/gen/types.ts";
import { reconcileBackup } from "../../../operator/backup/reconcile-backup.ts";
import {
  CONFIG_MAP,
  PERSISTENT_VOLUME_CLAIM,
  QUORATE_BACKUP,
  QUORATE_CLUSTER,
} from "../../../operator/kube/resources.ts";
import { sleep } from "../../../src/process/time.ts";
import { IMAGE } from "./backup-sandbox.ts";
import { emptyDisk } from "./consensus.ts";
import { releaseAsTold } from "./decider.ts";
import { ModelAdmin } from "./model-admin.ts";
import { at, claimUidOf, diskOf } from "./problems.ts";
import type { Sandbox } from "./sandbox.ts";
import { MINUTE, conditionOf, idOf, lineageOf, settled, voters } from "./settled.ts";
import { createBackup, createStore } from "./theme-differences.ts";
import { createClass } from "./theme-moves.ts";

const PODS = ["kv-0", "kv-1", "kv-2"];
const DAY_MS = 24 * 60 * MINUTE;

function says(sandbox: Sandbox, text: RegExp): Promise<unknown> {
  return sandbox.time.until(`${text}`, 15 * MINUTE, () =>
    text.test(conditionOf(sandbox, "Stalled")),
  );
}

function spoilLeader(sandbox: Sandbox, pod: string): void {
  lineageOf(sandbox).leader = idOf(sandbox, pod);
  sandbox.world.odd.add(idOf(sandbox, pod));
}

function fenced({ journal }: Sandbox): string[] {
  return PODS.filter((pod) => journal?.boot[pod]?.fencedByUser === true);
}

function claims(sandbox: Sandbox): string[] {
  return PODS.map((pod) => claimUidOf(sandbox, pod));
}

function move(sandbox: Sandbox): void {
  createClass(sandbox, "fast");
  sandbox.edit({ storage: { size: "8Gi", storageClassName: "fast" } });
  sandbox.task("move", { moveVolumes: {} });
}

async function completes(sandbox: Sandbox, task: string): Promise<void> {
  const isComplete = (): boolean => sandbox.taskStatus(task)?.phase === "Complete";
  await sandbox.time.until(`${task} is complete`, 20 * MINUTE, isComplete);
}

async function backUp(sandbox: Sandbox, name: string): Promise<QuorateBackup["status"]> {
  const { kube, admins, recorder, gauges, now } = sandbox.reconciler();
  const context = { kube, admins, recorder, gauges, wall: now, image: IMAGE };
  const status = (): QuorateBackup["status"] =>
    (sandbox.api.store.get(QUORATE_BACKUP, at(name)) as QuorateBackup | null)?.status;
  const isComplete = (): boolean => status()?.phase === "Complete";
  createBackup(sandbox, name);
  void (async () => {
    for (; !isComplete(); await sleep(sandbox.time, 1_000))
      await reconcileBackup(context, at(name));
  })();
  await sandbox.time.until("the backup is complete", MINUTE, isComplete);
  return status();
}

function failHashesOf(sandbox: Sandbox, pod: string): void {
  const claim = claimUidOf(sandbox, pod);
  sandbox.onCall = async (call) => {
    if (call === `hash ${pod}` && claimUidOf(sandbox, pod) === claim) throw new Error("EIO");
  };
}

function slowHashes(sandbox: Sandbox, ms: number): void {
  sandbox.onCall = async (call, when) => {
    if (call.startsWith("hash ") && when === "before") await sleep(sandbox.time, ms);
  };
}

async function outvote(sandbox: Sandbox, pod: string): Promise<void> {
  spoilLeader(sandbox, pod);
  sandbox.clockAheadMs = DAY_MS;
  await says(
    sandbox,
    new RegExp(`^MembersDiffer: the claim data-${pod} .* has fenced that member`),
  );
  sandbox.clockAheadMs = 0;
  await sandbox.time.run(2 * MINUTE);
}

function markOf({ api }: Sandbox, pod: string): string | undefined {
  const claim = api.store.get(PERSISTENT_VOLUME_CLAIM, at(`data-${pod}`));
  return claim?.metadata.annotations?.["quorate.io/outvoted"];
}

async function mark(sandbox: Sandbox, pod: string, text: string | undefined): Promise<void> {
  const change = { metadata: { annotations: { "quorate.io/outvoted": text } } };
  const { kube } = sandbox.reconciler();
  const patched = kube.mergePatch(PERSISTENT_VOLUME_CLAIM, at(`data-${pod}`), change);
  await sandbox.time.run(1_000);
  await patched;
}

async function createAgain(sandbox: Sandbox, meanwhile?: () => Promise<void>): Promise<void> {
  sandbox.api.store.delete(QUORATE_CLUSTER, at("kv"));
  await sandbox.time.run(2 * MINUTE);
  await meanwhile?.();
  sandbox.create({});
}

describe("the status", () => {
  it("says when the members were last compared, and that they differ until a person has decided", async () => {
    await settled(1, async (sandbox) => {
      const comparison = (): object => ({ ...sandbox.cluster.status?.comparison });
      const lastTime = (): string => `${sandbox.journal?.comparison?.at.slice(0, 19)}Z`;
      await sandbox.time.run(MINUTE);
      const first = lastTime();
      assert.deepEqual(comparison(), { lastTime: first, membersDiffer: false });
      await outvote(sandbox, "kv-2");
      assert.notEqual(lastTime(), first);
      assert.deepEqual(comparison(), { lastTime: lastTime(), membersDiffer: true });
      // The next comparison leaves out the fenced member, and the others agree.
      sandbox.clockAheadMs = 3 * DAY_MS;
      await sandbox.time.run(2 * MINUTE);
      assert.deepEqual(comparison(), { lastTime: lastTime(), membersDiffer: true });
      sandbox.task("replace", { replaceMember: { member: "kv-2" } });
      await completes(sandbox, "replace");
      await sandbox.time.run(2 * MINUTE);
      assert.deepEqual(comparison(), { lastTime: lastTime(), membersDiffer: false });
    });
  });
});

describe("a member that the daily comparison outvotes", () => {
  it("is fenced without an alarm, and stays so if another member fails", async () => {
    await settled(1, async (sandbox) => {
      const before = claims(sandbox);
      await outvote(sandbox, "kv-2");
      assert.deepEqual([sandbox.world.alarms.size, sandbox.condition("Available")], [0, "True"]);
      sandbox.world.cut.add("kv-1");
      await sandbox.time.run(30 * MINUTE);
      assert.deepEqual([fenced(sandbox), claims(sandbox)], [["kv-2"], before]);
    });
  });

  const journalLosses: Readonly<Record<string, (sandbox: Sandbox) => unknown>> = {
    "the journal is deleted": ({ api }) => api.store.delete(CONFIG_MAP, at("kv-journal")),
    "the cluster is created again": (sandbox) => createAgain(sandbox),
  };
  for (const [what, lose] of Object.entries(journalLosses))
    it(`stays fenced if ${what}, and can be replaced`, async () => {
      await settled(12, async (sandbox) => {
        await outvote(sandbox, "kv-2");
        await lose(sandbox);
        for (let second = 0; second < 180; second++) {
          await sandbox.time.run(1_000);
          if (sandbox.journal !== null) assert.deepEqual(fenced(sandbox), ["kv-2"]);
        }
        assert.match(conditionOf(sandbox, "Stalled"), /data-kv-2 .* has fenced that member/);
        sandbox.task("out", { replaceMember: { member: "kv-2" } });
        await completes(sandbox, "out");
        await sandbox.time.until("it is whole", 10 * MINUTE, () => sandbox.isSettled(3));
      });
    });

  it("is fenced if its claim is a copy that the journal does not know", async () => {
    await settled(13, async (sandbox) => {
      const original = { claimUid: "original", clusterId: sandbox.journal?.clusterId };
      await mark(sandbox, "kv-2", JSON.stringify(original));
      await says(sandbox, /data-kv-2 .* has fenced that member/);
    });
  });

  it("serves after a recovery from it, even if an earlier operator has left the annotation", async () => {
    await settled(14, async (sandbox) => {
      await outvote(sandbox, "kv-2");
      const stale = markOf(sandbox, "kv-2");
      assert.notEqual(stale, undefined);
      sandbox.task("keep", { recoverQuorum: { survivor: "kv-2", acknowledgeDataLoss: true } });
      await completes(sandbox, "keep");
      await sandbox.time.until("it is whole", 10 * MINUTE, () => sandbox.isSettled(3));
      assert.equal(markOf(sandbox, "kv-2"), undefined);
      await createAgain(sandbox, () => mark(sandbox, "kv-2", stale));
      await sandbox.time.until("it is back", 10 * MINUTE, () => sandbox.isSettled(3));
      assert.deepEqual([fenced(sandbox), markOf(sandbox, "kv-2")], [[], undefined]);
    });
  });

  it("is not the first survivor that the status offers without a quorum", async () => {
    await settled(15, async (sandbox) => {
      await outvote(sandbox, "kv-0");
      sandbox.world.disks.set(claimUidOf(sandbox, "kv-1"), emptyDisk());
      sandbox.world.stop("kv-1");
      await sandbox.time.run(10 * MINUTE);
      for (const type of ["Ready", "Stalled"])
        assert.equal(/--survivor (\S+)/.exec(conditionOf(sandbox, type))?.[1], "kv-2");
      const outvoted = sandbox.cluster.status?.members?.map((member) => member.outvoted);
      assert.deepEqual(outvoted, [true, undefined, undefined]);
    });
  });
});

describe("a requested comparison", () => {
  it("finishes although a member lags briefly every minute", async (t) => {
    await settled(5, async (sandbox) => {
      const status = Reflect.get(ModelAdmin.prototype, "status");
      lineageOf(sandbox).leader = idOf(sandbox, "kv-0");
      t.mock.method(ModelAdmin.prototype, "status", async function (this: ModelAdmin, pod: string) {
        const state = await status.call(this, pod);
        const lags = pod === "kv-1" && sandbox.time.wall() % MINUTE < 3_000;
        return lags ? { ...state, appliedIndex: state.appliedIndex - 1_500 } : state;
      });
      slowHashes(sandbox, 2 * MINUTE);
      sandbox.edit({ replicas: 1 });
      await sandbox.time.until("a member has left", 8 * MINUTE, () => voters(sandbox) < 3);
    });
  });

  it("is reported if it takes too long without an error, and can be released", async () => {
    await settled(16, async (sandbox) => {
      slowHashes(sandbox, 60 * MINUTE);
      sandbox.edit({ replicas: 1 });
      await says(sandbox, /^ComparisonFailed: .*longer than expected/);
      assert.ok(releaseAsTold(sandbox));
      await sandbox.time.until("a member has left", 5 * MINUTE, () => voters(sandbox) < 3);
    });
  });

  it("gets more time for a large store", async (t) => {
    await settled(17, async (sandbox) => {
      const status = Reflect.get(ModelAdmin.prototype, "status");
      t.mock.method(ModelAdmin.prototype, "status", async function (this: ModelAdmin, pod: string) {
        return { ...(await status.call(this, pod)), dbSize: 2e9 };
      });
      slowHashes(sandbox, 13 * MINUTE);
      sandbox.edit({ replicas: 1 });
      await sandbox.time.run(12 * MINUTE);
      assert.doesNotMatch(conditionOf(sandbox, "Stalled"), /ComparisonFailed/);
    });
  });
});

describe("a backup", () => {
  it("that sees a difference causes one warning, and a comparison at once", async () => {
    await settled(2, async (sandbox) => {
      createStore(sandbox);
      spoilLeader(sandbox, "kv-2");
      assert.deepEqual((await backUp(sandbox, "first"))?.difference?.members, ["kv-2"]);
      await sandbox.time.run(MINUTE);
      assert.deepEqual(fenced(sandbox), ["kv-2"]);
      await sandbox.time.run(10 * MINUTE);
      const warnings = sandbox.events.filter(({ reason }) => reason === "DifferenceReported");
      assert.deepEqual(
        warnings.map(({ type }) => type),
        ["Warning"],
      );
      assert.match(warnings[0]?.note ?? "", /the backup first .* kv-2 differs/);
    });
  });

  it("is confirmed by copies only once the operator has seen them agree", async () => {
    await settled(3, async (sandbox) => {
      createStore(sandbox);
      for (const pod of PODS) diskOf(sandbox, pod).snapshots = 7;
      assert.equal((await backUp(sandbox, "copies"))?.confirmed, false);
      sandbox.clockAheadMs = DAY_MS;
      await sandbox.time.run(MINUTE);
      sandbox.clockAheadMs = 0;
      assert.equal((await backUp(sandbox, "compared"))?.confirmed, true);
    });
  });
});

describe("the archiver", () => {
  it("causes a warning and a comparison if it has seen a difference", async () => {
    const check = async (sandbox: Sandbox): Promise<void> => {
      const { kube, recorder, gauges, now } = sandbox.reconciler();
      createStore(sandbox);
      sandbox.archives.start({ kube, recorder, gauges, wall: now, image: IMAGE });
      spoilLeader(sandbox, "kv-2");
      const difference = { time: "2026-01-05T12:00:00Z", members: ["kv-2"] };
      sandbox.archives.report = () => ({ difference });
      await says(sandbox, /the claim data-kv-2 .* has fenced that member/);
      assert.ok(sandbox.events.some(({ note }) => note.startsWith("the archive has found")));
    };
    await settled(11, check, { archive: { storeRef: { name: "s3" } } });
  });
});

describe("a wrong leader", () => {
  const losses: Readonly<Record<string, (sandbox: Sandbox) => unknown>> = {
    "a move": move,
    "a scale-in": (sandbox) => sandbox.edit({ replicas: 1 }),
    "a scale-out": (sandbox) => sandbox.edit({ replicas: 5 }),
    "a replacement": (sandbox) => sandbox.task("out", { replaceMember: { member: "kv-1" } }),
    "the replacement of a deleted claim": ({ api }) =>
      api.store.delete(PERSISTENT_VOLUME_CLAIM, at("data-kv-1")),
  };
  for (const [what, begin] of Object.entries(losses)) {
    it(`is fenced before ${what}, even without daily comparisons`, async () => {
      const check = async (sandbox: Sandbox): Promise<void> => {
        spoilLeader(sandbox, "kv-0");
        begin(sandbox);
        await says(sandbox, /the claim data-kv-0 .* has fenced that member/);
        assert.equal(voters(sandbox), 3);
        await sandbox.time.run(5 * MINUTE);
        assert.equal(sandbox.world.odd.size, 1, "no member has copied it");
      };
      await settled(4, check, { repair: { compareMembers: "Never" } });
    });

    it(`holds ${what} without a majority of witnesses, and nobody is fenced`, async () => {
      await settled(5, async (sandbox) => {
        const before = claims(sandbox);
        spoilLeader(sandbox, "kv-0");
        diskOf(sandbox, "kv-2").snapshots = 7;
        begin(sandbox);
        await sandbox.time.run(20 * MINUTE);
        assert.match(conditionOf(sandbox, "Stalled"), /No side has a majority/);
        assert.deepEqual([fenced(sandbox), claims(sandbox), voters(sandbox)], [[], before, 3]);
      });
    });
  }

  it("leaves the right data on all members, once it is replaced and the move has ended", async () => {
    await settled(6, async (sandbox) => {
      spoilLeader(sandbox, "kv-2");
      move(sandbox);
      await says(sandbox, /quorate replace kv kv-2/);
      sandbox.task("out", { replaceMember: { member: "kv-2" } });
      await completes(sandbox, "move");
      assert.ok(!lineageOf(sandbox).seats.some(({ id }) => sandbox.world.odd.has(id)));
    });
  });

  it("fails a move in a split, with the reason, so that later tasks run", async () => {
    await settled(5, async (sandbox) => {
      spoilLeader(sandbox, "kv-0");
      diskOf(sandbox, "kv-2").snapshots = 7;
      move(sandbox);
      await sandbox.time.run(MINUTE);
      sandbox.task("lead", { moveLeader: { to: "kv-1" } });
      await completes(sandbox, "lead");
      const { phase, message = "" } = sandbox.taskStatus("move") ?? {};
      assert.equal(phase, "Failed");
      assert.match(message, /^nothing was changed, because the members have different data/);
    });
  });

  it("is found as soon as a repair has copied it", async () => {
    await settled(7, async (sandbox) => {
      spoilLeader(sandbox, "kv-0");
      diskOf(sandbox, "kv-2").isDamaged = true;
      await says(sandbox, /kv-0 and kv-2 against kv-1/);
    });
  });
});

describe("a member that cannot compute its hash", () => {
  it("stalls a scale-in with the cause, until a person releases the hold", async () => {
    await settled(8, async (sandbox) => {
      failHashesOf(sandbox, "kv-1");
      sandbox.edit({ replicas: 1 });
      await says(sandbox, /^ComparisonFailed: .*kv-1: .*EIO.*quorate replace kv kv-1/);
      assert.equal(voters(sandbox), 3);
      assert.ok(releaseAsTold(sandbox));
      await sandbox.time.until("it is scaled", 10 * MINUTE, () => sandbox.isSettled(1));
    });
  });

  it("can be replaced ahead of the move that it holds up", async () => {
    await settled(9, async (sandbox) => {
      failHashesOf(sandbox, "kv-1");
      move(sandbox);
      await says(sandbox, /^ComparisonFailed/);
      sandbox.task("out", { replaceMember: { member: "kv-1" } });
      await completes(sandbox, "out");
      await completes(sandbox, "move");
    });
  });

  it("does not hold up the repair of a member that has lost its disk", async () => {
    await settled(10, async (sandbox) => {
      const { world, time } = sandbox;
      const lost = idOf(sandbox, "kv-0");
      failHashesOf(sandbox, "kv-1");
      sandbox.edit({ replicas: 1 });
      await time.run(MINUTE);
      world.disks.set(claimUidOf(sandbox, "kv-0"), emptyDisk());
      world.stop("kv-0");
      const isReplaced = (): boolean => !lineageOf(sandbox).seats.some(({ id }) => id === lost);
      await time.until("it is repaired", 5 * MINUTE, () => isReplaced() && world.isWhole(3));
    });
  });
});
