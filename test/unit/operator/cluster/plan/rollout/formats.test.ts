// @slow
/** Upgrades and returns between releases whose formats the operator knows, and between builds of one version. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { findCondition } from "../../../../../../operator/api/conditions.ts";
import type { QuorateClusterSpec } from "../../../../../../operator/api/gen/types.ts";
import type { Pod } from "../../../../../../operator/cluster/model/kube-types.ts";
import { CONFIG_MAP, POD, STATEFUL_SET } from "../../../../../../operator/kube/resources.ts";
import { versionOf } from "../../../../../model/operator/pod-status.ts";
import { at } from "../../../../../model/operator/problems.ts";
import { Sandbox } from "../../../../../model/operator/sandbox.ts";
import { MINUTE, settled } from "../../../../../model/operator/settled.ts";

const [OLD, NEW] = [{ version: "0.5.0" }, { version: "0.6.0" }];

const pods = ({ api }: Sandbox): Pod[] => api.store.all(POD) as Pod[];
const tags = (sandbox: Sandbox): string => [...new Set(pods(sandbox).map(versionOf))].join();

async function change(sandbox: Sandbox, spec: Partial<QuorateClusterSpec>): Promise<string> {
  sandbox.edit(spec);
  await sandbox.time.until("settled", 10 * MINUTE, () =>
    sandbox.isSettled(sandbox.cluster.spec.replicas ?? 3),
  );
  return tags(sandbox);
}

async function assertRefused(
  sandbox: Sandbox,
  spec: Partial<QuorateClusterSpec>,
  says: RegExp,
): Promise<void> {
  const uids = (): unknown => pods(sandbox).map(({ metadata }) => metadata.uid);
  const before = uids();
  sandbox.edit(spec);
  await sandbox.time.run(2 * MINUTE);
  assert.deepEqual(uids(), before, "no member has stopped");
  assert.match(findCondition(sandbox.cluster.status?.conditions, "Stalled")?.message ?? "", says);
}

describe("a failed upgrade from 0.5.0", () => {
  for (const replicas of [1, 3])
    it(`is rolled back in a cluster of ${replicas}, and the spec follows without a task`, () =>
      settled(
        1,
        async (sandbox) => {
          sandbox.world.broken.set(NEW.version, "it does not start");
          sandbox.edit(NEW);
          await sandbox.time.run(4 * MINUTE);
          assert.notEqual(sandbox.journal?.failed, null);
          assert.equal(tags(sandbox), OLD.version);
          assert.ok(sandbox.world.isWhole(replicas));
          assert.equal(await change(sandbox, OLD), OLD.version);
        },
        { ...OLD, replicas },
      ));
});

describe("a return to 0.5.0", () => {
  it("needs no task if that release reads the data", () =>
    settled(
      2,
      async (sandbox) => {
        await change(sandbox, NEW);
        assert.equal(await change(sandbox, OLD), OLD.version);
      },
      OLD,
    ));

  it("is refused, even with a task, until the build can read stores and logs", () =>
    settled(
      3,
      async (sandbox) => {
        const { releases } = sandbox.world;
        await change(sandbox, { ...NEW, image: { repository: "example.org/new" } });
        releases.stores.set("kv-1", 3);
        sandbox.task("down", { downgrade: OLD });
        const back = { ...OLD, image: { repository: "example.org/quorate" } };
        await assertRefused(sandbox, back, /cannot read store format 3, which kv-1 has/);
        releases.stores.clear();
        releases.protocol = 6;
        await assertRefused(sandbox, back, /speaks peer protocol 5, but the log of kv-0/);
        releases.protocol = 3;
        assert.equal(await change(sandbox, back), OLD.version);
      },
      OLD,
    ));

  it("stops no member whose store was converted after the spec was accepted", () =>
    settled(
      4,
      async (sandbox) => {
        await change(sandbox, NEW);
        sandbox.edit({ ...OLD, update: { strategy: "Manual" } });
        await sandbox.time.run(MINUTE);
        assert.equal(sandbox.journal?.pinned.version, OLD.version);
        for (const name of sandbox.world.processes.keys())
          sandbox.world.releases.stores.set(name, 3);
        await assertRefused(sandbox, { update: null } as never, /cannot read store format 3/);
        assert.equal(await change(sandbox, NEW), NEW.version);
      },
      OLD,
    ));
});

describe("the operator of 0.7.0", () => {
  const [NEWEST, BUILD] = [{ version: "0.7.0" }, "0.7.0-aaaaaaaa"];
  const SKIPS = /skips a minor version after 0\.5\.0: go to 0\.6 first/;

  /** Its predecessor, which had another repository, has created the cluster. */
  async function takeOver(
    signal: AbortSignal,
    version: string,
    spec: Partial<QuorateClusterSpec>,
  ): Promise<Sandbox> {
    const sandbox = new Sandbox(7);
    const reconciler = sandbox.reconciler();
    const defaults = { ...reconciler.defaults, version };
    sandbox.create(spec);
    void sandbox.operate({ ...reconciler, defaults }, signal);
    assert.equal(await change(sandbox, {}), version);
    Object.assign(defaults, { version: BUILD, repository: "example.org/next" });
    return sandbox;
  }

  for (const [tag, how, spec] of [
    ["0.5.0", "with", OLD],
    ["0.5.0", "without", {}],
    ["0.6.0-bbbbbbbb", "with", NEW],
    ["0.6.0-bbbbbbbb", "without", {}],
  ] as const)
    it(`restarts no member of ${tag} ${how} spec.version, even after the loss of the journal`, async (test) => {
      const sandbox = await takeOver(test.signal, tag, spec);
      const before = pods(sandbox).map(({ metadata }) => metadata.uid);
      await sandbox.time.run(MINUTE);
      sandbox.api.store.delete(CONFIG_MAP, at("kv-journal"));
      await sandbox.time.run(5 * MINUTE);
      assert.ok(sandbox.isSettled(3));
      assert.deepEqual(
        pods(sandbox).map(({ metadata }) => metadata.uid),
        before,
      );
    });

  it("takes members of 0.5.0 through 0.6.0, in both directions", async (test) => {
    const sandbox = await takeOver(test.signal, OLD.version, {});
    const newest = { ...NEWEST, image: { repository: "example.org/next" } };
    await assertRefused(sandbox, newest, SKIPS);
    sandbox.api.store.delete(CONFIG_MAP, at("kv-journal"));
    await assertRefused(sandbox, {}, SKIPS);
    const image = { repository: "example.org/quorate" };
    assert.equal(await change(sandbox, { ...NEW, image }), NEW.version);
    assert.equal(await change(sandbox, newest), BUILD);
    await assertRefused(sandbox, { ...OLD, image }, /before 0\.7\.0-aaaaaaaa: go to 0\.6 first/);
    sandbox.task("down", { downgrade: NEW });
    assert.equal(await change(sandbox, { ...NEW, image }), NEW.version);
    assert.equal(await change(sandbox, OLD), OLD.version);
  });

  it("still refuses to go back by two versions after the loss of the journal", async (test) => {
    const sandbox = await takeOver(test.signal, BUILD, {});
    const refusal = /skips a minor version before 0\.7\.0/;
    await assertRefused(sandbox, OLD, refusal);
    sandbox.api.store.delete(CONFIG_MAP, at("kv-journal"));
    await assertRefused(sandbox, {}, refusal);
  });

  it("keeps the repository if the journal is lost while an upgrade begins", async (test) => {
    const sandbox = await takeOver(test.signal, OLD.version, {});
    sandbox.api.store.delete(CONFIG_MAP, at("kv-journal"));
    await change(sandbox, NEW);
    assert.equal(sandbox.cluster.status?.image, "example.org/quorate:0.6.0");
  });

  it("takes the image from the pods if the journal and the StatefulSet are lost", async (test) => {
    const sandbox = await takeOver(test.signal, OLD.version, {});
    sandbox.api.store.delete(CONFIG_MAP, at("kv-journal"));
    sandbox.api.store.delete(STATEFUL_SET, at("kv"), { propagation: "Orphan" });
    await sandbox.time.run(5 * MINUTE);
    assert.ok(sandbox.isSettled(3));
    assert.equal(tags(sandbox), OLD.version);
  });

  it("rolls back a failed upgrade between builds, and returns from a good one without a task", async (test) => {
    const [old, next] = [{ version: "0.5.0-bbbbbbbb" }, "0.6.0-aaaaaaaa"];
    const sandbox = await takeOver(test.signal, old.version, {});
    sandbox.world.broken.set(next, "it does not start");
    sandbox.edit({ version: next });
    await sandbox.time.run(4 * MINUTE);
    assert.ok(sandbox.world.isWhole(3));
    assert.equal(tags(sandbox), old.version);
    assert.equal(await change(sandbox, old), old.version);
    sandbox.world.broken.clear();
    assert.equal(await change(sandbox, { version: "0.6.0-cccccccc" }), "0.6.0-cccccccc");
    assert.equal(await change(sandbox, old), old.version);
  });
});

it("the operator's version means its build, which a cluster keeps under the next operator", async (test) => {
  const [first, second] = ["0.6.0-aaaaaaaa", "0.6.0-bbbbbbbb-cccccccc"];
  const sandbox = new Sandbox(6);
  const reconciler = sandbox.reconciler();
  const defaults = { ...reconciler.defaults, version: first };
  sandbox.create({ ...OLD, replicas: 1 });
  void sandbox.operate({ ...reconciler, defaults }, test.signal);
  assert.equal(await change(sandbox, {}), OLD.version);
  assert.equal(await change(sandbox, NEW), first);
  assert.equal(sandbox.cluster.status?.targetVersion, sandbox.cluster.status?.version);

  defaults.version = second;
  assert.equal(await change(sandbox, { server: { electionTimeout: "2s" } }), first);
  sandbox.world.broken.set(second, "it does not start");
  sandbox.edit({ version: second });
  await sandbox.time.run(4 * MINUTE);
  assert.equal(await change(sandbox, NEW), first, "the spec is set back");
  sandbox.world.broken.clear();
  assert.equal(await change(sandbox, { version: second }), second);
  assert.equal(
    await change(sandbox, { ...NEW, image: { repository: "example.org/other" } }),
    NEW.version,
  );
});
