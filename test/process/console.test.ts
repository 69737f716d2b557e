/** The console's server on a real member. Its pages are tested in test/conformance. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { createInterface } from "node:readline";
import { after, before, describe, it } from "node:test";
import type { OpenedVersion, Versions } from "../../node/console/api.ts";
import { Values } from "../../node/console/values.ts";
import { Client, op } from "../../src/client/client.ts";
import { readEvents } from "../../src/reports/events.ts";
import type { TreeLevel } from "../../src/reports/key-tree.ts";
import { Cluster, commandOf, USUAL } from "../support/cluster.ts";
import { run, Running, until } from "../support/tools.ts";
import { PATIENT } from "../support/patient.ts";

let cluster: Cluster;
let client: Client;
let page: URL;
const consoles: Running[] = [];

async function startConsole(...flags: readonly string[]): Promise<URL> {
  const command = [
    ...commandOf("quorate"),
    "console",
    ...(flags[0]?.startsWith("--endpoints=") ? [] : [`--endpoints=${cluster.endpoints}`]),
    ...flags,
  ];
  const running = new Running(command, { timeoutMs: 300_000 });
  consoles.push(running);
  await until("the console's address", 60_000, () => running.stdout.endsWith("\n"));
  return new URL(/http:\S+/.exec(running.stdout)?.[0] ?? "");
}

async function open(at: URL, path: string, headers: object = {}): Promise<IncomingMessage> {
  const authorization = `Bearer ${at.searchParams.get("token")}`;
  const request = get(new URL(path, at), { headers: { authorization, ...headers }, agent: false });
  const [response] = (await once(request, "response")) as [IncomingMessage];
  return response;
}

async function statusOf(at: URL, path: string, headers: object = {}): Promise<number | undefined> {
  return (await open(at, path, headers)).destroy().statusCode;
}

async function ask<Answer>(at: URL, route: string, query: Record<string, string>): Promise<Answer> {
  const response = await open(at, `/api/${route}?${new URLSearchParams(query).toString()}`);
  const body = Buffer.concat(await response.toArray()).toString();
  assert.equal(response.statusCode, 200, body);
  return JSON.parse(body) as Answer;
}

/** All pages of a level: each folder with its number of keys. */
async function level(at: URL, prefix: string): Promise<string[]> {
  const names: string[] = [];
  for (let from: string | undefined = prefix; from !== undefined;) {
    const { entries, next }: TreeLevel = await ask<TreeLevel>(at, "keys", { prefix, from });
    assert.ok(entries.length <= 500);
    names.push(
      ...entries.map((one) => (one.kind === "key" ? one.text : `${one.text} ${one.keys}`)),
    );
    from = next?.text;
  }
  return names;
}

const numbered = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, at) => `${prefix}${String(at).padStart(4, "0")}`);

before(async () => {
  cluster = await Cluster.start({ product: "quorate", members: 1 });
  client = new Client({ endpoints: [cluster.endpoints], ...PATIENT });
  const keys = [
    ..."a a/ a/b/c a/b/d a/c a0 secret/x".split(" "),
    ...numbered("a/many/", 1200),
    Buffer.from([0xff, 0x2f, 0x00]),
    Buffer.from([0xff, 0xff]),
  ];
  for (let at = 0; at < keys.length; at += 100) {
    const puts = keys.slice(at, at + 100).map((key) => op.put(key, "v"));
    await client.kv
      .txn()
      .do(...puts)
      .commit();
  }
  page = await startConsole();
});

after(async () => {
  for (const running of consoles) running.child.kill("SIGINT");
  const ended = await Promise.all(consoles.map(async ({ finished }) => finished));
  client.close();
  await cluster.stop();
  for (const { code, stderr } of ended) assert.deepEqual({ code, stderr }, { code: 0, stderr: "" });
});

describe("the console", () => {
  it("serves its page under a policy that allows nothing from elsewhere", async () => {
    for (const path of ["/", "/console.js", "/console.css"]) {
      const { statusCode, headers } = (await open(page, path, { authorization: "" })).destroy();
      assert.equal(statusCode, 200);
      assert.match(String(headers["content-security-policy"]), /^default-src 'self';/);
    }
  });

  it("answers only with its token, to its own pages, and only reads", async () => {
    assert.equal(await statusOf(page, "/api/overview"), 200);
    assert.equal(await statusOf(page, "/api/overview", { authorization: "Bearer 0" }), 401);
    assert.equal(await statusOf(page, "/api/overview", { host: "site.example" }), 403);
    assert.equal(await statusOf(page, "/api/overview", { origin: "http://site.example" }), 403);
    assert.equal(await statusOf(page, "/api/constructor"), 404);
    assert.equal(await statusOf(page, "/api/events?since=yesterday"), 400);
    assert.equal(await statusOf(page, "/api/value?key="), 400);
    assert.equal(await statusOf(page, "/api/history"), 400);
    assert.equal(await statusOf(page, "/api/version?key=a"), 400);
    assert.equal((await fetch(page, { method: "POST" })).status, 405);
  });

  it("lists each level of the tree completely, with any bytes in the keys", async () => {
    const top = ["a", "a/ 1204", "a0", "secret/ 1", String.raw`\xff/ 1`, String.raw`\xff\xff`];
    assert.deepEqual(await level(page, ""), top);
    assert.deepEqual(await level(page, "a/"), ["a/", "a/b/ 2", "a/c", "a/many/ 1200"]);
    assert.deepEqual(await level(page, "a/many/"), numbered("a/many/", 1200));
    assert.deepEqual(await level(page, "a/many/000"), numbered("a/many/", 10));
    assert.deepEqual(await level(page, String.raw`\xff/`), [String.raw`\xff/\x00`]);
    assert.deepEqual(await level(page, "none/"), []);
  });

  it("streams changes to 16 pages, and to another when one has left", async () => {
    const path = "/api/changes?prefix=live/";
    const streams = await Promise.all(Array.from({ length: 16 }, async () => open(page, path)));
    assert.equal(await statusOf(page, path), 429);
    await client.kv.put("live/one", "abc");
    for await (const line of createInterface(streams[0] as IncomingMessage)) {
      if (!line.includes("live/one")) continue;
      assert.match(line, /"kind":"created","revision":\d+,"bytes":3/);
      break;
    }
    for (const stream of streams) stream.destroy();
    await until("a free watch", 30_000, async () => (await statusOf(page, path)) === 200);
  });

  it("says why it streams no changes without a quorum", async () => {
    await using pair = await Cluster.start({ product: "quorate", members: 2, flags: USUAL });
    await pair.member(1).stop("SIGKILL");
    await until("the leader is lost", 60_000, async () => {
      const metrics = await fetch(`${pair.member(0).httpUrl}/metrics`);
      return (await metrics.text()).includes("\netcd_server_has_leader 0");
    });
    const at = await startConsole(`--endpoints=${pair.member(0).endpoint}`);
    const response = await open(at, "/api/changes");
    assert.equal(response.statusCode, 502);
    assert.match(Buffer.concat(await response.toArray()).toString(), /no leader/);
  });

  it("ends a page of the tree, and a line of changes, when the keys are long", async () => {
    const stream = await open(page, "/api/changes?prefix=long/");
    const keys = numbered("long/", 40).map((key) => key.padEnd(10_000, "k"));
    await client.kv
      .txn()
      .do(...keys.map((key) => op.put(key, "")))
      .commit();
    for await (const line of createInterface(stream)) {
      if (!line.includes("long/")) continue;
      assert.match(line, /long\/0039.*"skipped":33\}$/);
      break;
    }
    stream.destroy();
    assert.equal((await ask<TreeLevel>(page, "keys", { prefix: "long/" })).entries.length, 27);
    assert.deepEqual(await level(page, "long/"), keys);
  });

  it("lists the versions of a large object in pages without values, and decodes one in another thread", async () => {
    const key = "/registry/example.com/reports/large";
    const results = Array.from({ length: 25_000 }, (_, at) => ({
      rule: `rule${at}`,
      result: "pass",
    }));
    const written: number[] = [];
    for (const name of numbered("v", 8)) {
      const value = JSON.stringify({
        apiVersion: "v1",
        kind: "Report",
        metadata: { name },
        results,
      });
      written.unshift((await client.kv.put(key, value)).revision);
    }
    const first = await ask<Versions>(page, "history", { key });
    const second = await ask<Versions>(page, "history", {
      key,
      before: `${first.nextBeforeRevision}`,
    });
    assert.deepEqual(
      [...first.versions, ...second.versions].map(({ revision }) => revision),
      written,
    );
    assert.ok(second.versions.length > 0 && JSON.stringify(first).length < 10_000);

    const query = { key, revision: `${written[0]}` };
    const opened = await ask<OpenedVersion>(page, "version", query);
    const changed = opened.diff?.lines.filter((line) => /^[-+]/.test(line));
    assert.deepEqual(changed, ["-  name: v0006", "+  name: v0007"]);
    assert.equal(await ask(page, "version", { key, revision: "2" }), null);

    await using values = new Values(client, false);
    const { signal } = new AbortController();
    const [all, own] = [process.cpuUsage(), process.threadCpuUsage()];
    const current = await values.current(Buffer.from(key), signal);
    assert.ok(process.threadCpuUsage(own).user < process.cpuUsage(all).user / 4);
    assert.equal(await values.current(Buffer.from(key), signal), current);
  });

  it("gives up a value after 45 seconds, and decodes the next in a new thread", async (context) => {
    await using values = new Values(client, false);
    const read = () => values.current(Buffer.from("a0"), new AbortController().signal);
    const timeout = context.mock.method(AbortSignal, "timeout", () => AbortSignal.abort());
    await assert.rejects(read(), /could not decode this value: it takes too long/);
    assert.deepEqual(timeout.mock.calls.at(-1)?.arguments, [45_000]);
    timeout.mock.restore();
    assert.equal((await read())?.value.text, "v");
  });

  it("turns away a request while 32 others wait for a member, and then has room again", async () => {
    const patient = await startConsole("--command-timeout=10m");
    const path = "/api/value?key=a0";
    assert.equal(await statusOf(patient, path), 200);
    cluster.member(0).signal("SIGSTOP");
    const statuses = Array.from({ length: 33 }, async () => statusOf(patient, path));
    const first = await Promise.race(statuses).finally(() => cluster.member(0).signal("SIGCONT"));
    const served = (await Promise.all(statuses)).filter((status) => status === 200);
    assert.deepEqual([first, served.length, await statusOf(patient, path)], [503, 32, 200]);
  });

  it("hands out the exact bytes of any version as a download, but those of a Secret only if it shows Secrets", async () => {
    const bytesAt = async (at: URL, key: string, revision: number) => {
      const response = await open(at, `/api/bytes?key=${key}&revision=${revision}`);
      return {
        statusCode: response.statusCode,
        headers: response.headers,
        body: Buffer.concat(await response.toArray()),
      };
    };
    const values = [randomBytes(1_400_000), Buffer.from("<script>alert(1)</script>")];
    const revisions: number[] = [];
    for (const value of values) revisions.push((await client.kv.put("raw", value)).revision);
    for (const [at, revision] of revisions.entries()) {
      const { headers, body } = await bytesAt(page, "raw", revision);
      assert.ok(body.equals(values[at] as Buffer));
      assert.equal(headers["content-type"], "application/octet-stream");
      assert.equal(headers["content-disposition"], "attachment");
    }
    assert.equal(await statusOf(page, "/api/bytes?key=raw&revision=2"), 404);
    assert.equal(await statusOf(page, "/api/bytes?key=raw&revision=2", { authorization: "" }), 401);

    const revealing = await startConsole("--show-secrets");
    const secret = JSON.stringify({ apiVersion: "v1", kind: "Secret", data: { pin: "MTIzNA==" } });
    for (const value of [secret, "damaged", "k8s:enc:aescbc:v1:key1:abc"]) {
      const key = "/registry/secrets/default/pin";
      const { revision } = await client.kv.put(key, value);
      assert.equal((await bytesAt(page, key, revision)).statusCode, 403, value);
      assert.equal((await bytesAt(revealing, key, revision)).body.toString(), value);
    }
  });

  it("says that its port is taken", async () => {
    const { code, stderr } = await run([...commandOf("quorate"), "console", `--port=${page.port}`]);
    assert.equal(code, 1);
    assert.match(stderr, /cannot serve the console: .*address already in use/);
  });

  it("shows a user only the keys that it may read", async () => {
    const { auth } = client;
    for (const name of ["root", "reader"]) {
      await auth.addUser(name, "password", PATIENT);
      await auth.addRole(name);
      await auth.grantRole(name, name);
    }
    await auth.grantPermission("reader", "read", { prefix: "a/many/00" });
    await auth.grantPermission("reader", "read", { from: "a/many/0050", end: "a/many/0150" });
    await auth.grantPermission("reader", "readwrite", "a/c");
    await auth.grantPermission("reader", "write", { prefix: "secret/" });
    await auth.enable();
    await using root = new Client({
      endpoints: [cluster.endpoints],
      user: { name: "root", password: "password" },
    });
    const limited = await startConsole("--user=reader:password");
    const failedCalls = async () =>
      (await readEvents(root, { vitalsOnly: true })).vitals[0]?.traffic.failedCalls;
    const failedBefore = await failedCalls();
    assert.deepEqual(await level(limited, ""), ["a/ 151"]);
    await root.kv.put("a/c", "w");
    const { versions } = await ask<Versions>(limited, "history", { key: "a/c" });
    assert.match(versions[1]?.undoCommand ?? "", / --user=reader undo /);
    assert.deepEqual(await level(limited, "a/"), ["a/c", "a/many/ 150"]);
    for (const route of [
      "value?key=secret/x",
      "history?key=secret/x",
      "version?key=secret/x&revision=2",
      "changes?prefix=secret/",
    ])
      assert.equal(await statusOf(limited, `/api/${route}`), 403, route);
    for (const route of [
      "usage",
      "usageScan",
      "writers",
      "findings",
      "events",
      "leases",
      "endedLeases",
      "locks",
      "watchers",
    ]) {
      const response = await open(limited, `/api/${route}`);
      assert.doesNotMatch(Buffer.concat(await response.toArray()).toString(), /secret\//, route);
    }
    // The console must not cause a finding about a client whose calls are denied.
    for (const route of [
      "keys?prefix=secret/",
      "usage?prefix=secret/",
      "changes",
      "bytes?key=a0&revision=2",
    ])
      assert.equal(await statusOf(limited, `/api/${route}`), 403, route);
    const { events } = await readEvents(root, { kinds: ["failedCalls"] });
    assert.deepEqual(
      events.filter(({ user }) => user === "reader"),
      [],
    );
    assert.equal(await failedCalls(), failedBefore);
  });
});
