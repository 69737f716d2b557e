import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { CONFIG_MAP, NAMESPACE, SECRET } from "../../../../operator/kube/resources.ts";
import type { KubeObject } from "../../../../operator/kube/api.ts";
import {
  Runner,
  type RunnerOptions,
  keyInLabel,
  ownKey,
} from "../../../../operator/kube/runner.ts";
import { refOfKey } from "../../../../operator/kube/key.ts";
import { Prng } from "../../../../src/base/prng.ts";
import { silentLogger } from "../../../../src/base/ports.ts";
import { configMap } from "../../../model/operator/contract/subject.ts";
import { FakeApi, type FakeClient } from "../../../model/operator/fake-api/fake-api.ts";
import { VirtualTime } from "../../../model/operator/virtual-time.ts";

interface Stage {
  readonly time: VirtualTime;
  readonly fake: FakeApi;
  readonly user: FakeClient;
  readonly controller: Runner;
  readonly reconciles: string[];
}

function stage(more: Partial<RunnerOptions> = {}): Stage {
  const time = new VirtualTime();
  const fake = new FakeApi({ time, namespaces: ["default", "one", "two"] });
  const reconciles: string[] = [];
  const controller = new Runner({
    name: "test",
    api: fake.operator,
    time,
    random: new Prng(3),
    logger: silentLogger,
    namespaces: null,
    sources: [{ resource: CONFIG_MAP, keysOf: ownKey }],
    workers: 2,
    reconcile: async ({ namespace, name }) => {
      reconciles.push(`${namespace}/${name}`);
      return { afterMs: null };
    },
    ...more,
  });
  return { time, fake, user: fake.as("user"), controller, reconciles };
}

function secret(name: string, metadata: object): KubeObject {
  return {
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name, namespace: "default", ...metadata },
  };
}

describe("a controller", () => {
  it("reconciles nothing before the first list of every source is complete, and then everything", async () => {
    const on = stage({
      sources: [
        { resource: CONFIG_MAP, keysOf: ownKey },
        { resource: SECRET, keysOf: keyInLabel("for") },
      ],
    });
    await on.user.create(CONFIG_MAP, configMap("default", "a"));
    on.fake.faults.plan({ on: { verb: "list", resource: "secrets" }, delayMs: 5000, error: null });
    on.controller.watch();
    const working = on.controller.work();
    await on.time.run(4000);
    assert.deepEqual([on.controller.synced, on.reconciles], [false, []]);
    await on.time.run(2000);
    await working;
    assert.deepEqual([on.controller.synced, on.reconciles], [true, ["default/a"]]);
    await on.controller.stop();
  });

  it("reconciles the object that a label names when the labeled object changes", async () => {
    const on = stage({
      sources: [
        { resource: CONFIG_MAP, keysOf: ownKey },
        { resource: SECRET, keysOf: keyInLabel("for") },
      ],
    });
    on.controller.watch();
    const working = on.controller.work();
    await on.time.run(100);
    await working;
    const touching = async (metadata: object, name = "s"): Promise<string[]> => {
      on.reconciles.length = 0;
      await on.user.create(SECRET, secret(name, metadata));
      await on.time.run(1000);
      await on.user.delete(SECRET, { namespace: "default", name });
      await on.time.run(1000);
      return [...new Set(on.reconciles)];
    };
    assert.deepEqual(await touching({ labels: { for: "labeled" } }), ["default/labeled"]);
    assert.deepEqual(await touching({}, "other"), []);
    await on.controller.stop();
  });

  it("reconciles both the old and the new object when a label changes", async () => {
    const on = stage({ sources: [{ resource: SECRET, keysOf: keyInLabel("for") }] });
    await on.user.create(SECRET, secret("s", { labels: { for: "one" } }));
    on.controller.watch();
    void on.controller.work();
    await on.time.run(100);
    on.reconciles.length = 0;
    await on.user.mergePatch(
      SECRET,
      { namespace: "default", name: "s" },
      { metadata: { labels: { for: "two" } } },
    );
    await on.time.run(100);
    assert.deepEqual(on.reconciles.toSorted(), ["default/one", "default/two"]);
    await on.controller.stop();
  });

  it("continues with other objects if one is malformed", async () => {
    const keysOf: RunnerOptions["sources"][number]["keysOf"] = (object) => {
      if (object.metadata.name === "odd")
        throw new TypeError("cannot read properties of undefined");
      return ownKey(object);
    };
    const on = stage({ sources: [{ resource: CONFIG_MAP, keysOf }] });
    await on.user.create(CONFIG_MAP, configMap("default", "odd"));
    await on.user.create(CONFIG_MAP, configMap("default", "plain"));
    on.controller.watch();
    void on.controller.work();
    await on.time.run(1000);
    await on.user.mergePatch(
      CONFIG_MAP,
      { namespace: "default", name: "odd" },
      { data: { x: "1" } },
    );
    await on.user.create(CONFIG_MAP, configMap("default", "later"));
    await on.time.run(1000);
    assert.deepEqual(on.reconciles, ["default/plain", "default/later"]);
    const lists = on.fake.faults.calls.filter(({ verb }) => verb === "list");
    assert.equal(lists.length, 1, "nothing had to be repeated");
    await on.controller.stop();
  });

  it("watches only the namespaces that it is given, and kinds without one in any case", async () => {
    const on = stage({
      namespaces: ["one", "two"],
      sources: [
        { resource: CONFIG_MAP, keysOf: ownKey },
        { resource: NAMESPACE, keysOf: () => [] },
      ],
    });
    for (const namespace of ["default", "one", "two"])
      await on.user.create(CONFIG_MAP, configMap(namespace, "a"));
    on.controller.watch();
    void on.controller.work();
    await on.time.run(100);
    assert.deepEqual(on.reconciles.toSorted(), ["one/a", "two/a"]);
    const lists = on.fake.faults.calls.filter(({ verb }) => verb === "list");
    assert.deepEqual(
      lists.map(({ resource, namespace }) => `${resource} ${namespace}`),
      ["configmaps one", "configmaps two", "namespaces null"],
    );
    await on.controller.stop();
  });

  it("reconciles every object from time to time, even without a change", async () => {
    const on = stage({ resyncMs: 60_000 });
    await on.user.create(CONFIG_MAP, configMap("default", "a"));
    on.controller.watch();
    void on.controller.work();
    await on.time.run(10 * 60_000);
    assert.ok(
      on.reconciles.length >= 9 && on.reconciles.length <= 12,
      `${on.reconciles.length} reconciles in ten minutes`,
    );
    await on.controller.stop();
  });

  it("reconciles nothing if it was stopped before its first list was complete", async () => {
    const on = stage();
    await on.user.create(CONFIG_MAP, configMap("default", "a"));
    on.fake.faults.plan({ on: { verb: "list" }, delayMs: 1000, error: null });
    on.controller.watch();
    void on.controller.work();
    await on.time.run(10);
    await on.controller.stop();
    await on.time.run(60_000);
    assert.deepEqual(on.reconciles, []);
  });

  it("uses the namespace and the name as the key", () => {
    assert.deepEqual(refOfKey("n/a"), { namespace: "n", name: "a" });
    assert.deepEqual(refOfKey("a"), { namespace: null, name: "a" });
  });
});
