/** `spec.inheritedMetadata` and the metadata of volume claims, on every object of a modeled cluster. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { KubeObject } from "../../../operator/kube/api.ts";
import { PERSISTENT_VOLUME_CLAIM, POD, QUORATE_CLUSTER } from "../../../operator/kube/resources.ts";
import type { Sandbox } from "./sandbox.ts";
import { MINUTE, settled } from "./settled.ts";
import { NAMESPACE } from "./world.ts";

const WITH_TLS = { unsafe: {} };

/** Everything that was made for the cluster. */
function made(sandbox: Sandbox): readonly KubeObject[] {
  return sandbox.api.store
    .everything()
    .map(({ object }) => object)
    .filter(({ metadata }) => metadata.labels?.["quorate.io/cluster"] === "kv");
}

function podUids(sandbox: Sandbox): readonly (string | undefined)[] {
  return sandbox.api.store.all(POD).map(({ metadata }) => metadata.uid);
}

describe("inherited metadata", () => {
  it("is set on every object, follows the spec, and is removed with it, without a restart", async () => {
    await settled(
      41,
      async (sandbox) => {
        const pods = podUids(sandbox);
        const kinds = new Set(made(sandbox).map(({ kind }) => kind));
        for (const kind of ["StatefulSet", "Service", "Secret", "ConfigMap", "Pod"])
          assert.ok(kinds.has(kind), kind);
        const reaches = async (label: string | undefined, note: string | undefined) =>
          await sandbox.time.until(`${label} is everywhere`, 5 * MINUTE, () =>
            made(sandbox).every(
              ({ metadata }) =>
                metadata.labels?.["team"] === label &&
                metadata.annotations?.["example.org/note"] === note,
            ),
          );
        const annotations = { "example.org/note": "a" };
        sandbox.edit({ inheritedMetadata: { labels: { team: "orders" }, annotations } });
        await reaches("orders", "a");
        sandbox.edit({ inheritedMetadata: { labels: { team: "stock" } } });
        await reaches("stock", "a");
        const cluster = { namespace: NAMESPACE, name: "kv" };
        const patch = { spec: { inheritedMetadata: null } };
        sandbox.api.store.mergePatch(QUORATE_CLUSTER, cluster, patch, "person");
        await reaches(undefined, undefined);
        await sandbox.time.run(MINUTE);
        assert.deepEqual(podUids(sandbox), pods);
        for (const { kind, metadata } of made(sandbox))
          assert.equal(metadata.annotations?.["quorate.io/inherited"], undefined, kind);
      },
      WITH_TLS,
    );
  });

  it("reaches new members and their claims, and existing claims get their own in place", async () => {
    const spec = { ...WITH_TLS, inheritedMetadata: { labels: { team: "orders" } } };
    await settled(
      42,
      async (sandbox) => {
        const pods = podUids(sandbox);
        sandbox.edit({ storage: { size: "8Gi", annotations: { "example.org/limit": "100Gi" } } });
        const claims = (): readonly KubeObject[] => sandbox.api.store.all(PERSISTENT_VOLUME_CLAIM);
        await sandbox.time.until("the claims are annotated", 5 * MINUTE, () =>
          claims().every(({ metadata }) => metadata.annotations?.["example.org/limit"] === "100Gi"),
        );
        assert.deepEqual(podUids(sandbox), pods);
        sandbox.edit({ replicas: 5 });
        await sandbox.time.until("grown", 10 * MINUTE, () => sandbox.isSettled(5));
        await sandbox.time.run(MINUTE);
        assert.equal(claims().length, 5);
        for (const { metadata } of claims())
          assert.deepEqual(
            [metadata.labels?.["team"], metadata.annotations?.["example.org/limit"]],
            ["orders", "100Gi"],
          );
        for (const { kind, metadata } of made(sandbox))
          assert.equal(metadata.labels?.["team"], "orders", `${kind} ${metadata.name}`);
      },
      spec,
    );
  });
});
