// @shares
/** StorageClasses with limits: they cannot expand, have only one zone, or create volumes that belong to root. */
import assert from "node:assert/strict";
import { statSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { ZONE_LABEL } from "../../operator/cluster/model/names.ts";
import { USER_ID } from "../../operator/cluster/objects/layout.ts";
import {
  PERSISTENT_VOLUME,
  PERSISTENT_VOLUME_CLAIM,
  STORAGE_CLASS,
} from "../../operator/kube/resources.ts";
import { api, conditionIn } from "./support/api.ts";
import { ClusterUnderTest } from "./support/cluster.ts";
import { fillUp, writeUpTo } from "./support/filler.ts";
import { installOperator } from "./support/operator.ts";
import { Plugin } from "./support/plugin.ts";
import { copyDefaultClass } from "./support/storage-classes.ts";
import { Toolbox } from "./support/toolbox.ts";

const STEP_MS_MAX = 300_000;
const MEBIBYTE = 2 ** 20;
const CLASSES = {
  "e2e-no-expansion": { allowVolumeExpansion: false },
  "e2e-of-root": { allowVolumeExpansion: false, parameters: { owner: "root" } },
  "e2e-one-zone": {
    allowedTopologies: [{ matchLabelExpressions: [{ key: ZONE_LABEL, values: ["zone-1"] }] }],
  },
};

const endpointOf = ({ namespace }) => `https://kv-client.${namespace}.svc:2379`;

async function withCluster(namespace, spec, act) {
  const cluster = await ClusterUnderTest.create(namespace, spec);
  try {
    await cluster.ready(STEP_MS_MAX);
    await act(cluster, await Toolbox.start(cluster.ref), new Plugin(namespace));
  } finally {
    await cluster.remove();
  }
}

/** Fills the quota with live keys, and takes the steps that the status prints. */
async function fillAndEnlarge(cluster, box, plugin) {
  await fillUp(box, endpointOf(cluster), 256 * MEBIBYTE, "/flood/");
  const keys = () => box.ctl("get", "--prefix", "--keys-only", "/flood/");
  const written = await keys();
  await cluster.says(/^NoSpace: .*live data fills the database: raise spec.storage.size/);
  await cluster.patch({ storage: { size: "1Gi" } });
  await cluster.says(/kubectl quorate move-volumes kv/);
  await plugin.run("move-volumes", "kv");
  await cluster.ready(STEP_MS_MAX);
  assert.equal(await box.ctl("put", "after", "there is room"), "OK");
  assert.equal(await keys(), written);
}

describe("a cluster on limited storage", { concurrency: true }, () => {
  before(async () => {
    await installOperator();
    for (const [name, settings] of Object.entries(CLASSES)) await copyDefaultClass(name, settings);
  });
  after(async () => {
    for (const name of Object.keys(CLASSES))
      await api.delete(STORAGE_CLASS, { namespace: null, name });
  });

  it("leaves a full quota by a move, with three members", () => {
    const storage = { size: "256Mi", storageClassName: "e2e-no-expansion" };
    return withCluster("e2e-full-three", { replicas: 3, storage }, fillAndEnlarge);
  });

  it("does so with one member, on volumes that belong to root", () => {
    const storage = { size: "256Mi", storageClassName: "e2e-of-root" };
    return withCluster("e2e-full-one", { replicas: 1, storage }, async (cluster, box, plugin) => {
      const { spec } = await api.get(PERSISTENT_VOLUME_CLAIM, cluster.claim(0));
      assert.deepEqual(spec.accessModes, ["ReadWriteOnce"]);
      const volume = await api.get(PERSISTENT_VOLUME, { namespace: null, name: spec.volumeName });
      const { uid, gid, mode } = statSync(volume.spec.local.path);
      assert.deepEqual([uid, gid, mode & 0o777], [0, USER_ID, 0o775]);
      await fillAndEnlarge(cluster, box, plugin);
    });
  });

  it("moves into no single zone, and keeps its quota if the data outgrows a lower one", () =>
    withCluster("e2e-shrink", { replicas: 3 }, async (cluster, box, plugin) => {
      const lives = await cluster.lives();
      await cluster.patch({ storage: { storageClassName: "e2e-one-zone" } });
      await assert.rejects(
        plugin.run("move-volumes", "kv"),
        /nothing was changed, because .* 3 of 3 members in one zone/,
      );
      assert.deepEqual(await cluster.lives(), lives);

      const storage = { storageClassName: null, size: "256Mi" };
      await cluster.patch({ storage, server: { quotaBackend: "16Mi" } });
      const write = async (bytes, prefix) =>
        assert.equal(await writeUpTo(box, endpointOf(cluster), bytes, prefix), bytes);
      const growHalfway = async () => {
        await cluster.says(/^ZoneHoldsMajority: zone \S+ has 2 of 4 voters/);
        const isHalfway = ({ status }) => status.outdatedVolumes?.length < 3;
        await cluster.until("a member has moved", isHalfway, STEP_MS_MAX);
        await cluster.patch({ paused: true });
        await write(14 * MEBIBYTE, "/burst/");
        await cluster.patch({ paused: false });
      };
      await Promise.all([
        assert.rejects(plugin.run("move-volumes", "kv"), /too little room in the new quota/),
        growHalfway(),
      ]);
      await cluster.says(/^SpecRefused: the members keep the quota of/);
      const isAtRest = ({ status }) =>
        status.replicas === 3 &&
        status.readyReplicas === 3 &&
        status.operation === undefined &&
        conditionIn(status, "Updated").status === "True";
      await cluster.until("it is at rest", isAtRest, STEP_MS_MAX);
      await write(8 * MEBIBYTE, "/later/");
    }));
});
