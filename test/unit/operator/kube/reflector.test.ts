// @slow
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { CONFIG_MAP, SECRET } from "../../../../operator/kube/resources.ts";
import { KubeError, type KubeObject, type WatchEvent } from "../../../../operator/kube/api.ts";
import { Reflector, type ReflectorOptions } from "../../../../operator/kube/reflector.ts";
import { keyOf } from "../../../../operator/kube/key.ts";
import { Prng } from "../../../../src/base/prng.ts";
import { silentLogger } from "../../../../src/base/ports.ts";
import { configMap } from "../../../model/operator/contract/subject.ts";
import { FakeApi } from "../../../model/operator/fake-api/fake-api.ts";
import { unreachable } from "../../../model/operator/fake-api/faults.ts";
import { VirtualTime } from "../../../model/operator/virtual-time.ts";
import { SEED } from "../../../support/seed.ts";

interface Stage {
  readonly time: VirtualTime;
  readonly fake: FakeApi;
  readonly reflector: Reflector;
  readonly changed: string[];
  readonly restarts: string[];
}

function stage(more: Partial<ReflectorOptions> = {}): Stage {
  const time = new VirtualTime();
  const fake = new FakeApi({ time });
  const changed: string[] = [];
  const restarts: string[] = [];
  const reflector = new Reflector({
    api: fake.operator,
    time,
    random: new Prng(7),
    logger: silentLogger,
    resource: CONFIG_MAP,
    namespace: "default",
    onChange: (object) => changed.push(`${keyOf(object)}=${valueOf(object)}`),
    onRestart: (reason) => restarts.push(reason),
    ...more,
  });
  return { time, fake, reflector, changed, restarts };
}

function valueOf(object: KubeObject): string {
  return (object as { data?: { x?: string } }).data?.x ?? "";
}

function secret(name: string): KubeObject {
  return { apiVersion: "v1", kind: "Secret", metadata: { name, namespace: "default" } };
}

function put(fake: FakeApi, name: string, x: string): Promise<KubeObject> {
  return fake.as("user").apply(CONFIG_MAP, configMap("default", name, { x }));
}

/** The reflector has the same objects as the API server. */
function assertSame({ fake, reflector }: Stage): void {
  const sorted = (objects: readonly KubeObject[]): string[] =>
    objects.map((object) => `${keyOf(object)}@${object.metadata.resourceVersion}`).toSorted();
  assert.deepEqual(sorted([...reflector.objects.values()]), sorted(fake.store.all(CONFIG_MAP)));
}

describe("a reflector", () => {
  it("is synced after its first list, and then follows all changes", async () => {
    const on = stage();
    await put(on.fake, "a", "1");
    on.reflector.start();
    assert.equal(on.reflector.synced, false);
    const synced = on.reflector.whenSynced();
    await on.time.run(0);
    await synced;
    await put(on.fake, "b", "1");
    await put(on.fake, "a", "2");
    await on.fake.as("user").delete(CONFIG_MAP, { namespace: "default", name: "b" });
    await on.time.run(100);
    assert.deepEqual(on.changed, [
      "default/a=1",
      "default/b=1",
      "default/a=1",
      "default/a=2",
      "default/b=1",
    ]);
    assertSame(on);
  });

  it("continues after errors of list and watch, with growing delays", async () => {
    const on = stage();
    await put(on.fake, "a", "1");
    on.fake.faults.plan({ on: { verb: "list" }, times: 4, error: unreachable() });
    on.fake.faults.plan({
      on: { verb: "watch" },
      times: 3,
      error: new KubeError("internal", "500"),
    });
    on.reflector.start();
    await on.time.run(120_000);
    assert.equal(on.reflector.synced, true);
    await put(on.fake, "a", "2");
    await on.time.run(0);
    assertSame(on);
    const lists = on.fake.faults.calls.filter(({ verb }) => verb === "list").length;
    // Four that failed, one that succeeded, and one after each watch whose error may have hidden an event.
    assert.equal(lists, 8);
  });

  it("continues at its last revision after a broken connection, without a list", async () => {
    const on = stage();
    on.reflector.start();
    await on.time.run(5000);
    await put(on.fake, "a", "1");
    await on.time.run(0);
    on.fake.watches.drop();
    await put(on.fake, "b", "1");
    await on.time.run(30_000);
    assertSame(on);
    assert.equal(on.fake.faults.calls.filter(({ verb }) => verb === "list").length, 1);
    assert.deepEqual(on.restarts, ["error"]);
  });

  it("lists again if its revision was compacted, and reports the changes that it missed", async () => {
    const on = stage();
    await put(on.fake, "gone", "1");
    await put(on.fake, "kept", "1");
    on.reflector.start();
    await on.time.run(5000);
    on.changed.length = 0;
    on.fake.watches.drop();
    await put(on.fake, "kept", "2");
    await put(on.fake, "new", "1");
    await on.fake.as("user").delete(CONFIG_MAP, { namespace: "default", name: "gone" });
    on.fake.watches.forget();
    await on.time.run(30_000);
    assertSame(on);
    assert.deepEqual(on.changed, [
      "default/gone=1",
      "default/kept=1",
      "default/kept=2",
      "default/new=1",
    ]);
    assert.deepEqual(on.restarts, ["error", "expired"]);
  });

  it("reports the old and the new object if one was deleted and created again", async () => {
    const on = stage();
    await put(on.fake, "a", "old");
    on.reflector.start();
    await on.time.run(5000);
    const first = on.reflector.objects.get("default/a");
    on.changed.length = 0;
    on.fake.watches.drop();
    await on.fake.as("user").delete(CONFIG_MAP, { namespace: "default", name: "a" });
    await put(on.fake, "a", "new");
    on.fake.watches.forget();
    await on.time.run(30_000);
    assert.deepEqual(on.changed, ["default/a=old", "default/a=new"]);
    assert.notEqual(on.reflector.objects.get("default/a")?.metadata.uid, first?.metadata.uid);
  });

  it("gets newer revisions from bookmarks, even if no object of its kind changes", async () => {
    const on = stage();
    const user = on.fake.as("user");
    on.reflector.start();
    await on.time.run(5000);
    for (let at = 0; at < 5; at++) await user.create(SECRET, secret(`s${at}`));
    await on.time.run(61_000);
    // Everything before the last bookmark is forgotten.
    on.fake.watches.forget();
    on.fake.watches.drop();
    await on.time.run(30_000);
    assert.deepEqual(on.restarts, ["error"], "no list was needed");
  });

  it("ignores the result of a list or watch that ends after it was stopped", async () => {
    const on = stage();
    await put(on.fake, "a", "1");
    on.fake.faults.plan({ on: { verb: "list" }, delayMs: 1000, error: null });
    on.reflector.start();
    await on.time.run(500);
    on.reflector.stop();
    await on.time.run(10_000);
    assert.deepEqual([on.changed, on.fake.watches.size, on.reflector.synced], [[], 0, false]);
    on.reflector.start();
    on.reflector.stop();
    on.reflector.start();
    await on.time.run(10_000);
    assert.deepEqual([on.changed, on.fake.watches.size], [["default/a=1"], 1]);
    on.reflector.stop();
    await put(on.fake, "b", "1");
    await on.time.run(10_000);
    assert.deepEqual([on.changed, on.fake.watches.size], [["default/a=1"], 0]);
  });

  it("has the same objects as the API server after any sequence of writes and faults", async () => {
    for (let seed = SEED; seed < SEED + 40; seed++) {
      const random = new Prng(seed);
      const on = stage({ random: random.fork("reflector") });
      on.reflector.start();
      const user = on.fake.as("user");
      for (let step = 0; step < 60; step++) {
        const name = `o${random.between(0, 6)}`;
        const choice = random.between(0, 10);
        if (choice < 5) await put(on.fake, name, String(step));
        else if (choice < 7) await user.delete(CONFIG_MAP, { namespace: "default", name });
        else if (choice === 7) on.fake.watches.drop();
        else if (choice === 8) on.fake.watches.forget();
        else
          on.fake.faults.plan({
            on: { verb: random.chance(0.5) ? "list" : "watch" },
            error: unreachable(),
          });
        await on.time.run(random.between(0, 3000));
      }
      on.fake.faults.clear();
      await on.time.run(60_000);
      assertSame(on);
    }
  });

  it("waits between watches that end at once", async () => {
    const time = new VirtualTime();
    let watches = 0;
    const fake = new FakeApi({ time });
    const api = Object.assign(fake.as("quorate-operator"), {
      watch: async function* (): AsyncGenerator<WatchEvent> {
        watches++;
        yield { type: "BOOKMARK", resourceVersion: "1" };
      },
    });
    const reflector = new Reflector({
      api,
      time,
      random: new Prng(1),
      logger: silentLogger,
      resource: CONFIG_MAP,
      namespace: "default",
      onChange: () => {},
    });
    reflector.start();
    await time.run(60_000);
    assert.ok(watches >= 3 && watches <= 10, `${watches} watches in a minute`);
    reflector.stop();
  });
});
