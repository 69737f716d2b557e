/** Members as processes, and calls to them. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { cpSync } from "node:fs";

import { type Fields, findLeader, MemberClient } from "./client.ts";
import { Cluster, type Member, STABLE } from "./cluster.ts";
import { pause, withLogFaults } from "./faults.ts";
import { until } from "./tools.ts";

/** For a test that waits for an election timeout, or needs short leases. It must bear further elections on a busy machine. */
export const QUICK: readonly string[] = ["--heartbeat-interval=50", "--election-timeout=500"];
export { STABLE };

/** Starts a `STABLE` cluster, and stops it after `body`. Keeps data and logs if `body` throws. */
export async function withMembers(
  members: number,
  flags: readonly string[],
  body: (cluster: Cluster) => Promise<void>,
): Promise<void> {
  const all = [...STABLE, ...flags];
  const cluster = await Cluster.start({ product: "quorate", members, flags: all });
  await cluster.use(body);
}

/** Like `withMembers`, for members whose logs `harmLog` can reach. */
export async function withSlowableMembers(
  members: number,
  flags: readonly string[],
  body: (cluster: Cluster) => Promise<void>,
): Promise<void> {
  const options = { members, flags: [...STABLE, ...flags], command: withLogFaults() };
  await (await Cluster.start({ product: "quorate", ...options })).use(body);
}

/** Copies the data directory while the process stands still, so that the copy shows one moment. */
export function copyAtOnce(member: Member, to: string): void {
  using _paused = pause(member);
  cpSync(member.dataDir, to, { recursive: true });
}

/** Closes the client after `body`. */
export async function withClient<T>(
  member: { readonly endpoint: string },
  body: (client: MemberClient) => Promise<T>,
): Promise<T> {
  const client = new MemberClient(member.endpoint);
  try {
    return await body(client);
  } finally {
    client.close();
  }
}

/** Makes one call on a connection of its own, with TLS if the member has it. */
export async function ask(
  { endpoint, tls }: { readonly endpoint: string; readonly tls?: Member["tls"] },
  name: string,
  request: Fields = {},
  timeoutMs?: number,
): Promise<Fields> {
  const client = new MemberClient(endpoint, tls?.channel());
  return await client.call(name, request, timeoutMs).finally(() => client.close());
}

export function revisionOf(answer: Fields): number {
  return Number((answer["header"] as Fields)["revision"]);
}

/** Puts random values of `bytes` bytes to the keys `<prefix>0` to `<prefix><count - 1>`. Resolves with the values in base64. */
export async function putMany(
  client: MemberClient,
  prefix: string,
  count: number,
  bytes = 16,
): Promise<Map<string, string>> {
  const acknowledged = new Map<string, string>();
  const one = async (at: number): Promise<void> => {
    const value = randomBytes(bytes);
    await client.call("KV/Put", { key: Buffer.from(`${prefix}${at}`), value });
    acknowledged.set(`${prefix}${at}`, value.toString("base64"));
  };
  for (let from = 0; from < count; from += 32) {
    const end = Math.min(count, from + 32);
    await Promise.all(Array.from({ length: end - from }, (_, at) => one(from + at)));
  }
  return acknowledged;
}

/** All keys with their values in base64, from a linearizable read. */
export async function readAll(client: MemberClient): Promise<Map<string, string>> {
  const all = { key: Buffer.from([0]), rangeEnd: Buffer.from([0]) };
  const { kvs } = (await client.call("KV/Range", all)) as {
    kvs: readonly { key: Buffer; value: Buffer }[];
  };
  return new Map(kvs.map(({ key, value }) => [key.toString(), value.toString("base64")]));
}

export async function statusFields(member: { readonly endpoint: string }): Promise<Fields> {
  return await withClient(member, (client) => client.call("Maintenance/Status", {}));
}

/** Waits until a member other than `except` leads. */
export async function awaitLeader(cluster: Cluster, except: Member | null = null): Promise<Member> {
  const others = cluster.members.filter((member) => member.running && member !== except);
  return await findLeader(others);
}

/** Waits until one of three members leads. Returns it, and then the others. */
export async function leaderFirst(cluster: Cluster): Promise<[Member, Member, Member]> {
  const leader = await awaitLeader(cluster);
  const [one, other] = cluster.members.filter((member) => member !== leader);
  assert.ok(one !== undefined && other !== undefined);
  return [leader, one, other];
}

export async function idOf(member: Member): Promise<string> {
  const { header } = await statusFields(member);
  return String((header as Fields)["memberId"]);
}

/** Repeats the request, since a leader gives up a transfer after one election timeout. */
export async function moveLeaderTo(cluster: Cluster, target: Member): Promise<void> {
  const request = { targetID: await idOf(target) };
  await until(`${target.name} leads`, 60_000, async () =>
    withClient(await awaitLeader(cluster), (client) =>
      client.call("Maintenance/MoveLeader", request).then(Boolean, () => false),
    ),
  );
}

/** Waits until `member` has applied all entries that `ahead` has applied now. */
export async function awaitCaughtUp(
  member: { readonly endpoint: string },
  ahead: { readonly endpoint: string },
  withinMs = 60_000,
): Promise<void> {
  const target = Number((await statusFields(ahead))["raftAppliedIndex"]);
  await until(
    `${member.endpoint} has applied entry ${target}`,
    withinMs,
    async () => {
      const status = await statusFields(member).catch((): Fields => ({}));
      return Number(status["raftAppliedIndex"] ?? -1) >= target;
    },
    100,
  );
}

/**
 * Repeats a membership change until it is accepted: a member rejects changes until it has been connected to a quorum for five
 * seconds.
 */
export async function changeMembers(
  member: { readonly endpoint: string },
  method: "MemberAdd" | "MemberRemove",
  request: Fields,
): Promise<Fields> {
  let answer: Fields = {};
  await until(
    `${method} at ${member.endpoint}`,
    60_000,
    async () => {
      try {
        answer = await withClient(member, (client) => client.call(`Cluster/${method}`, request));
        return true;
      } catch (error) {
        if (/unhealthy cluster/.test(String(error))) return false;
        throw error;
      }
    },
    200,
  );
  return answer;
}
