/** This operator restores members of the previous release, as after an upgrade of the operator alone. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { NO_BUILDS, previousBuild } from "./support/builds.ts";
import { ClusterUnderTest, nodeOtherThan } from "./support/cluster.ts";
import { installOperator } from "./support/operator.ts";
import { Toolbox, createClaim } from "./support/toolbox.ts";

const namespace = "e2e-restore-released";
const DONE_MS_MAX = 300_000;
const pvc = { claimName: "archives" };

describe("members of the previous release", { skip: NO_BUILDS }, () => {
  it("get the data of the cluster that is named, from an archive on another node", async (test) => {
    await installOperator();
    const { repository, tag: version } = previousBuild().image;
    const cluster = await ClusterUnderTest.create(namespace, {
      replicas: 1,
      version,
      image: { repository },
    });
    test.after(() => cluster.remove());
    const { status } = await cluster.ready(DONE_MS_MAX);
    await createClaim({ namespace, name: pvc.claimName });
    const node = await nodeOtherThan(await cluster.nodeOf("kv-0"));
    const box = await Toolbox.start(cluster.ref, { claim: pvc.claimName, node });
    await box.ctl("put", "owner", "first");
    await cluster.patch({ archive: { pvc, interval: "1s" } });
    await cluster.untilCondition("ArchiveReady", "True", DONE_MS_MAX);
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
  });
});
