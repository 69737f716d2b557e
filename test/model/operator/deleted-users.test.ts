/** Users that a restore brings back after their QuorateUsers were deleted. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  CONFIG_MAP,
  NAMESPACE as NAMESPACES,
  QUORATE_CLUSTER,
  QUORATE_USER,
} from "../../../operator/kube/resources.ts";
import { recordDeletion } from "../../../operator/users/deletions.ts";
import { at } from "./problems.ts";
import { CLUSTER, type Sandbox } from "./sandbox.ts";
import { MINUTE, settled } from "./settled.ts";
import { backUp, createUser, deleteUser, make, reconcile } from "./users.ts";
import { NAMESPACE } from "./world.ts";

const ONE = { replicas: 1, unsafe: { plaintext: true, usersWithoutAuth: true } };
const FILE = { pvc: { claimName: "shelf", path: "kv.db" } };

const usersOf = ({ world }: Sandbox): string[] => [...world.users.keys()].toSorted();

/** Resolves to the users at the moment when the operation ends. */
async function restore(sandbox: Sandbox, from: object = FILE): Promise<string[]> {
  let users: string[] | null = null;
  sandbox.onAction = (action) => {
    if (action.kind === "journal" && action.document.history.at(-1)?.type === "Restore")
      users ??= usersOf(sandbox);
  };
  sandbox.task("back", { restore: { from, acknowledgeDataLoss: true } });
  const isComplete = (): boolean => sandbox.taskStatus("back")?.phase === "Complete";
  await sandbox.time.until("the restore is complete", 15 * MINUTE, isComplete);
  return users ?? assert.fail("the operation has not ended");
}

/** Restores a backup that has the deleted user "web". One call to the members fails for the given time. */
async function restoreDeletedUser(sandbox: Sandbox, failing: string, ms: number): Promise<void> {
  await createUser(sandbox, "web");
  backUp(sandbox);
  await deleteUser(sandbox, "web");
  const end = sandbox.time.wall() + ms;
  sandbox.onCall = async (call) => {
    if (call === failing && sandbox.time.wall() < end) throw new Error("deadline exceeded");
  };
  await restore(sandbox);
}

describe("a restore", () => {
  it("removes the users that the operator has deleted, keeps all others, and names the orphans", async () => {
    const scene = async (sandbox: Sandbox): Promise<void> => {
      await createUser(sandbox, "deleted", { userName: "team/deleted" });
      await createUser(sandbox, "live");
      await createUser(sandbox, "retained", { deletionPolicy: "Retain" });
      await createUser(sandbox, "again");
      sandbox.world.users.set("by-hand", ["readers"]);
      sandbox.world.users.set("unrecorded", ["quorate.io/user/unrecorded"]);
      backUp(sandbox);
      for (const name of ["deleted", "retained", "again"]) await deleteUser(sandbox, name);
      await createUser(sandbox, "again", { deletionPolicy: "Retain" });
      await deleteUser(sandbox, "again");
      const kept = ["again", "by-hand", "live", "retained", "unrecorded"];
      assert.deepEqual(await restore(sandbox), kept);
      assert.deepEqual(sandbox.cluster.status?.orphanedUsers, ["again", "retained", "unrecorded"]);
    };
    await settled(1, scene, ONE);
  });

  for (const failing of ["roles", "rolesOf web", "removeUser web"])
    it(`is not complete while the call ${failing} fails`, async () => {
      const scene = async (sandbox: Sandbox): Promise<void> => {
        await restoreDeletedUser(sandbox, failing, 3 * MINUTE);
        assert.deepEqual(usersOf(sandbox), []);
        assert.doesNotMatch(sandbox.taskStatus("back")?.message ?? "", /deleted users/);
      };
      await settled(6, scene, ONE);
    });

  it("ends with a warning if the users cannot be read for ten minutes", async () => {
    const scene = async (sandbox: Sandbox): Promise<void> => {
      await restoreDeletedUser(sandbox, "roles", 11 * MINUTE);
      assert.match(sandbox.taskStatus("back")?.message ?? "", /deleted users may have access/);
      await sandbox.time.until("it is removed", 2 * MINUTE, () => usersOf(sandbox).length === 0);
    };
    await settled(7, scene, ONE);
  });

  it("keeps a user that a person has made under the name of a deleted one", async () => {
    const scene = async (sandbox: Sandbox): Promise<void> => {
      await createUser(sandbox, "web");
      await deleteUser(sandbox, "web");
      sandbox.world.users.set("web", ["readers"]).set("other", ["quorate.io/user/web"]);
      backUp(sandbox);
      assert.deepEqual(await restore(sandbox), ["other", "web"]);
      assert.equal(sandbox.cluster.status?.orphanedUsers, undefined);
    };
    await settled(2, scene, ONE);
  });

  it("knows the deletions of an earlier cluster with the same name", async () => {
    const scene = async (sandbox: Sandbox): Promise<void> => {
      await createUser(sandbox, "web");
      backUp(sandbox);
      await deleteUser(sandbox, "web");
      sandbox.api.store.delete(QUORATE_CLUSTER, at(CLUSTER));
      await sandbox.time.run(MINUTE);
      sandbox.create(ONE);
      await sandbox.time.until("it is back", 10 * MINUTE, () => sandbox.isSettled(1));
      assert.deepEqual(await restore(sandbox), []);
    };
    await settled(3, scene, ONE);
  });

  it("of another cluster's data follows the deletions of that cluster, but no later ones", async () => {
    const scene = async (sandbox: Sandbox): Promise<void> => {
      for (const name of ["earlier", "later"])
        sandbox.world.users.set(name, [`quorate.io/user/${name}`]);
      backUp(sandbox);
      const other = { namespace: NAMESPACE, name: "db" };
      await recordDeletion(sandbox.api.operator, other, null, "earlier");
      sandbox.restores.archives.set(`${NAMESPACE}/db`, [1]);
      const archive = { pvc: { claimName: "shelf" }, cluster: "db" };
      assert.deepEqual(await restore(sandbox, { archive }), ["later"]);
      await recordDeletion(sandbox.api.operator, other, null, "later");
      await sandbox.time.run(10_000);
      assert.deepEqual(usersOf(sandbox), ["later"]);
    };
    await settled(4, scene, ONE);
  });
});

describe("a deleted QuorateUser", () => {
  it("does not come back with the kept volumes of a cluster that was deleted first", async () => {
    const scene = async (sandbox: Sandbox): Promise<void> => {
      await createUser(sandbox, "web");
      await createUser(sandbox, "retained", { deletionPolicy: "Retain" });
      sandbox.api.store.delete(QUORATE_CLUSTER, at(CLUSTER));
      await sandbox.time.run(MINUTE);
      for (const name of ["web", "retained"]) await deleteUser(sandbox, name);
      assert.equal(sandbox.api.store.get(QUORATE_USER, at("web")), null);
      sandbox.create(ONE);
      await sandbox.time.until("it is back", 10 * MINUTE, () => sandbox.isSettled(1));
      assert.deepEqual(usersOf(sandbox), ["retained"]);
    };
    await settled(8, scene, ONE);
  });

  it("does not hold up the deletion of its namespace, which takes no new record", async () => {
    const scene = async (sandbox: Sandbox): Promise<void> => {
      const { store } = sandbox.api;
      await createUser(sandbox, "web");
      store.delete(QUORATE_CLUSTER, at(CLUSTER));
      await sandbox.time.run(MINUTE);
      store.delete(NAMESPACES, { namespace: null, name: NAMESPACE });
      await deleteUser(sandbox, "web");
      assert.equal(store.get(QUORATE_USER, at("web")), null);
    };
    await settled(9, scene, ONE);
  });

  it("loses its access even if the deletion cannot be recorded, and stays until it is", async () => {
    const scene = async (sandbox: Sandbox): Promise<void> => {
      const { store } = sandbox.api;
      make(sandbox, CONFIG_MAP, "kv-deleted-users", { data: { theirs: "1" } });
      await createUser(sandbox, "web");
      await deleteUser(sandbox, "web");
      assert.deepEqual(usersOf(sandbox), []);
      assert.match(JSON.stringify(store.get(QUORATE_USER, at("web"))), /belongs to another owner/);
      store.delete(CONFIG_MAP, at("kv-deleted-users"));
      await reconcile(sandbox, "web");
      assert.equal(store.get(QUORATE_USER, at("web")), null);
    };
    await settled(5, scene, ONE);
  });
});
