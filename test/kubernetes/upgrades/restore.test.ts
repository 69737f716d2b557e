/** This operator restores members of 0.5.0 with its image of Node 24, as after an upgrade of the operator alone. */
import assert from "node:assert/strict";
import { type TestContext, describe, it } from "node:test";
import { NO_BUILDS, releasedBuild } from "../support/builds.ts";
import { ClusterUnderTest, nodeOtherThan } from "../support/cluster.ts";
import { kubectl } from "../support/kubectl.ts";
import { OPERATOR_NAMESPACE, helm, installOperator } from "../support/operator.ts";
import { Toolbox, createClaim } from "../support/toolbox.ts";

const DONE_MS_MAX = 300_000;
const pvc = { claimName: "archives" };

/** A single member with an archive. `placeOf` chooses the archive's node from the member's. */
async function archived(
  test: TestContext,
  namespace: string,
  placeOf: (node: string) => string | Promise<string>,
): Promise<{ readonly cluster: ClusterUnderTest; readonly box: Toolbox }> {
  await installOperator();
  const { repository, tag: version } = releasedBuild("a7650d3d").image;
  const image = { repository, pullPolicy: "Never" };
  const cluster = await ClusterUnderTest.create(namespace, { replicas: 1, version, image });
  test.after(() => cluster.remove());
  await cluster.ready(DONE_MS_MAX);
  await createClaim({ namespace, name: pvc.claimName });
  const node = await placeOf(await cluster.nodeOf("kv-0"));
  const box = await Toolbox.start(cluster.ref, { claim: pvc.claimName, node });
  await box.ctl("put", "owner", "first");
  await cluster.patch({ archive: { pvc, interval: "1s" } });
  await cluster.untilCondition("ArchiveReady", "True", DONE_MS_MAX);
  return { cluster, box };
}

async function assertRestoresByID(cluster: ClusterUnderTest, box: Toolbox): Promise<void> {
  const { status } = await cluster.get();
  const restore = (name: string, clusterID: string | undefined): Promise<void> =>
    cluster.task(
      name,
      { restore: { from: { archive: { pvc, clusterID } }, acknowledgeDataLoss: true } },
      DONE_MS_MAX,
    );

  await assert.rejects(
    restore("other", "abc"),
    /no archive of the cluster abc.*No member was stopped/,
  );

  await restore("own", status?.clusterID);
  assert.notEqual((await cluster.ready(DONE_MS_MAX)).status?.clusterID, status?.clusterID);
  assert.equal(await box.ctl("get", "owner", "--print-value-only"), "first");
}

describe("members of 0.5.0", { skip: NO_BUILDS }, () => {
  it("get the data of the cluster that is named, from an archive on another node", async (test) => {
    const { cluster, box } = await archived(test, "e2e-restore-released", nodeOtherThan);
    await assertRestoresByID(cluster, box);
  });

  it("are restored by their own program if Jobs cannot get the operator's image", async (test) => {
    const { cluster, box } = await archived(test, "e2e-restore-private", (node) => node);
    await cluster.patch({ archive: null });
    const scope = `--namespace=${OPERATOR_NAMESPACE}`;
    const operator = [scope, "deployment/quorate-operator"];
    // Helm would not take back a field that kubectl has changed.
    test.after(() => helm("uninstall", "quorate-operator", scope, "--wait"));
    await kubectl(["set", "env", ...operator, "OPERATOR_IMAGE=localhost/private:1"]);
    await kubectl(["rollout", "status", ...operator]);
    await assertRestoresByID(cluster, box);
  });
});
