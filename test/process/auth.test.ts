/** Users, passwords and tokens of members that run as processes. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import {
  authUserAddRequest,
  authUserChangePasswordRequest,
} from "../../src/api/gen/auth-service.ts";
import { putRequest, rangeRequest } from "../../src/api/gen/kv.ts";
import { Auth, KV, Lock, Maintenance } from "../../src/api/gen/methods.ts";
import { Client, type UserPassword } from "../../src/client/client.ts";
import { Cluster, type Member } from "../support/cluster.ts";
import { pause } from "../support/faults.ts";
import { scrape, valueOf } from "../support/scrape.ts";
import { Pki } from "../support/tls.ts";
import { until } from "../support/tools.ts";
import { onPrefix } from "../support/auth/auth-member.ts";
import { TokenClient } from "../support/auth/token-client.ts";
import { leaderFirst, withMembers } from "../support/members.ts";

const COST = "--bcrypt-cost=4";

function secret(): string {
  return randomBytes(9).toString("hex");
}

async function withToken<T>(member: Member, body: (client: TokenClient) => Promise<T>): Promise<T> {
  const client = new TokenClient(member.endpoint);
  try {
    return await body(client);
  } finally {
    client.close();
  }
}

async function login(client: TokenClient, name: string, password: string): Promise<string> {
  const { token } = await client.ask(Auth.authenticate, { name, password });
  client.token = token;
  return token;
}

/** Adds root, and ann with access to the prefix "a/". */
async function enable(client: TokenClient, root: string, ann: string): Promise<void> {
  await client.ask(Auth.userAdd, authUserAddRequest({ name: "root", password: root }));
  await client.ask(Auth.userGrantRole, { user: "root", role: "root" });
  await client.ask(Auth.userAdd, authUserAddRequest({ name: "ann", password: ann }));
  await client.ask(Auth.roleAdd, { name: "a" });
  await client.ask(Auth.roleGrantPermission, onPrefix("a", "a/"));
  await client.ask(Auth.userGrantRole, { user: "ann", role: "a" });
  await client.ask(Auth.authEnable, {});
}

/** Every file below `folder`. */
function filesOf(folder: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .map((name) => join(folder, name))
    .filter((path) => statSync(path).isFile());
}

/** Names of the texts that contain `secret` in plain text, base64 or hexadecimal. */
function textsWith(texts: ReadonlyMap<string, string>, secret: string): string[] {
  const bytes = Buffer.from(secret);
  const forms = [secret, bytes.toString("base64").replace(/=+$/, ""), bytes.toString("hex")];
  return [...texts]
    .filter(([, text]) => forms.some((form) => text.includes(form)))
    .map(([name]) => name);
}

/** Sends secrets in every kind of request. Resolves with the secrets and all responses. */
async function useSecrets(member: Member): Promise<{ secrets: string[]; responses: string[] }> {
  const [root, ann, changed, wrong, long] = [secret(), secret(), secret(), secret(), secret()];
  const secrets = [root, ann, changed, wrong, long];
  const responses: string[] = [];
  await withToken(member, async (client) => {
    await enable(client, root, ann);
    secrets.push(await login(client, "ann", ann));
    await client.ask(KV.put, putRequest({ key: Buffer.from("a/1") }));
    responses.push(await client.refusal(KV.put, putRequest({ key: Buffer.from("b/1") })));
    responses.push(await client.refusal(Auth.authenticate, { name: "ann", password: wrong }));
    responses.push(await client.refusal(Auth.authenticate, { name: "nobody", password: wrong }));
    secrets.push(await login(client, "root", root));
    const tooLong = authUserAddRequest({ name: "long", password: long.repeat(5) });
    responses.push(await client.refusal(Auth.userAdd, tooLong));
    const change = authUserChangePasswordRequest({ name: "ann", password: changed });
    await client.ask(Auth.userChangePassword, change);
    client.token = `${wrong}.7`;
    responses.push(await client.refusal(KV.range, rangeRequest({ key: Buffer.from("a/1") })));
    secrets.push(await login(client, "ann", changed));
  });
  const post = async (path: string, body: object, token = ""): Promise<string> => {
    const headers = { authorization: token };
    const url = `${member.clientUrl}${path}`;
    const response = await fetch(url, { method: "POST", body: JSON.stringify(body), headers });
    return await response.text();
  };
  const answer = await post("/v3/auth/authenticate", { name: "ann", password: changed });
  const { token } = JSON.parse(answer) as { token: string };
  secrets.push(token);
  responses.push(await post("/v3/kv/range", { key: "Yg==" }, token));
  responses.push(await post("/v3/auth/authenticate", { name: "ann", password: wrong }));
  responses.push(await post("/v3/kv/range", { key: "Yg==" }, `${wrong}.7`));
  responses.push(await (await fetch(`${member.clientUrl}/metrics`)).text());
  return { secrets: secrets.flatMap((each) => [each, each.split(".")[0] ?? each]), responses };
}

describe("passwords and tokens", () => {
  for (const scheme of ["simple", "jwt"]) {
    it(`are in no log output, metric, error, WAL or store, with --auth-token=${scheme}`, async () => {
      const key = secret();
      const keyFile = join(tmpdir(), `quorate-key-${secret()}`);
      writeFileSync(keyFile, key);
      const options = scheme === "jwt" ? `jwt,sign-method=HS256,priv-key=${keyFile}` : scheme;
      const flags = ["--log-level=debug", COST, `--auth-token=${options}`, "--metrics=extensive"];
      await withMembers(1, flags, async (cluster) => {
        const member = cluster.member(0);
        const { secrets, responses } = await useSecrets(member);
        await member.stop("SIGTERM");
        rmSync(keyFile);
        const texts = new Map(
          filesOf(cluster.folder).map((path) => [path, readFileSync(path, "latin1")]),
        );
        responses.forEach((text, at) => texts.set(`answer ${at}`, text));
        for (const each of [...secrets, key]) assert.deepEqual(textsWith(texts, each), []);
        // Proves that the search works: the user's name is in the WAL and in the log output.
        const names = textsWith(texts, "ann");
        assert.ok(
          names.some((name) => name.includes("wal")),
          "the WAL was searched",
        );
        assert.ok(
          names.some((name) => name.endsWith(".log")),
          "the log output was searched",
        );
        assert.ok(responses.some((text) => text.includes("etcd_debugging_auth_revision")));
        const tokens = /^quorate_auth_tokens (\d+)$/m.exec(responses.join("\n"))?.[1];
        assert.equal(tokens === "0", scheme === "jwt", `${tokens} tokens`);
      });
    });
  }
});

describe("users of three members", () => {
  it("are known to all members at once, and to one that received a snapshot", async () => {
    const flags = [COST, "--snapshot-catchup-entries=10", "--wal-segment-bytes=4194304"];
    await withMembers(3, flags, async (cluster) => {
      const [leader, behind] = await leaderFirst(cluster);
      await withToken(leader, (client) => enable(client, "r", "a"));
      await tokenIsKnownEverywhere(cluster, leader);
      await behind.stop("SIGKILL");
      await changeWithout(leader);
      await cluster.bounce(behind);
      await withToken(behind, async (client) => {
        await until("the member that was behind knows the new password", 30_000, () =>
          login(client, "ann", "new").then(
            () => true,
            () => false,
          ),
        );
        // The member checks its own copy of the role, which has another range now.
        const there = rangeRequest({ key: Buffer.from("a/1"), serializable: true });
        assert.match(await client.refusal(KV.range, there), /permission denied/);
        await client.ask(KV.put, putRequest({ key: Buffer.from("c/1") }));
      });
      await revisionsAreEqual(cluster);
    });
  });
});

describe("setting a user's password", () => {
  it("ends a watch only if the password is new, and a waiting lock with etcd's text", async () => {
    await withMembers(1, [COST], async ({ members: [member] }) => {
      await withToken(member, (client) => enable(client, "r", "a"));
      const user = { name: "root", password: "r" };
      await using root = new Client({ endpoints: [member.endpoint], user, timeoutMs: 60_000 });
      const setTo = (password: string): Promise<unknown> =>
        root.call(
          Auth.userChangePassword,
          authUserChangePasswordRequest({ name: "ann", password }),
          "write",
        );
      const awaitWatchers = (count: number): Promise<void> =>
        until(`${count} watchers`, 30_000, async () => {
          const metrics = await scrape(member.clientUrl);
          return valueOf(metrics.get("etcd_debugging_mvcc_watcher_total")) === count;
        });
      await withToken(member, async (ann) => {
        const watch = await fetch(`${member.clientUrl}/v3/watch`, {
          method: "POST",
          headers: { authorization: await login(ann, "ann", "a") },
          body: JSON.stringify({ create_request: { key: btoa("a/key") } }),
        });
        await awaitWatchers(1);
        await setTo("a");
        await root.kv.put("a/key", "still watched");

        const name = Buffer.from("a/lock");
        const [first, second] = [await root.leases.grant(600), await root.leases.grant(600)];
        await root.call(Lock.lock, { name, lease: first.id }, "write");
        await login(ann, "ann", "a");
        const refusal = ann.refusal(Lock.lock, { name, lease: second.id });
        await awaitWatchers(2);
        await setTo("new");
        assert.equal(await refusal, "etcdserver: invalid auth token");

        let seen = "";
        for await (const piece of watch.body) {
          seen += Buffer.from(piece).toString();
          if (seen.includes("invalid auth token")) break;
        }
        assert.ok(seen.includes(btoa("still watched")), seen);
      });
    });
  });
});

describe("a member that does not know yet that authentication is on", () => {
  it("catches up before it judges a call with a token", async () => {
    await withMembers(3, [COST], async (cluster) => {
      const [leader, behind] = await leaderFirst(cluster);
      await withToken(behind, async (client) => {
        await client.ask(KV.put, putRequest({ key: Buffer.from("a/1") })); // connects
        using paused = pause(behind);
        await withToken(leader, async (there) => {
          await enable(there, "r", "a");
          client.token = await login(there, "ann", "a");
        });
        const writing = client.ask(KV.put, putRequest({ key: Buffer.from("a/1") }));
        paused.end();
        await writing;
      });
    });
  });
});

/** A token from one member is valid at the others in the very next call. */
async function tokenIsKnownEverywhere(cluster: Cluster, leader: Member): Promise<void> {
  const token = await withToken(leader, (client) => login(client, "ann", "a"));
  for (const member of cluster.members) {
    await withToken(member, async (client) => {
      client.token = token;
      await client.ask(KV.put, putRequest({ key: Buffer.from("a/1") }));
      const here = rangeRequest({ key: Buffer.from("a/1"), serializable: true });
      await client.ask(KV.range, here);
    });
  }
}

/** Writes more entries than the log keeps for a member that is down. */
async function changeWithout(leader: Member): Promise<void> {
  await withToken(leader, async (client) => {
    await login(client, "root", "r");
    const { perm } = onPrefix("a", "a/");
    assert.ok(perm !== null);
    const gone = { role: "a", key: perm.key, rangeEnd: perm.rangeEnd };
    await client.ask(Auth.roleRevokePermission, gone);
    await client.ask(Auth.roleGrantPermission, onPrefix("a", "c/"));
    const change = authUserChangePasswordRequest({ name: "ann", password: "new" });
    await client.ask(Auth.userChangePassword, change);
    const value = randomBytes(64 * 1024);
    for (let at = 0; at < 100; at++) {
      await client.ask(KV.put, putRequest({ key: Buffer.from(`filler/${at}`), value }));
    }
  });
}

async function revisionsAreEqual(cluster: Cluster): Promise<void> {
  const found = new Set<string>();
  for (const member of cluster.members) {
    await withToken(member, async (client) => {
      await login(client, "root", "r");
      const { authRevision, enabled } = await client.ask(Auth.authStatus, {});
      const { hash } = await client.ask(Maintenance.hashKv, { revision: 0 });
      found.add(`${enabled} ${authRevision} ${hash}`);
    });
  }
  assert.equal(found.size, 1, [...found].join());
}

describe("with --client-allow-plaintext", () => {
  it("a client certificate still identifies its user, and clients without TLS need a password", async () => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-both-"));
    const pki = new Pki(folder);
    const flags = [COST, "--client-allow-plaintext"];
    const cluster = await Cluster.start({ product: "quorate", members: 1, tls: pki, flags });
    const clients: Client[] = [];
    const { clientUrl } = cluster.member(0);
    const from = (url: string, user?: UserPassword): Client => {
      const { certificate: cert, key } = pki.client;
      const client = new Client({ endpoints: [url], tls: { ca: pki.trusted, cert, key }, user });
      clients.push(client);
      return client;
    };
    try {
      const password = secret();
      const named = from(clientUrl);
      await named.auth.addUser("root", password);
      await named.auth.grantRole("root", "root");
      // `client` is the common name of the certificate.
      await named.auth.addUser("client", null);
      await named.auth.addRole("a");
      await named.auth.grantPermission("a", "readwrite", { prefix: "a/" });
      await named.auth.grantRole("client", "a");
      await named.auth.enable();
      await named.kv.put("a/1", "x");
      const plain = clientUrl.replace("https:", "http:");
      await assert.rejects(from(plain).kv.get("a/1"), /user name is empty/);
      const root = from(plain, { name: "root", password });
      assert.equal((await root.kv.get("a/1"))?.text, "x");
      await assert.rejects(named.kv.get("b"), /permission denied/);
    } finally {
      for (const client of clients) client.close();
      await cluster.stop();
      rmSync(folder, { recursive: true });
    }
  });
});
