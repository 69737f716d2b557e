// @needs s3
/**
 * Kubernetes is lost twice, and only the manifests and the bucket remain. Three clusters go through it at once: one with an
 * encrypted archive, one with scheduled backups alone, and one with the manifest of 0.3.0, which has no `bootstrap` at first.
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { after, before, describe, it } from "node:test";
import { findCondition } from "../../operator/api/conditions.ts";
import type { QuorateBackupSchedule, QuorateUser } from "../../operator/api/gen/types.ts";
import { QUORATE_BACKUP_SCHEDULE, QUORATE_USER } from "../../operator/kube/resources.ts";
import { until } from "../support/tools.ts";
import { eventually } from "./support/api.ts";
import { runWithSecret } from "./support/application.ts";
import { ClusterUnderTest } from "./support/cluster.ts";
import { IMAGE } from "./support/image.ts";
import { kubectl } from "./support/kubectl.ts";
import { NO_S3, ObjectStore } from "./support/object-store.ts";
import { createNamespace, installOperator, uninstallOperator } from "./support/operator.ts";
import { Plugin } from "./support/plugin.ts";

const NAMESPACE = "e2e-disaster";
const DONE_MS_MAX = 300_000;
const STORE = { storeRef: { name: "s3" } };
const ARCHIVE = { ...STORE, interval: "1s", prove: "Never" };
const BACKUPS = { ...STORE, path: "scheduled/" };
const BY_HAND = { ...STORE, path: "unprepared-backups/" };

const SPECS = {
  archived: {
    archive: { ...ARCHIVE, encryptionKeySecretRef: { name: "archive-keys" } },
    bootstrap: { restoreNewest: {} },
  },
  scheduled: { bootstrap: { restoreNewest: { backups: BACKUPS } } },
  unprepared: { archive: ARCHIVE },
};
type Name = keyof typeof SPECS;
const PREPARED = ["archived", "scheduled"] as const;
const ALL = [...PREPARED, "unprepared"] as const;

function manifest(kind: string, name: string, rest: object): object {
  const apiVersion = kind === "Secret" ? "v1" : "quorate.io/v1alpha1";
  return { apiVersion, kind, metadata: { name, namespace: NAMESPACE }, ...rest };
}

const SHARED = [
  manifest("Secret", "root", { stringData: { password: randomBytes(12).toString("hex") } }),
  manifest("Secret", "archive-keys", {
    stringData: { "encryption-keys": randomBytes(32).toString("base64") },
  }),
  manifest("QuorateBackupSchedule", "scheduled", {
    spec: {
      schedule: "* * * * *",
      immediate: true,
      retention: { keepLast: 1 },
      backupTemplate: {
        spec: { clusterRef: { name: "scheduled" }, destination: BACKUPS, deletionPolicy: "Delete" },
      },
    },
  }),
];

function manifestsOf(name: Name, changes: object = {}): object[] {
  const common = { version: IMAGE.tag, replicas: 1, storage: { size: "1Gi" } };
  const auth = { rootSecretRef: { name: "root" } };
  const user = {
    clusterRef: { name },
    secretName: `${name}-app`,
    permissions: [{ prefix: "app/" }],
  };
  return [
    manifest("QuorateCluster", name, { spec: { ...common, auth, ...SPECS[name], ...changes } }),
    manifest("QuorateUser", `${name}-app`, { spec: user }),
  ];
}

const refTo = (name: string) => ({ namespace: NAMESPACE, name });
const clusterOf = (name: Name): ClusterUnderTest => new ClusterUnderTest(refTo(name));

async function conditionOf(name: Name, type: "BootstrapApplied" | "HistoryLeftBehind") {
  return findCondition((await clusterOf(name).get()).status?.conditions, type);
}

/** The schema allows no window below ten minutes, so this removes its bounds. The next loss of Kubernetes brings them back. */
async function shortenWindow(cluster: ClusterUnderTest): Promise<void> {
  const archive = { window: "10s", baseEvery: "5s" };
  const fields = "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/archive";
  const removals = Object.keys(archive).map((field) => ({
    op: "remove",
    path: `${fields}/properties/${field}/x-kubernetes-validations`,
  }));
  const patch = ["--type=json", `--patch=${JSON.stringify(removals)}`];
  await kubectl(["patch", "crd", "quorateclusters.quorate.io", ...patch]);
  const isAccepted = (): Promise<boolean> =>
    cluster.patch({ archive }).then(
      () => true,
      () => false,
    );
  await until("the API server accepts a short window", DONE_MS_MAX, isAccepted, 1_000);
}

describe("after Kubernetes is lost", { skip: NO_S3 }, () => {
  let store: ObjectStore;
  let pods = 0;
  const plugin = new Plugin(NAMESPACE);
  /** What the application has written to each cluster, and the last revision that it has seen. */
  const written = new Map<Name, { readonly keys: readonly string[]; readonly revision: number }>();

  async function apply(names: readonly Name[], more: readonly object[] = []): Promise<void> {
    await installOperator();
    await createNamespace(NAMESPACE);
    await store.register(NAMESPACE);
    const items = [...SHARED, ...names.flatMap((name) => manifestsOf(name)), ...more];
    await kubectl(["apply", "--filename=-"], { apiVersion: "v1", kind: "List", items });
  }

  async function loseEverything(): Promise<void> {
    await kubectl(["delete", "namespace", NAMESPACE, "--ignore-not-found"]);
    await uninstallOperator();
  }

  /** Runs `quorate ctl` as the application, with the Secret of its QuorateUser. */
  async function ctl(name: Name, ...words: readonly string[]) {
    await clusterOf(name).ready(DONE_MS_MAX);
    const isReady = (user: QuorateUser | null): boolean =>
      findCondition(user?.status?.conditions, "Ready")?.status === "True";
    await eventually("the user is ready", QUORATE_USER, refTo(`${name}-app`), isReady, DONE_MS_MAX);
    const args = [...words, "--write-out=json"];
    const { succeeded, output } = await runWithSecret(
      refTo(name),
      `app-${pods++}`,
      `${name}-app`,
      args,
    );
    assert.ok(succeeded, output);
    return JSON.parse(output) as { header: { revision: number }; kvs?: { key: string }[] };
  }

  /** Writes a key, and waits until the bucket has it. */
  async function write(name: Name, key: string): Promise<void> {
    const { revision } = (await ctl(name, "put", key, "precious")).header;
    written.set(name, { keys: [...(written.get(name)?.keys ?? []), key], revision });
    if (name === "scheduled") {
      const hasIt = (found: QuorateBackupSchedule | null): boolean =>
        (found?.status?.lastRevision ?? 0) >= revision;
      await eventually("a backup has it", QUORATE_BACKUP_SCHEDULE, refTo(name), hasIt, DONE_MS_MAX);
      return;
    }
    const isArchived = async (): Promise<boolean> => {
      const status = JSON.parse(await plugin.run("archive", name, "--output=json"));
      return status.revision >= revision && Date.parse(status.restorableTo) >= writtenAt;
    };
    const writtenAt = Date.now();
    await until("the archive has it", DONE_MS_MAX, isArchived, 3_000);
  }

  async function backUpUnprepared(): Promise<void> {
    await plugin.run("backup", "unprepared", "--store", "s3", "--path", BY_HAND.path);
  }

  async function hasItsData(name: Name): Promise<void> {
    const { header, kvs = [] } = await ctl(name, "get", "app/", "--prefix");
    const { keys, revision = Infinity } = written.get(name) ?? {};
    assert.deepEqual(
      kvs.map(({ key }) => atob(key)),
      keys,
      name,
    );
    assert.ok(header.revision > revision, `${name}: ${header.revision} is above ${revision}`);
    assert.equal(await conditionOf(name, "HistoryLeftBehind"), null);
  }

  /** Waits until the archiver has deleted the cluster's own first snapshot, which is newer than all data of earlier clusters. */
  async function letWindowPass(cluster: ClusterUnderTest): Promise<void> {
    const { clusterID } = (await cluster.get()).status ?? {};
    const manifests = (): string[] =>
      store.keys().filter((key) => new RegExp(`/${clusterID}/base/.*/manifest.json$`).test(key));
    await until("the first snapshot is stored", DONE_MS_MAX, () => manifests().length > 0, 1_000);
    const [first = ""] = manifests();
    await shortenWindow(cluster);
    await until("it has expired", DONE_MS_MAX, () => !manifests().includes(first), 1_000);
  }

  before(async () => {
    store = await ObjectStore.start();
  });
  after(async () => {
    await kubectl(["delete", "namespace", NAMESPACE, "--ignore-not-found"]);
    await store.stop();
  });

  it("the manifests have started empty clusters on the first day", async () => {
    await apply(ALL);
    await Promise.all(ALL.map((name) => write(name, "app/first")));
    for (const name of PREPARED)
      assert.equal((await conditionOf(name, "BootstrapApplied"))?.reason, "NothingToRestore");
    await backUpUnprepared();
  });

  it("no prepared cluster starts while the bucket is unreachable", async () => {
    await loseEverything();
    await store.suspend();
    await apply(ALL);
    for (const name of PREPARED) {
      await clusterOf(name).says(/newest state.*ECONNREFUSED/);
      assert.equal((await clusterOf(name).get()).status?.replicas, 0);
    }
    await store.resume();
  });

  it("the same manifests bring the data back, at a higher revision", async () => {
    await Promise.all(PREPARED.map(hasItsData));
    for (const name of PREPARED)
      assert.equal((await conditionOf(name, "BootstrapApplied"))?.reason, "Restored");
  });

  it("the manifest of 0.3.0 gets a warning, whose command brings the data back after a window", async () => {
    const cluster = clusterOf("unprepared");
    await cluster.told("HistoryLeftBehind", /kubectl quorate restore/, DONE_MS_MAX);
    // The folder of backups now ends with two unrelated clusters, and learns nothing of the restore.
    await ctl("unprepared", "put", "app/stray", "written after the empty start");
    await backUpUnprepared();
    await letWindowPass(cluster);
    await cluster.untilCondition("HistoryLeftBehind", "True", DONE_MS_MAX);
    const { message = "" } = (await conditionOf("unprepared", "HistoryLeftBehind")) ?? {};
    const [, command = ""] =
      /kubectl quorate (restore .*? --acknowledge-data-loss)/.exec(message) ?? [];
    assert.match(command, /--cluster-id/, "the archive comes before the backup");
    await plugin.run(...command.split(" "));
    await hasItsData("unprepared");
  });

  it("the data comes back a second time", async () => {
    await Promise.all(ALL.map((name) => write(name, "app/second")));
    await loseEverything();
    await apply(
      PREPARED,
      manifestsOf("unprepared", { bootstrap: { restoreNewest: { backups: BY_HAND } } }),
    );
    await Promise.all(PREPARED.map(hasItsData));
  });

  it("restoreNewest takes the archive's state, although the backups end with unrelated clusters", async () => {
    await hasItsData("unprepared");
    const { message = "" } = (await conditionOf("unprepared", "BootstrapApplied")) ?? {};
    assert.match(message, /^the cluster was restored from the archive/);
  });
});
