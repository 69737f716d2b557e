// @shares
/** A member has a wrong value, and the members do not compare themselves. Only a backup or the operator can see that. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import type { ConfigMap } from "../../operator/cluster/model/kube-types.ts";
import { parseJournal } from "../../operator/cluster/model/stored-journal.ts";
import { JOURNAL_KEY } from "../../operator/cluster/observe/observe.ts";
import type { ObjectRef } from "../../operator/kube/api.ts";
import { CONFIG_MAP, STORAGE_CLASS } from "../../operator/kube/resources.ts";
import { api, eventually } from "./support/api.ts";
import { completed, makeBackup } from "./support/backups.ts";
import { ClusterUnderTest } from "./support/cluster.ts";
import { NO_NODES } from "./support/nodes.ts";
import { installOperator } from "./support/operator.ts";
import { copyDefaultClass } from "./support/storage-classes.ts";
import { createClaim } from "./support/toolbox.ts";
import { ORDINALS, claimsOf, ctl, reaches, spoil, whileHibernating } from "./support/wrong-data.ts";

const STEP_MS_MAX = 300_000;
const NAMESPACE = "e2e-differences";
const CLASS = { namespace: null, name: "e2e-differences" };
const SHELF = { pvc: { claimName: "shelf" } };
const OUTVOTED = /^MembersDiffer: .*data-kv-2 .* is kept.*has fenced.*quorate replace kv kv-2/;

const at = (name: string): ObjectRef => ({ namespace: NAMESPACE, name });

describe("the operator, with one wrong value", { skip: NO_NODES }, () => {
  let cluster: ClusterUnderTest;

  before(async () => {
    await installOperator();
    await copyDefaultClass(CLASS.name, {});
    cluster = await ClusterUnderTest.create(NAMESPACE, {
      replicas: 3,
      unsafe: { plaintext: true },
    });
    await cluster.ready(STEP_MS_MAX);
    await ctl(cluster.pod(0), "put", "k2", "right");
    await createClaim(at("shelf"));
  });
  after(async () => {
    await cluster.remove();
    await api.delete(STORAGE_CLASS, CLASS);
  });

  /** Waits until the cluster is ready, and the operator has seen its present members agree. */
  async function compared(): Promise<void> {
    const { status } = await cluster.ready(STEP_MS_MAX);
    const hasAll = (map: ConfigMap | null): boolean => {
      const { witnesses = {} } = parseJournal(map?.data?.[JOURNAL_KEY] ?? "").comparison ?? {};
      return status?.members?.every(({ id = "" }) => id in witnesses) === true;
    };
    await eventually("all are witnesses", CONFIG_MAP, at("kv-journal"), hasAll, STEP_MS_MAX);
  }

  const values = (): Promise<string[]> =>
    Promise.all(ORDINALS.map((ordinal) => ctl(cluster.pod(ordinal), "get", "k2")));

  async function spoilLast(): Promise<void> {
    await compared();
    await values();
    await whileHibernating(cluster, () => spoil(cluster, 2));
    await cluster.ready(STEP_MS_MAX);
    assert.notEqual((await values())[2], "k2 right");
  }

  async function replaceOutvoted(claims: unknown): Promise<void> {
    await cluster.says(OUTVOTED);
    await reaches(cluster.pod(2), "Fenced");
    assert.deepEqual(await claimsOf(cluster), claims);
    assert.deepEqual((await cluster.get()).status?.alarms ?? [], []);
    const replace = { replaceMember: { member: "kv-2" } };
    await cluster.task(`replace-${Date.now()}`, replace, STEP_MS_MAX);
  }

  it("fences the member with a difference that a backup has seen", async () => {
    await spoilLast();
    const claims = await claimsOf(cluster);
    await makeBackup(at("first"), SHELF);
    const { status } = await completed(at("first"), STEP_MS_MAX);
    assert.deepEqual([status?.confirmed, status?.difference?.members], [true, ["kv-2"]]);
    await cluster.told("DifferenceReported", /the backup first .* kv-2 differs/, STEP_MS_MAX);
    await replaceOutvoted(claims);
    await compared();
    assert.deepEqual(await values(), ["k2 right", "k2 right", "k2 right"]);
  });

  it("fences a wrong leader before a move, which then keeps the right value", async () => {
    await spoilLast();
    const claims = await claimsOf(cluster);
    await cluster.task("lead", { moveLeader: { to: "kv-2" } }, STEP_MS_MAX);
    await cluster.patch({ storage: { storageClassName: CLASS.name } });
    await cluster.ready(STEP_MS_MAX);
    // There are only three nodes for four members.
    const moveVolumes = { allowLessSpread: true };
    await Promise.all([
      cluster.task("move", { moveVolumes }, 3 * STEP_MS_MAX),
      replaceOutvoted(claims),
    ]);
    await compared();
    assert.deepEqual(await values(), ["k2 right", "k2 right", "k2 right"]);

    await makeBackup(at("second"), SHELF);
    const { status } = await completed(at("second"), STEP_MS_MAX);
    assert.deepEqual([status?.confirmed, status?.difference], [true, undefined]);
  });
});
