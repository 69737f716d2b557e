import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { KubeObject, Resource } from "../../../../operator/kube/api.ts";
import { Runner } from "../../../../operator/kube/runner.ts";
import { QUORATE_CLUSTER, QUORATE_USER, apiVersion } from "../../../../operator/kube/resources.ts";
import { userController } from "../../../../operator/users/controller.ts";
import { silentLogger } from "../../../../src/base/ports.ts";
import { Prng } from "../../../../src/base/prng.ts";
import { FakeApi } from "../../../model/operator/fake-api/fake-api.ts";
import { customKind } from "../../../model/operator/fake-api/kinds.ts";
import { VirtualTime } from "../../../model/operator/virtual-time.ts";

describe("the controller of users", () => {
  it("reconciles the users of a cluster whose certificates change, or that is deleted", async () => {
    const time = new VirtualTime();
    const kinds = [QUORATE_USER, QUORATE_CLUSTER].map((resource) => customKind(resource));
    const api = new FakeApi({ time, kinds, namespaces: ["one", "two"] });
    const make = (resource: Resource, namespace: string, name: string, spec: object): void => {
      const head = { apiVersion: apiVersion(resource), kind: resource.kind };
      api.store.create(
        resource,
        { ...head, metadata: { name, namespace }, spec } as KubeObject,
        "person",
      );
    };
    make(QUORATE_CLUSTER, "one", "kv", {});
    make(QUORATE_USER, "one", "web", { clusterRef: { name: "kv" } });
    make(QUORATE_USER, "one", "other", { clusterRef: { name: "other" } });
    make(QUORATE_USER, "two", "web", { clusterRef: { name: "kv" } });
    const reconciles: string[] = [];
    const controller = new Runner({
      name: "users",
      sources: userController().sources,
      api: api.operator,
      time,
      random: new Prng(1),
      logger: silentLogger,
      namespaces: null,
      workers: 1,
      reconcile: async ({ namespace, name }) => {
        reconciles.push(`${namespace}/${name}`);
        return { afterMs: null };
      },
    });
    const reconciled = async (): Promise<string[]> => {
      await time.run(1_000);
      return [...new Set(reconciles.splice(0))];
    };
    controller.watch();
    void controller.work();
    await reconciled();

    const cluster = { namespace: "one", name: "kv" };
    const conditions = [{ type: "TLSReady", status: "False", reason: "Issuing" }];
    api.setStatus(QUORATE_CLUSTER, cluster, { conditions });
    assert.deepEqual(await reconciled(), ["one/web"]);
    api.setStatus(QUORATE_CLUSTER, cluster, { conditions, leader: "kv-1" });
    assert.deepEqual(await reconciled(), []);
    api.store.delete(QUORATE_CLUSTER, cluster);
    assert.deepEqual(await reconciled(), ["one/web"]);
    await controller.stop();
  });
});
