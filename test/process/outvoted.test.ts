/** Members compare their data by default. One that the majority outvotes serves no data, and the others keep taking writes. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { status } from "@grpc/grpc-js";
import { OUTVOTED } from "../../src/api/boot.ts";
import { ServingStatus } from "../../src/api/gen/health.ts";
import { Health } from "../../src/api/gen/methods.ts";
import { Client, compare, op } from "../../src/client/client.ts";
import { type Fields, findLeader, MemberClient } from "../support/client.ts";
import { type Cluster, commandOf, type Member } from "../support/cluster.ts";
import { divert } from "../support/damage.ts";
import {
  ask,
  awaitCaughtUp,
  idOf,
  moveLeaderTo,
  withClient,
  withMembers,
} from "../support/members.ts";
import { run, until } from "../support/tools.ts";

const KEY = Buffer.from("account");
const RIGHT = "1000";
const [OFTEN, NEVER] = ["--compare-interval=1s", "--compare-interval=0"];
const WITHHELD = { code: status.UNAVAILABLE, details: OUTVOTED };
const WAIT_MS = 90_000;

const put = (member: Member, key: string, value: string): Promise<Fields> =>
  ask(member, "KV/Put", { key: Buffer.from(key), value: Buffer.from(value) });
const read = async (member: Member): Promise<string> => {
  const { kvs } = await ask(member, "KV/Range", { key: KEY, serializable: true });
  return String((kvs as Fields[])[0]?.["value"]);
};
const alarmsOf = async (member: Member): Promise<unknown> =>
  (await ask(member, "Maintenance/Alarm"))["alarms"];
const awaitOutvoted = (member: Member): Promise<void> =>
  until("the member is outvoted", WAIT_MS, async () => {
    const { errors = [] } = await ask(member, "Maintenance/Status").catch((): Fields => ({}));
    return (errors as string[]).includes(OUTVOTED);
  });

async function restartWith(cluster: Cluster, member: Member, ...flags: string[]): Promise<void> {
  await member.stop("SIGTERM");
  member.start(cluster.initialCluster, "new", flags);
}

/** Restarts the last member with a wrong value, and returns it. */
async function makeOdd(cluster: Cluster, ...flags: string[]): Promise<Member> {
  const odd = cluster.member(cluster.members.length - 1);
  await awaitCaughtUp(odd, cluster.member(0));
  await odd.stop("SIGTERM");
  await divert(odd.dataDir, "account");
  odd.start(cluster.initialCluster, "new", flags);
  return odd;
}

async function assertWithheld(member: Member): Promise<void> {
  for (const serializable of [false, true])
    await assert.rejects(ask(member, "KV/Range", { key: KEY, serializable }), WITHHELD);
  await assert.rejects(ask(member, "KV/Put", { key: KEY, prevKv: true }), WITHHELD);
  const { status: code, text } = await withClient(member, (client) =>
    client.collect("Maintenance/Snapshot", {}),
  );
  // etcdctl would ask again forever after UNAVAILABLE.
  assert.deepEqual([code, text], [status.FAILED_PRECONDITION, OUTVOTED]);
}

describe("a member with a wrong value", () => {
  it("stops serving by default, says why, and stays so until it is rebuilt", () =>
    withMembers(3, [], async (cluster) => {
      const [first, second] = [cluster.member(0), cluster.member(1)];
      await put(first, "account", RIGHT);
      const odd = await makeOdd(cluster);
      await awaitOutvoted(odd);
      await assertWithheld(odd);
      await put(first, "other", "x");
      assert.deepEqual(await alarmsOf(odd), []);
      await ask(odd, "Maintenance/HashKV");
      await ask(odd, "Cluster/MemberList", { linearizable: true });
      for (const path of ["ready", "readyz/data_corruption", "health"]) {
        const answer = await fetch(`${odd.clientUrl}/${path}`);
        assert.deepEqual([answer.status, (await answer.text()).includes(OUTVOTED)], [503, true]);
      }
      assert.equal((await fetch(`${odd.clientUrl}/livez`)).status, 200);
      const metrics = await (await fetch(`${odd.clientUrl}/metrics`)).text();
      assert.match(metrics, /^quorate_server_state\{state="outvoted"\} 1$/m);
      await using client = new Client({ endpoints: [odd.endpoint, first.endpoint] });
      const health = await client.call(Health.check, { service: "" }, "local", {
        endpoint: odd.endpoint,
      });
      assert.equal(health.status, ServingStatus.notServing);
      assert.equal(String((await client.kv.get("account"))?.value), RIGHT);
      const doctor = await run([
        ...commandOf("quorate"),
        "ctl",
        `--endpoints=${first.endpoint}`,
        "doctor",
      ]);
      assert.match(doctor.stdout, /m2 is outvoted[^]*--corruption-repair/);

      // No majority is left that could outvote it again, and the cluster needs its vote.
      await second.stop("SIGKILL");
      await odd.stop("SIGKILL");
      const extract = await run([...commandOf("quorate"), "snapshot", "extract", odd.dataDir]);
      assert.deepEqual([extract.code, extract.stdout], [2, ""]);
      assert.match(extract.stderr, /differs from that of the majority: use another member/);
      odd.start(cluster.initialCluster, "new", ["--force-new-cluster"]);
      await odd.exited;
      assert.match(odd.logTail(), /differs from that of the majority: use another member/);
      cluster.restart(odd);
      await until("a write", WAIT_MS, () => put(first, "other", "y").then(Boolean, () => false));
      await awaitOutvoted(odd);
      await assertWithheld(odd);
      const removal = ask(first, "Cluster/MemberRemove", { ID: await idOf(odd) });
      await assert.rejects(removal, /unhealthy cluster/);

      await restartWith(cluster, odd, "--corruption-repair");
      await odd.awaitHealthy();
      assert.equal(await read(odd), RIGHT);
      assert.ok(readdirSync(join(odd.dataDir, "member")).includes("kept-store.1"));
    }));

  it("ends its open streams and gives up leadership when a peer outvotes it", () =>
    withMembers(3, [NEVER], async (cluster) => {
      const first = cluster.member(0);
      await put(first, "account", RIGHT);
      const odd = await makeOdd(cluster, NEVER);
      await odd.awaitHealthy();
      await moveLeaderTo(cluster, odd);
      const watching = new MemberClient(odd.endpoint);
      try {
        const watch = watching.open("Watch/Watch");
        const watchEnd = once(watch, "error");
        watch.write({ createRequest: { key: KEY } });
        await once(watch, "data");
        await using client = new Client({ endpoints: [odd.endpoint] });
        await using log = await client.log.read();
        const logEnd = Array.fromAsync(log).then(String, String);
        await restartWith(cluster, first, OFTEN);
        assert.equal((await watchEnd)[0].details, OUTVOTED);
        assert.match(await logEnd, /differs from that of the majority/);
      } finally {
        watching.close();
      }
      await until(
        "another leader",
        WAIT_MS,
        async () => (await findLeader(cluster.members)) !== odd,
      );
      await put(first, "other", "x");
    }));

  it("is outvoted in a quiet cluster after it has missed a revision", () =>
    withMembers(3, [NEVER], async (cluster) => {
      await using client = new Client({ endpoints: [cluster.member(0).endpoint] });
      await client.kv.put("account", RIGHT);
      const odd = cluster.member(2);
      await awaitCaughtUp(odd, cluster.member(0));
      await odd.stop("SIGTERM");
      await client.kv
        .txn()
        .if(compare.value("account", "=", RIGHT))
        .do(op.put("paid", ""))
        .commit();
      await divert(odd.dataDir, "account");
      odd.start(cluster.initialCluster, "new", [OFTEN]);
      await awaitOutvoted(odd);
    }));

  it("is outvoted in a quiet cluster that was compacted at its newest revision", () =>
    withMembers(3, ["--corruption-repair", "--corrupt-check-time=1s"], async (cluster) => {
      const first = cluster.member(0);
      await put(first, "account", RIGHT);
      const { header } = await put(first, "other", "x");
      await ask(first, "KV/Compact", { revision: (header as Fields)["revision"], physical: true });
      const odd = await makeOdd(cluster, "--corruption-repair");
      await until("a rebuild or an alarm", WAIT_MS, async () => {
        const alarms = await alarmsOf(first).catch(() => []);
        return odd.hasLogged("rebuilt this member") || (alarms as unknown[]).length > 0;
      });
      assert.deepEqual(await alarmsOf(first), []);
      await odd.awaitHealthy();
      assert.equal(await read(odd), RIGHT);
    }));

  it("keeps serving if no majority shows that it is wrong, and no alarm stops the writes", () =>
    withMembers(2, [OFTEN], async (cluster) => {
      const first = cluster.member(0);
      await put(first, "account", RIGHT);
      const odd = await makeOdd(cluster, OFTEN);
      await until("both have found a split", WAIT_MS, () =>
        cluster.members.every((member) => member.hasLogged("no majority shows")),
      );
      for (const member of [first, odd]) await put(member, "other", "x");
      assert.deepEqual(await alarmsOf(first), []);
    }));
});
