/** Starts clusters that follow another one, and compares both. */
import assert from "node:assert/strict";
import { join } from "node:path";
import type { FollowStatusResponse, FollowSwitchResponse } from "../../src/api/gen/follow.ts";
import { Follow } from "../../src/api/gen/methods.ts";
import { Client } from "../../src/client/client.ts";
import { succeeds } from "./command-io.ts";
import { Cluster, restoreFlags, stabilized } from "./cluster.ts";
import { until } from "./tools.ts";

export interface StandbyOptions {
  readonly members?: number;
  /** What the source is taken for: a Quorate can be followed as an etcd, too. Null for a cluster that does not follow it. */
  readonly kind?: "etcd" | "quorate" | null;
  readonly flags?: readonly string[];
  /** A prepared cluster, if the caller has to know its addresses before. `flags` then hold for its first start only. */
  readonly cluster?: Cluster;
  /** Runs between the snapshot and the start of the members. */
  readonly meanwhile?: () => Promise<void>;
}

/** Starts a cluster from a snapshot of `source`, which it follows. */
export async function startStandby(
  source: Cluster,
  { members = 1, kind = "etcd", flags = [], cluster, meanwhile }: StandbyOptions = {},
): Promise<Cluster> {
  const options = { members, flags: [followFlag(source), ...flags] };
  const standby =
    cluster ?? (await Cluster.prepare(stabilized({ product: "quorate", ...options })));
  try {
    const file = join(standby.folder, "snapshot.db");
    await succeeds("snapshot", "save", file, `--endpoints=${source.member(0).endpoint}`);
    await meanwhile?.();
    for (const member of standby.members) {
      await succeeds(
        "snapshot",
        "restore",
        file,
        kind === null ? "--keep-revision" : `--follow=${kind}`,
        ...restoreFlags(member, standby.initialCluster),
      );
    }
    for (const member of standby.members) standby.restart(member, ...flags);
    await standby.awaitHealthy();
    return standby;
  } catch (thrown) {
    await standby.stop({ keep: true });
    throw thrown;
  }
}

interface Pair {
  readonly source: Cluster;
  readonly standby: Cluster;
  /** The clients of the two. */
  readonly from: Client;
  readonly to: Client;
}

/** Starts a standby of `source`, with the options that `fill` returns. Stops both after `body`, as `Cluster.use` does. */
export async function withStandby(
  source: Cluster,
  fill: (from: Client) => Promise<StandbyOptions>,
  body: (pair: Pair) => Promise<void>,
): Promise<void> {
  await source.use(async () => {
    await using from = clientOf(source);
    const standby = await startStandby(source, await fill(from));
    await standby.use(async () => {
      await using to = clientOf(standby);
      await body({ source, standby, from, to });
    });
  });
}

/** The flag that says where a followed cluster is. */
export function followFlag(source: Cluster): string {
  return `--follow-endpoints=${source.members.map(({ clientUrl }) => clientUrl).join(",")}`;
}

/** Its calls may take long, since the machine may be busy. */
export function clientOf(cluster: Cluster): Client {
  const endpoints = cluster.members.map(({ clientUrl }) => clientUrl);
  return new Client({ endpoints, timeoutMs: 60_000, attemptTimeoutMs: 15_000 });
}

export async function followStatus(client: Client): Promise<FollowStatusResponse> {
  return await client.call(Follow.status, {}, "read");
}

/**
 * Switches to the cluster of `client`. On a busy machine, some attempts may be refused or given up, with an error that
 * matches `transient`.
 */
export async function switchTo(
  client: Client,
  transient: RegExp = /behind|switch was canceled|cannot be read|be compared/,
): Promise<FollowSwitchResponse> {
  const options = { timeoutMs: 120_000, attemptTimeoutMs: 120_000 };
  const end = performance.now() + 120_000;
  for (;;) {
    try {
      return await client.call(Follow.switch, { maxFreezeMs: 0 }, "write", options);
    } catch (thrown) {
      if (!transient.test(String(thrown))) throw thrown;
      if (performance.now() > end) throw thrown;
    }
  }
}

/**
 * Waits until the standby has the newest revision of the source, where nothing may be written meanwhile. Compares their data.
 */
export async function awaitEqual(
  source: Client,
  standby: Client,
  withinMs = 60_000,
): Promise<void> {
  const { revision } = await source.kv.range("x");
  let seen = 0;
  await until(`the standby has revision ${revision}`, withinMs, async () => {
    seen = (await standby.kv.range("x")).revision;
    return seen >= revision;
  });
  assert.equal(seen, revision);
  const [there, here] = await Promise.all(
    [source, standby].map((client) => client.maintenance.hashKv({ revision })),
  );
  if (there?.compactRevision === here?.compactRevision) assert.equal(here?.hash, there?.hash);
  assert.deepEqual(await rowsOf(standby), await rowsOf(source));
}

/** All rows with everything that a client can see of them. */
export async function rowsOf(client: Client): Promise<readonly string[]> {
  const { rows } = await client.kv.getAll({ prefix: "" });
  return rows.map(({ key, value, createRevision, modRevision, version, lease }) =>
    [Buffer.from(key).toString("latin1"), createRevision, modRevision, version, lease]
      .concat(Buffer.from(value).toString("base64"))
      .join(" "),
  );
}
