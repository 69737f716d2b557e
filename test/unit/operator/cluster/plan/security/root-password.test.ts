// @slow
/** Root's password: when it is set, and where it is saved. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SECRET } from "../../../../../../operator/kube/resources.ts";
import { textOf } from "../../../../../../operator/cluster/model/pem.ts";
import { describeAction } from "../../../../../../operator/cluster/controller.ts";
import type { Secret } from "../../../../../../operator/cluster/model/kube-types.ts";
import { KubeError } from "../../../../../../operator/kube/api.ts";
import type { Sandbox } from "../../../../../model/operator/sandbox.ts";
import { MINUTE, settled } from "../../../../../model/operator/settled.ts";
import { next } from "../../next-action.ts";
import { NOW } from "../../../../../support/fixtures/observed.ts";
import { NAMESPACE } from "../../../../../model/operator/world.ts";

function put({ api }: Sandbox, password: string | Buffer): void {
  const data = { password: Buffer.from(password).toString("base64") };
  const metadata = { name: "kv-root", namespace: NAMESPACE };
  const object = { apiVersion: "v1", kind: "Secret", metadata, data };
  api.store.apply(SECRET, object, "person");
}

/** The passwords that the operator has saved. */
function savedPasswords({ api }: Sandbox): readonly string[] | null {
  const ref = { namespace: NAMESPACE, name: "kv-operator-auth" };
  const text = textOf(api.store.get(SECRET, ref) as Secret | undefined, "passwords");
  return text === null ? null : (JSON.parse(text) as string[]);
}

describe("root's password", () => {
  it("is set from the Secret, and again only when the Secret changes", async () => {
    await settled(32, async (sandbox) => {
      const { world } = sandbox;
      sandbox.edit({ auth: { rootSecretRef: { name: "kv-root" } } });
      await sandbox.time.run(MINUTE);
      assert.equal(sandbox.condition("Stalled"), "True", "there is no such Secret yet");
      put(sandbox, "first");
      await sandbox.time.run(2 * MINUTE);
      put(sandbox, "second");
      await sandbox.time.run(2 * MINUTE);
      assert.deepEqual(world.care, ["root first", "root second"]);
      assert.equal(sandbox.condition("Ready"), "True", "and the operator is root all the time");
      assert.doesNotMatch(JSON.stringify(sandbox.journal), /first|second/);
      assert.deepEqual(savedPasswords(sandbox), ["second"]);
    });
  });

  it("is the text of a Secret that was made from a file, and must be text", async () => {
    await settled(35, async (sandbox) => {
      const { world, time } = sandbox;
      put(sandbox, Buffer.from("café", "latin1"));
      sandbox.edit({ auth: { rootSecretRef: { name: "kv-root" } } });
      await time.run(MINUTE);
      assert.equal(sandbox.condition("Stalled"), "True");
      put(sandbox, Buffer.from("\ufeffcafé\r\n", "utf16le"));
      await time.run(2 * MINUTE);
      assert.deepEqual(world.care, ["root café"]);
      assert.deepEqual(savedPasswords(sandbox), ["café"]);
    });
  });

  it("stays as an earlier release set it, with its newline, until the Secret has another one", async () => {
    await settled(36, async (sandbox) => {
      const { api, world, time } = sandbox;
      const data = { passwords: Buffer.from(JSON.stringify(["old\n"])).toString("base64") };
      put(sandbox, "old");
      sandbox.edit({ auth: { rootSecretRef: { name: "kv-root" } } });
      await time.run(2 * MINUTE);
      const metadata = { name: "kv-operator-auth", namespace: NAMESPACE };
      api.store.apply(SECRET, { apiVersion: "v1", kind: "Secret", metadata, data }, "person");
      world.rootPassword = "old\n";
      put(sandbox, "old\n");
      await time.run(2 * MINUTE);
      assert.equal(world.rootPassword, "old\n");
      put(sandbox, "new\n");
      await time.run(2 * MINUTE);
      assert.equal(world.rootPassword, "new");
    });
  });

  it("keeps its newline in restored data, and after the operator's own Secret was lost", async () => {
    await settled(37, async (sandbox) => {
      const { api, world, time } = sandbox;
      world.rootPassword = "old\n";
      put(sandbox, "old\n");
      sandbox.edit({ auth: { rootSecretRef: { name: "kv-root" } } });
      await time.run(2 * MINUTE);
      assert.deepEqual([world.rootPassword, savedPasswords(sandbox)], ["old\n", ["old\n"]]);
      api.store.delete(SECRET, { namespace: NAMESPACE, name: "kv-operator-auth" });
      await time.run(2 * MINUTE);
      assert.deepEqual([world.rootPassword, savedPasswords(sandbox)], ["old\n", ["old\n"]]);
    });
  });

  it("is not set while Kubernetes refuses to save it, since the operator could not log in after the next change", async () => {
    await settled(34, async (sandbox) => {
      const { api, world, time } = sandbox;
      const error = new KubeError("forbidden", "exceeded quota");
      api.faults.plan({ on: { verb: "create", name: "kv-operator-auth" }, times: Infinity, error });
      put(sandbox, "first");
      sandbox.edit({ auth: { rootSecretRef: { name: "kv-root" } } });
      await time.run(10_000);
      assert.equal(sandbox.condition("Stalled"), "True");
      put(sandbox, "second");
      api.faults.clear();
      await time.until("second", MINUTE, () => world.rootPassword === "second");
    });
  });

  it("is known to an operator that stopped between setting it and writing the journal", async () => {
    await settled(33, async (sandbox) => {
      const { api, world, time } = sandbox;
      put(sandbox, "first");
      sandbox.edit({ auth: { rootSecretRef: { name: "kv-root" } } });
      await time.until("first", 2 * MINUTE, () => savedPasswords(sandbox)?.[0] === "first");
      await time.run(MINUTE);
      put(sandbox, "second");
      await time.until("set", MINUTE, () => {
        if (savedPasswords(sandbox)?.length !== 2) return world.rootPassword === "second";
        api.faults.plan({
          on: { verb: "update", resource: "configmaps" },
          times: 1,
          error: new KubeError("unavailable", "cannot reach the API server"),
        });
        return world.rootPassword === "second";
      });
      put(sandbox, "third");
      await time.until("third", 2 * MINUTE, () => world.rootPassword === "third");
      await time.until("healthy", 2 * MINUTE, () => sandbox.condition("Ready") === "True");
      await time.run(MINUTE);
      assert.deepEqual(savedPasswords(sandbox), ["third"]);
    });
  });

  it("of a restored backup is taken from the Secret, and can then be changed as usual", async () => {
    await settled(34, async (sandbox) => {
      const { world, time } = sandbox;
      put(sandbox, "new");
      sandbox.edit({ auth: { rootSecretRef: { name: "kv-root" } } });
      await time.until("set", 2 * MINUTE, () => world.rootPassword === "new");
      await time.run(MINUTE);
      world.rootPassword = "old";
      await time.until("locked out", MINUTE, () => sandbox.condition("Available") === "False");
      const reported = sandbox.cluster.status?.conditions?.find(({ type }) => type === "Available");
      assert.match(reported?.message ?? "", /kv-\d: etcdserver: authentication failed/);
      put(sandbox, "old");
      await time.until("in again", 2 * MINUTE, () => sandbox.condition("Ready") === "True");
      put(sandbox, "new");
      await time.until("set again", 2 * MINUTE, () => world.rootPassword === "new");
      await time.until("healthy", 2 * MINUTE, () => sandbox.condition("Ready") === "True");
    });
  });

  it("is saved during an operation, since the Secret may change before it ends", () => {
    const data = { password: Buffer.from("old").toString("base64") };
    const metadata = { name: "kv-root", namespace: "data" };
    const secret: Secret = { apiVersion: "v1", kind: "Secret", metadata, data };
    const action = next({
      spec: { auth: { rootSecretRef: { name: "kv-root" } } },
      observed: { secrets: new Map([["kv-root", secret]]) },
      operation: {
        id: "1-4",
        type: "Defragment",
        step: "Defragment",
        attempts: 0,
        startedAt: new Date(NOW).toISOString(),
        deadline: null,
        task: null,
        members: ["kv-0"],
        done: [],
      },
    });
    assert.deepEqual(action, { kind: "savePasswords", passwords: ["old"] });
  });

  it("does not appear in the log", () => {
    const line = describeAction({ kind: "savePasswords", passwords: ["geheim"] });
    assert.deepEqual(line, { action: "savePasswords", passwords: 1 });
  });
});
