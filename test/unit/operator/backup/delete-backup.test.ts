// @slow
/** What happens to the file of a QuorateBackup that is deleted. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  NAMESPACE as NAMESPACES,
  PERSISTENT_VOLUME_CLAIM,
  QUORATE_BACKUP,
  QUORATE_BACKUP_STORE,
  QUORATE_CLUSTER,
} from "../../../../operator/kube/resources.ts";
import {
  ABANDON_FILE_ANNOTATION,
  FILE_FINALIZER,
  GIVE_UP_ANNOTATION,
} from "../../../../operator/backup/names.ts";
import { describeHeld } from "../../../../operator/backup/held-backups.ts";
import { reconcileBackup } from "../../../../operator/backup/reconcile-backup.ts";
import {
  BackupSandbox,
  GARBAGE_MS,
  NAMESPACE,
  RESULT,
  at,
  begun,
} from "../../../model/operator/backup-sandbox.ts";

const MINUTE = 60_000;

async function giveUp({ person }: BackupSandbox, name: string): Promise<void> {
  const annotations = { [GIVE_UP_ANNOTATION]: "true" };
  await person.mergePatch(QUORATE_BACKUP, at(name), { metadata: { annotations } });
}

describe("the files of backups with deletionPolicy Delete", () => {
  const inBucket = (path: string): object => ({ storeRef: { name: "s3" }, path });

  /** Takes the backups b0, b1, and so on. Each argument has changes to the result, and may have another destination. */
  async function taken(...backups: readonly object[]): Promise<BackupSandbox> {
    const sandbox = new BackupSandbox();
    await sandbox.furnish();
    await sandbox.make(PERSISTENT_VOLUME_CLAIM, "backups", {});
    for (const [index, { destination = inBucket("kv/"), ...result }] of backups.entries()) {
      await sandbox.makeBackup(`b${index}`, { deletionPolicy: "Delete", destination });
      await sandbox.settle(at(`b${index}`));
      await sandbox.succeed(`b${index}-backup`, { ...RESULT, revision: 42 + index, ...result });
      await sandbox.settle(at(`b${index}`));
    }
    return sandbox;
  }

  /** Deletes these backups at once, and reconciles them in this order until all are gone. Resolves to those whose files stay. */
  async function keptOf(sandbox: BackupSandbox, names: readonly string[]): Promise<string[]> {
    const erased = new Set<string>();
    const exists = (name: string): boolean =>
      sandbox.api.store.get(QUORATE_BACKUP, at(name)) !== null;
    for (const name of names) await sandbox.person.delete(QUORATE_BACKUP, at(name));
    for (let round = 0; names.some(exists); round++) {
      assert.ok(round < 5, "the deletion ends");
      for (const name of names) {
        await sandbox.settle(at(name));
        if (erased.has(name) || (await sandbox.job(`${name}-delete`)) === null) continue;
        await sandbox.succeed(`${name}-delete`, { kind: "delete", deleted: 2 });
        erased.add(name);
      }
    }
    return names.filter((name) => !erased.has(name)).toSorted();
  }

  const OTHER = { clusterId: "abc" };
  for (const names of [
    ["b0", "b1", "b2", "b3"],
    ["b3", "b2", "b1", "b0"],
  ])
    it(`stay for the newest of each lineage if ${names.join(", ")} are deleted`, async () => {
      const sandbox = await taken({}, {}, OTHER, OTHER);
      assert.deepEqual(await keptOf(sandbox, names), ["b1", "b3"]);
      assert.ok(sandbox.events.includes("b3 Warning DataKept"));
    });

  for (const [what, newer] of Object.entries({
    "is not verified": { verified: false },
    "is in another folder": { destination: inBucket("other/") },
    "has a lower revision": { revision: 7 },
  }))
    it(`stay if the newer backup ${what}`, async () => {
      assert.deepEqual(await keptOf(await taken({}, newer), ["b0"]), ["b0"]);
    });

  it("stay on a claim unless the newer backup is in the same folder of it", async () => {
    const onClaim = (subPath: string): object => ({
      destination: { pvc: { claimName: "backups", subPath } },
    });
    assert.deepEqual(await keptOf(await taken(onClaim("a"), onClaim("b")), ["b0"]), ["b0"]);
    assert.deepEqual(await keptOf(await taken(onClaim("a"), onClaim("a/")), ["b0"]), []);
  });

  it("stay for the newest one that is not given up", async () => {
    const sandbox = await taken({}, {}, {});
    await giveUp(sandbox, "b2");
    assert.deepEqual(await keptOf(sandbox, ["b0", "b1", "b2"]), ["b1"]);
  });

  it("go with the command that a schedule prints for a backup beyond its retention", async () => {
    const sandbox = await taken({}, OTHER);
    const held = describeHeld(
      [{ name: "b0", reason: "otherHistory" }],
      [await sandbox.backup("b0")],
    );
    const command = `kubectl annotate quoratebackup b0 -n data --overwrite ${GIVE_UP_ANNOTATION}=true && kubectl delete quoratebackup b0 -n data`;
    assert.equal(held?.backups[0]?.delete, command);
    await giveUp(sandbox, "b0");
    assert.deepEqual(await keptOf(sandbox, ["b0"]), []);
  });

  it("do not hold the newest backup for long if an older file cannot be deleted", async () => {
    const sandbox = await taken({}, {});
    for (const name of ["b0", "b1"]) await sandbox.person.delete(QUORATE_BACKUP, at(name));
    await sandbox.settle(at("b0"));
    await sandbox.time.run(MINUTE);
    assert.deepEqual(await keptOf(sandbox, ["b1"]), ["b1"]);
  });
});

describe("the deletion of a QuorateBackup", () => {
  async function deleted(
    sandbox: BackupSandbox,
  ): Promise<{ readonly message: string; readonly gone: boolean }> {
    await reconcileBackup(sandbox.host, at("kv-1"));
    await sandbox.time.run(GARBAGE_MS);
    const left = await sandbox.person.get(QUORATE_BACKUP, at("kv-1"));
    if (left === null) return { message: "", gone: true };
    return { message: (await sandbox.backup("kv-1")).status?.message ?? "", gone: false };
  }

  async function complete(): Promise<BackupSandbox> {
    const sandbox = await begun({ deletionPolicy: "Delete" });
    await sandbox.succeed("kv-1-backup");
    await sandbox.settle(at("kv-1"));
    await giveUp(sandbox, "kv-1");
    return sandbox;
  }

  it("is not delayed with deletionPolicy Retain, and creates no Job", async () => {
    const sandbox = await begun();
    assert.equal((await sandbox.backup("kv-1")).metadata.finalizers, undefined);
    await sandbox.person.delete(QUORATE_BACKUP, at("kv-1"));
    assert.equal((await deleted(sandbox)).gone, true);
    assert.equal(await sandbox.job("kv-1-delete"), null);
  });

  it("is delayed by a finalizer with deletionPolicy Delete, until a Job has deleted the file", async () => {
    const sandbox = await begun({ deletionPolicy: "Delete" });
    assert.equal(sandbox.mutations[0], "patch quoratebackups kv-1");
    await sandbox.succeed("kv-1-backup");
    await sandbox.settle(at("kv-1"));
    await giveUp(sandbox, "kv-1");
    await sandbox.person.delete(QUORATE_BACKUP, at("kv-1"));
    assert.match((await deleted(sandbox)).message, /being deleted/);
    const args = (await sandbox.job("kv-1-delete"))?.spec.template.spec.containers[0]?.args;
    assert.deepEqual(args?.slice(0, 2), ["transfer", "delete"]);
    assert.equal((await deleted(sandbox)).gone, false);
    await sandbox.succeed("kv-1-delete", { kind: "delete", deleted: 2 });
    assert.equal((await deleted(sandbox)).gone, true);
  });

  it("runs its Job on the nodes of the cluster, even if the cluster is gone", async () => {
    const sandbox = new BackupSandbox();
    await sandbox.furnish();
    const spec = {
      image: { pullSecrets: [{ name: "registry" }] },
      podTemplate: { spec: { tolerations: [{ key: "db", operator: "Exists" }] } },
    };
    await sandbox.person.mergePatch(QUORATE_CLUSTER, at("kv"), { spec });
    await sandbox.makeBackup("kv-1", { deletionPolicy: "Delete" });
    await sandbox.settle(at("kv-1"));
    await sandbox.succeed("kv-1-backup");
    await sandbox.settle(at("kv-1"));
    await giveUp(sandbox, "kv-1");
    await sandbox.person.delete(QUORATE_CLUSTER, at("kv"));
    await sandbox.person.delete(QUORATE_BACKUP, at("kv-1"));
    await deleted(sandbox);
    const pod = (await sandbox.job("kv-1-delete"))?.spec.template.spec;
    assert.deepEqual(pod?.["tolerations"], [{ key: "db", operator: "Exists" }]);
    assert.deepEqual(pod["imagePullSecrets"], [{ name: "registry" }]);
  });

  it("stops a running transfer first", async () => {
    const sandbox = await begun({ deletionPolicy: "Delete" });
    await sandbox.person.delete(QUORATE_BACKUP, at("kv-1"));
    assert.match((await deleted(sandbox)).message, /being stopped/);
    assert.equal(await sandbox.job("kv-1-delete"), null);
    assert.equal(await sandbox.job("kv-1-backup"), null);
    await deleted(sandbox);
    assert.notEqual(await sandbox.job("kv-1-delete"), null);
  });

  it("is retried after a failure, and reports how to leave the file behind", async () => {
    const sandbox = await complete();
    await sandbox.person.delete(QUORATE_BACKUP, at("kv-1"));
    await deleted(sandbox);
    const first = await sandbox.job("kv-1-delete");
    await sandbox.fail("kv-1-delete", "StoreUnreachable");
    const { message } = await deleted(sandbox);
    assert.match(message, /because of StoreUnreachable/);
    assert.match(message, new RegExp(ABANDON_FILE_ANNOTATION));
    assert.equal((await sandbox.job("kv-1-delete"))?.metadata.uid, first?.metadata.uid);
    await sandbox.time.run(2 * MINUTE);
    await deleted(sandbox);
    await deleted(sandbox);
    assert.notEqual((await sandbox.job("kv-1-delete"))?.metadata.uid, first?.metadata.uid);
    const annotations = { [ABANDON_FILE_ANNOTATION]: "true" };
    await sandbox.person.mergePatch(QUORATE_BACKUP, at("kv-1"), { metadata: { annotations } });
    assert.equal((await deleted(sandbox)).gone, true);
  });

  it("does not wait if its store or its volume claim is missing", async () => {
    const sandbox = await complete();
    await sandbox.person.delete(QUORATE_BACKUP_STORE, at("s3"));
    await sandbox.person.delete(QUORATE_BACKUP, at("kv-1"));
    assert.equal((await deleted(sandbox)).gone, true);
    assert.ok(sandbox.events.includes("kv-1 Warning DataKept"));
    const claimed = new BackupSandbox();
    await claimed.furnish();
    await claimed.make(PERSISTENT_VOLUME_CLAIM, "backups", {});
    await claimed.makeBackup("kv-1", {
      deletionPolicy: "Delete",
      destination: { pvc: { claimName: "backups" } },
    });
    await claimed.settle(at("kv-1"));
    await claimed.succeed("kv-1-backup");
    await claimed.settle(at("kv-1"));
    await claimed.person.delete(PERSISTENT_VOLUME_CLAIM, at("backups"));
    await claimed.person.delete(QUORATE_BACKUP, at("kv-1"));
    await claimed.time.run(GARBAGE_MS);
    assert.equal((await deleted(claimed)).gone, true);
  });

  it("runs no Job if the backup never began, and does not block the deletion of its namespace", async () => {
    const idle = new BackupSandbox();
    await idle.makeBackup("kv-1", { deletionPolicy: "Delete" });
    await idle.settle(at("kv-1"));
    assert.deepEqual((await idle.backup("kv-1")).metadata.finalizers, [FILE_FINALIZER]);
    await idle.person.delete(QUORATE_BACKUP, at("kv-1"));
    assert.equal((await deleted(idle)).gone, true);
    for (const goesFirst of [false, true]) {
      const ending = await complete();
      const namespace = { namespace: null, name: NAMESPACE };
      const metadata = { finalizers: ["test/held"] };
      await ending.person.mergePatch(NAMESPACES, namespace, { metadata });
      await ending.person.delete(NAMESPACES, namespace);
      if (goesFirst) await ending.person.delete(QUORATE_BACKUP_STORE, at("s3"));
      await ending.person.delete(QUORATE_BACKUP, at("kv-1"));
      await deleted(ending);
      assert.equal((await deleted(ending)).gone, true, `the store is deleted first: ${goesFirst}`);
      assert.equal(await ending.job("kv-1-delete"), null);
    }
  });
});
