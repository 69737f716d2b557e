/** A new client whose first connection leads to an impaired member. */
import assert from "node:assert/strict";
import { it, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { REDIRECTED } from "../../../src/api/impairments.ts";
import { Client, type ClientOptions } from "../../../src/client/client.ts";
import { refusingEndpoint } from "../../support/cluster.ts";
import { ScriptedMember, TcpProxy } from "../../support/library-clients.ts";

const PATIENCE_MS = 60_000;
const header = { clusterId: 1n, memberId: 1n, revision: 1, raftTerm: 1 };
const ANSWER = { header, prevKv: null, token: "t" };

/** The member `healthy` is behind `proxy`, which lets connections wait until `release` is called. */
async function start(t: TestContext, onRejected: (release: () => void) => void) {
  const healthy = await ScriptedMember.start(() => ANSWER);
  const proxy = await TcpProxy.open(healthy.endpoint);
  const release = proxy.hold();
  const sick = await ScriptedMember.start((_, { consents }) => {
    if (consents.at(-1) !== "now") return ANSWER;
    onRejected(release);
    return { code: 14, details: REDIRECTED };
  });
  t.after(() => {
    proxy.close();
    for (const member of [healthy, sick]) member.stop();
  });
  return { healthy, proxy, sick };
}

function clientOf(members: readonly { endpoint: string }[], options: ClientOptions = {}): Client {
  const endpoints = members.map(({ endpoint }) => endpoint);
  return new Client({
    endpoints,
    timeoutMs: PATIENCE_MS,
    attemptTimeoutMs: PATIENCE_MS,
    ...options,
  });
}

it("writes that an impaired member has rejected wait for a member that is still connecting", async (t) => {
  // Longer than the pause after which a call would return to the impaired member.
  const { healthy, proxy, sick } = await start(t, (release) => void sleep(100).then(release));
  await using client = clientOf([sick, proxy]);
  await Promise.all([client.kv.put("a", ""), client.kv.put("b", "")]);
  assert.deepEqual(healthy.calls, ["Put", "Put"]);
});

it("a write does not go to the member that has just rejected its login", async (t) => {
  const { healthy, proxy, sick } = await start(t, (release) => release());
  await using client = clientOf([sick, proxy], { user: { name: "ann", password: "secret" } });
  await client.kv.put("k", "");
  assert.deepEqual(sick.calls, ["Authenticate"]);
  assert.deepEqual(healthy.calls, ["Authenticate", "Put"]);
});

it("a client counts only once on endpoints that are silent or refuse connections", async (t) => {
  const { proxy, sick } = await start(t, () => {});
  using down = await refusingEndpoint();
  await using client = clientOf([sick, proxy, down], { attemptTimeoutMs: 10_000 });
  await client.kv.put("k", "");
  const before = sick.consents.length;
  assert.ok(before <= 2, `${before} attempts`);
  for (const key of ["a", "b", "c"]) await client.kv.put(key, "");
  assert.deepEqual(sick.consents.slice(before), ["later", "later", "later"]);
});
