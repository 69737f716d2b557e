import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type {
  QuorateBackup,
  QuorateCluster,
  QuorateTask,
} from "../../../../operator/api/gen/types.ts";
import {
  QUORATE_BACKUP,
  QUORATE_CLUSTER,
  QUORATE_TASK,
} from "../../../../operator/kube/resources.ts";
import { NAMESPACE, Stage } from "./stage.ts";

const STAMP = "20260504030201";

describe("a command of the plugin for the operator", () => {
  let stage: Stage;
  beforeEach(async () => {
    stage = new Stage();
    await stage.addCluster();
  });

  const task = async (name: string): Promise<QuorateTask["spec"] | undefined> =>
    (await stage.admin.get<QuorateTask>(QUORATE_TASK, { namespace: NAMESPACE, name }))?.spec;

  it("makes names that Kubernetes accepts for clusters with the longest names", async () => {
    const names = new Set<string>();
    for (const cluster of ["a", "b"].map((last) => last.padStart(40, "k"))) {
      await stage.addCluster(cluster);
      names.add(await stage.run("move-leader", cluster, "--no-wait"));
      names.add(await stage.run("backup", cluster, "--claim", "shelf", "--no-wait"));
    }
    assert.equal(names.size, 4);
    for (const name of names) assert.match(name, /^k[a-z\d-]{51}\n$/);
  });

  for (const [words, name, action] of [
    [["move-leader", "kv"], "move-leader", { moveLeader: {} }],
    [["move-leader", "kv", "kv-2"], "move-leader", { moveLeader: { to: "kv-2" } }],
    [["defrag", "kv"], "defrag", { defragment: {} }],
    [["defrag", "kv", "kv-0", "kv-1"], "defrag", { defragment: { members: ["kv-0", "kv-1"] } }],
    [["replace", "kv", "kv-2"], "replace", { replaceMember: { member: "kv-2" } }],
    [
      ["recover", "kv", "--survivor", "kv-1", "--acknowledge-data-loss"],
      "recover",
      { recoverQuorum: { survivor: "kv-1", acknowledgeDataLoss: true } },
    ],
    [
      ["restore", "kv", "--backup", "nightly", "--acknowledge-data-loss"],
      "restore",
      { restore: { from: { backupRef: { name: "nightly" } }, acknowledgeDataLoss: true } },
    ],
  ] as const)
    it(`"${words.join(" ")}" is a QuorateTask`, async () => {
      const printed = await stage.run(...words, "--no-wait");
      assert.equal(printed, `kv-${name}-${STAMP}\n`);
      assert.deepEqual(await task(`kv-${name}-${STAMP}`), {
        clusterRef: { name: "kv" },
        ttlSecondsAfterFinished: 3600,
        ...action,
      });
    });

  it("waits until the task is complete, and prints its progress", async () => {
    const running = stage.run("defrag", "kv");
    await stage.answer(
      QUORATE_TASK,
      `kv-defrag-${STAMP}`,
      { phase: "Running", message: "kv-0" },
      { phase: "Complete" },
    );
    assert.equal(await running, `kv-defrag-${STAMP} is done\n`);
    assert.equal(stage.noted.at(-1), "Complete");
  });

  it("fails with the operator's message if the task fails", async () => {
    const running = stage.run("replace", "kv", "kv-9");
    const refused = assert.rejects(running, /no member kv-9/);
    await stage.answer(QUORATE_TASK, `kv-replace-${STAMP}`, {
      phase: "Failed",
      message: "there is no member kv-9",
    });
    await refused;
    assert.doesNotMatch(stage.noted.join("\n"), /no member kv-9/, "the failure is printed once");
  });

  it("requires --acknowledge-data-loss before it loses data", async () => {
    await assert.rejects(stage.run("restore", "kv", "--backup", "b"), /--acknowledge-data-loss/);
    await assert.rejects(
      stage.run("recover", "kv", "--survivor", "kv-1"),
      /--acknowledge-data-loss/,
    );
    await assert.rejects(stage.run("recover", "kv"), /kv-0 \(Running, last entry 42 of term 3\)/);
    const { items } = await stage.admin.list(QUORATE_TASK, { namespace: NAMESPACE });
    assert.deepEqual(items, []);
  });

  it("lists the member with the newest log first for a recovery, and warns if another one is chosen", async () => {
    const member = (name: string, log: object): object => ({
      name,
      role: "None",
      phase: "Running",
      ready: false,
      leader: false,
      recreates: 0,
      ...log,
    });
    const members = [
      member("kv-0", {}),
      member("kv-1", { raftTerm: 3, raftIndex: 90 }),
      member("kv-2", { raftTerm: 4, raftIndex: 80 }),
      member("kv-3", { raftTerm: 4, raftIndex: 81 }),
    ];
    await stage.addCluster("lost", {}, { members });
    await assert.rejects(
      stage.run("recover", "lost"),
      /log: kv-3 \(Running, last entry 81 of term 4\), kv-2 .*, kv-1 .*, kv-0 \(Running, last entry unknown\)$/,
    );
    await stage.run("recover", "lost", "--survivor=kv-1", "--acknowledge-data-loss", "--no-wait");
    assert.deepEqual(stage.noted, [
      "kv-3 has newer data (last entry 81 of term 4) than kv-1 (last entry 90 of term 3)",
      `QuorateTask lost-recover-${STAMP} created`,
    ]);
  });

  it("lists an outvoted member last for a recovery, and warns only if that one is chosen", async () => {
    const common = { role: "None", ready: false, leader: false, recreates: 0, raftTerm: 3 };
    const members = [
      { ...common, name: "kv-0", phase: "Fenced", raftIndex: 90, outvoted: true },
      { ...common, name: "kv-2", phase: "Running", raftIndex: 80 },
    ];
    await stage.addCluster("lost", {}, { members });
    await assert.rejects(stage.run("recover", "lost"), /log: kv-2 .*, kv-0 \(outvoted, /);
    for (const survivor of ["kv-0", "kv-2"])
      await assert.rejects(stage.run("recover", "lost", "--survivor", survivor), /acknowledge/);
    assert.deepEqual(stage.noted, ["kv-0 is outvoted: its data differs from that of the majority"]);
  });

  it("creates a backup and prints its location", async () => {
    const running = stage.run("backup", "kv", "--store", "s3", "--path", "a/");
    const made = await stage.answer(QUORATE_BACKUP, `kv-backup-${STAMP}`, {
      phase: "Complete",
      revision: 12,
      sizeBytes: 2048,
      uri: "s3://b/a/x",
    });
    assert.deepEqual((made as QuorateBackup).spec, {
      clusterRef: { name: "kv" },
      destination: { storeRef: { name: "s3" }, path: "a/" },
      compression: "Gzip",
      deletionPolicy: "Retain",
      source: "PreferFollower",
      verify: true,
    });
    assert.equal(await running, `kv-backup-${STAMP}: revision 12, 2.0 KiB, s3://b/a/x\n`);
  });

  it("requires exactly one destination for a backup", async () => {
    await assert.rejects(stage.run("backup", "kv"), /--store STORE/);
    await assert.rejects(
      stage.run("backup", "kv", "--store", "a", "--claim", "b"),
      /specify one destination/,
    );
  });

  it("pauses and resumes a cluster", async () => {
    const paused = async (): Promise<boolean | undefined> => {
      const ref = { namespace: NAMESPACE, name: "kv" };
      return (await stage.admin.get<QuorateCluster>(QUORATE_CLUSTER, ref))?.spec.paused;
    };
    assert.equal(await stage.run("pause", "kv"), "kv is paused\n");
    assert.equal(await paused(), true);
    await stage.run("resume", "kv");
    assert.equal(await paused(), false);
  });

  it("rejects unknown commands and flags, and missing arguments", async () => {
    await assert.rejects(stage.run("upgrade", "kv"), /unknown command "upgrade"/);
    await assert.rejects(stage.run("constructor"), /unknown command "constructor"/);
    await assert.rejects(stage.run("pause"), /usage: kubectl quorate pause CLUSTER/);
    await assert.rejects(stage.run("status", "--color"), /--color/);
    await assert.rejects(
      stage.run("logs", "kv", "--tail", "some"),
      /--tail=some must be a whole number/,
    );
  });
});
