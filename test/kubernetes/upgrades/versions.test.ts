// @shares
/** Rollouts to future versions: one that its peers reject, and one whose formats the operator does not know. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { PROTOCOL_MAX } from "../../../node/replica/peer/handshake.ts";
import { POD } from "../../../operator/kube/resources.ts";
import type { Condition, QuorateCluster } from "../../../operator/api/gen/types.ts";
import { api } from "../support/api.ts";
import { APART, NEXT, NO_BUILDS, type Variant } from "../support/builds.ts";
import type { ClusterUnderTest } from "../support/cluster.ts";
import { IMAGE } from "../support/image.ts";
import type { Witness } from "../support/witness.ts";
import { startWitnessed } from "../support/witnessed.ts";

const STEP_MS_MAX = 120_000;
/** Time from the edit until the failure is reported. It includes the replacement of a pod. */
const TOLD_MS_MAX = 60_000;
/** Writes that take some seconds, in which a failed rollout must not continue. */
const WRITES = 50;

function conditionIn({ status }: QuorateCluster, type: string): Condition | undefined {
  return status?.conditions?.find((each) => each.type === type);
}

describe("a cluster of three whose version changes, under load", { skip: NO_BUILDS }, () => {
  let cluster: ClusterUnderTest;
  let witness: Witness;

  before(async () => {
    ({ cluster, witness } = await startWitnessed("e2e-versions", { replicas: 3 }));
  });
  after(async () => await cluster.remove());

  const changed = async (before: Readonly<Record<string, string>>): Promise<string[]> =>
    Object.entries(await cluster.lives()).flatMap(([name, life]) =>
      life === before[name] ? [] : [name],
    );

  /** Asserts that the status and all members report this version. */
  const assertVersion = (cluster: QuorateCluster, version: string): void => {
    const { status } = cluster;
    assert.deepEqual(
      [status?.version, status?.targetVersion, status?.image, status?.updatedReplicas],
      [version, version, `${IMAGE.repository}:${version}`, 3],
    );
    const versions = status?.members?.map((member) => member.version);
    assert.deepEqual(versions, [version, version, version]);
  };

  /** Waits until all three members are ready with the old version, although the spec has this one. */
  const whole = async (build: Variant): Promise<QuorateCluster> =>
    await cluster.until(
      `all members are ready without ${build.version}`,
      ({ status }) =>
        status?.targetVersion === build.version &&
        status.members?.length === 3 &&
        status.members.every(({ ready, version }) => ready && version === IMAGE.tag),
      STEP_MS_MAX,
    );

  /**
   * Asserts that a rollout to this build stops at its first pod with this message and is rolled back, and that restoring the spec
   * ends it.
   */
  const assertStops = async (build: Variant, says: RegExp): Promise<void> => {
    const [before, leader] = [await cluster.lives(), await cluster.leader()];
    const began = performance.now();
    await cluster.patch({ version: build.version });
    const failed = await cluster.until(
      "the roll has failed",
      (now) => conditionIn(now, "Stalled")?.reason === "RollFailed",
      TOLD_MS_MAX,
    );
    console.log(`    told ${((performance.now() - began) / 1000).toFixed(1)} s after the edit`);
    for (const type of ["Stalled", "Ready"])
      assert.match(conditionIn(failed, type)?.message ?? "", says, type);
    await cluster.told("RollFailed", says, 10_000);
    await whole(build);
    await witness.writes(WRITES);
    const [victim, ...others] = await changed(before);
    assert.deepEqual(others, [], "one alone");
    assert.notEqual(victim, leader);
    await witness.assertServed(`roll to ${build.version}, which stops`);
    // Another pod that restarts meanwhile must get the version that works.
    const bystander = [0, 1, 2].find((at) => ![victim, leader].includes(cluster.pod(at).name)) ?? 0;
    await cluster.replacePod(bystander, null, STEP_MS_MAX);
    const after = await whole(build);
    assert.equal(conditionIn(after, "Stalled")?.reason, "RollFailed");
    const lives = await cluster.lives();
    await cluster.patch({ version: IMAGE.tag });
    assertVersion(await cluster.ready(STEP_MS_MAX), IMAGE.tag);
    assert.deepEqual(await changed(lives), [], "no pod had to restart");
    await witness.assertServed(`back from ${build.version}`);
    await witness.assertTrue();
  };

  it("stops at the first member that its peers reject for its protocol, and returns to the old version", async () => {
    const [theirs, ours] = [APART.protocolMin, PROTOCOL_MAX];
    const says = `speaks peer protocol ${theirs} to ${theirs}, member \\w+ of version [\\d.]+ speaks \\d+ to ${ours}`;
    await assertStops(APART, new RegExp(says));
  });

  it("rolls out the next minor version, which supports one more peer protocol, to the leader last, and serves all the time", async () => {
    const leader = await cluster.leader();
    await cluster.patch({ version: NEXT.version });
    const mixed = await cluster.until(
      "members of both versions are ready",
      ({ status }) =>
        new Set(status?.members?.flatMap(({ ready, version }) => (ready ? [version] : []))).size ===
        2,
      STEP_MS_MAX,
    );
    assert.equal(mixed.status?.version, IMAGE.tag, "the lowest of those that run");
    assertVersion(await cluster.ready(STEP_MS_MAX), NEXT.version);
    const pods = await Promise.all(
      [0, 1, 2].map(async (at) => await api.get(POD, cluster.pod(at))),
    );
    const [last] = pods
      .flatMap((pod) => (pod === null ? [] : [pod.metadata]))
      .toSorted((a, b) => (b.creationTimestamp ?? "").localeCompare(a.creationTimestamp ?? ""));
    assert.equal(last?.name, leader);
    await witness.assertServed(`${IMAGE.tag} to ${NEXT.version}`);
    await witness.assertTrue();
  });

  it("returns to the previous minor version only after a task allows it", async () => {
    const before = await cluster.lives();
    await cluster.patch({ version: IMAGE.tag });
    const refused = await cluster.until(
      "the spec is refused",
      (now) => conditionIn(now, "Ready")?.reason === "SpecRefused",
      STEP_MS_MAX,
    );
    assert.match(conditionIn(refused, "Stalled")?.message ?? "", /create a downgrade QuorateTask/);
    assert.deepEqual(await changed(before), []);
    await cluster.task("down", { downgrade: { version: IMAGE.tag } }, STEP_MS_MAX);
    assertVersion(await cluster.ready(STEP_MS_MAX), IMAGE.tag);
    await witness.assertServed(`${NEXT.version} to ${IMAGE.tag}`);
    await witness.assertTrue();
  });
});
