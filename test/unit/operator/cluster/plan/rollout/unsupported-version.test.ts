// @slow
/** The operator harms no cluster of a release that it does not support, and creates none. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { QuorateClusterSpec } from "../../../../../../operator/api/gen/types.ts";
import type { Pod } from "../../../../../../operator/cluster/model/kube-types.ts";
import {
  CONFIG_MAP,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  SECRET,
  STATEFUL_SET,
} from "../../../../../../operator/kube/resources.ts";
import { QUORATE_VERSION } from "../../../../../../src/base/version.ts";
import { textOf } from "../../../../../model/operator/company.ts";
import { versionOf } from "../../../../../model/operator/pod-status.ts";
import { at, deleteDisks, movedByOtherOperator } from "../../../../../model/operator/problems.ts";
import type { Sandbox } from "../../../../../model/operator/sandbox.ts";
import { conditionOf, MINUTE, settled, started } from "../../../../../model/operator/settled.ts";

const STALLED = new RegExp(
  `^UnsupportedVersion: the members run 0\\.4\\.0, but the operator of ${QUORATE_VERSION} .* upgrade the members to 0\\.5\\.0 first`,
);

const tags = ({ api }: Sandbox): string[] => (api.store.all(POD) as Pod[]).map(versionOf);

/** What the operator must not change: the pods, the claims, and the spec of the StatefulSet. */
function membersOf({ api }: Sandbox): unknown {
  const objects = [...api.store.all(POD), ...api.store.all(PERSISTENT_VOLUME_CLAIM)];
  const set = api.store.get(STATEFUL_SET, at("kv"));
  return [objects.map(({ metadata }) => metadata.uid), set?.metadata.generation];
}

function withImage(tag: string): Partial<QuorateClusterSpec> {
  return { podTemplate: { spec: { containers: [{ name: "quorate", image: `mine:${tag}` }] } } };
}

function withOldMembers(
  act: (sandbox: Sandbox) => Promise<void>,
  spec: Partial<QuorateClusterSpec> = {},
): Promise<void> {
  const afterwards = async (sandbox: Sandbox): Promise<void> => {
    await movedByOtherOperator("0.4.0")(sandbox);
    await sandbox.time.run(MINUTE);
    assert.match(conditionOf(sandbox, "Stalled"), STALLED);
    await act(sandbox);
  };
  return settled(1, afterwards, { version: "0.5.0", ...spec });
}

describe("a cluster whose members run 0.4.0", () => {
  it("keeps serving, whatever its spec and its tasks ask for", () =>
    withOldMembers(async (sandbox) => {
      const before = membersOf(sandbox);
      sandbox.edit({ version: "0.5.0", replicas: 1, server: { electionTimeout: "2s" } });
      sandbox.task("replace", { replaceMember: { member: "kv-1" } });
      const from = { pvc: { claimName: "shelf", path: "kv.db" } };
      sandbox.task("restore", { restore: { from, acknowledgeDataLoss: true } });
      await sandbox.time.run(20 * MINUTE);
      assert.deepEqual(membersOf(sandbox), before);
      assert.equal(sandbox.condition("Available"), "True");
      assert.match(conditionOf(sandbox, "Stalled"), STALLED);
      for (const task of ["replace", "restore"]) {
        assert.equal(sandbox.taskStatus(task)?.phase, "Pending");
        assert.match(sandbox.taskStatus(task)?.message ?? "", /^the members run 0\.4\.0/);
      }
    }));

  it("is not repaired, even while no member answers", () =>
    withOldMembers(async (sandbox) => {
      sandbox.world.broken.set("0.4.0", "it does not start");
      for (const pod of ["kv-0", "kv-1", "kv-2"]) sandbox.world.stop(pod);
      const before = membersOf(sandbox);
      sandbox.edit({ server: { electionTimeout: "2s" } });
      await sandbox.time.run(20 * MINUTE);
      assert.deepEqual(membersOf(sandbox), before);
      assert.match(conditionOf(sandbox, "Stalled"), STALLED);
    }));

  it("gets new certificates", () =>
    withOldMembers(
      async (sandbox) => {
        const secrets = ["kv-server-tls", "kv-peer-tls", "kv-client-tls"];
        const certificates = (): string[] =>
          secrets.map((name) => textOf(sandbox, name, "tls.crt"));
        const [members, before] = [membersOf(sandbox), certificates()];
        for (const name of secrets) sandbox.api.store.delete(SECRET, at(name));
        await sandbox.time.run(10 * MINUTE);
        for (const now of certificates()) assert.ok(now !== "" && !before.includes(now));
        assert.deepEqual(membersOf(sandbox), members);
        assert.equal(sandbox.condition("Available"), "True");
      },
      { unsafe: { plaintext: false } },
    ));

  it("keeps its pods after the loss of the journal", () =>
    withOldMembers(async (sandbox) => {
      const before = membersOf(sandbox);
      sandbox.api.store.delete(CONFIG_MAP, at("kv-journal"));
      await sandbox.time.run(5 * MINUTE);
      assert.deepEqual(membersOf(sandbox), before);
      assert.equal(sandbox.journal?.operation, null, "an operation would keep backups waiting");
      assert.match(conditionOf(sandbox, "Stalled"), STALLED);
    }));
});

describe("the version 0.4.0", () => {
  it("creates no cluster", () =>
    started(
      2,
      async (sandbox) => {
        await sandbox.time.run(2 * MINUTE);
        assert.match(conditionOf(sandbox, "Stalled"), /^UnsupportedVersion: .* 0\.5\.0 or later/);
        assert.deepEqual(tags(sandbox), []);
      },
      { version: "0.4.0" },
    ));

  it("is no target of a downgrade", () =>
    settled(
      3,
      async (sandbox) => {
        const before = membersOf(sandbox);
        sandbox.task("down", { downgrade: { version: "0.4.0" } });
        sandbox.edit({ version: "0.4.0" });
        await sandbox.time.run(2 * MINUTE);
        assert.equal(sandbox.taskStatus("down")?.phase, "Failed");
        assert.match(conditionOf(sandbox, "Stalled"), /^SpecRefused: version 0\.4\.0 is too old/);
        assert.deepEqual(membersOf(sandbox), before);
      },
      { version: "0.5.0" },
    ));
});

describe("an image that spec.podTemplate names", () => {
  it("is not taken for an old one while its members are silent", () =>
    settled(
      4,
      async (sandbox) => {
        await deleteDisks("kv-1", "kv-2")(sandbox);
        sandbox.world.stop("kv-0");
        sandbox.task("recover", { recoverQuorum: { survivor: "kv-0", acknowledgeDataLoss: true } });
        await sandbox.time.until("it has recovered", 20 * MINUTE, () => {
          assert.doesNotMatch(conditionOf(sandbox, "Stalled"), /UnsupportedVersion/);
          return sandbox.taskStatus("recover")?.phase === "Complete";
        });
      },
      { version: "0.4.0", ...withImage("nightly") },
    ));

  it("can be corrected after its first member has turned out to be old", () =>
    settled(5, async (sandbox) => {
      sandbox.edit(withImage("0.4.0"));
      await sandbox.time.until("one is old", 10 * MINUTE, () =>
        [...sandbox.world.processes.values()].some(({ version }) => version === "0.4.0"),
      );
      sandbox.edit(withImage("0.6.0"));
      await sandbox.time.until("it has settled", 20 * MINUTE, () => sandbox.isSettled(3));
      assert.deepEqual(new Set(tags(sandbox)), new Set(["0.6.0"]));
    }));
});
