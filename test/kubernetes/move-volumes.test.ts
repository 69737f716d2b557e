/** A cluster of three moves to another StorageClass and to smaller volumes under load, while the operator and a node are lost. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { PERSISTENT_VOLUME_CLAIM, POD, STORAGE_CLASS } from "../../operator/kube/resources.ts";
import { api } from "./support/api.ts";
import { kubectl } from "./support/kubectl.ts";
import { OPERATOR_NAMESPACE, operatorPods } from "./support/operator.ts";
import { copyDefaultClass } from "./support/storage-classes.ts";
import { startWitnessed } from "./support/witnessed.ts";

const CLASS = { namespace: null, name: "e2e-other" };
const STEP_MS_MAX = 300_000;

describe("a cluster of three, under load", () => {
  let cluster;
  let witness;

  before(async () => {
    await copyDefaultClass(CLASS.name, { allowVolumeExpansion: true });
    ({ cluster, witness } = await startWitnessed("e2e-move", { replicas: 3 }));
  });
  after(async () => {
    await cluster.remove();
    await api.delete(STORAGE_CLASS, CLASS);
  });

  const untilOutdated = (count) =>
    cluster.until(
      `${count} members are on outdated volumes, and four vote`,
      ({ status }) =>
        status.outdatedVolumes?.length === count &&
        status.members.filter(({ role, ready }) => role === "Voter" && ready).length === 4,
      STEP_MS_MAX,
    );

  async function disturb() {
    await untilOutdated(3);
    for (const { metadata } of await operatorPods()) {
      const ref = { namespace: OPERATOR_NAMESPACE, name: metadata.name };
      await api.delete(POD, ref, { gracePeriodSeconds: 0 });
    }
    await untilOutdated(2);
    // The volumes are local, so an evicted member returns only when its node does. A second one there would block the drain.
    const nodes = await Promise.all([0, 1, 2, 3].map((at) => cluster.nodeOf(`kv-${at}`)));
    const node = nodes.find((one) => nodes.indexOf(one) === nodes.lastIndexOf(one));
    const flags = ["--delete-emptydir-data", "--pod-selector=app.kubernetes.io/component=member"];
    await kubectl(["drain", node, ...flags]).finally(() => kubectl(["uncordon", node]));
  }

  it("restarts no member for another class and a smaller size", async () => {
    const lives = await cluster.lives();
    await cluster.patch({ storage: { storageClassName: CLASS.name, size: "768Mi" } });
    const { status } = await cluster.ready(STEP_MS_MAX);
    assert.deepEqual(status.outdatedVolumes, ["kv-0", "kv-1", "kv-2"]);
    assert.deepEqual(await cluster.lives(), lives);
  });

  it("removes no member while a cordoned node would cost the spread", async () => {
    const [lives, node] = [await cluster.lives(), await cluster.nodeOf("kv-1")];
    await kubectl(["cordon", node]);
    const moving = cluster.task("crowd", { moveVolumes: {} }, STEP_MS_MAX);
    await assert
      .rejects(moving, new RegExp(`nothing was changed.* The node ${node} accepts no new pods`))
      .finally(() => kubectl(["uncordon", node]));
    assert.deepEqual(await cluster.lives(), lives);
  });

  it("moves to such volumes, although the operator is killed and a node is drained", async () => {
    // While one of three nodes is cordoned, a new member has to share a node.
    const moveVolumes = { allowLessSpread: true };
    await Promise.all([cluster.task("move", { moveVolumes }, 3 * STEP_MS_MAX), disturb()]);
    await cluster.ready(STEP_MS_MAX);
    const { items } = await api.list(PERSISTENT_VOLUME_CLAIM, { namespace: cluster.namespace });
    assert.deepEqual(
      items.map(({ spec, status }) => `${spec.storageClassName} ${status.capacity.storage}`),
      Array(3).fill(`${CLASS.name} 768Mi`),
    );
    await witness.assertServed("move to other volumes");
    await witness.assertTrue();
  });
});
