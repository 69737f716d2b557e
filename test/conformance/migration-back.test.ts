/** From Quorate to etcd: etcd's tools accept a snapshot of Quorate, and etcd can run with it. */
import assert from "node:assert/strict";
import { copyFileSync } from "node:fs";
import { describe, it } from "node:test";
import { type Fields, MemberClient } from "../support/client.ts";
import type { Member } from "../support/cluster.ts";
import {
  Clusters,
  etcdctl,
  eventsFrom,
  hashOf,
  leasesOf,
  parseHash,
  quorate,
  snapshotPath,
  succeed,
} from "./support/migration.ts";
import { run, tool, until } from "../support/tools.ts";

const key = (name: string): Buffer => Buffer.from(name);

/**
 * Writes all kinds of records: overwritten and deleted keys, large values, a compaction. Returns a revision from which a watch
 * can start.
 */
async function fill(member: Member): Promise<number> {
  const load = ["--conns=10", "--clients=200", `--endpoints=${member.endpoint}`];
  const size = ["--key-size=16", "--val-size=200", "--key-space-size=20000", "--total=50000"];
  await succeed([tool("benchmark"), ...load, "put", ...size]);
  const client = new MemberClient(member.endpoint);
  try {
    for (let at = 0; at < 200; at++) {
      await client.call("KV/Put", {
        key: key(`gone/${at % 60}`),
        value: Buffer.alloc(at * 100, at),
      });
      if (at % 4 === 0) await client.call("KV/DeleteRange", { key: key(`gone/${at % 60}`) });
    }
    await client.call("KV/Compact", { revision: "49000", physical: true }, 30_000);
    await client.call("KV/DeleteRange", { key: key("gone/1"), rangeEnd: key("gone/3") });
    await client.call("KV/Put", { key: key("large"), value: Buffer.alloc(1_200_000, 1) });
  } finally {
    client.close();
  }
  return 49_500;
}

/** Does what docs/backup-and-migration.md says before a snapshot for an older etcd. */
async function prepareFor(etcdVersion: string, member: Member, ...user: string[]): Promise<void> {
  const isOf = async (what: "etcdserver" | "etcdcluster"): Promise<boolean> => {
    const versions = (await (await fetch(`${member.clientUrl}/version`)).json()) as Fields;
    return String(versions[what]).startsWith(`${etcdVersion}.`);
  };
  if (await isOf("etcdserver")) return;
  await quorate(
    "ctl",
    "downgrade",
    "enable",
    etcdVersion,
    `--endpoints=${member.endpoint}`,
    ...user,
  );
  await until("the cluster has the older version", 20_000, () => isOf("etcdcluster"));
}

const [, ETCD = ""] =
  /etcd Version: (\d+\.\d+)/.exec(await succeed([tool("etcd"), "--version"])) ?? [];

async function addLeases(member: Member): Promise<void> {
  const client = new MemberClient(member.endpoint);
  try {
    for (const ID of ["77", "-77", "9223372036854775807"]) {
      await client.call("Lease/LeaseGrant", { ID, TTL: "1800" });
      await client.call("KV/Put", { key: key(`leased/${ID}`), value: key("v"), lease: ID });
    }
  } finally {
    client.close();
  }
}

describe("a snapshot of Quorate", { timeout: 600_000 }, () => {
  it("is valid for etcdutl, and etcd runs with it and has the same hash, history and leases", async () => {
    await Clusters.during(async (clusters) => {
      const ours = await clusters.start("quorate");
      const source = ours.member(0);
      await prepareFor(ETCD, source);
      const from = await fill(source);
      const file = snapshotPath(ours);
      await etcdctl(source, "snapshot", "save", file);
      const plain = await hashOf(source);
      // etcdutl's hashkv writes to the file, and cannot open a database with leased keys.
      const copy = snapshotPath(ours, "copy.db");
      copyFileSync(file, copy);
      assert.deepEqual(parseHash(await succeed([tool("etcdutl"), "hashkv", copy])), plain);

      await addLeases(source);
      await quorate("snapshot", "save", file, `--endpoints=${source.endpoint}`);
      assert.equal(
        await succeed([tool("etcdutl"), "snapshot", "status", file]),
        await quorate("snapshot", "status", file),
      );
      const hash = await hashOf(source);
      const etcd = await clusters.restored("etcd", 1, file);
      assert.deepEqual(await hashOf(etcd.member(0)), hash);
      assert.deepEqual(await leasesOf(etcd.member(0)), await leasesOf(source));
      assert.deepEqual(
        await eventsFrom(etcd.member(0), from, hash.revision),
        await eventsFrom(source, from, hash.revision),
      );
      await etcdctl(etcd.member(0), "put", "after", "restore");
    });
  });

  it("of an empty member is a valid database for both", async () => {
    await Clusters.during(async (clusters) => {
      const ours = await clusters.start("quorate");
      await prepareFor(ETCD, ours.member(0));
      const file = snapshotPath(ours);
      await etcdctl(ours.member(0), "snapshot", "save", file);
      await succeed([tool("etcdutl"), "snapshot", "status", file]);
      const etcd = await clusters.restored("etcd", 1, file);
      const again = await clusters.restored("quorate", 1, file);
      assert.deepEqual(await hashOf(again.member(0)), await hashOf(etcd.member(0)));
      await etcdctl(again.member(0), "put", "a", "1");
    });
  });

  it("keeps users, roles and whether authentication is on: from etcd to Quorate and back", async () => {
    await Clusters.during(async (clusters) => {
      const etcd = (await clusters.start("etcd")).member(0);
      for (const words of USERS) await etcdctl(etcd, ...words.split(" "));
      const root = "--user=root:pw";
      const ours = await clusters.restored("quorate", 1, await savedBy(etcd, root));
      await prepareFor(ETCD, ours.member(0), root);
      const saved = snapshotPath(ours);
      await quorate("snapshot", "save", saved, `--endpoints=${ours.member(0).endpoint}`, root);
      const again = await clusters.restored("etcd", 1, saved);
      for (const member of [ours.member(0), again.member(0)]) {
        for (const words of ["user get ann", "role get readers", "auth status"]) {
          const asked = [root, ...words.split(" ")];
          assert.equal(await etcdctl(member, ...asked), await etcdctl(etcd, ...asked));
        }
        assert.equal(await etcdctl(member, "--user=ann:secret", "get", "a1"), "a1\n1\n");
        await refuses(member, "permission denied", "--user=ann:secret", "put", "a1", "2");
        await refuses(member, "authentication failed", "--user=ann:wrong", "get", "a1");
        await refuses(member, "user name is empty", "get", "a1");
        await etcdctl(member, root, "put", "a1", "1");
      }
    });
  });
});

const USERS: readonly string[] = [
  "put a1 1",
  "role add readers",
  "role grant-permission readers read a b",
  "user add ann:secret",
  "user grant-role ann readers",
  "user add root:pw",
  "user grant-role root root",
  "auth enable",
];

async function savedBy(member: Member, user: string): Promise<string> {
  const file = `${member.dataDir}.db`;
  await etcdctl(member, user, "snapshot", "save", file);
  return file;
}

async function refuses(member: Member, reason: string, ...words: readonly string[]): Promise<void> {
  const { code, stderr } = await run([tool("etcdctl"), `--endpoints=${member.endpoint}`, ...words]);
  assert.notEqual(code, 0, words.join(" "));
  assert.ok(stderr.includes(reason), stderr);
}
