// @slow
/** The operator's client for members, against real member processes. */
import assert from "node:assert/strict";
import { mkdirSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { Hashing } from "../../../../operator/cluster/observe/hashing.ts";
import type { AdminAccess } from "../../../../operator/members/port.ts";
import { MemberAdminPool } from "../../../../operator/members/client.ts";
import { Client } from "../../../../src/client/client.ts";
import { until } from "../../../support/tools.ts";
import { Cluster, refusingEndpoint } from "../../../support/cluster.ts";
import { BootCluster, ticket } from "../../../process/boot-cluster.ts";

function accessTo(cluster: BootCluster, ...places: readonly number[]): AdminAccess {
  const members = places.map((at) => {
    const { name, clientUrl } = cluster.member(at);
    return { name, client: clientUrl, probe: cluster.probe(at) };
  });
  return { members, tls: null, rootPasswords: [] };
}

describe("the client for members", () => {
  it("adds a learner, promotes it, transfers the leadership to it, and removes it", async () => {
    await BootCluster.with(2, async (cluster) => {
      const seed = await cluster.bootstrap();
      const admins = new MemberAdminPool();
      try {
        let admin = admins.connect("kv", accessTo(cluster, 0));
        const { peerUrl } = cluster.member(1);
        assert.deepEqual(
          (await admin.members()).map(({ id, isLearner }) => ({ id, isLearner })),
          [{ id: seed.memberId, isLearner: false }],
        );
        const id = await admin.addLearner(peerUrl);
        await assert.rejects(
          admin.addLearner(peerUrl),
          /Peer URLs already exists|too many learner/,
        );
        assert.equal(
          await admin.promote(id),
          false,
          "a member that never started has not caught up",
        );

        cluster.write(1, {
          ticket: ticket("join", "join-1", cluster.initialCluster(0, 1)),
          fence: null,
        });
        cluster.start(1);
        const joined = await cluster.awaitPhase(1, "Running");
        assert.equal(joined.memberId, id);
        admin = admins.connect("kv", accessTo(cluster, 0, 1));
        assert.equal((await admin.boot("m1")).usedNonce, "join-1");
        await until("m1 is promoted", 20_000, async () => await admin.promote(id));
        assert.equal(await admin.promote(id), true, "a second promotion is not an error");
        await cluster.awaitReady(1);

        await admin.moveLeader("m0", id);
        await until("m1 leads", 30_000, async () => (await admin.status("m1")).leader === id);
        const revision = await admin.linearizableRead("m1");
        const [one, other] = await Promise.all(
          ["m0", "m1"].map((at) => admin.hashKv(at, revision)),
        );
        assert.ok(one !== undefined && other !== undefined);
        assert.deepEqual(one, { ...other, isWitness: one.isWitness, copyId: one.copyId });
        assert.notEqual(one.copyId, "0");
        assert.deepEqual(await admin.alarms(), []);
        await admin.compact(revision);
        await admin.defragment("m0");
        // The members now remember a hash from before that compaction, which must not stand for their data.
        const order = { key: "", members: ["m0", "m1"], revision, isIdle: true, obstacle: null };
        const retry = { firstMs: 100, longestMs: 100 };
        const hashing = new Hashing();
        const read = () => hashing.read(admin, { ...order, retry }, Date.now()).hashes;
        await until("the members have their hashes", 30_000, () => read().known);
        assert.equal(read().value.get("m0").compactRevision, revision);

        // Members refuse a removal until they have been connected for five seconds, since it could cost the quorum.
        await until("m1 is removed", 20_000, async () => {
          return await admin.remove(id).then(
            () => true,
            (error: unknown) => {
              assert.match(String(error), /unhealthy cluster/);
              return false;
            },
          );
        });
        await admin.remove(id);
        await until("one is left", 30_000, async () => (await admin.members()).length === 1);
        const fenced = await cluster.awaitPhase(1, "Fenced");
        assert.equal(fenced.memberId, id);
      } finally {
        admins.close();
      }
    });
  });

  it("changes a member's peer URL, and rejects if there is no such member", async () => {
    await BootCluster.with(1, async (cluster) => {
      const seed = await cluster.bootstrap();
      const admins = new MemberAdminPool();
      try {
        const admin = admins.connect("kv", accessTo(cluster, 0));
        const url = cluster.member(0).peerUrl.replace(/^http:/, "https:");
        for (const _again of [1, 2]) await admin.updatePeerUrl(seed.memberId ?? "", url);
        assert.deepEqual(
          (await admin.members()).map(({ peerUrls }) => peerUrls),
          [[url]],
        );
        await assert.rejects(admin.updatePeerUrl("abc", url), /member not found/);
      } finally {
        admins.close();
      }
    });
  });

  it("creates the user root, and changes its password", async () => {
    await BootCluster.with(1, async (cluster) => {
      await cluster.bootstrap();
      const admins = new MemberAdminPool();
      try {
        const access = accessTo(cluster, 0);
        const open = admins.connect("kv", access);
        assert.equal(await open.authEnabled(), false);
        await open.enableAuth("first");
        const first = admins.connect("kv", { ...access, rootPasswords: ["first"] });
        assert.equal(await first.authEnabled(), true);
        await first.enableAuth("second");
        const second = admins.connect("kv", { ...access, rootPasswords: ["second"] });
        assert.equal((await second.members()).length, 1);
        const wrong = admins.connect("kv", { ...access, rootPasswords: ["first"] });
        await assert.rejects(wrong.members(), /authentication failed/);
        assert.equal(await second.rootPasswordAmong(["second\n", "second"]), "second");
        assert.equal(await second.rootPasswordAmong(["first", "second\n"]), null);
        const unsure = { ...access, rootPasswords: ["first", "second", "third"] };
        assert.equal((await admins.connect("kv", unsure).members()).length, 1, "it is the second");
        await admins.connect("kv", unsure).enableAuth("third");
        assert.equal(
          (await admins.connect("kv", unsure).members()).length,
          1,
          "and then the third",
        );
      } finally {
        admins.close();
      }
    });
  });

  it("rejects if no member answers, instead of an empty list", async () => {
    const admins = new MemberAdminPool();
    using refusing = await refusingEndpoint();
    const url = `http://${refusing.endpoint}`;
    const address = { name: "m0", client: url, probe: url };
    try {
      const admin = admins.connect("kv", { members: [address], tls: null, rootPasswords: [] });
      await assert.rejects(admin.members());
      await assert.rejects(admin.boot("m0"), /ECONNREFUSED/);
      await assert.rejects(admin.boot("m7"), /m7 has no address/);
    } finally {
      admins.close();
    }
  });

  it("tells the free space on a member's volume, and what counts toward its quota", async () => {
    await BootCluster.with(1, async (cluster) => {
      await cluster.bootstrap();
      const admins = new MemberAdminPool();
      try {
        const admin = admins.connect("kv", accessTo(cluster, 0));
        const before = (await admin.status("m0")).dbSizeInUse;
        const used = (await admin.disk("m0")).quotaUsedBytes ?? -1;
        assert.ok(
          used >= before && used <= (await admin.status("m0")).dbSizeInUse,
          `${used} bytes`,
        );
        const free = (await admin.freeBytes("m0")) ?? 0;
        const { blocks, bsize } = statfsSync(cluster.member(0).dataDir);
        assert.ok(free > 2 ** 20 && free < blocks * bsize, `${free} bytes`);
      } finally {
        admins.close();
      }
    });
  });

  it("tells which data restores have set aside, until it is deleted", async () => {
    await BootCluster.with(1, async (cluster) => {
      await cluster.bootstrap();
      const { dataDir } = cluster.member(0);
      const previous = `${dataDir}.before-seed-1`;
      for (const folder of [previous, join(dataDir, "member.before-abc")]) {
        mkdirSync(folder);
        writeFileSync(join(folder, "file"), "seven b");
      }
      const admins = new MemberAdminPool();
      try {
        const admin = admins.connect("kv", accessTo(cluster, 0));
        const reports = (expected: readonly object[]): Promise<unknown> =>
          until(`the member reports ${JSON.stringify(expected)}`, 10_000, async () =>
            isDeepStrictEqual((await admin.disk("m0")).setAside, expected),
          );
        await reports([{ id: "seed-1", bytes: 7 }]);
        rmSync(previous, { recursive: true });
        await reports([]);
      } finally {
        admins.close();
      }
    });
  });

  it("tells which prefixes have reached their limits", async () => {
    const flags = ["--prefix-limits=/a/=1KiB,/b/=1KiB"];
    await using cluster = await Cluster.start({ product: "quorate", members: 1, flags });
    const { name, clientUrl } = cluster.member(0);
    await using client = new Client({ endpoints: [clientUrl] });
    await client.kv.put("/a/1", "x".repeat(2000));
    await client.kv.put("/b/1", "x");
    const admins = new MemberAdminPool();
    try {
      const members = [{ name, client: clientUrl, probe: clientUrl }];
      const admin = admins.connect("kv", { members, tls: null, rootPasswords: [] });
      assert.deepEqual(await admin.reachedLimits(name), [{ prefix: "/a/", limitBytes: 1024 }]);
    } finally {
      admins.close();
    }
  });

  it("tells the largest prefix once a member has counted, and never a single key", async () => {
    await BootCluster.with(1, async (cluster) => {
      await cluster.bootstrap();
      await using client = new Client({ endpoints: [cluster.member(0).clientUrl] });
      const sizes = { "/registry/pods/a/b": 1000, "/registry/events/a/b": 3000, lone: 6000 };
      for (const [key, size] of Object.entries(sizes)) await client.kv.put(key, "x".repeat(size));
      const admins = new MemberAdminPool();
      try {
        const admin = admins.connect("kv", accessTo(cluster, 0));
        assert.equal(admin.largestPrefix("m0"), null);
        await until("m0 has counted", 20_000, () => admin.largestPrefix("m0") !== null);
        const { name, share = 0 } = admin.largestPrefix("m0") ?? {};
        assert.deepEqual([name, share.toFixed(1)], ["/registry/events/", "0.3"]);
        assert.equal(admins.connect("other", accessTo(cluster)).largestPrefix("m0"), null);
      } finally {
        admins.close();
      }
    });
  });

  it("rejects while the cluster has no members, and connects again when they return", async () => {
    await BootCluster.with(1, async (cluster) => {
      await cluster.bootstrap();
      const admins = new MemberAdminPool();
      try {
        assert.equal((await admins.connect("kv", accessTo(cluster, 0)).members()).length, 1);
        const withoutMembers = admins.connect("kv", accessTo(cluster));
        await assert.rejects(withoutMembers.members(), /endpoint/);
        assert.equal((await admins.connect("kv", accessTo(cluster, 0)).members()).length, 1);
      } finally {
        admins.close();
      }
    });
  });
});
