/** Every kind of call and stream replaces a token that a member has rejected. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { Client } from "../../../src/client/client.ts";
import { Cluster } from "../../support/cluster.ts";
import { Pki } from "../../support/tls.ts";
import { until } from "../../support/tools.ts";
import { TcpProxy } from "../../support/library-clients.ts";

const PATIENCE_MS = 60_000;
const ROOT = { name: "root", password: "secret" };
const OPTIONS = { user: ROOT, timeoutMs: PATIENCE_MS, attemptTimeoutMs: PATIENCE_MS };

async function enableAuth({ auth }: Client): Promise<void> {
  await auth.addUser(ROOT.name, ROOT.password);
  await auth.addRole("root");
  await auth.grantRole(ROOT.name, "root");
  await auth.enable();
}

it("streams log in again after a change of roles has invalidated a JWT", async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-tokens-"));
  const key = join(folder.path, "token.key");
  writeFileSync(key, randomBytes(32).toString("hex"));
  const flags = ["--bcrypt-cost=4", `--auth-token=jwt,sign-method=HS256,priv-key=${key}`];
  await using cluster = await Cluster.start({ product: "quorate", members: 1, flags });
  const { endpoint } = cluster.member(0);
  const proxy = await TcpProxy.open(endpoint);
  t.after(() => proxy.close());
  await using admin = new Client({ endpoints: [endpoint], ...OPTIONS });
  await using client = new Client({ endpoints: [proxy.endpoint], ...OPTIONS });
  await enableAuth(admin);

  await t.test("a single renewal", async () => {
    const { id } = await client.leases.grant(600);
    await admin.auth.addRole("a");
    assert.equal(await client.leases.keepAliveOnce(id), 600);
  });

  await t.test("a snapshot", async () => {
    await client.kv.get("k");
    await admin.auth.addRole("b");
    assert.notEqual((await Array.fromAsync(client.maintenance.snapshot())).length, 0);
  });

  await t.test("a kept lease", async () => {
    const lease = await client.leases.keep(9);
    await admin.auth.addRole("c");
    proxy.disconnect();
    let least = Infinity;
    const isRenewed = async (): Promise<boolean> => {
      const { ttl } = await admin.leases.timeToLive(lease.id);
      least = Math.min(least, ttl);
      return ttl > least || lease.lost.aborted;
    };
    await until("the lease is renewed or lost", PATIENCE_MS, isRenewed, 100);
    assert.equal(lease.lost.aborted, false);
  });
});

it("a client with a password and a certificate logs in once authentication is enabled", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-tokens-"));
  const pki = new Pki(folder.path);
  const flags = ["--bcrypt-cost=4"];
  await using cluster = await Cluster.start({ product: "quorate", members: 1, flags, tls: pki });
  const tls = { ca: pki.trusted, cert: pki.client.certificate, key: pki.client.key };
  const options = { endpoints: [cluster.member(0).endpoint], tls, ...OPTIONS };
  await using writer = new Client(options);
  await using watcher = new Client(options);
  const watch = watcher.watch("k");
  await watch.started;
  await enableAuth(writer);
  await writer.kv.put("k", "v");
  const { value } = await watch[Symbol.asyncIterator]().next();
  assert.equal(value?.events[0]?.row.text, "v");
});
