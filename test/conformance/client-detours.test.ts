/** The client library when its calls and its watches get different answers: behind etcd's proxy, and after a restore. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { Client } from "../../src/client/client.ts";
import { Cluster, freePorts } from "../support/cluster.ts";
import { Running, tool, until } from "../support/tools.ts";

const LONG = { ttl: 600 };
/** A waiter without a watch reads its queue again only after `timeoutMs`. */
const PATIENT = { timeoutMs: 600_000, attemptTimeoutMs: 60_000 };

it("a watch that etcd's proxy never creates holds up no other lock", async () => {
  await using cluster = await Cluster.start({ product: "quorate", members: 1 });
  const as = (name: string, endpoint: string): Client =>
    new Client({ endpoints: [endpoint], user: { name, password: name }, ...PATIENT });
  await using direct = as("root", cluster.endpoints);
  for (const name of ["root", "ann"]) {
    await direct.auth.addUser(name, name);
    await direct.auth.addRole(name);
    await direct.auth.grantRole(name, name);
  }
  await direct.auth.grantPermission("ann", "readwrite", { prefix: "ann/" });
  await direct.auth.enable();
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const flags = [`--endpoints=${cluster.endpoints}`, `--listen-addr=${address}`];
  const command = [tool("etcd"), "grpc-proxy", "start", `--data-dir=${cluster.folder}/proxy`];
  const proxy = new Running([...command, ...flags], { timeoutMs: 300_000 });
  try {
    // The proxy carries all watches with the token of its first watcher, who may not read the second lock.
    await using ann = as("ann", address);
    await ann.watch("ann/key").started;
    await using client = as("root", address);
    await client.lock("ann/first", LONG);
    await client.lock("elsewhere", LONG);
    const lock = await client.lock("ann/last", LONG);
    await direct.kv.delete(lock.key);
    await until("the holder is told", 30_000, () => lock.lost.aborted);
  } finally {
    proxy.child.kill("SIGKILL");
    await proxy.finished;
  }
});

it("a mirror whose member hangs takes no revision from a member that has older rows", async () => {
  await using first = await Cluster.start({ product: "quorate", members: 1 });
  await using restored = await Cluster.prepare({ product: "quorate", members: 1 });
  const endpoints = [first.endpoints, restored.endpoints];
  await using client = new Client({ endpoints, timeoutMs: 120_000 });
  for (const value of ["old", "undone"]) await client.kv.put("m/k", value, PATIENT);
  // The client takes its members in turn, so some of these mirrors ask the restored member first.
  const mirrors = await Promise.all([1, 2, 3, 4].map(() => client.mirror({ prefix: "m/" })));
  restored.restart(restored.member(0));
  await restored.awaitHealthy();
  await using other = new Client({ endpoints: [restored.endpoints], ...PATIENT });
  await other.kv.put("m/k", "old");
  await other.kv.put("other", "");
  const { revision } = await other.kv.put("other", "");
  await client.kv.get("connected", { endpoint: restored.endpoints });
  await until("the client uses both members", 60_000, async () => {
    return (await client.kv.get("m/k"))?.text === "old";
  });
  first.member(0).signal("SIGSTOP");
  try {
    const seen = mirrors.map(async (mirror) => {
      await mirror.waitFor(revision);
      return mirror.get("m/k")?.text;
    });
    assert.deepEqual(await Promise.all(seen), ["old", "old", "old", "old"]);
  } finally {
    first.member(0).signal("SIGCONT");
  }
});
