/** Reconciles that keep failing, in a whole operator: the status says why, and nothing spins. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { findCondition } from "../../../operator/api/conditions.ts";
import type { Condition, QuorateUser } from "../../../operator/api/gen/types.ts";
import { backupControllers } from "../../../operator/backup/controllers.ts";
import { clusterController } from "../../../operator/cluster/controller.ts";
import { reconcileCluster } from "../../../operator/cluster/reconcile.ts";
import { readConfig } from "../../../operator/runtime/config.ts";
import type { ControllerDefinition } from "../../../operator/runtime/context.ts";
import { KubeError } from "../../../operator/kube/api.ts";
import {
  DEPLOYMENT,
  JOB,
  PERSISTENT_VOLUME_CLAIM,
  QUORATE_BACKUP,
  QUORATE_BACKUP_SCHEDULE,
  QUORATE_BACKUP_STORE,
  QUORATE_CLUSTER,
  QUORATE_USER,
  SECRET,
} from "../../../operator/kube/resources.ts";
import { Metrics } from "../../../operator/metrics.ts";
import { Operator } from "../../../operator/operator.ts";
import { userController } from "../../../operator/users/controller.ts";
import { silentLogger } from "../../../src/base/ports.ts";
import { Prng } from "../../../src/base/prng.ts";
import { BackupSandbox, RESULT, backupSpec } from "./backup-sandbox.ts";
import type { Call } from "./fake-api/faults.ts";
import { customKind } from "./fake-api/kinds.ts";
import { Sandbox } from "./sandbox.ts";
import { MINUTE } from "./settled.ts";
import { NAMESPACE } from "./world.ts";

type Stage = Pick<Sandbox, "api" | "time">;

const POLICY = new KubeError("forbidden", "denied by the policy");

async function operating(
  { api, time }: Stage,
  controllers: readonly ControllerDefinition[],
  act: () => Promise<void>,
): Promise<void> {
  const flags = ["--metrics-port=0", "--metrics-host=127.0.0.1", "--leader-elect=false"];
  const operator = new Operator({
    config: readConfig(flags, { env: {}, resolvConf: "", namespace: null }),
    api: api.operator,
    time,
    random: new Prng(1),
    logger: silentLogger,
    metrics: new Metrics("1.2.3"),
    controllers,
    onLost: assert.fail,
  });
  await operator.start();
  try {
    await act();
  } finally {
    const stopping = operator.stop();
    await time.run(5_000);
    await stopping;
  }
}

/** The controllers of a cluster and of its archive, with modeled members. */
function controllersOf(sandbox: Sandbox): ControllerDefinition[] {
  const reconciler = sandbox.reconciler();
  return [
    {
      ...clusterController(reconciler.restores),
      build: () => ({ reconcile: (ref) => reconcileCluster(reconciler, ref) }),
    },
    ...backupControllers(async () => {}, sandbox.archives.ask).filter(
      ({ name }) => name === "archive",
    ),
  ];
}

function fail({ api }: Stage, on: Partial<Call>, error: KubeError): void {
  api.faults.plan({ on, times: Infinity, error });
}

function textOf(status: { readonly conditions?: Condition[] } | undefined, type: string): string {
  const found = findCondition(status?.conditions, type);
  return `${found?.status} ${found?.reason}: ${found?.message}`;
}

/** Writes of statuses in the next minutes. */
async function statusWrites({ api, time }: Stage, minutes: number): Promise<number> {
  const before = api.faults.calls.length;
  await time.run(minutes * MINUTE);
  return api.faults.calls.slice(before).filter(({ verb }) => verb === "applyStatus").length;
}

describe("reconciles that keep failing", () => {
  it("of a cluster leave no outdated Ready, and the status recovers with them", async () => {
    const sandbox = new Sandbox(1);
    sandbox.create({ replicas: 1 });
    await operating(sandbox, controllersOf(sandbox), async () => {
      await sandbox.time.until("settled", 5 * MINUTE, () => sandbox.isSettled(1));
      fail(
        sandbox,
        { verb: "list", resource: "services" },
        new KubeError("internal", "etcd is slow"),
      );
      await sandbox.time.run(3 * MINUTE);
      assert.match(
        textOf(sandbox.cluster.status, "Stalled"),
        /^True ReconcileFailed: .*etcd is slow/,
      );
      assert.equal(sandbox.condition("Ready"), "Unknown");
      assert.equal(await statusWrites(sandbox, 3), 0);
      sandbox.api.faults.clear();
      await sandbox.time.until("settled again", 2 * MINUTE, () => sandbox.isSettled(1));
      assert.equal(sandbox.condition("Stalled"), "False");
    });
  });

  it("of an archive are in ArchiveReady, and one refused object keeps no other away", async () => {
    const sandbox = new Sandbox(2);
    const metadata = { name: "shelf", namespace: NAMESPACE };
    const claim = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata };
    sandbox.api.store.create(PERSISTENT_VOLUME_CLAIM, claim, "person");
    sandbox.create({ replicas: 1, archive: { pvc: { claimName: "shelf" } } });
    fail(sandbox, { verb: "apply", resource: "networkpolicies", name: "kv-archive" }, POLICY);
    await operating(sandbox, controllersOf(sandbox), async () => {
      const ready = (): string => textOf(sandbox.cluster.status, "ArchiveReady");
      await sandbox.time.run(3 * MINUTE);
      assert.match(ready(), /^False ReconcileFailed: .*denied by the policy/);
      assert.equal(sandbox.api.store.all(DEPLOYMENT).length, 1);
      assert.equal(sandbox.condition("Ready"), "True");
      assert.ok((await statusWrites(sandbox, 3)) <= 8, "only the archive's progress is written");
      sandbox.api.faults.clear();
      await sandbox.time.until(
        "it ends",
        2 * MINUTE,
        () => !/ReconcileFailed|^undefined/.test(ready()),
      );
    });
  });

  it("of a schedule are reported, and its expired backups go all the same", async () => {
    const sandbox = new BackupSandbox();
    await sandbox.furnish();
    const names = (): string[] =>
      sandbox.api.store.all(QUORATE_BACKUP).map(({ metadata }) => metadata.name);
    const controllers = backupControllers(async () => {}).filter(({ name }) => name !== "archive");
    await operating(sandbox, controllers, async () => {
      const spec = { schedule: "*/5 * * * *", backupTemplate: { spec: backupSpec() } };
      await sandbox.make(QUORATE_BACKUP_SCHEDULE, "kv", { spec });
      for (let made = 1; made <= 2; made++) {
        await sandbox.time.until("a backup", 6 * MINUTE, () => names().length === made);
        await sandbox.time.run(1_000);
        await sandbox.succeed(`${names().at(-1)}-backup`, RESULT);
      }
      fail(sandbox, { verb: "create", resource: QUORATE_BACKUP.plural }, POLICY);
      await sandbox.time.run(6 * MINUTE);
      const stalled = async (): Promise<string> =>
        textOf((await sandbox.schedule("kv")).status, "Stalled");
      assert.match(await stalled(), /^True ReconcileFailed: .*denied by the policy/);
      assert.equal(await statusWrites(sandbox, 2), 0);
      const patch = { spec: { retention: { keepLast: 1 } } };
      sandbox.api.store.mergePatch(
        QUORATE_BACKUP_SCHEDULE,
        { namespace: NAMESPACE, name: "kv" },
        patch,
        "person",
      );
      await sandbox.time.until("one has expired", MINUTE, () => names().length === 1);
      sandbox.api.faults.clear();
      await sandbox.time.until("the next backup", 6 * MINUTE, () => names().length === 2);
      await sandbox.time.run(1_000);
      assert.match(await stalled(), /^False Scheduled/);
    });
  });

  it("of a backup are reported, and it is stalled all the same if it fails afterward", async () => {
    const sandbox = new BackupSandbox();
    await sandbox.furnish();
    const controllers = backupControllers(async () => {}).filter(({ name }) => name === "backup");
    await operating(sandbox, controllers, async () => {
      const stalled = async (): Promise<string> =>
        textOf((await sandbox.backup("one")).status, "Stalled");
      await sandbox.makeBackup("one");
      await sandbox.time.run(1_000);
      fail(sandbox, { verb: "get", resource: JOB.plural, manager: "quorate-operator" }, POLICY);
      await sandbox.fail("one-backup", "StoreUnreachable");
      await sandbox.time.run(MINUTE);
      assert.match(await stalled(), /^True ReconcileFailed: .*denied by the policy/);
      sandbox.api.faults.clear();
      await sandbox.time.run(2 * MINUTE);
      assert.match(await stalled(), /^True StoreUnreachable/);
    });
  });

  for (const [resource, spec, read, recovered] of [
    [QUORATE_USER, { clusterRef: { name: "none" } }, QUORATE_CLUSTER, /^False ClusterNotFound/],
    [
      QUORATE_BACKUP_STORE,
      { s3: { bucket: "b", credentialsSecretRef: { name: "none" } } },
      SECRET,
      /^True SecretNotFound/,
    ],
  ] as const)
    it(`of a ${resource.kind} are reported, until its own conditions are back`, async () => {
      const sandbox = new BackupSandbox();
      sandbox.api.store.register(customKind(QUORATE_USER));
      const controllers = [userController(), ...backupControllers(async () => {})];
      await operating(sandbox, controllers, async () => {
        const stalled = (): string =>
          textOf((sandbox.api.store.all(resource)[0] as Partial<QuorateUser>).status, "Stalled");
        fail(sandbox, { verb: "get", resource: read.plural }, POLICY);
        await sandbox.make(resource, "one", { spec });
        await sandbox.time.run(MINUTE);
        assert.match(stalled(), /^True ReconcileFailed: .*denied by the policy/);
        assert.equal(await statusWrites(sandbox, 2), 0);
        sandbox.api.faults.clear();
        await sandbox.time.until("it recovers", 2 * MINUTE, () => recovered.test(stalled()));
      });
    });
});
