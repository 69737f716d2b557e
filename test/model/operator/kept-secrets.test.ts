/** The CA and root's passwords live as long as the volumes. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { QuorateClusterSpec } from "../../../operator/api/gen/types.ts";
import { ownerOf } from "../../../operator/cluster/objects/owned.ts";
import {
  PERSISTENT_VOLUME_CLAIM,
  POD,
  QUORATE_CLUSTER,
  SECRET,
} from "../../../operator/kube/resources.ts";
import { textOf } from "./company.ts";
import type { Sandbox } from "./sandbox.ts";
import { MINUTE, settled } from "./settled.ts";
import { NAMESPACE } from "./world.ts";

const TLS = { unsafe: { plaintext: false } };
const AUTH = { auth: { rootSecretRef: { name: "root" } } };

const at = (name: string): { namespace: string; name: string } => ({ namespace: NAMESPACE, name });

function secrets({ api }: Sandbox): string[] {
  return api.store.all(SECRET).map(({ metadata }) => metadata.name);
}

async function deleteCluster(
  sandbox: Sandbox,
  propagation: "Background" | "Foreground" = "Background",
): Promise<void> {
  const { api, time } = sandbox;
  api.store.delete(QUORATE_CLUSTER, at("kv"), { propagation });
  await time.until(
    "it is gone",
    5 * MINUTE,
    () => sandbox.cluster === null && api.store.all(POD).length === 0,
  );
  await time.run(5_000);
}

async function create(sandbox: Sandbox, spec: Partial<QuorateClusterSpec>): Promise<void> {
  sandbox.create(spec);
  await sandbox.time.until("it is ready", 10 * MINUTE, () => sandbox.isSettled(3));
}

async function deleteClaims({ api, time }: Sandbox, ...ordinals: number[]): Promise<void> {
  for (const ordinal of ordinals)
    api.store.delete(PERSISTENT_VOLUME_CLAIM, at(`data-kv-${ordinal}`));
  await time.run(5_000);
}

describe("the CA", () => {
  for (const propagation of ["Background", "Foreground"] as const)
    it(`outlives a deletion of the cluster in the ${propagation}, and goes with the last claim`, async () => {
      const test = async (sandbox: Sandbox): Promise<void> => {
        const ca = textOf(sandbox, "kv-ca", "tls.crt");
        await deleteCluster(sandbox, propagation);
        await create(sandbox, TLS);
        assert.equal(textOf(sandbox, "kv-server-tls", "ca.crt"), ca);
        await deleteCluster(sandbox, propagation);
        await deleteClaims(sandbox, 0, 2);
        assert.deepEqual(secrets(sandbox), ["kv-ca", "kv-user-certificates"]);
        await deleteClaims(sandbox, 1);
        assert.deepEqual(secrets(sandbox), []);
      };
      await settled(821, test, TLS);
    });

  it("is kept also if an earlier operator gave it to the cluster alone", async () => {
    const test = async (sandbox: Sandbox): Promise<void> => {
      const metadata = { ownerReferences: [ownerOf(sandbox.cluster)], annotations: null };
      sandbox.api.store.mergePatch(SECRET, at("kv-ca"), { metadata }, "person");
      await sandbox.time.run(MINUTE);
      assert.deepEqual(
        sandbox.actions.map(({ kind }) => kind).filter((kind) => kind !== "settled"),
        ["metadata"],
      );
      await deleteCluster(sandbox);
      assert.deepEqual(secrets(sandbox), ["kv-ca", "kv-user-certificates"]);
    };
    await settled(822, test, TLS);
  });

  it("goes with a cluster that deletes its volumes", async () => {
    const test = async (sandbox: Sandbox): Promise<void> => {
      await deleteCluster(sandbox);
      assert.deepEqual(secrets(sandbox), []);
    };
    await settled(823, test, {
      ...TLS,
      storage: { size: "8Gi", retention: { onDelete: "Delete" } },
    });
  });

  it("gets no owner if a user has supplied it", async () => {
    const test = async (sandbox: Sandbox): Promise<void> => {
      const metadata = { ownerReferences: null, labels: null };
      const before = sandbox.api.store.mergePatch(SECRET, at("kv-ca"), { metadata }, "person");
      await sandbox.time.run(MINUTE);
      assert.deepEqual(sandbox.api.store.get(SECRET, at("kv-ca")), before);
    };
    await settled(824, test, TLS);
  });
});

describe("root's password", () => {
  it("is still known to a cluster that is created again with another one", async () => {
    await settled(825, async (sandbox) => {
      const { api, time, world } = sandbox;
      const supply = (password: string): void => {
        const data = { password: Buffer.from(password).toString("base64") };
        api.store.apply(
          SECRET,
          { apiVersion: "v1", kind: "Secret", metadata: at("root"), data },
          "person",
        );
      };
      supply("first");
      sandbox.edit(AUTH);
      await time.until("it is set", 5 * MINUTE, () => world.rootPassword === "first");
      await deleteCluster(sandbox);
      supply("second");
      await create(sandbox, AUTH);
      await time.until("it is changed", 5 * MINUTE, () => world.rootPassword === "second");
    });
  });
});
