/** Quorate starts on the directory of an etcd that has crashed, and serves what etcd serves after recovering a copy of it. */
import assert from "node:assert/strict";
import { copyFileSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { FIRST_WAL_FILE, walFilesOf } from "../../src/etcd-files/wal.ts";
import { Prng } from "../../src/base/prng.ts";
import { SEED } from "../support/seed.ts";
import { AuthRequests, USERS } from "./support/auth-requests.ts";
import { contentOf, ROOT, Site } from "./support/directories.ts";
import { type Drawn, KvRequests, Progress } from "./support/kv-requests.ts";
import { bytesOf, type Fields, Wire } from "./support/twin-client.ts";

const ROUNDS = Number(process.env["ROUNDS"] ?? 2);
const CLIENTS = 8;
const NOSPACE = { memberID: "12", alarm: 1 };

/** Starts etcd. The result kills it, and puts back the database of the start: as if etcd had not committed it since. */
async function startForgetful(site: Site, ...flags: string[]): Promise<() => Promise<void>> {
  const early = join(site.folder, "early.db");
  await site.start("etcd", ...flags);
  await site.member.stop("SIGTERM");
  copyFileSync(site.database, early);
  await site.start("etcd", ...flags);
  return async () => {
    await site.member.stop("SIGKILL");
    copyFileSync(early, site.database);
  };
}

/** Resolves with the content, and leaves Quorate running. */
async function assertRecoversAsEtcd(site: Site): Promise<Fields> {
  await using twin = await Site.open();
  await twin.copy(site);
  await Promise.all([twin.start("etcd"), site.start("quorate")]);
  const content = await contentOf(site.member);
  assert.deepEqual(content, await contentOf(twin.member));
  return content;
}

/** Sends requests of all kinds from several clients, many of which fail when they are applied. Calls `end` while they do. */
async function load(site: Site, random: Prng, count: number, end: () => Promise<void>) {
  const progress = new Progress();
  const requests = new AuthRequests(random, new KvRequests(random, progress));
  const wire = new Wire(site.member.endpoint);
  const tokens = new Map<string, string>();
  let [sent, acknowledged] = [0, 0];
  const draw = (): Drawn => {
    if (random.chance(0.02))
      return ["Maintenance/Alarm", { ...NOSPACE, action: random.chance(0.2) ? 1 : 2 }];
    const [name, request] = requests.next();
    // Root's password must stay known. A defragmentation would only take time.
    const isAvoided = /Defragment|Downgrade/.test(name) || request["name"] === "root";
    if (isAvoided) return draw();
    if (!JSON.stringify(request).includes("requestTxn")) return [name, request];
    // With only nested puts, it would stop the start during an alarm, as another test shows.
    const failure = [...(request["failure"] as Fields[]), { requestPut: { key: bytesOf("a0") } }];
    return [name, { ...request, failure }];
  };
  const client = async (): Promise<void> => {
    while (site.member.running) {
      if (++sent === count) await end();
      const caller = random.chance(0.4) ? "root" : requests.caller();
      const token = tokens.get(caller);
      const [name, request] = draw();
      const outcome = await wire.call(name, request, { metadata: token ? { token } : {} });
      progress.follow(name, request, outcome);
      acknowledged = Math.max(acknowledged, progress.revision);
      if (!USERS.includes(caller) || !/token|name is empty|revision/.test(outcome.text)) continue;
      const login = await wire.call("Auth/Authenticate", { ...ROOT, name: caller });
      tokens.set(caller, (login.response?.["token"] as string | undefined) ?? "");
    }
  };
  await Promise.all(Array.from({ length: CLIENTS }, client));
  wire.client.close();
  return acknowledged;
}

async function enableAuth(site: Site): Promise<void> {
  await site.call("Auth/RoleAdd", { name: "writer" });
  // No random grant begins at this key, so none meets a second range there.
  const perm = { permType: 2, key: bytesOf("A"), rangeEnd: bytesOf("c") };
  await site.call("Auth/RoleGrantPermission", { name: "writer", perm });
  for (const name of ["root", "ann"]) {
    await site.call("Auth/UserAdd", { ...ROOT, name });
    await site.call("Auth/UserGrantRole", { user: name, role: name === "root" ? name : "writer" });
  }
  await site.call("Auth/AuthEnable");
}

describe(`after a kill under random load (SEED=${SEED})`, () => {
  for (let round = 0; round < ROUNDS; round++) {
    const isForgetful = round % 2 === 0;
    const what = isForgetful ? "everything is only in the WAL" : "etcd has taken snapshots";
    it(`has every acknowledged revision if ${what} (round ${round})`, async () => {
      const random = new Prng(SEED + round);
      await using site = await Site.open();
      const flags = ["--bcrypt-cost=4", ...(isForgetful ? [] : ["--snapshot-count=50"])];
      const kill = await startForgetful(site, ...flags);
      await enableAuth(site);
      const end = isForgetful ? kill : () => site.member.stop("SIGKILL");
      const acknowledged = await load(site, random, random.between(1000, 2000), end);
      const { revision } = await assertRecoversAsEtcd(site);
      assert.ok(acknowledged > 20 && Number(revision) >= acknowledged, `${acknowledged}`);
    });
  }
});

describe("entries that are only in etcd's WAL", () => {
  it("change members, leases and alarms as in etcd, whoever has sent them", async () => {
    await using site = await Site.open();
    const kill = await startForgetful(site, "--bcrypt-cost=4");
    const learner = { peerURLs: ["http://127.0.0.1:1"], isLearner: true };
    const { member } = await site.call("Cluster/MemberAdd", learner);
    await site.call("Cluster/MemberRemove", { ID: (member as Fields)["ID"] });
    const [self] = (await site.call("Cluster/MemberList"))["members"] as Fields[];
    await site.call("Cluster/MemberUpdate", { ID: self?.["ID"], peerURLs: ["http://127.0.0.1:2"] });
    await enableAuth(site);
    await site.call("Lease/LeaseGrant", { ID: "5", TTL: "1" });
    await site.call("KV/Put", { key: bytesOf("expires"), lease: "5" });
    while ((await site.call("KV/Range", { key: bytesOf("expires") }))["kvs"] !== undefined);
    await site.put("kept", "yes");
    await site.call("Maintenance/Alarm", { ...NOSPACE, action: 1 });
    await assert.rejects(site.put("kept", "no"), /space exceeded/);
    const before = await contentOf(site.member);
    await kill();
    assert.deepEqual(await assertRecoversAsEtcd(site), before);
  });

  it("are read across files, also if etcd has deleted the first", async () => {
    await using site = await Site.open();
    await site.start("etcd", "--snapshot-count=10");
    const value = "v".repeat(1_400_000);
    while (walFilesOf(site.walDir).length < 2) await site.put("large", value);
    for (let at = 0; at < 12; at++) await site.put("small", `${at}`);
    const content = await contentOf(site.member);
    await site.member.stop("SIGKILL");
    await using whole = await Site.open();
    await whole.copy(site);
    rmSync(join(site.walDir, FIRST_WAL_FILE));
    for (const each of [site, whole]) {
      await each.start("quorate");
      assert.deepEqual(await contentOf(each.member), content);
    }
  });

  it("stop the start if releases of etcd apply them differently, until etcd has applied them", async () => {
    await using site = await Site.open();
    const kill = await startForgetful(site);
    await site.call("Maintenance/Alarm", { ...NOSPACE, action: 1 });
    const success = [{ requestTxn: { success: [{ requestPut: { key: bytesOf("nested") } }] } }];
    await site.call("KV/Txn", { success }).catch(() => {});
    await kill();
    assert.match(
      await site.refusal(),
      /entry \d+ is only in the WAL.*NOSPACE.*Start etcd once more/,
    );
    await site.start("etcd");
    await site.member.stop("SIGTERM");
    await assertRecoversAsEtcd(site);
  });
});

describe("the end of etcd's WAL", () => {
  const LAST = "z".repeat(3000);

  /** Two writes, then a crash. `damage` gets the WAL and the offset of the second value, and returns what is left. */
  async function crashed(damage: (wal: Buffer, at: number) => Buffer): Promise<Site> {
    const site = await Site.open();
    const kill = await startForgetful(site);
    await site.put("key", "the first value");
    await site.put("key", LAST);
    await kill();
    const path = join(site.walDir, FIRST_WAL_FILE);
    const wal = readFileSync(path).subarray(0, 64 * 1024);
    writeFileSync(path, damage(wal, wal.indexOf(LAST)));
    return site;
  }

  it("counts although the commit index lags behind an acknowledged write", async () => {
    await using site = await crashed((wal) => wal);
    assert.equal((await assertRecoversAsEtcd(site))["revision"], "3");
  });

  it("is dropped if a sector of it was not written, or if the file ends within it", async () => {
    await using torn = await crashed((wal, at) => wal.fill(0, at + 100, at + 1200));
    assert.equal((await assertRecoversAsEtcd(torn))["revision"], "2");
    await using cut = await crashed((wal, at) => wal.subarray(0, at + 100));
    assert.equal((await assertRecoversAsEtcd(cut))["revision"], "2");
  });

  it("stops the start if it is damaged in another way", async () => {
    await using site = await crashed((wal, at) => wal.fill("y", at, at + 1));
    assert.match(await site.refusal(), /nothing was changed: .*\.wal has a damaged record/);
  });
});
