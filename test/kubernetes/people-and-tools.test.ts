// @shares
/**
 * What people and their tools do to a cluster: delete it, restore its namespace, and copy it. All the while, an
 * application in another namespace writes to it, with the certificate and the CA that it got at the beginning.
 */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { findCondition } from "../../operator/api/conditions.ts";
import type { QuorateCluster, QuorateTask, QuorateUser } from "../../operator/api/gen/types.ts";
import type { Claim, Secret } from "../../operator/cluster/model/kube-types.ts";
import type { ObjectRef } from "../../operator/kube/api.ts";
import {
  PERSISTENT_VOLUME_CLAIM,
  POD,
  QUORATE_TASK,
  QUORATE_USER,
  SECRET,
} from "../../operator/kube/resources.ts";
import { api, conditionIn, eventually } from "./support/api.ts";
import { completed, makeBackup } from "./support/backups.ts";
import { ClusterUnderTest } from "./support/cluster.ts";
import { kubectl } from "./support/kubectl.ts";
import {
  type NamespaceBackup,
  backUpAndDelete,
  restoreNamespace,
} from "./support/namespace-backup.ts";
import { NO_NODES } from "./support/nodes.ts";
import { createNamespace, installOperator } from "./support/operator.ts";
import { Toolbox, createClaim } from "./support/toolbox.ts";
import { Witness } from "./support/witness.ts";

const [NAMESPACE, COPY, APPLICATION] = ["e2e-people", "e2e-people-copy", "e2e-people-app"];
const SPEC = { replicas: 3, auth: { rootSecretRef: { name: "root" } } };
const RESTORE = { restore: { from: { backupRef: { name: "early" } }, acknowledgeDataLoss: true } };
const STEP_MS_MAX = 300_000;
/** For the steps that stop all members. */
const OUTAGE_MS_MAX = 2 * STEP_MS_MAX;
/** Much less than the interval at which a user is reconciled without a cause. */
const FOLLOWS_MS_MAX = 30_000;

const at = (name: string, namespace = NAMESPACE): ObjectRef => ({ namespace, name });

async function inNamespace(...words: string[]): Promise<void> {
  await kubectl([...words, "--namespace", NAMESPACE]);
}

async function dataOf(secret: ObjectRef): Promise<Secret["data"]> {
  return (await api.get<Secret>(SECRET, secret))?.data;
}

async function userIs(reason: string, namespace = NAMESPACE, name = "app"): Promise<void> {
  const is = (user: QuorateUser | null): boolean =>
    findCondition(user?.status?.conditions, "Ready")?.reason === reason;
  await eventually(
    `the user says ${reason}`,
    QUORATE_USER,
    at(name, namespace),
    is,
    FOLLOWS_MS_MAX,
  );
}

async function createUser(name: string, spec: Partial<QuorateUser["spec"]>): Promise<void> {
  await api.create<QuorateUser>(QUORATE_USER, {
    apiVersion: "quorate.io/v1alpha1",
    kind: "QuorateUser",
    metadata: { name, namespace: NAMESPACE },
    spec: { clusterRef: { name: "kv" }, ...spec },
  });
  await userIs("CanLogIn", NAMESPACE, name);
}

/** Deletes a QuorateUser, and keeps a copy of its credentials in the Secret `old-NAME`. */
async function deleteUser(name: string): Promise<void> {
  const metadata = { name: `old-${name}`, namespace: NAMESPACE };
  const data = (await dataOf(at(name))) ?? {};
  await api.create<Secret>(SECRET, { apiVersion: "v1", kind: "Secret", metadata, data });
  await api.delete(QUORATE_USER, at(name));
  await eventually("the user is gone", QUORATE_USER, at(name), (is) => is === null, STEP_MS_MAX);
}

async function assertNotRestoredAgain(namespace = NAMESPACE): Promise<void> {
  const isRefused = (task: QuorateTask | null): boolean =>
    findCondition(task?.status?.conditions, "Failed")?.reason === "NotRepeated";
  await eventually(
    "the restore is not repeated",
    QUORATE_TASK,
    at("go-back", namespace),
    isRefused,
    STEP_MS_MAX,
  );
}

/** Those of `keys` that a linearizable read does not find. */
async function missing(keys: readonly string[], namespace: string): Promise<string[]> {
  const box = await Toolbox.start(at("kv", namespace), { secrets: ["app"] });
  const endpoint = `--endpoints=https://kv-client.${namespace}.svc:2379`;
  const login = ["--cacert=/app/ca.crt", "--cert=/app/tls.crt", "--key=/app/tls.key"];
  const get = ["get", "witness/", "--prefix", "--keys-only", "--command-timeout=30s"];
  const listed = await box.run("quorate", "ctl", endpoint, ...login, ...get);
  await box.stop();
  const stored = new Set(listed.split("\n"));
  return keys.filter((key) => !stored.has(key));
}

describe("a cluster in the hands of people and tools", { skip: NO_NODES }, () => {
  const folder = mkdtempSync(join(tmpdir(), "e2e-volumes-"));
  let cluster: ClusterUnderTest;
  let witness: Witness;
  let login: Secret["data"];
  let backupRevision: number | undefined;
  let backup: NamespaceBackup;
  let backedUp: readonly string[];

  before(async () => {
    await installOperator();
    cluster = await ClusterUnderTest.create(NAMESPACE, SPEC);
    await inNamespace("create", "secret", "generic", "root", "--from-literal=password=the first");
    await createClaim(at("backups"));
    await cluster.ready(STEP_MS_MAX);
    await createUser("app", { permissions: [{ prefix: "witness/" }] });
    const permissions = [{ key: "old" }];
    await createUser("deleted", { permissions });
    await createUser("retained", { permissions, deletionPolicy: "Retain" });
    await makeBackup(at("early"), { pvc: { claimName: "backups" } });
    backupRevision = (await completed(at("early"), STEP_MS_MAX)).status?.revision;
    for (const name of ["deleted", "retained"]) await deleteUser(name);
    await cluster.task("go-back", RESTORE, STEP_MS_MAX);
    await cluster.ready(STEP_MS_MAX);
    login = await dataOf(at("app"));
    await createNamespace(APPLICATION);
    const metadata = { name: "login", namespace: APPLICATION };
    await api.create<Secret>(SECRET, {
      apiVersion: "v1",
      kind: "Secret",
      metadata,
      data: login ?? {},
    });
    witness = await Witness.start(cluster.ref, { members: 3, secret: at("login", APPLICATION) });
    await witness.writes(30);
  });
  after(async () => {
    rmSync(folder, { recursive: true });
    await kubectl([
      "delete",
      "namespace",
      NAMESPACE,
      COPY,
      APPLICATION,
      "--ignore-not-found",
      "--wait=false",
    ]);
  });

  /** Waits until the application writes again, and checks all of its writes so far. */
  async function continues(step: string, pauseMsMax?: number): Promise<void> {
    await cluster.ready(STEP_MS_MAX);
    await witness.writes(30);
    await witness.assertTrue();
    await witness.assertServed(step, pauseMsMax);
    await userIs("CanLogIn");
    assert.deepEqual(await dataOf(at("app")), login);
  }

  async function deleteCluster(): Promise<void> {
    await cluster.unmake();
    await userIs("ClusterNotFound");
    for (const ordinal of [0, 1, 2])
      await eventually(
        "the pod is gone",
        POD,
        cluster.pod(ordinal),
        (pod) => pod === null,
        STEP_MS_MAX,
      );
  }

  it("gives a deleted user no access after a restore, and names a retained user", async () => {
    const box = await Toolbox.start(cluster.ref, {
      secrets: ["old-deleted", "old-retained", "kv-operator-tls"],
    });
    const putAs = (name: string): Promise<string> =>
      box.ctlAs({ ca: "/tls", own: `/old-${name}` }, "put", "old", name, "--command-timeout=30s");
    try {
      assert.equal(await putAs("retained"), "OK");
      // The certificate is revoked. A member that has yet to load the list denies the request instead.
      await assert.rejects(putAs("deleted"), /the member closed the connection|permission denied/);
      const users = await box.ctlAs({ ca: "/tls", own: "/kv-operator-tls" }, "user", "list");
      assert.doesNotMatch(users, /deleted/);
    } finally {
      await box.stop();
    }
    assert.deepEqual((await cluster.get()).status?.orphanedUsers, ["retained"]);
  });

  it("has ReadWriteOnce volumes from a CSI driver", async () => {
    const claim = await api.get<Claim>(PERSISTENT_VOLUME_CLAIM, cluster.claim(0));
    assert.deepEqual(claim?.spec?.accessModes, ["ReadWriteOnce"]);
  });

  it("keeps its CA when it is deleted and applied again with its old restore task", async () => {
    await inNamespace("delete", "quoratetask", "go-back");
    await deleteCluster();
    await cluster.make(SPEC);
    await cluster.ready(STEP_MS_MAX);
    await assert.rejects(cluster.task("go-back", RESTORE, STEP_MS_MAX), /the task was not run/);
    await assertNotRestoredAgain();
    await continues("deleted and applied again", OUTAGE_MS_MAX);
  });

  it("continues in its restored namespace, and repeats neither the backup nor the restore", async () => {
    const { clusterID } = (await cluster.get()).status ?? {};
    backup = await backUpAndDelete(NAMESPACE, folder);
    backedUp = await witness.acknowledgedKeys();
    await restoreNamespace(backup, NAMESPACE);
    await assertNotRestoredAgain();
    assert.equal((await completed(at("early"), STEP_MS_MAX)).status?.revision, backupRevision);
    await continues("restored namespace", OUTAGE_MS_MAX);
    assert.equal((await cluster.get()).status?.clusterID, clusterID);
  });

  it("is not disturbed by a copy in another namespace, which has its data, CA and user", async () => {
    const [lives, ids] = [await cluster.lives(), await cluster.ids()];
    await restoreNamespace(backup, COPY);
    const { status } = await new ClusterUnderTest(at("kv", COPY)).ready(OUTAGE_MS_MAX);
    assert.notEqual(status?.clusterID, (await cluster.get()).status?.clusterID);
    await assertNotRestoredAgain(COPY);
    await userIs("CanLogIn", COPY);
    assert.equal((await dataOf(at("app", COPY)))?.["tls.crt"], login?.["tls.crt"]);
    assert.deepEqual(await missing(backedUp, COPY), []);
    console.log(`    the copy has all ${backedUp.length} writes of the backup`);
    await continues("a copy in another namespace");
    assert.deepEqual([await cluster.lives(), await cluster.ids()], [lives, ids]);
    await kubectl(["delete", "namespace", COPY, "--wait=false"]);
  });

  it("recovers from one kept volume as its status advises", async () => {
    // Without kv-1 every quorum includes the survivor. Otherwise the other two could acknowledge writes after it has stopped.
    await inNamespace("annotate", "qc", "kv", "quorate.io/fenced-members=kv-1");
    const isFenced = ({ status }: QuorateCluster): boolean =>
      status?.members?.some(({ name, phase }) => name === "kv-1" && phase === "Fenced") ?? false;
    await cluster.until("kv-1 is fenced", isFenced, STEP_MS_MAX);
    await witness.writes(30);
    await deleteCluster();
    const acknowledged = await witness.acknowledgedKeys();
    await inNamespace("delete", "pvc", "data-kv-1", "data-kv-2");
    await cluster.make(SPEC);
    const advises = ({ status }: QuorateCluster): boolean =>
      /kubectl quorate recover kv .*--survivor kv-0/.test(conditionIn(status, "Stalled").message);
    await cluster.until("it names the survivor", advises, STEP_MS_MAX);
    const recoverQuorum = { survivor: "kv-0", acknowledgeDataLoss: true };
    await cluster.task("recover", { recoverQuorum }, STEP_MS_MAX);
    await cluster.ready(STEP_MS_MAX);
    await witness.writes(30);
    await witness.assertServed("recovery from one volume", OUTAGE_MS_MAX);
    assert.deepEqual(await missing(acknowledged, NAMESPACE), []);
    console.log(`    all ${acknowledged.length} writes from before the recovery are there`);
  });

  it("gives its user the next CA as soon as that is trusted", async () => {
    await inNamespace("annotate", "qc", "kv", "quorate.io/rotate-authority=1");
    const hasChanged = (secret: Secret | null): boolean =>
      secret?.data?.["ca.crt"] !== login?.["ca.crt"];
    await eventually(
      "clients get the next CA",
      SECRET,
      at("kv-client-tls"),
      hasChanged,
      STEP_MS_MAX,
    );
    await eventually("the user gets it", SECRET, at("app"), hasChanged, FOLLOWS_MS_MAX);
  });

  it("leaves neither its CA nor root's password behind when the last volume is deleted", async () => {
    await deleteCluster();
    const kept = ["kv-ca", "kv-operator-auth"].map((name) => at(name));
    for (const secret of kept) assert.notEqual(await dataOf(secret), undefined);
    for (const ordinal of [0, 1, 2])
      await api.delete(PERSISTENT_VOLUME_CLAIM, cluster.claim(ordinal));
    for (const secret of kept)
      await eventually(
        `${secret.name} is gone`,
        SECRET,
        secret,
        (found) => found === null,
        STEP_MS_MAX,
      );
  });
});
