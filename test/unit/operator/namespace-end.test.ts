// @slow
/** A namespace that is deleted together with the operator's rights to it. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { silentLogger } from "../../../src/base/ports.ts";
import { Prng } from "../../../src/base/prng.ts";
import { readConfig } from "../../../operator/runtime/config.ts";
import { KubeError, type Resource } from "../../../operator/kube/api.ts";
import { Runner } from "../../../operator/kube/runner.ts";
import { setFinalizer } from "../../../operator/kube/finalizer.ts";
import {
  NAMESPACE as NAMESPACES,
  QUORATE_BACKUP,
  QUORATE_CLUSTER,
  QUORATE_USER,
  apiVersion,
} from "../../../operator/kube/resources.ts";
import { namespaceController } from "../../../operator/namespace-end.ts";
import { FakeApi } from "../../model/operator/fake-api/fake-api.ts";
import { customKind } from "../../model/operator/fake-api/kinds.ts";
import { VirtualTime } from "../../model/operator/virtual-time.ts";

const NAMESPACE = "data";
const KINDS = [QUORATE_CLUSTER, QUORATE_BACKUP, QUORATE_USER];
const HELD: readonly (readonly [Resource, string])[] = [
  [QUORATE_CLUSTER, "quorate.io/volumes"],
  [QUORATE_BACKUP, "quorate.io/stored-file"],
  [QUORATE_USER, "quorate.io/user"],
];
/** `namespaceDeletionGracePeriod` in Kubernetes' namespace controller. */
const GRACE_MS = 5_000;

describe("a namespace that is being deleted", () => {
  it("is not held by a finalizer of the operator, whose rights end after five seconds", async () => {
    const time = new VirtualTime();
    const api = new FakeApi({
      time,
      kinds: KINDS.map((resource) => customKind(resource)),
      namespaces: [NAMESPACE],
    });
    const person = api.as("person");
    for (const [resource, finalizer] of HELD)
      await person.create(resource, {
        apiVersion: apiVersion(resource),
        kind: resource.kind,
        metadata: { name: "kv", namespace: NAMESPACE, finalizers: [finalizer, "example.org/a"] },
      });
    const { name, sources, build } = namespaceController();
    const controller = new Runner({
      name,
      sources,
      api: api.operator,
      time,
      random: new Prng(1),
      logger: silentLogger,
      namespaces: [NAMESPACE],
      workers: 1,
      reconcile: build({
        api: api.operator,
        time,
        random: new Prng(2),
        logger: silentLogger,
        recorder: { event: () => {} },
        gauges: { cluster: () => {}, schedule: () => {} },
        config: readConfig([], { env: {}, resolvConf: "", namespace: null }),
        version: "1.2.3",
      }).reconcile,
    });
    const finalizersOf = async (resource: Resource): Promise<readonly string[]> =>
      (await person.get(resource, { namespace: NAMESPACE, name: "kv" }))?.metadata.finalizers ?? [];
    controller.watch();
    void controller.work();
    await time.run(60_000);
    assert.equal((await finalizersOf(QUORATE_CLUSTER)).length, 2, "the namespace stays");
    const ref = { namespace: null, name: NAMESPACE };
    await person.mergePatch(NAMESPACES, ref, { metadata: { finalizers: ["test/held"] } });
    await person.delete(NAMESPACES, ref);
    await time.run(GRACE_MS);
    api.faults.hook = ({ manager }) => {
      if (manager === "quorate-operator") throw new KubeError("forbidden", "no RoleBinding");
    };
    for (const [resource] of HELD)
      assert.deepEqual(await finalizersOf(resource), ["example.org/a"], resource.kind);
    api.faults.hook = () => {};
    const cluster = await person.get(QUORATE_CLUSTER, { namespace: NAMESPACE, name: "kv" });
    assert.ok(cluster !== null);
    await assert.rejects(
      setFinalizer(api.operator, QUORATE_CLUSTER, cluster, "quorate.io/volumes", "add"),
      /the namespace data is being deleted/,
    );
    await controller.stop();
  });
});
