// @needs prometheus, kubeload
/** This operator seeds a standby of 0.5.0 again, whose Jobs still have the image of 0.4.0. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { NO_BUILDS, releasedBuild } from "../support/builds.ts";
import { Plugin } from "../support/plugin.ts";
import { NO_PROGRAMS } from "../support/program.ts";
import { startStandby } from "../support/restored-etcd.ts";

const namespace = "e2e-seed-released";
const DONE_MS_MAX = 360_000;

describe("a standby of 0.5.0", { skip: NO_BUILDS || NO_PROGRAMS }, () => {
  it("is not seeded by the program of 0.4.0, which would delete its data", async (test) => {
    const { repository, tag: version } = releasedBuild("a7650d3d").image;
    const { name } = releasedBuild("64cfac89").image;
    const { cluster, order, restoreEtcd, listed } = await startStandby(test, namespace, {
      version,
      image: { repository, pullPolicy: "Never" },
      jobTemplate: { spec: { containers: [{ name: "transfer", image: name }] } },
    });
    await restoreEtcd();
    await cluster.says(/^SeedWouldDelete: .*let the Jobs run the operator's image/);
    await cluster.untilCondition("Available", "True", DONE_MS_MAX);
    assert.equal(await order(), "today");

    await cluster.patch({ jobTemplate: null });
    const [copy] = await listed(1);
    assert.equal(await order(), "yesterday");
    const plugin = new Plugin(namespace);
    await plugin.shell(copy?.restoreCommand ?? assert.fail());
    const copies = await listed(2);
    assert.equal(await order(), "today");
    for (const [at, { deleteCommand }] of copies.entries()) {
      await plugin.shell(deleteCommand);
      await listed(copies.length - at - 1);
    }
  });
});
