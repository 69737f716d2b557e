/** The archive of a modeled cluster: its pod follows the spec, and the status of the cluster says what can be restored. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Condition, QuorateClusterSpec } from "../../../operator/api/gen/types.ts";
import type { BackupContext } from "../../../operator/backup/context.ts";
import type { KubeObject } from "../../../operator/kube/api.ts";
import {
  DEPLOYMENT,
  NETWORK_POLICY,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  QUORATE_CLUSTER,
} from "../../../operator/kube/resources.ts";
import type { Sandbox } from "./sandbox.ts";
import { MINUTE, settled } from "./settled.ts";
import { NAMESPACE } from "./world.ts";

const SPEC: Partial<QuorateClusterSpec> = { archive: { pvc: { claimName: "shelf" } } };

function contextOf(sandbox: Sandbox): BackupContext {
  return {
    kube: sandbox.api.operator,
    recorder: {
      event: (_about, type, reason, note) => void sandbox.events.push({ type, reason, note }),
    },
    gauges: sandbox.gauges,
    wall: () => sandbox.time.wall(),
    image: { image: "example.org/quorate:1", pullPolicy: "IfNotPresent", pullSecrets: [] },
  };
}

function shelve({ api }: Sandbox): void {
  const metadata = { name: "shelf", namespace: NAMESPACE };
  const claim = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata };
  api.store.create(PERSISTENT_VOLUME_CLAIM, claim, "person");
}

function ready({ cluster }: Sandbox): Condition | undefined {
  return cluster.status?.conditions?.find(({ type }) => type === "ArchiveReady");
}

async function becomes(sandbox: Sandbox, reason: string): Promise<void> {
  await sandbox.time.until(reason, 10 * MINUTE, () => ready(sandbox)?.reason === reason);
}

/** The pods and objects of the archive. */
function archived({ api }: Sandbox): KubeObject[] {
  return [DEPLOYMENT, POD, NETWORK_POLICY].flatMap((resource) =>
    api.store.all(resource).filter(({ metadata }) => metadata.name.startsWith("kv-archive")),
  );
}

describe("a cluster with an archive", () => {
  it("says what can be restored, without writing its status all the time", async () => {
    await settled(
      91,
      async (sandbox) => {
        shelve(sandbox);
        sandbox.archives.start(contextOf(sandbox));
        await becomes(sandbox, "UpToDate");
        const { archive } = sandbox.cluster.status ?? {};
        assert.ok(Date.parse(archive?.restorableTo ?? "") > sandbox.time.wall() - 2 * MINUTE);
        assert.equal(archive?.message, undefined);
        const calls = (): number =>
          sandbox.api.faults.calls.filter(({ verb }) => verb === "applyStatus").length;
        const before = calls();
        await sandbox.time.run(10 * MINUTE);
        assert.ok(calls() - before <= 11, `${calls() - before} writes in ten minutes`);
        assert.ok(calls() > before, "it follows the archive");
        assert.equal(sandbox.condition("Ready"), "True");
      },
      SPEC,
    );
  });

  it("reports each fault with its reason, and an event for each gap", async () => {
    await settled(
      92,
      async (sandbox) => {
        shelve(sandbox);
        const { archives, time } = sandbox;
        archives.start(contextOf(sandbox));
        await becomes(sandbox, "UpToDate");
        archives.silence = "connect ECONNREFUSED";
        await becomes(sandbox, "Behind");
        assert.match(ready(sandbox)?.message ?? "", /does not answer: connect ECONNREFUSED/);
        archives.silence = null;
        const problem = { reason: "StoreUnreachable", message: "s3://b does not answer" };
        archives.report = () => ({ problem });
        await becomes(sandbox, "StoreFails");
        assert.equal(sandbox.cluster.status?.archive?.message, "s3://b does not answer");
        const [from, to] = [time.wall() - 3 * MINUTE, time.wall() - 2 * MINUTE].map((at) =>
          new Date(at).toISOString(),
        );
        archives.report = () => ({ gaps: [{ from: from ?? "", to: to ?? "" }] });
        await becomes(sandbox, "Gap");
        assert.equal(ready(sandbox)?.status, "True", "every later change is stored");
        await time.run(5 * MINUTE);
        const told = sandbox.events.filter(({ reason }) => reason === "Gap");
        assert.deepEqual(
          told.map(({ type }) => type),
          ["Warning"],
        );
        assert.ok(told[0]?.note.includes(from ?? "-"));
      },
      SPEC,
    );
  });

  it("keeps nothing of it but the files when the spec asks for it no more", async () => {
    await settled(
      93,
      async (sandbox) => {
        shelve(sandbox);
        sandbox.archives.start(contextOf(sandbox));
        await becomes(sandbox, "UpToDate");
        assert.equal(archived(sandbox).length, 3);
        const { generation } = sandbox.cluster.metadata;
        sandbox.api.store.mergePatch(
          QUORATE_CLUSTER,
          { namespace: NAMESPACE, name: "kv" },
          { spec: { archive: null } },
          "person",
        );
        assert.notEqual(sandbox.cluster.metadata.generation, generation);
        await sandbox.time.until("gone", MINUTE, () => archived(sandbox).length === 0);
        await sandbox.time.until("silent", MINUTE, () => ready(sandbox) === undefined);
        assert.equal(sandbox.cluster.status?.archive, undefined);
        const claims = sandbox.api.store.all(PERSISTENT_VOLUME_CLAIM);
        assert.ok(claims.some(({ metadata }) => metadata.name === "shelf"));
      },
      SPEC,
    );
  });

  it("stops its pod while it hibernates, and does not call that a fault", async () => {
    await settled(
      94,
      async (sandbox) => {
        shelve(sandbox);
        sandbox.archives.start(contextOf(sandbox));
        await becomes(sandbox, "UpToDate");
        sandbox.edit({ replicas: 0 });
        await becomes(sandbox, "Hibernating");
        await sandbox.time.until(
          "asleep",
          5 * MINUTE,
          () => sandbox.api.store.all(POD).length === 0,
        );
        sandbox.edit({ replicas: 3 });
        await becomes(sandbox, "UpToDate");
      },
      SPEC,
    );
  });
});
