/** The contract of writing. */
import assert from "node:assert/strict";
import { CONFIG_MAP, PERSISTENT_VOLUME_CLAIM, POD } from "../../../../operator/kube/resources.ts";
import type { Container, Pod } from "../../../../operator/cluster/model/kube-types.ts";
import {
  resizePatch,
  resizedContainers,
} from "../../../../operator/cluster/model/pod-resources.ts";
import { WIDGETS } from "./widgets.ts";
import { type Claims, type Thing, configMap, pod, present, rejects, widget } from "./subject.ts";
export const WRITING: Claims = {
  "creation sets uid, resourceVersion and creationTimestamp, and fails if the object exists":
    async ({ api, namespace }) => {
      const made = await api.create(CONFIG_MAP, configMap(namespace, "a", { x: "1" }));
      const { uid, resourceVersion, creationTimestamp } = made.metadata;
      assert.ok(uid !== undefined && resourceVersion !== undefined);
      assert.match(creationTimestamp ?? "", /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/);
      assert.deepEqual(await api.get(CONFIG_MAP, { namespace, name: "a" }), made);
      const error = await rejects(
        api.create(CONFIG_MAP, configMap(namespace, "a")),
        "alreadyExists",
        /^configmaps "a" already exists$/,
      );
      assert.equal(error.status, 409);
    },

  "a dry run stores nothing, and fails where the real request would": async ({
    api,
    namespace,
  }) => {
    const dryRun = true;
    await api.create(CONFIG_MAP, configMap(namespace, "a"), { dryRun });
    assert.equal(await api.get(CONFIG_MAP, { namespace, name: "a" }), null);
    await api.create(CONFIG_MAP, configMap(namespace, "a"));
    const again = api.create(CONFIG_MAP, configMap(namespace, "a"), { dryRun });
    await rejects(again, "alreadyExists");
  },

  "a dry run of a patch tells whether a claim may grow, and changes nothing": async ({
    api,
    namespace,
  }) => {
    const ref = { namespace, name: "c" };
    const resources = (storage: string): object => ({ resources: { requests: { storage } } });
    const claim: Thing = {
      apiVersion: "v1",
      kind: "PersistentVolumeClaim",
      metadata: { namespace, name: "c" },
      spec: { accessModes: ["ReadWriteOnce"], storageClassName: "none", ...resources("1Gi") },
    };
    await api.create(PERSISTENT_VOLUME_CLAIM, claim);
    const patch = (storage: string): Promise<Thing> =>
      api.mergePatch(
        PERSISTENT_VOLUME_CLAIM,
        ref,
        { metadata: { labels: { a: "b" } }, spec: resources(storage) },
        { dryRun: true },
      );
    await rejects(patch("2Gi"), "invalid", /immutable after creation except .* for bound claims/);
    const patched = await patch("1Gi");
    assert.deepEqual(patched.metadata.labels, { a: "b" });
    const after = present(await api.get<Thing>(PERSISTENT_VOLUME_CLAIM, ref));
    assert.equal(after.metadata.labels, undefined);
  },

  "a pod gets other CPU and memory through its subresource, and keeps its other containers":
    async ({ api, namespace }) => {
      const ref = { namespace, name: "p" };
      const source = { image: "localhost/none:1" };
      const sized = (name: string, cpu: string): Container => ({
        name,
        ...source,
        resources: { requests: { cpu } },
      });
      const containers = [sized("main", "100m"), sized("side", "100m")];
      const made = await api.create<Pod>(POD, pod(namespace, "p", { containers }));
      const patch = resizePatch({
        uid: present(made.metadata.uid),
        containers: present(
          resizedContainers(made, { spec: { containers: [sized("main", "1")] } }),
        ),
      });
      const asked = await api.mergePatch<Pod>(POD, ref, patch, {
        subresource: "resize",
        dryRun: true,
      });
      const requests = ({ spec }: Pod): unknown[] =>
        (spec?.containers ?? []).map(({ resources }) => resources?.requests?.["cpu"]);
      assert.deepEqual(requests(asked), ["1", "100m"]);
      assert.deepEqual(requests(present(await api.get<Pod>(POD, ref))), ["100m", "100m"]);
      const after = await api.mergePatch<Pod>(POD, ref, patch, { subresource: "resize" });
      assert.deepEqual(requests(after), ["1", "100m"]);
      assert.equal(after.metadata.generation, (made.metadata.generation ?? 0) + 1);
    },

  "creation in a missing namespace fails": async ({ api }) => {
    await rejects(
      api.create(CONFIG_MAP, configMap("no-such-namespace", "a")),
      "notFound",
      /namespaces "no-such-namespace" not found/,
    );
    await rejects(api.apply(CONFIG_MAP, configMap("no-such-namespace", "a")), "notFound");
  },

  "an update with an old resourceVersion is a conflict": async ({ api, namespace }) => {
    const first = await api.create(CONFIG_MAP, configMap(namespace, "a", { x: "1" }));
    const second = await api.update(CONFIG_MAP, { ...first, data: { x: "2" } });
    assert.notEqual(second.metadata.resourceVersion, first.metadata.resourceVersion);
    await rejects(
      api.update(CONFIG_MAP, { ...first, data: { x: "3" } }),
      "conflict",
      /the object has been modified; please apply your changes to the latest version and try again/,
    );
    const now = present(await api.get<Thing>(CONFIG_MAP, { namespace, name: "a" }));
    assert.deepEqual(now.data, { x: "2" });
  },

  "a write that changes nothing creates no new revision": async ({ api, namespace }) => {
    const first = await api.create(CONFIG_MAP, configMap(namespace, "a", { x: "1" }));
    const second = await api.update(CONFIG_MAP, first);
    const third = await api.apply(CONFIG_MAP, configMap(namespace, "b", { x: "1" }));
    const fourth = await api.apply(CONFIG_MAP, configMap(namespace, "b", { x: "1" }));
    assert.equal(second.metadata.resourceVersion, first.metadata.resourceVersion);
    assert.equal(fourth.metadata.resourceVersion, third.metadata.resourceVersion);
  },

  "a merge patch deletes with null, and fails with an old resourceVersion": async ({
    api,
    namespace,
  }) => {
    const ref = { namespace, name: "a" };
    const first = await api.create(CONFIG_MAP, configMap(namespace, "a", { x: "1", y: "1" }));
    const patched = await api.mergePatch<Thing>(CONFIG_MAP, ref, { data: { x: null, z: "3" } });
    assert.deepEqual(patched.data, { y: "1", z: "3" });
    const stale = {
      metadata: { resourceVersion: first.metadata.resourceVersion, labels: { a: "b" } },
    };
    await rejects(api.mergePatch(CONFIG_MAP, ref, stale), "conflict");
    await rejects(api.mergePatch(CONFIG_MAP, { namespace, name: "none" }, {}), "notFound");
  },

  "the status of a custom resource changes only through its subresource": async ({
    api,
    namespace,
  }) => {
    const ref = { namespace, name: "w" };
    const made = await api.create(WIDGETS, {
      ...widget(namespace, "w", { size: 1 }),
      status: { phase: "no" },
    } as Thing);
    assert.equal((made as Thing).status, undefined);
    assert.equal(made.metadata.generation, 1);
    const status = {
      ...widget(namespace, "w", { size: 9 }),
      status: { phase: "Ready", list: [1] },
    };
    await api.applyStatus(WIDGETS, status);
    const after = present(await api.get<Thing>(WIDGETS, ref));
    assert.deepEqual(after.status, { phase: "Ready", list: [1] });
    assert.deepEqual(after.spec, { size: 1 }, "the spec beside it is not looked at");
    assert.equal(after.metadata.generation, 1);
    const grown = await api.apply<Thing>(WIDGETS, {
      ...widget(namespace, "w", { size: 2 }),
      status: { phase: "no" },
    } as Thing);
    assert.equal(grown.metadata.generation, 2);
    assert.deepEqual(grown.status, { phase: "Ready", list: [1] });
    await api.applyStatus(WIDGETS, {
      ...widget(namespace, "w", {}),
      status: { phase: "Again" },
    } as Thing);
    const last = present(await api.get<Thing>(WIDGETS, ref));
    assert.deepEqual(last.status, { phase: "Again" }, "what is applied no more is gone");
    await rejects(
      api.applyStatus(WIDGETS, { ...widget(namespace, "none", {}), status: {} } as Thing),
      "notFound",
    );
  },
};
