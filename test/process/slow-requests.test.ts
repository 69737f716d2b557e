/** Slow requests in the log and in the metrics of a member. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import type { MemberClient } from "../support/client.ts";
import type { Cluster, Member } from "../support/cluster.ts";
import { pause } from "../support/faults.ts";
import { scrape, valueOf } from "../support/scrape.ts";
import { until } from "../support/tools.ts";
import { awaitLeader, withClient, withMembers } from "../support/members.ts";

/** Shorter than the election timeout, so that the cluster keeps its leader. */
const STALL_MS = 600;
const PATIENT: readonly string[] = ["--warning-unary-request-duration=200ms"];
const SECRET_KEY = "secret-key";
const SECRET_VALUE = "secret-value";

type Event = Readonly<Record<string, unknown>>;

function events(member: Member, message: string): Event[] {
  return member
    .log()
    .split("\n")
    .filter((line) => line.startsWith("{"))
    .map((line) => JSON.parse(line) as Event)
    .filter(({ msg }) => msg === message);
}

function number(event: Event | undefined, name: string): number {
  const value = event?.[name];
  assert.ok(typeof value === "number", `${name} of ${JSON.stringify(event)}`);
  return value;
}

/** Runs `body` while all members but the leader are stopped. */
async function whileOthersStall(
  cluster: Cluster,
  leader: Member,
  body: () => Promise<unknown>,
): Promise<void> {
  const paused = pause(...cluster.members.filter((member) => member !== leader));
  const work = body();
  setTimeout(paused.end, STALL_MS);
  await work;
}

/** Finds the log line of a request that was slow in this phase. On a busy machine, other requests may be slow too. */
async function awaitSlow(member: Member, path: string, phase: string): Promise<Event> {
  let found: Event | undefined;
  await until(`a line about a ${path} that was slow by ${phase}`, 30_000, () => {
    found = events(member, "a request took long").find(
      (event) => event["path"] === path && number(event, phase) > STALL_MS / 2,
    );
    return found !== undefined;
  });
  return found ?? assert.fail();
}

const put = (client: MemberClient): Promise<unknown> =>
  client.call("KV/Put", { key: Buffer.from(SECRET_KEY), value: Buffer.from(SECRET_VALUE) });
const get = (client: MemberClient): Promise<unknown> =>
  client.call("KV/Range", { key: Buffer.from(SECRET_KEY) });

describe("a slow request", () => {
  it("is logged with the duration of each phase, and without key or value", async () => {
    await withMembers(3, PATIENT, async (cluster) => {
      const leader = await awaitLeader(cluster);
      await withClient(leader, async (client) => {
        await put(client);
        await whileOthersStall(cluster, leader, () => put(client));
        await whileOthersStall(cluster, leader, () => get(client));
      });

      const slowPut = await awaitSlow(leader, "/etcdserverpb.KV/Put", "replicateMs");
      const phases = ["queueMs", "logMs", "replicateMs", "applyMs", "respondMs"];
      const sum = phases.reduce((total, phase) => total + number(slowPut, phase), 0);
      assert.ok(Math.abs(sum - number(slowPut, "ms")) <= 2, JSON.stringify(slowPut));
      assert.partialDeepStrictEqual(slowPut, {
        level: "warn",
        status: "OK",
        request: {
          op: "put",
          keyBytes: SECRET_KEY.length,
          valueBytes: SECRET_VALUE.length,
          leased: false,
        },
      });
      assert.match(String(slowPut["remote"]), /^127\.0\.0\.1:\d+$/);

      const slowGet = await awaitSlow(leader, "/etcdserverpb.KV/Range", "readIndexMs");
      assert.partialDeepStrictEqual(slowGet, {
        request: { op: "range", keyBytes: SECRET_KEY.length, range: "one key" },
      });

      const metrics = await scrape(leader.clientUrl);
      const slow = metrics.get("quorate_slow_requests_total");
      assert.ok((valueOf(slow, { grpc_method: "Put", phase: "replicate" }) ?? 0) >= 1);
      assert.ok((valueOf(slow, { grpc_method: "Range", phase: "readIndex" }) ?? 0) >= 1);
      const slowReads = valueOf(metrics.get("etcd_server_slow_read_indexes_total")) ?? 0;
      assert.ok(slowReads >= 1, "half a second without a quorum is a slow read index");
      for (const member of cluster.members) {
        assert.doesNotMatch(member.log(), /secret/);
      }
    });
  });
});
