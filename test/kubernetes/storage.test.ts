// @shares
/** Disks: full, too small, kept or deleted with their cluster, and hibernation. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import {
  PERSISTENT_VOLUME_CLAIM,
  POD,
  SERVICE,
  STORAGE_CLASS,
} from "../../operator/kube/resources.ts";
import type { KubeObject } from "../../operator/kube/api.ts";
import { api, conditionIn, conditionOf, eventually, warned } from "./support/api.ts";
import { ClusterUnderTest } from "./support/cluster.ts";
import { fillUp } from "./support/filler.ts";
import { commonHash, revisionOf } from "./support/hash.ts";
import { installOperator } from "./support/operator.ts";
import { Plugin } from "./support/plugin.ts";
import { copyDefaultClass } from "./support/storage-classes.ts";
import { Toolbox } from "./support/toolbox.ts";
import { Witness } from "./support/witness.ts";

const NAMESPACE = "e2e-storage";
const STEP_MS_MAX = 120_000;
/** The operator checks a cluster that is up to date every 30 seconds, so a full database may go unnoticed for that long. */
const SPACE_MS_MAX = 40_000;
const ORDINALS = [0, 1, 2];
const QUOTA_BYTES = 16 * 1024 * 1024;
const ENDPOINT = `https://kv-client.${NAMESPACE}.svc:2379`;
const FIXED = { namespace: null, name: "e2e-fixed" };
/** The smallest possible cluster. Only the operator compacts it. */
const SPEC = {
  replicas: 3,
  storage: { size: "512Mi" },
  server: {
    quotaBackend: "16Mi",
    autoCompaction: { retention: "0" },
    prefixLimits: [{ prefix: "/limited/", size: "256Ki" }],
  },
  unsafe: { compactBeyondRetention: true },
};

interface Claim extends KubeObject {
  readonly spec: { readonly resources: { readonly requests: { readonly storage: string } } };
  readonly status?: { readonly capacity?: { readonly storage?: string } };
}

describe("a cluster and its disks", () => {
  let cluster: ClusterUnderTest;
  let fixed: ClusterUnderTest;
  let box: Toolbox;
  let witness: Witness;
  const plugin = new Plugin(NAMESPACE);

  before(async () => {
    await installOperator();
    await copyDefaultClass(FIXED.name, { allowVolumeExpansion: false });
    cluster = await ClusterUnderTest.create(NAMESPACE, SPEC);
    const storage = { ...SPEC.storage, storageClassName: FIXED.name };
    fixed = await cluster.sibling("fixed", { ...SPEC, replicas: 1, storage });
    await cluster.ready(STEP_MS_MAX);
    [box, witness] = await Promise.all([
      Toolbox.start(cluster.ref),
      Witness.start(cluster.ref, { members: 3 }),
    ]);
  });
  after(async () => {
    await cluster.remove();
    await api.delete(STORAGE_CLASS, FIXED);
  });

  const uids = async (): Promise<(string | undefined)[]> =>
    await Promise.all(
      ORDINALS.map(async (ordinal) => (await api.get(POD, cluster.pod(ordinal)))?.metadata.uid),
    );
  const claimUids = async (): Promise<(string | undefined)[]> =>
    await Promise.all(
      ORDINALS.map(
        async (ordinal) =>
          (await api.get(PERSISTENT_VOLUME_CLAIM, cluster.claim(ordinal)))?.metadata.uid,
      ),
    );

  it("frees space by itself if old revisions have filled the quota", async () => {
    const raised = cluster.until(
      "the status has the alarm",
      ({ status }) => status?.alarms?.some((alarm) => alarm.includes("NOSPACE")) ?? false,
      STEP_MS_MAX,
    );
    const taken = await fillUp(box, ENDPOINT, 8 * QUOTA_BYTES);
    assert.ok(taken >= QUOTA_BYTES / 2, `${taken} bytes`);
    await raised;
    await cluster.until(
      "the alarm is over",
      ({ status }) => status?.alarms?.length === 0 && status.operation === undefined,
      STEP_MS_MAX,
    );
    await cluster.ready(STEP_MS_MAX);
    await box.ctl("put", "after", "there is room");
    await assert.rejects(box.ctl("get", "after", "--rev=5"), /compacted/);
    await witness.assertServed("NOSPACE, compacted, defragmented and disarmed", SPACE_MS_MAX);
    await witness.assertTrue();
  });

  it("names a prefix that has reached its limit, and stays Ready", async () => {
    await fillUp(box, ENDPOINT, QUOTA_BYTES / 2, "/limited/");
    await cluster.says(/^PrefixLimit: .* \/limited\/ has reached its limit of 256Ki/);
    await cluster.told("PrefixLimit", /\/limited\//, STEP_MS_MAX);
    assert.equal(conditionOf(await cluster.get(), "Ready"), "True");
    await box.ctl("del", "--prefix", "/limited/");
    await box.ctl("put", "/limited/again", "there is room");
    await witness.assertServed("a prefix at its limit");
  });

  it("takes writes again soon after the keys that fill the quota were deleted", async () => {
    await fillUp(box, ENDPOINT, 8 * QUOTA_BYTES, "/flood/");
    await cluster.says(/^NoSpace: .*live data fills the database.* delete keys/);
    await box.ctl("del", "--prefix", "/flood/");
    // If the operator did not notice the deletes, it would try again only after an hour.
    await cluster.ready(STEP_MS_MAX);
    await box.ctl("put", "after", "there is room again");
    await witness.writes(10);
    await witness.assertServed("NOSPACE until keys were deleted", 3 * STEP_MS_MAX);
    await witness.assertTrue();
  });

  it("gets larger volumes without restarting a pod", async () => {
    const before = await uids();
    const ids = await cluster.ids();
    await cluster.patch({ storage: { size: "1Gi" } });
    await cluster.ready(STEP_MS_MAX);
    for (const ordinal of ORDINALS)
      await eventually<Claim>(
        `the claim ${ordinal} has grown`,
        PERSISTENT_VOLUME_CLAIM,
        cluster.claim(ordinal),
        (claim) =>
          claim?.spec.resources.requests.storage === "1Gi" &&
          claim.status?.capacity?.storage === "1Gi",
        STEP_MS_MAX,
      );
    assert.deepEqual(await uids(), before);
    assert.deepEqual(await cluster.ids(), ids);
    await witness.assertServed("volumes grown");
  });

  it("reports volumes that cannot grow, and what to do instead", async () => {
    await fixed.ready(STEP_MS_MAX);
    await fixed.patch({ storage: { size: "1Gi" } });
    const { status } = await fixed.untilCondition("Stalled", "True", STEP_MS_MAX);
    const { message } = conditionIn(status, "Stalled");
    assert.match(
      message,
      /class e2e-fixed does not allow volume expansion: data-fixed-0 .*move-volumes fixed/,
    );
    assert.equal(conditionIn(status, "Available").reason, "Quorum");
    await warned(fixed.ref, /class e2e-fixed does not allow volume expansion/);
    const claim = await api.get<Claim>(PERSISTENT_VOLUME_CLAIM, fixed.claim(0));
    assert.equal(claim?.spec.resources.requests.storage, "512Mi");
  });

  it("changes nothing while it is paused, and catches up afterwards", async () => {
    const service = { namespace: NAMESPACE, name: "kv-client" };
    const annotationOf = (found: KubeObject | null): string | undefined =>
      found?.metadata.annotations?.["example.test/paused"];
    assert.equal(await plugin.run("pause", "kv"), "kv is paused");
    await cluster.patch({ clientService: { annotations: { "example.test/paused": "no" } } });
    const { status } = await cluster.until(
      "the status reports the pause for the current spec",
      (found) =>
        conditionOf(found, "Reconciling") === "False" &&
        conditionIn(found.status, "Reconciling").reason === "Paused",
      STEP_MS_MAX,
    );
    assert.equal(status?.readyReplicas, 3, "the status goes on");
    assert.equal(annotationOf(await api.get(SERVICE, service)), undefined);
    assert.equal(await plugin.run("resume", "kv"), "kv is resumed");
    const caughtUp = (found: KubeObject | null): boolean => annotationOf(found) === "no";
    await eventually("the Service is annotated", SERVICE, service, caughtUp, STEP_MS_MAX);
    await cluster.ready(STEP_MS_MAX);
    await witness.assertServed("paused and resumed");
  });

  it("hibernates without pods, and has all its data afterwards", async () => {
    const [revision, claims] = [await revisionOf(box), await claimUids()];
    const [hash, ids] = [await commonHash(box, revision), await cluster.ids()];
    await cluster.patch({ replicas: 0 });
    await cluster.until(
      "it sleeps",
      ({ status }) =>
        conditionIn(status, "Ready").reason === "Hibernating" && status?.operation === undefined,
      STEP_MS_MAX,
    );
    for (const ordinal of ORDINALS) assert.equal(await api.get(POD, cluster.pod(ordinal)), null);
    assert.deepEqual(await claimUids(), claims);
    await cluster.patch({ replicas: 3 });
    await cluster.ready(STEP_MS_MAX);
    assert.equal(await commonHash(box, revision), hash);
    assert.deepEqual(await cluster.ids(), ids);
    await witness.assertServed("asleep and awake again", STEP_MS_MAX);
    await witness.assertTrue();
  });

  it("keeps its volumes when it is deleted, and continues with them when it is created again", async () => {
    await witness.stop();
    await box.ctl("put", "left", "behind");
    const [revision, claims] = [await revisionOf(box), await claimUids()];
    const [hash, ids] = [await commonHash(box, revision), await cluster.ids()];
    const { clusterID } = (await cluster.get()).status ?? {};
    await box.stop();
    await cluster.unmake();
    await cluster.make({ ...SPEC, storage: { size: "1Gi", retention: { onDelete: "Delete" } } });
    const { status } = await cluster.ready(STEP_MS_MAX);
    assert.equal(status?.clusterID, clusterID);
    assert.deepEqual(await claimUids(), claims);
    assert.deepEqual(await cluster.ids(), ids);
    box = await Toolbox.start(cluster.ref);
    assert.equal(await commonHash(box, revision), hash);
    assert.equal(await box.ctl("get", "left", "--print-value-only"), "behind");
  });

  it("deletes its volumes with it if configured, but not those of another cluster", async () => {
    await cluster.unmake();
    const { items } = await api.list(PERSISTENT_VOLUME_CLAIM, { namespace: NAMESPACE });
    assert.deepEqual(
      items.map(({ metadata }) => metadata.name),
      ["data-fixed-0"],
    );
    // It is not Ready, since its volume is still smaller than its spec says.
    await fixed.untilCondition("Available", "True", STEP_MS_MAX);
    await fixed.podReady(fixed.pod(0), null, STEP_MS_MAX);
  });
});
