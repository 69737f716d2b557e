/** `--prefix-limits` on real members. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { FOLLOW_ERRORS } from "../../src/api/follow-errors.ts";
import { Client, compare, op } from "../../src/client/client.ts";
import type { Member } from "../support/cluster.ts";
import { startStandby } from "../support/following.ts";
import { scrape, valueOf } from "../support/scrape.ts";
import { Sickness } from "../support/sickness.ts";
import { until } from "../support/tools.ts";
import { awaitLeader, leaderFirst, STABLE, withMembers } from "../support/members.ts";
import { PATIENT } from "../support/patient.ts";

const FLAGS = [...STABLE, "--prefix-limits=/jobs/=40KiB,/jobs/small/=1KiB"];
const NO_SPACE = { code: "resourceExhausted", message: /mvcc: database space exceeded/ };
const VALUE = "v".repeat(4_096);
const LARGER = VALUE.repeat(6);

function clientOf({ endpoint }: Member, more: object = {}): Client {
  return new Client({ endpoints: [endpoint], ...PATIENT, ...more });
}

/** Ten keys reach the limit of /jobs/. */
async function fill({ kv }: Client): Promise<void> {
  for (let at = 0; at < 10; at++) await kv.put(`/jobs/${at}`, VALUE);
  await assert.rejects(kv.put("/jobs/new", ""), NO_SPACE);
}

async function usedRatio({ clientUrl }: Member): Promise<number | undefined> {
  const metrics = await scrape(`${clientUrl}/metrics`);
  return valueOf(metrics.get("quorate_prefix_limit_used_ratio"), { prefix: "/jobs/" });
}

describe("a prefix at its size limit", () => {
  it("gets no new or larger keys, while all other writes go on, until keys are deleted", async () => {
    await withMembers(1, FLAGS, async (cluster) => {
      await using client = clientOf(cluster.member(0));
      const { kv } = client;
      await fill(client);
      await assert.rejects(kv.put("/jobs/0", LARGER), NO_SPACE);
      const nested = kv.txn().do(op.put("/jobs/new", "")).asOp();
      await assert.rejects(kv.txn().do(op.put("/other", ""), nested).commit(), NO_SPACE);
      const byValue = kv.txn().if(compare.value("/jobs/0", "=", VALUE));
      await assert.rejects(byValue.do(op.put("/jobs/new", "")).commit(), NO_SPACE);
      assert.equal(await kv.get("/other"), null);

      await kv.put("/jobs/0", `${VALUE}${"finalizer".repeat(100)}`);
      await kv.put("/jobs/1", VALUE);
      await kv.put("/jobs", VALUE);
      const ofDeleted = kv.txn().if(compare.version("/jobs/gone", "=", 1));
      assert.equal((await ofDeleted.do(op.put("/jobs/gone", VALUE)).commit()).succeeded, false);
      assert.deepEqual(await client.maintenance.alarms(), []);
      const ratio = (await usedRatio(cluster.member(0))) ?? 0;
      assert.ok(ratio > 1 && ratio < 1.05, `${ratio}`);

      await kv.delete("/jobs/2");
      await kv.put("/jobs/small/a", VALUE.slice(0, 1_024));
      await assert.rejects(kv.put("/jobs/small/b", ""), NO_SPACE);
      await kv.put("/jobs/new", "");
    });
  });

  it("judges a transaction by the branch that it takes, also if it compares a value or many keys", async () => {
    await withMembers(1, FLAGS, async (cluster) => {
      await using client = clientOf(cluster.member(0));
      const { kv } = client;
      await kv.put("/state", "open");
      for (let from = 0; from < 4_200; from += 100) {
        const puts = Array.from({ length: 100 }, (_, at) => op.put(`/many/${from + at}`, ""));
        await kv
          .txn()
          .do(...puts)
          .commit();
      }
      await fill(client);
      const ifUnchanged = () => kv.txn().if(compare.version({ prefix: "/many/" }, "=", 1));
      await ifUnchanged().do(op.put("/other", "")).else(op.put("/jobs/retry", "")).commit();
      await assert.rejects(ifUnchanged().do(op.put("/jobs/new", "")).commit(), NO_SPACE);
      const ofDeleted = kv.txn().if(compare.value("/jobs/gone", "=", VALUE));
      assert.equal((await ofDeleted.do(op.put("/jobs/gone", "")).commit()).succeeded, false);
      const ifOpen = kv.txn().if(compare.value("/state", "=", "open"));
      await ifOpen.do(op.delete("/jobs/0")).else(op.put("/jobs/retry", "")).commit();
      assert.equal(await kv.get("/jobs/0"), null);
    });
  });

  it("is still full after a restart, and has room when the lease of its keys ends", async () => {
    await withMembers(1, FLAGS, async (cluster) => {
      const member = cluster.member(0);
      await using client = clientOf(member);
      const { id: lease } = await client.leases.grant(600);
      for (let at = 0; at < 10; at++) await client.kv.put(`/jobs/${at}`, VALUE, { lease });
      const before = await usedRatio(member);
      await cluster.bounce(member);
      await until("it is counted", 30_000, async () => (await usedRatio(member)) === before);
      await assert.rejects(client.kv.put("/jobs/new", ""), NO_SPACE);
      await client.leases.revoke(lease);
      assert.equal(await usedRatio(member), 0);
      await client.kv.put("/jobs/new", "");
    });
  });

  it("tells a user without permission nothing about its keys", async () => {
    await withMembers(1, FLAGS, async (cluster) => {
      await using client = clientOf(cluster.member(0));
      await fill(client);
      for (const name of ["root", "guest"]) await client.auth.addUser(name, "secret");
      await client.auth.grantRole("root", "root");
      await client.auth.enable();
      const user = { name: "guest", password: "secret" };
      await using guest = clientOf(cluster.member(0), { user });
      for (const key of ["/jobs/0", "/jobs/new"])
        await assert.rejects(guest.kv.put(key, ""), { code: "permissionDenied" });
    });
  });

  it("judges a write by the latest state, on a member that has not seen it yet", async () => {
    const options = { product: "quorate", members: 3, flags: FLAGS } as const;
    await Sickness.use(options, async (sickness, cluster) => {
      const [leader, follower] = await leaderFirst(cluster);
      await using current = clientOf(leader);
      await using lagging = clientOf(follower);
      await fill(lagging);
      const cut = sickness.begin(follower, { kind: "cut", only: "in" });
      await current.kv.delete({ prefix: "/jobs/" });
      const written = lagging.kv.put("/jobs/new", VALUE);
      assert.equal(await lagging.kv.count({ prefix: "/jobs/" }, { serializable: true }), 10);
      cut.end();
      await written;

      await current.kv.delete("/jobs/new");
      await fill(lagging);
      const again = sickness.begin(follower, { kind: "cut", only: "in" });
      await current.kv.put("/jobs/0", VALUE);
      const ifUpdated = lagging.kv.txn().if(compare.version("/jobs/0", "=", 2));
      const rejected = assert.rejects(ifUpdated.do(op.put("/jobs/0", LARGER)).commit(), NO_SPACE);
      assert.equal((await lagging.kv.get("/jobs/0", { serializable: true }))?.version, 1);
      again.end();
      await rejected;
    });
  });

  it("does not collect a flood in memory while there is no quorum", async () => {
    await withMembers(2, FLAGS, async (cluster) => {
      const member = await awaitLeader(cluster);
      await using client = clientOf(member);
      await fill(client);
      await cluster.members.find((other) => other !== member)?.stop("SIGKILL");
      const [key, value] = ["/jobs/new", "v".repeat(2 ** 20)].map(btoa);
      const done = new AbortController();
      const request = { method: "POST", body: JSON.stringify({ key, value }), signal: done.signal };
      const put = async (): Promise<string> =>
        await (await fetch(`${member.clientUrl}/v3/kv/put`, request)).text();
      const puts = Promise.allSettled(Array.from({ length: 60 }, put));
      const ofProposals = async (name: string): Promise<number> =>
        valueOf((await scrape(`${member.clientUrl}/metrics`)).get(name), { budget: "proposals" });
      await until(
        "most wait",
        30_000,
        async () => (await ofProposals("quorate_budget_waiting")) > 30,
      );
      assert.ok((await ofProposals("quorate_budget_used_bytes")) < 36 * 2 ** 20);
      done.abort();
      await puts;
    });
  });

  it("does not hide that a standby takes no writes at all", async () => {
    await withMembers(1, FLAGS, async (primary) => {
      await using writer = clientOf(primary.member(0));
      await fill(writer);
      const standby = await startStandby(primary, { kind: "quorate", flags: FLAGS });
      await standby.use(async () => {
        const member = standby.member(0);
        await using client = clientOf(member);
        await until("it is counted", 30_000, async () => ((await usedRatio(member)) ?? 0) > 1);
        const { text: message } = FOLLOW_ERRORS.following;
        await assert.rejects(client.kv.put("/jobs/new", ""), { message });
      });
    });
  });
});
