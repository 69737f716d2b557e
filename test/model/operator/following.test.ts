/** Clusters that begin as a copy of another one, and stay up to date with it until they take over. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Condition, FollowSpec, QuorateClusterSpec } from "../../../operator/api/gen/types.ts";
import type { StatefulSet } from "../../../operator/cluster/model/kube-types.ts";
import { POD, SECRET, STATEFUL_SET } from "../../../operator/kube/resources.ts";
import { CLUSTER, Sandbox } from "./sandbox.ts";
import { MINUTE, lineageOf } from "./settled.ts";
import { NAMESPACE } from "./world.ts";

const endpoints = ["http://10.1.0.1:2379"];

function following({ cluster }: Sandbox): Condition | undefined {
  return cluster.status?.conditions?.find(({ type }) => type === "Following");
}

async function becomes(sandbox: Sandbox, reason: string): Promise<void> {
  const isSo = (): boolean => following(sandbox)?.reason === reason;
  await sandbox.time.until(reason, 30 * MINUTE, isSo);
}

function argsOf({ api }: Sandbox): string {
  const set = api.store.get(STATEFUL_SET, { namespace: NAMESPACE, name: CLUSTER });
  return JSON.stringify((set as StatefulSet | null)?.spec.template);
}

/** Runs `act` on a new cluster with this spec, beside a source with three writes. */
async function beside(
  seed: number,
  follow: FollowSpec,
  act: (sandbox: Sandbox) => Promise<void>,
  more: Partial<QuorateClusterSpec> = {},
): Promise<void> {
  const sandbox = new Sandbox(seed);
  const stop = new AbortController();
  sandbox.world.source.writes = [7, 8, 9];
  sandbox.create({ replicas: 3, follow, ...more });
  const operating = sandbox.operate(sandbox.reconciler(), stop.signal);
  try {
    await act(sandbox);
  } finally {
    stop.abort();
    await sandbox.time.run(10);
    await operating;
  }
}

async function whole(sandbox: Sandbox): Promise<void> {
  await sandbox.time.until("whole", 10 * MINUTE, () => sandbox.isSettled(3));
  await becomes(sandbox, "UpToDate");
  const isCompared = (): boolean => sandbox.journal?.comparison !== undefined;
  await sandbox.time.until("the members are compared", MINUTE, isCompared);
}

describe("a cluster that follows another one", () => {
  it("begins with a copy, gets what comes after it, and takes over", async () => {
    await beside(111, { etcd: { endpoints } }, async (sandbox) => {
      await becomes(sandbox, "Seeding");
      assert.equal(sandbox.cluster.status?.follow?.phase, "Seeding");
      await whole(sandbox);
      assert.deepEqual(lineageOf(sandbox).writes, [7, 8, 9]);
      const { source } = sandbox.world;
      source.writes = [7, 8, 9, 10];
      await sandbox.time.until("it has the new one", MINUTE, () => lineageOf(sandbox).has(10));
      assert.match(argsOf(sandbox), /--follow-endpoints=http:\/\/10.1.0.1:2379/);

      source.end(lineageOf(sandbox).clusterId);
      await becomes(sandbox, "Done");
      assert.equal(sandbox.events.find(({ reason }) => reason === "Done")?.type, "Normal");
      assert.equal(sandbox.cluster.status?.follow?.phase, "Done");
      source.isRival = true;
      await sandbox.time.until("the condition names the other writer", 10 * MINUTE, () =>
        (following(sandbox)?.message ?? "").endsWith("takes writes, too"),
      );
      sandbox.edit({ follow: null } as unknown as QuorateClusterSpec);
      await sandbox.time.until("gone", MINUTE, () => following(sandbox) === undefined);
      await sandbox.time.until("settled", 20 * MINUTE, () => sandbox.isSettled(3));
      assert.doesNotMatch(argsOf(sandbox), /--follow/);
    });
  });

  it("waits for a Secret that the spec names, and gets its first data with a corrected spec", async () => {
    const tlsSecretRef = { name: "elsewhere" };
    await beside(112, { etcd: { endpoints, tlsSecretRef } }, async (sandbox) => {
      const stalled = (): Condition | undefined =>
        sandbox.cluster.status?.conditions?.find(({ type }) => type === "Stalled");
      await sandbox.time.until("told", MINUTE, () => stalled()?.status === "True");
      assert.match(stalled()?.message ?? "", /there is no Secret elsewhere: create it/);
      const data = { "ca.crt": "Y2E=", "tls.crt": "Y2VydA==", "tls.key": "a2V5" };
      const metadata = { name: "elsewhere", namespace: NAMESPACE };
      const secret = { apiVersion: "v1", kind: "Secret", metadata, data };
      sandbox.api.store.create(SECRET, secret, "person");
      await whole(sandbox);
      assert.match(argsOf(sandbox), /--follow-cert-file=/);
    });
  });

  it("repairs nothing while the other one is away, and says so", async () => {
    const cluster = { endpoints, maxStaleness: "5s" };
    const repair = { notReadyAfter: "1m" };
    const act = async (sandbox: Sandbox): Promise<void> => {
      await whole(sandbox);
      const { source } = sandbox.world;
      sandbox.actions.length = 0;
      source.isAway = true;
      await becomes(sandbox, "SourceFails");
      const isReady = (): boolean => (sandbox.cluster.status?.readyReplicas ?? 0) > 0;
      await sandbox.time.until("reads are refused", 5 * MINUTE, () => !isReady());
      // Longer than the operator waits before it repairs a member that is not ready.
      await sandbox.time.run(4 * MINUTE);
      const done = sandbox.actions.filter(({ kind }) => kind !== "settled" && kind !== "wait");
      assert.deepEqual(done, []);
      assert.ok((sandbox.cluster.status?.follow?.lagSeconds ?? 0) > 120);
      // A spec with another address reaches the members, although none is ready.
      sandbox.edit({ follow: { cluster: { ...cluster, endpoints: ["http://10.1.0.2:2379"] } } });
      const isNew = (): boolean => /10\.1\.0\.2/.test(JSON.stringify(sandbox.api.store.all(POD)));
      await sandbox.time.until("a member has it", 5 * MINUTE, isNew);
      source.isAway = false;
      await whole(sandbox);
    };
    await beside(113, { cluster }, act, { repair });
  });

  it("gets another copy if the other one has forgotten what is needed next", async () => {
    await beside(114, { cluster: { endpoints } }, async (sandbox) => {
      await whole(sandbox);
      const { source } = sandbox.world;
      const { clusterId } = lineageOf(sandbox);
      source.isAway = true;
      await becomes(sandbox, "SourceFails");
      source.writes = [7, 8, 9, 10, 11, 12];
      source.compacted = 5;
      source.isAway = false;
      await becomes(sandbox, "TooFarBehind");
      await becomes(sandbox, "Seeding");
      await whole(sandbox);
      assert.deepEqual(lineageOf(sandbox).writes, source.writes);
      assert.notEqual(lineageOf(sandbox).clusterId, clusterId);
    });
  });
});
