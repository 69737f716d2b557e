/** A user who names only TLS endpoints never sends a login to a URL without TLS that a member advertises. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, beforeEach, describe, it } from "node:test";
import { Client } from "../../src/client/client.ts";
import { listenOn } from "../../src/grpc/accept.ts";
import { Cluster, commandOf, type Member } from "../support/cluster.ts";
import { Pki } from "../support/tls.ts";
import { Running, until } from "../support/tools.ts";
import { command } from "../support/command-io.ts";
import { secured } from "./tls-migration.ts";

describe("members that advertise a URL without TLS, one of them no other", () => {
  const pki = new Pki(mkdtempSync(join(tmpdir(), "quorate-login-")));
  const tls = { ca: pki.trusted, cert: pki.client.certificate, key: pki.client.key };
  const user = { name: "root", password: "r" };
  let connections = 0;
  const listener = createServer((socket) => {
    connections++;
    socket.destroy();
  });
  let cluster: Cluster;
  let [plain, given] = ["", ""];
  const flags = (): string[] => [
    `--endpoints=${given}`,
    ...pki.clientFlags,
    "--user=root:r",
    "--command-timeout=30s",
  ];

  function start(member: Member): void {
    member.start(cluster.initialCluster, "new", [
      ...pki.flags.filter((flag) => !flag.startsWith("--peer")),
      `--listen-client-urls=${secured(member.clientUrl)}`,
      `--advertise-client-urls=${member === cluster.member(0) ? `${plain},${given}` : plain}`,
      "--bcrypt-cost=4",
    ]);
  }

  before(async () => {
    plain = `http://127.0.0.1:${await listenOn(listener, { host: "127.0.0.1", port: 0 }, "asGiven")}`;
    cluster = await Cluster.prepare({ product: "quorate", members: 2 });
    given = secured(cluster.member(0).clientUrl);
    for (const member of cluster.members) start(member);
    await using client = new Client({
      endpoints: [given],
      tls,
      timeoutMs: 60_000,
      attemptTimeoutMs: 20_000,
    });
    await until("both have published their URLs", 60_000, async () =>
      (await client.cluster.list()).every(({ clientUrls }) => clientUrls.length > 0),
    );
    await client.auth.addUser(user.name, user.password);
    await client.auth.grantRole(user.name, "root");
    await client.auth.enable();
  });
  beforeEach(() => void (connections = 0));
  after(async () => {
    listener.close();
    await cluster.stop();
    rmSync(pki.folder, { recursive: true });
  });

  it("get no connection there from a report", async () => {
    for (const words of ["events", "watchers", "locks", "lease history"])
      assert.equal((await command(["ctl", ...flags(), ...words.split(" ")])).code, 0);
    const { stdout } = await command(["ctl", ...flags(), "doctor", "-w=json"]);
    assert.equal(connections, 0);
    assert.match(stdout, /advertises no URL with TLS.*--endpoints/);
  });

  it("get none from history, which asks the other members about a change that one has no record of", async () => {
    assert.equal((await command(["ctl", ...flags(), "put", "key", "value"])).code, 0);
    const member = cluster.member(0);
    await member.stop("SIGTERM");
    rmSync(join(member.dataDir, "member", "authors"));
    start(member);
    await until("the member answers", 60_000, async () => {
      return (await command(["ctl", ...flags(), "get", "key"])).code === 0;
    });
    const { stdout } = await command(["ctl", ...flags(), "history", "key"]);
    assert.equal(connections, 0);
    assert.match(stdout, /created, user unknown/);
  });

  it("get none from a command with --cluster, which fails instead of leaving a member out", async () => {
    const { code, stderr } = await command(["ctl", ...flags(), "endpoint", "health", "--cluster"]);
    assert.deepEqual([connections, code], [0, 1]);
    assert.match(stderr, /advertises no URL with TLS/);
  });

  it("get none from the console", async (context) => {
    const running = new Running([...commandOf("quorate"), "console", ...flags()], {
      timeoutMs: 120_000,
    });
    context.after(() => running.child.kill());
    await until("the console's address", 60_000, () => running.stdout.endsWith("\n"));
    const page = new URL(/http:\S+/.exec(running.stdout)?.[0] ?? "");
    const headers = { authorization: `Bearer ${page.searchParams.get("token")}` };
    const { status } = await fetch(new URL("/api/events", page), { headers });
    assert.deepEqual([status, connections], [200, 0]);
  });

  it("become endpoints of a client only if it has no login, or already one without TLS", async () => {
    await using root = new Client({ endpoints: [given], tls, user });
    assert.deepEqual(await root.sync(), [given]);
    root.setEndpoints([given, plain]);
    assert.deepEqual(root.usableUrls([plain, given]), [plain, given]);
    await using anonymous = new Client({ endpoints: [new URL(given).host], tls });
    assert.deepEqual(anonymous.usableUrls([plain, given]), [given]);
    assert.deepEqual(anonymous.usableUrls([plain]), [plain]);
  });
});
