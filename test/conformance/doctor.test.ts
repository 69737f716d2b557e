/** `quorate ctl doctor` with users, TLS, and etcd. doctor-incidents.test.ts has the faults of a cluster. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { STABLE } from "../support/members.ts";
import { Cluster } from "../support/cluster.ts";
import { assertUnchecked, awaitFinding, doctor, named } from "../support/doctor.ts";
import { issue, Pki } from "../support/tls.ts";
import { until } from "../support/tools.ts";
import { command } from "../support/command-io.ts";

const MIB = 1024 * 1024;

describe("doctor with TLS and users", { timeout: 300_000 }, () => {
  const pki = new Pki(mkdtempSync(join(tmpdir(), "quorate-doctor-")));
  let cluster: Cluster;
  const flags = (...more: string[]): string[] => [
    `--endpoints=${cluster.endpoints}`,
    ...pki.clientFlags,
    ...more,
  ];

  before(async () => {
    const notAfter = new Date(Date.now() + 3 * 86_400_000);
    const order = { commonName: "server", names: ["127.0.0.1"], uses: ["server"] } as const;
    pki.write("short", issue(pki.authority, { ...order, notAfter }));
    const short = [`--cert-file=${pki.path("short.pem")}`, `--key-file=${pki.path("short.key")}`];
    const flagsOf = (at: number): string[] => (at === 1 ? short : []);
    cluster = await Cluster.start({ product: "quorate", members: 3, tls: pki, flagsOf });
    const users = ["root:secret", "client --no-password"].map((user) => `user add ${user}`);
    for (const line of [...users, "user grant-role root root", "auth enable"]) {
      if (line.includes("grant")) await command(["ctl", ...flags("role", "add", "root")]);
      assert.equal((await command(["ctl", ...flags(...line.split(" "))])).code, 0, line);
    }
  });
  after(async () => {
    await cluster.stop();
    rmSync(pki.folder, { recursive: true });
  });

  it("names an expiring certificate, and tells a user without roles what it could not see", async () => {
    const { cause, verdict } = await awaitFinding(flags(), "certificate", "m1");
    assert.equal(cause, "The certificate in --cert-file of m1 expires in 3 days.");
    assert.deepEqual(named(verdict).filter((one) => one.includes("certificate")).length, 1);
    assertUnchecked(verdict, ["data"], /m0, m1, and m2 returned no hash: this user lacks/);
  });

  it("fails for a wrong password, instead of finding the members down", async () => {
    const { code, stdout, stderr } = await command([
      "ctl",
      "doctor",
      ...flags("--user=root:wrong"),
    ]);
    assert.deepEqual([code, stdout], [2, ""]);
    assert.match(stderr, /authentication failed/);
  });

  it("finds a lost quorum: with a certificate from the events, with a password from the metrics", async () => {
    await Promise.all([1, 2].map((at) => cluster.member(at).stop("SIGKILL")));
    assert.match((await awaitFinding(flags(), "noQuorum", null)).cause, /m1 and m2 cannot be/);
    const verdict = await doctor(flags("--user=root:secret", "--command-timeout=1s"));
    const down = [1, 2].map((at) => `problem down ${cluster.member(at).endpoint}`);
    // Other tests can really make the disk slow.
    const found = named(verdict).filter((one) => !one.includes("slowDisk"));
    assert.deepEqual(found, ["problem noQuorum -", ...down]);
    assert.match(verdict.gaps.join(), /password needs a quorum/);
    assertUnchecked(verdict, ["disk speed", "network", "CPU", "quota", "clocks"], /did not answer/);
  });
});

describe("doctor on etcd", { timeout: 300_000 }, () => {
  const pki = new Pki(mkdtempSync(join(tmpdir(), "quorate-doctor-")));
  let cluster: Cluster;
  const flags = (): string[] => [`--endpoints=${cluster.endpoints}`, ...pki.clientFlags];

  before(async () => {
    const own = [...STABLE, `--quota-backend-bytes=${2 * MIB}`];
    cluster = await Cluster.start({
      product: "etcd",
      members: 3,
      tls: pki,
      flags: [...own, "--unsafe-no-fsync"],
    });
  });
  after(async () => {
    await cluster.stop();
    rmSync(pki.folder, { recursive: true });
  });

  it("reads status, hashes, and metrics, and says that it has not seen events", async () => {
    const { cause, verdict } = await awaitFinding(flags(), "checked", null, (one) =>
      /Nothing found in: [^.]*quota, clocks\./.test(one.cause),
    );
    assert.deepEqual([named(verdict), verdict.code], [[], 0]);
    assert.match(cause, /have the same data/);
    const unseen = ["disk space", "CPU", "memory", "growth", "load", "certificates"];
    assertUnchecked(verdict, unseen, /as with etcd/);
    const gapOf = (name: string): string => `Could not get events from ${name}: it runs etcd.`;
    assert.deepEqual(verdict.gaps, ["m0", "m1", "m2"].map(gapOf));
  });

  it("names the quota, its prefix only on request, a member that is down, and a lost quorum", async () => {
    await until("the alarm is raised", 30_000, async () => {
      const key = `hog/${randomBytes(4).toString("hex")}`;
      const { stderr } = await command(["ctl", ...flags(), "put", key, "v".repeat(200_000)]);
      return stderr.includes("space exceeded");
    });
    const unasked = await awaitFinding(flags(), "quota", /^m\d$/);
    assert.doesNotMatch(unasked.cause, /hog/);
    assert.match(unasked.verdict.gaps.join(), /what fills the store: that reads all values/);
    const { cause } = await awaitFinding([...flags(), "--full"], "quota", /^m\d$/);
    assert.match(cause, /NOSPACE.* largest part is hog\//);
    await cluster.member(2).stop("SIGKILL");
    await awaitFinding(flags(), "down", "m2");
    await cluster.member(1).stop("SIGKILL");
    await awaitFinding(flags(), "noQuorum", null);
  });
});
