/** With TLS and a password, the client library leaves an impaired member too. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { Client } from "../../../src/client/client.ts";
import type { Watch } from "../../../src/client/watch.ts";
import { type Member, refusingEndpoint } from "../../support/cluster.ts";
import { scrape } from "../../support/scrape.ts";
import { Sickness } from "../../support/sickness.ts";
import { Pki } from "../../support/tls.ts";
import { until } from "../../support/tools.ts";

const PATIENCE_MS = 60_000;
const ROOT = { name: "root", password: "secret" };

/** No attempt times out before its call, so timeouts cannot move this client. */
function clientOf(pki: Pki, ...members: readonly { readonly endpoint: string }[]): Client {
  return new Client({
    endpoints: members.map(({ endpoint }) => endpoint),
    tls: { ca: pki.trusted, cert: pki.client.certificate, key: pki.client.key },
    user: ROOT,
    timeoutMs: PATIENCE_MS,
    attemptTimeoutMs: PATIENCE_MS,
  });
}

/** Counts the streams of a method that a member has begun, or ended. */
async function countOf(
  member: Member,
  state: "started" | "handled",
  method: string,
): Promise<number> {
  return ((await scrape(member.clientUrl)).get(`grpc_server_${state}_total`)?.samples ?? [])
    .filter(({ labels }) => labels.get("grpc_method") === method)
    .reduce((sum, { value }) => sum + value, 0);
}

async function firstVersion(watch: Watch): Promise<number | undefined> {
  const signal = AbortSignal.timeout(PATIENCE_MS);
  signal.addEventListener("abort", () => void watch.close());
  for await (const { events } of watch) return events[0]?.row.version;
  return undefined;
}

it("watches and renewals go on at a member whose disk stalls, although their tokens are outdated", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-impaired-"));
  const key = join(folder.path, "token.key");
  writeFileSync(key, randomBytes(32).toString("hex"));
  const flags = ["--bcrypt-cost=4", `--auth-token=jwt,sign-method=HS256,priv-key=${key}`];
  await Sickness.use({ product: "quorate", members: 3, flags }, async (sickness, cluster) => {
    const all = cluster.members.map(({ endpoint }) => endpoint);
    const patient = { timeoutMs: PATIENCE_MS, attemptTimeoutMs: PATIENCE_MS };
    await using admin = new Client({ endpoints: all, user: ROOT, ...patient });
    const leaderAt = await admin.maintenance.leader();
    const sick = cluster.member(all[0] === leaderAt ? 1 : 0);
    admin.setEndpoints([leaderAt]);
    await admin.auth.addUser(ROOT.name, ROOT.password);
    await admin.auth.addRole("root");
    await admin.auth.grantRole(ROOT.name, "root");
    await admin.auth.enable();
    using down = await refusingEndpoint();
    const options = { endpoints: [sick.endpoint, down.endpoint], ...patient };
    const login = { method: "POST", body: JSON.stringify(ROOT) };
    const response = await fetch(`${sick.clientUrl}/v3/auth/authenticate`, login);
    const { token } = (await response.json()) as { token: string };
    await using fixed = new Client({ ...options, token });
    await using outdated = new Client({ ...options, user: ROOT });
    await using current = new Client({ ...options, user: ROOT });
    await using stranded = new Client({ ...options, user: ROOT });
    const [staying, first] = [fixed.watch("k"), outdated.watch("k")];
    await Promise.all([staying.started, first.started, stranded.leases.keep(600)]);
    const isRenewing = async (): Promise<boolean> =>
      (await countOf(sick, "started", "LeaseKeepAlive")) > 0;
    await until("renewals have begun", PATIENCE_MS, isRenewing, 50);
    // This invalidates the tokens, but not the open streams.
    await admin.auth.addRole("unrelated");
    await current.kv.get("k");
    const second = current.watch("k");
    await second.started;
    for (const client of [fixed, outdated, current]) client.setEndpoints(all);

    sickness.begin(sick, { kind: "writes", ms: Infinity });
    const isImpaired = async (): Promise<boolean> => {
      await admin.kv.put("nudge", "");
      return sick.hasLogged("this member is impaired");
    };
    await until(`${sick.name} is impaired`, PATIENCE_MS, isImpaired, 200);
    await admin.kv.put("k", "");
    assert.deepEqual(await Promise.all([first, second, staying].map(firstVersion)), [1, 1, 1]);
    assert.equal(await countOf(sick, "handled", "LeaseKeepAlive"), 0);
  });
});

for (const scheme of ["simple", "jwt"]) {
  it(`logins, writes, and watches leave a member whose disk stalls, with TLS and --auth-token=${scheme}`, async () => {
    using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-impaired-"));
    const tls = new Pki(folder.path);
    tls.replace("token.key", randomBytes(32).toString("hex"));
    const jwt = `jwt,sign-method=HS256,priv-key=${tls.path("token.key")}`;
    const flags = ["--bcrypt-cost=4", `--auth-token=${scheme === "jwt" ? jwt : scheme}`];
    await Sickness.use(
      { product: "quorate", members: 3, tls, flags },
      async (sickness, cluster) => {
        const { members } = cluster;
        await using admin = clientOf(tls, ...members);
        const leaderAt = await admin.maintenance.leader();
        const sick = cluster.member(cluster.member(0).endpoint === leaderAt ? 1 : 0);
        await using writer = clientOf(tls, { endpoint: leaderAt });
        await admin.auth.addUser(ROOT.name, ROOT.password);
        await admin.auth.addRole("root");
        await admin.auth.grantRole(ROOT.name, "root");
        await admin.auth.enable();
        using down = await refusingEndpoint();
        await using client = clientOf(tls, sick, down);
        await client.kv.get("k");
        const watch = client.watch("k");
        await watch.started;
        client.setEndpoints(members.map(({ endpoint }) => endpoint));
        for (const { endpoint } of members) await client.maintenance.status({ endpoint });

        sickness.begin(sick, { kind: "writes", ms: Infinity });
        const isImpaired = async (): Promise<boolean> => {
          await writer.kv.put("nudge", "");
          return sick.hasLogged("this member is impaired");
        };
        await until(`${sick.name} is impaired`, PATIENCE_MS, isImpaired, 200);
        // The client has to log in again.
        await writer.auth.changePassword(ROOT.name, ROOT.password);
        const expected = [1, 2, 3, 4, 5, 6];
        await Promise.all(expected.map(() => client.kv.put("k", "")));
        const versions: number[] = [];
        for await (const { events } of watch) {
          versions.push(...events.map(({ row }) => row.version));
          if (versions.length >= expected.length) break;
        }
        assert.deepEqual(versions, expected);
        assert.equal((await client.kv.get("k"))?.version, 6, "each write was applied once");
      },
    );
  });
}
