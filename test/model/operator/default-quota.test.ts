/** The quota of a cluster whose spec sets none. It leaves room for a restore only if the cluster has started empty. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Journal } from "../../../operator/cluster/model/journal.ts";
import { journalText } from "../../../operator/cluster/model/stored-journal.ts";
import { CONFIG_MAP, POD, QUORATE_CLUSTER } from "../../../operator/kube/resources.ts";
import { Bucket } from "./disaster/bucket.ts";
import { ARCHIVE, applyStore } from "./disaster/manifests.ts";
import { at, shelve } from "./problems.ts";
import type { Sandbox } from "./sandbox.ts";
import { MINUTE, settled, started } from "./settled.ts";

const GIB = 2 ** 30;
const WITH_ROOM = 1.75 * GIB;
const FULL_SHARE = Math.floor(0.4 * 8 * GIB);
const ONE = { replicas: 1 };
const SHELVED = { pvc: { claimName: "shelf", path: "snapshot.db" } };

/** Resolves to the members' quota once the cluster is at rest. */
async function quotaOf(sandbox: Sandbox): Promise<number> {
  await sandbox.time.run(MINUTE);
  await sandbox.time.until("it settles", 10 * MINUTE, () => sandbox.isSettled(1));
  return sandbox.world.processes.get("kv-0")?.quotaBytes ?? 0;
}

const podsOf = ({ api }: Sandbox) => api.store.all(POD).map(({ metadata }) => metadata.uid);

function hasRolledOut({ journal }: Sandbox): boolean {
  return journal?.history.some(({ type }) => type === "Roll") === true;
}

/** Makes the cluster one that an earlier release has created. */
async function forgetEmptyStart(sandbox: Sandbox): Promise<void> {
  const journal = sandbox.journal as Journal;
  const { leavesRestoreRoom: _forgotten, ...pinned } = journal.pinned;
  const data = { journal: journalText({ ...journal, pinned }) };
  sandbox.api.store.mergePatch(CONFIG_MAP, at("kv-journal"), { data }, "person");
  await quotaOf(sandbox);
}

describe("a cluster that starts empty", () => {
  for (const [size, quota] of [
    ["8Gi", WITH_ROOM],
    ["65Gi", 16 * GIB],
    ["1Gi", GIB / 8],
    ["256Mi", GIB / 32],
  ] as const)
    it(`has a quota of ${quota} on ${size} from its first start`, () =>
      started(
        1,
        async (sandbox) => {
          assert.deepEqual([await quotaOf(sandbox), hasRolledOut(sandbox)], [quota, false]);
        },
        { ...ONE, storage: { size } },
      ));

  it("keeps room for a restore when its volumes grow", () =>
    settled(
      2,
      async (sandbox) => {
        sandbox.edit({ storage: { size: "17Gi" } });
        assert.equal(await quotaOf(sandbox), 4 * GIB);
      },
      ONE,
    ));

  it("restarts no member when its journal is lost, and keeps its rule", () =>
    settled(
      3,
      async (sandbox) => {
        const pods = podsOf(sandbox);
        sandbox.api.store.delete(CONFIG_MAP, at("kv-journal"));
        assert.deepEqual([await quotaOf(sandbox), podsOf(sandbox)], [WITH_ROOM, pods]);
        sandbox.edit({ storage: { size: "17Gi" } });
        assert.equal(await quotaOf(sandbox), 4 * GIB);
      },
      ONE,
    ));

  it("gets the higher quota when it is created again on its volumes", () =>
    settled(
      4,
      async (sandbox) => {
        sandbox.api.store.delete(QUORATE_CLUSTER, at("kv"));
        await sandbox.time.run(2 * MINUTE);
        sandbox.create(ONE);
        assert.equal(await quotaOf(sandbox), FULL_SHARE);
      },
      ONE,
    ));

  for (const [whose, quota] of [
    ["its own", WITH_ROOM],
    ["another cluster's", FULL_SHARE],
  ] as const)
    it(`has a quota of ${quota} after a restore of ${whose} data`, () =>
      settled(
        5,
        async (sandbox) => {
          const bucket = new Bucket(sandbox);
          applyStore(sandbox);
          const clusterID = quota === WITH_ROOM ? (sandbox.journal?.clusterId ?? "") : "abc";
          bucket.addHistory(clusterID, [1]);
          const from = { archive: { ...ARCHIVE, clusterID } };
          sandbox.task("back", { restore: { from, acknowledgeDataLoss: true } });
          await sandbox.time.until(
            "restored",
            10 * MINUTE,
            () => sandbox.taskStatus("back")?.phase === "Complete",
          );
          assert.deepEqual([await quotaOf(sandbox), hasRolledOut(sandbox)], [quota, false]);
        },
        ONE,
      ));
});

describe("a cluster with restoreNewest", () => {
  for (const [found, quota] of [
    [false, WITH_ROOM],
    [true, FULL_SHARE],
  ] as const)
    it(`has a quota of ${quota} if it finds ${found ? "data" : "nothing"}`, () =>
      started(
        6,
        async (sandbox) => {
          const bucket = new Bucket(sandbox);
          applyStore(sandbox);
          if (found) bucket.addHistory("abc", [1]);
          assert.deepEqual([await quotaOf(sandbox), hasRolledOut(sandbox)], [quota, false]);
        },
        { ...ONE, archive: ARCHIVE, bootstrap: { restoreNewest: {} } },
      ));
});

describe("the higher quota", () => {
  it("is that of a cluster whose spec names a backup before the first member has started", () =>
    started(
      7,
      async (sandbox) => {
        shelve(sandbox);
        await sandbox.time.until("it has a journal", MINUTE, () => sandbox.journal !== null);
        sandbox.edit({ bootstrap: { restoreFrom: SHELVED } });
        assert.equal(await quotaOf(sandbox), FULL_SHARE);
        assert.equal(sandbox.journal?.bootstrapped?.reason, "Restored");
      },
      ONE,
    ));

  it("stays with an existing cluster that loses its journal, or whose volumes grow", () =>
    settled(
      8,
      async (sandbox) => {
        await forgetEmptyStart(sandbox);
        const pods = podsOf(sandbox);
        sandbox.api.store.delete(CONFIG_MAP, at("kv-journal"));
        assert.deepEqual([await quotaOf(sandbox), podsOf(sandbox)], [FULL_SHARE, pods]);
        sandbox.edit({ storage: { size: "10Gi" } });
        assert.equal(await quotaOf(sandbox), 4 * GIB);
      },
      ONE,
    ));

  it("is that of an existing cluster whose spec no longer sets a quota", () =>
    settled(
      9,
      async (sandbox) => {
        await forgetEmptyStart(sandbox);
        sandbox.edit({ server: { quotaBackend: null as never } });
        assert.equal(await quotaOf(sandbox), FULL_SHARE);
      },
      { ...ONE, server: { quotaBackend: "2Gi" } },
    ));
});
