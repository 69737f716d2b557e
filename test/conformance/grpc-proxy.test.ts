/** Watchers behind etcd's grpc-proxy, which carries all of them with the token of the first, and drops most cancellations. */
import assert from "node:assert/strict";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { freezeId } from "../../src/api/freeze-alarm.ts";
import { AlarmAction, AlarmType } from "../../src/api/gen/maintenance.ts";
import { Maintenance } from "../../src/api/gen/methods.ts";
import { Client } from "../../src/client/client.ts";
import { Cluster, freePorts, type Member } from "../support/cluster.ts";
import { CALM_THREE, counterOf, roles, stall } from "../process/sick-members.ts";
import { Sickness } from "../support/sickness.ts";
import { run, Running, tool, until } from "../support/tools.ts";

const WAIT_MS = 60_000;

/** A member with a proxy. Ann may read `ann/` and `bob/`, and Bob may read `bob/`. Each password is the user's name. */
class Scene implements AsyncDisposable {
  readonly cluster: Cluster;
  readonly root: Client;
  readonly #address: string;
  readonly #running: Running[] = [];
  #writes = 0;

  static async start(...flags: readonly string[]): Promise<Scene> {
    const all = ["--bcrypt-cost=4", ...flags];
    const cluster = await Cluster.start({ product: "quorate", members: 1, flags: all });
    return await Scene.around(cluster, cluster.member(0), cluster.member(0));
  }

  /** The proxy connects to `proxied`, and root to `direct`. */
  static async around(cluster: Cluster, proxied: Member, direct: Member): Promise<Scene> {
    const scene = new Scene(cluster, proxied, direct, `127.0.0.1:${(await freePorts(1))[0]}`);
    const { auth } = scene.root;
    for (const name of ["root", "ann", "bob"]) {
      await auth.addUser(name, name);
      await auth.addRole(name);
      await auth.grantRole(name, name);
      await auth.grantPermission(name, "read", { prefix: `${name}/` });
    }
    await auth.grantPermission("ann", "read", { prefix: "bob/" });
    await until("the proxy serves", WAIT_MS, async () => {
      return (await run(scene.#etcdctl(null, "get", "key"))).code === 0;
    });
    return scene;
  }

  private constructor(cluster: Cluster, proxied: Member, direct: Member, address: string) {
    this.cluster = cluster;
    this.#address = address;
    const user = { name: "root", password: "root" };
    this.root = new Client({ endpoints: [direct.endpoint], user, timeoutMs: WAIT_MS });
    const flags = [
      `--endpoints=${proxied.endpoint}`,
      `--listen-addr=${address}`,
      `--data-dir=${cluster.folder}/proxy`,
    ];
    this.#start([tool("etcd"), "grpc-proxy", "start", ...flags]);
  }

  #start(command: readonly string[]): Running {
    const running = new Running(command, { timeoutMs: 300_000 });
    this.#running.push(running);
    return running;
  }

  #etcdctl(user: string | null, ...words: readonly string[]): string[] {
    const login = user === null ? [] : [`--user=${user}:${user}`];
    return [tool("etcdctl"), `--endpoints=${this.#address}`, ...login, ...words];
  }

  watch(user: string | null, key: string): Running {
    return this.#start(this.#etcdctl(user, "watch", key));
  }

  /** Returns a watcher that has got an event. */
  async watching(user: string | null, key: string): Promise<Running> {
    const watcher = this.watch(user, key);
    await this.awaitEvent(watcher, key);
    return watcher;
  }

  async awaitEvent(watcher: Running, key: string): Promise<void> {
    const value = `value ${this.#writes++}.`;
    await until(`an event for ${key}`, WAIT_MS, async () => {
      assert.equal(watcher.child.exitCode, null, watcher.stderr);
      await this.root.kv.put(key, value);
      return watcher.stdout.includes(value);
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { child } of this.#running) child.kill("SIGKILL");
    await Promise.all(this.#running.map(({ finished }) => finished));
    await this.root[Symbol.asyncDispose]();
    await this.cluster[Symbol.asyncDispose]();
  }
}

async function assertEnds(watcher: Running): Promise<void> {
  await until("the watch ends", WAIT_MS, () => watcher.child.exitCode !== null);
  const { stdout, stderr } = await watcher.finished;
  assert.match(stderr, /compacted/);
  assert.doesNotMatch(stdout, /secret/);
}

const LOSSES: Readonly<Record<string, (root: Client, user: string) => Promise<unknown>>> = {
  "gets another password": ({ auth }, user) => auth.changePassword(user, "another"),
  "loses the permission": ({ auth }, user) => auth.revokePermission(user, { prefix: "bob/" }),
  "is deleted": ({ auth }, user) => auth.deleteUser(user),
};

for (const [loss, cause] of Object.entries(LOSSES)) {
  it(`a watch ends with an error if the proxy's first watcher ${loss}`, async () => {
    await using scene = await Scene.start();
    await scene.root.auth.enable();
    await scene.watching("ann", "ann/key");
    const bob = await scene.watching("bob", "bob/key");
    await cause(scene.root, "ann");
    await assertEnds(bob);
  });

  it(`a later watcher who ${loss} gets an error and no event, and watches of other keys go on`, async () => {
    await using scene = await Scene.start();
    await scene.root.auth.enable();
    const ann = await scene.watching("ann", "ann/key");
    const bob = await scene.watching("bob", "bob/key");
    await scene.root.auth.grantPermission("bob", "read", { prefix: "more/" });
    await scene.awaitEvent(bob, "bob/key");
    await cause(scene.root, "bob");
    await scene.root.kv.put("bob/key", "secret");
    await assertEnds(bob);
    await scene.awaitEvent(ann, "ann/key");
  });
}

it("a watch without a user ends when authentication is enabled, and one with a user then works", async () => {
  await using scene = await Scene.start();
  const anonymous = await scene.watching(null, "bob/key");
  await scene.root.auth.enable();
  await assertEnds(anonymous);
  await scene.watching("bob", "bob/key");
});

it("a new watch gets an error if the first watcher may not read its key", async () => {
  await using scene = await Scene.start();
  await scene.root.auth.enable();
  const bob = await scene.watching("bob", "bob/key");
  await assertEnds(scene.watch("ann", "ann/key"));
  await scene.awaitEvent(bob, "bob/key");
});

it("watches get an error if the proxy resumes them with a token that is no longer valid", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-proxy-"));
  const keyFile = join(folder.path, "jwt.key");
  writeFileSync(keyFile, "a key that is long enough for HS256");
  await using scene = await Scene.start(`--auth-token=jwt,sign-method=HS256,priv-key=${keyFile}`);
  await scene.root.auth.enable();
  const watchers = [await scene.watching("ann", "ann/key"), await scene.watching("bob", "bob/key")];
  // Any change of users outdates a JWT.
  await scene.root.auth.addUser("cy", "cy");
  await scene.cluster.member(0).stop("SIGKILL");
  scene.cluster.restart(scene.cluster.member(0));
  for (const watcher of watchers) await assertEnds(watcher);
});

it("a watch ends with an error when the cluster is frozen", async () => {
  await using scene = await Scene.start();
  const watcher = await scene.watching(null, "key");
  const freeze = { action: AlarmAction.activate, memberId: freezeId(1), alarm: AlarmType.corrupt };
  await scene.root.call(Maintenance.alarm, freeze, "write");
  await assertEnds(watcher);
});

it("watches that a stalled member forwards get the same errors", async () => {
  await Sickness.use(CALM_THREE, async (sickness, cluster) => {
    const [leader, sick] = await roles(cluster);
    await using scene = await Scene.around(cluster, sick, leader);
    await scene.root.auth.enable();
    const bout = await stall(sickness, sick, leader);
    const bob = await scene.watching("bob", "bob/key");
    assert.ok((await counterOf(sick, "forwarded")) > 0);
    await assertEnds(scene.watch("ann", "ann/key"));
    await scene.root.auth.revokePermission("bob", { prefix: "bob/" });
    await scene.root.kv.put("bob/key", "secret");
    await assertEnds(bob);
    bout.end();
  });
});
