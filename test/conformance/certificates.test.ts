/** What a real etcd makes of the certificates of `certificate-recipes.ts`, and what `follow check` says about them. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it, type TestContext } from "node:test";
import {
  ACCEPTED,
  type Files,
  REJECTED,
  rsaKey,
  TO_REISSUE,
  Workshop,
} from "../support/certificate-recipes.ts";
import { Cluster } from "../support/cluster.ts";
import { Pki } from "../support/tls.ts";
import { type Finished, run, tool, until } from "../support/tools.ts";
import { command } from "../support/command-io.ts";

const folder = mkdtempSync(join(tmpdir(), "conformance-certificates-"));
after(() => rmSync(folder, { recursive: true }));
const shop = new Workshop(folder);
const pki = new Pki(folder);

const CONSTRAINED = ["basicConstraints=CA:TRUE", "nameConstraints=permitted;DNS:localhost"];

function install({ cert, key }: Files, ...names: readonly string[]): void {
  for (const name of names) pki.write(name, { certificate: cert, key, serial: 0n });
}

/** Starts etcd with the current files. Returns the flags of a client. */
async function startEtcd(t: TestContext, members: number): Promise<string[]> {
  const flags = ["--heartbeat-interval=20", "--election-timeout=200"];
  const cluster = await Cluster.prepare({ product: "etcd", members, tls: pki, flags });
  t.after(() => cluster.stop());
  for (const member of cluster.members) cluster.restart(member);
  const member = cluster.member(0);
  await until("etcd serves", 60_000, () => {
    assert.ok(member.running, member.logTail());
    return member.logTail().includes("serving client traffic securely");
  });
  return [`--endpoints=${member.clientUrl}`, ...pki.clientFlags];
}

/** Starts etcd with one certificate for the server and the client. */
async function startWith(t: TestContext, files: Files): Promise<string[]> {
  install(files, "server", "peer", "client");
  pki.writeTrusted(files.ca);
  return await startEtcd(t, 1);
}

const etcdctl = (flags: readonly string[], seconds: number): Promise<Finished> =>
  run([tool("etcdctl"), ...flags, `--command-timeout=${seconds}s`, "get", "a"]);

describe("etcd serves etcdctl and quorate ctl with a certificate", () => {
  for (const [what, recipe] of Object.entries(ACCEPTED)) {
    it(`with ${what}`, async (t) => {
      const flags = await startWith(t, recipe(shop));
      const ours = command(["ctl", ...flags, "--command-timeout=30s", "get", "a"]);
      for (const { code, stderr } of [await etcdctl(flags, 30), await ours])
        assert.equal(code, 0, stderr);
    });
  }
});

describe("etcdctl rejects a certificate", () => {
  for (const [what, [recipe]] of Object.entries(REJECTED)) {
    it(`with ${what}`, async (t) => {
      const flags = await startWith(t, recipe(shop));
      await until("the rejection", 60_000, async () => {
        const { code, stderr } = await etcdctl(flags, 1);
        assert.notEqual(code, 0);
        return stderr.includes("x509:");
      });
    });
  }
});

describe("follow check", () => {
  const check = (flags: readonly string[]): ReturnType<typeof command> =>
    command(["ctl", ...flags, "follow", "check"]);

  for (const [what, [recipe, reason]] of Object.entries(TO_REISSUE)) {
    it(`fails for an etcd that serves with ${what}`, async (t) => {
      const flags = await startWith(t, recipe(shop));
      assert.equal((await etcdctl(flags, 30)).code, 0);
      const { code, stderr } = await check(flags);
      assert.notEqual(code, 0);
      assert.match(stderr, reason);
    });
  }

  it("checks the certificates of the peer URLs, and its own", async (t) => {
    install(shop.member(), "server");
    install(shop.member(["nsCertType=client"]), "peer", "client");
    pki.writeTrusted(shop.root.cert);
    const flags = await startEtcd(t, 2);
    const good = await check(flags);
    assert.match(good.stdout, /^tls +--cert accepted(, https:\S+ accepted){2}$/m);
    assert.equal(good.code, 0, good.stdout);
    install(shop.member([], { key: rsaKey(1024) }), "peer");
    install(
      shop.below({ by: shop.root, extensions: CONSTRAINED }, ["nsCertType=server"]),
      "client",
    );
    const bad = await check(flags);
    assert.match(
      bad.stdout,
      /Problem: --cert: .* no nsCertType.*; https:\S+ .* 1024 bits: reissue/,
    );
    assert.equal(bad.code, 1);
  });
});
