/** Defaults and pruning, with the definitions of Quorate's own resources. */
import assert from "node:assert/strict";
import { CLUSTER_SPEC } from "../../../../operator/api/schema/cluster-spec.ts";
import { fillIn } from "../../../../operator/api/schema/fill-in.ts";
import type { Resource } from "../../../../operator/kube/api.ts";
import { QUORATE_CLUSTER, QUORATE_TASK, apiVersion } from "../../../../operator/kube/resources.ts";
import { type Claims, type Thing, present, rejects } from "./subject.ts";

/** The resources whose definitions these claims need. */
export const DEFINED: readonly Resource[] = [QUORATE_CLUSTER, QUORATE_TASK];

const TASK = { clusterRef: { name: "kv" }, defragment: {} };
const CLUSTER = { storage: { size: "1Gi" } };

function thing(resource: Resource, namespace: string, rest: Partial<Thing>): Thing {
  const metadata = { name: "kv", namespace };
  return { apiVersion: apiVersion(resource), kind: resource.kind, metadata, ...rest };
}

export const DEFAULTING: Claims = {
  "a new custom resource has the default status, whatever status it came with": async ({
    api,
    namespace,
  }) => {
    const task = thing(QUORATE_TASK, namespace, { spec: TASK, status: { phase: "Complete" } });
    await api.create(QUORATE_TASK, task);
    await api.apply(QUORATE_CLUSTER, thing(QUORATE_CLUSTER, namespace, { spec: CLUSTER }));
    for (const resource of DEFINED) {
      const { status } = present(await api.get<Thing>(resource, { namespace, name: "kv" }));
      assert.deepEqual(status, { observedGeneration: 0 });
    }
  },

  "defaults are filled in at every depth, and return when their field is removed": async ({
    api,
    namespace,
  }) => {
    const spec = { ...CLUSTER, tls: {} };
    const given = thing(QUORATE_CLUSTER, namespace, { spec: { ...spec, replicas: 5 } });
    await api.create(QUORATE_CLUSTER, given);
    // The second patch changes nothing, so it makes no generation.
    for (let round = 0; round < 2; round++) {
      const patch = { spec: { replicas: null } };
      const found = await api.mergePatch<Thing>(QUORATE_CLUSTER, { namespace, name: "kv" }, patch);
      assert.deepEqual(found.spec, fillIn(CLUSTER_SPEC, spec, "kept"));
      assert.equal(found.metadata.generation, 2);
    }
  },

  "nulls and unknown fields are pruned, except where the schema preserves them": async ({
    api,
    namespace,
  }) => {
    const kept = { ...CLUSTER, podTemplate: { spec: { unknown: 1 } } };
    const spec = { ...kept, storage: { size: "1Gi", unknown: 1 }, version: null, replicas: null };
    const made = await api.create(QUORATE_CLUSTER, thing(QUORATE_CLUSTER, namespace, { spec }));
    assert.deepEqual(made.spec, fillIn(CLUSTER_SPEC, kept, "kept"));
    const patch = { spec: { unknown: 1 } };
    const found = await api.mergePatch<Thing>(QUORATE_CLUSTER, { namespace, name: "kv" }, patch);
    assert.deepEqual([found.spec, found.metadata.generation], [made.spec, 1]);
  },

  "a list shows on request who has written the spec, which defaults do not change": async ({
    api,
    other,
    namespace,
  }) => {
    await other.create(QUORATE_TASK, thing(QUORATE_TASK, namespace, { spec: TASK }));
    await api.mergePatch(
      QUORATE_TASK,
      { namespace, name: "kv" },
      { metadata: { labels: { a: "b" } } },
    );
    const { items } = await api.list(QUORATE_TASK, { namespace, managedFields: true });
    const entries = present(items[0]?.metadata.managedFields);
    const writers = entries.filter(({ fieldsV1 = {} }) => "f:spec" in fieldsV1);
    assert.deepEqual(
      writers.map(({ manager }) => manager),
      ["somebody-else"],
    );
  },

  "server-side apply rejects an unknown field": async ({ api, namespace }) => {
    await api.create(QUORATE_TASK, thing(QUORATE_TASK, namespace, { spec: TASK }));
    const patch = thing(QUORATE_TASK, namespace, { status: { unknown: 1 } });
    await rejects(api.applyStatus(QUORATE_TASK, patch), "internal", /unknown: field not declared/);
  },
};
