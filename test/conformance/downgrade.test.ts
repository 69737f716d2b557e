/** `etcdctl downgrade`, and the versions that the members report meanwhile, compared with etcd. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import type { Cluster } from "../support/cluster.ts";
import { type Fields, MemberClient } from "../support/client.ts";
import { run, tool, until } from "../support/tools.ts";
import { sameAsEtcd, withTwins } from "./support/twins.ts";
import { minorServedBy } from "./support/versions.ts";

const VERSIONS: readonly string[] = [
  "$older $older.0 $older.99 0$older $older.0-rc.1 $older.0+build",
  "$oldest $own $own.0 3.9 4.0 2.5 0.0 99999999999999999999.5",
  "x 3 3.5.0.0 v3.5 3.5-alpha 3.5+b 3.5.x 3.5.0-rc_1 3..5 3,5",
].flatMap((line) => line.split(" "));

async function etcdctl(cluster: Cluster, ...args: readonly string[]): Promise<string> {
  const flags = [`--endpoints=${cluster.member(0).endpoint}`, ...args];
  const { code, stdout, stderr } = await run([tool("etcdctl"), ...flags]);
  // The Go client logs a line with a timestamp before the error.
  return `${code} ${stdout}${stderr
    .split("\n")
    .filter((line) => line.startsWith("Error"))
    .join()}`;
}

/** The versions that the members report. */
async function told(cluster: Cluster): Promise<string[]> {
  return await Promise.all(
    cluster.members.map(async ({ clientUrl, endpoint }) => {
      const { etcdcluster, storage, etcdserver } = (await (
        await fetch(`${clientUrl}/version`)
      ).json()) as Fields;
      const client = new MemberClient(endpoint);
      try {
        const status = await client.call("Maintenance/Status", {});
        const all = [etcdserver, etcdcluster, storage, status["version"], await table(endpoint)];
        return relative(cluster, all.join(" "));
      } finally {
        client.close();
      }
    }),
  );
}

/** Replaces versions by their role, such as "own" or "older", because etcd and Quorate may serve different minor versions. */
function relative(cluster: Cluster, text: string): string {
  const minor = minorServedBy(cluster.product);
  const own = new RegExp(`\\b3\\.${minor}(\\.\\d+)?\\b`, "g");
  const older = new RegExp(`\\b3\\.${minor - 1}(\\.0)?\\b`, "g");
  return text.replace(own, "own").replace(older, "older");
}

/** Storage version and downgrade status, which the message definitions of the npm package do not have. */
async function table(endpoint: string): Promise<string> {
  const command = [tool("etcdctl"), `--endpoints=${endpoint}`, "endpoint", "status", "-w", "json"];
  const [{ Status: status }] = JSON.parse((await run(command)).stdout) as [{ Status: Fields }];
  return JSON.stringify([status["storageVersion"], status["downgradeInfo"]]);
}

async function awaitVersion(cluster: Cluster, version: "own" | "older"): Promise<void> {
  await until(`${cluster.product} is at ${version}`, 20_000, async () => {
    const all = await told(cluster);
    return all.every((text) => text.includes(` ${version} ${version} `));
  });
}

describe("etcdctl", () => {
  sameAsEtcd(
    "a disabled quota is reported the same way",
    [{ run: "endpoint status -w json", pick: /"dbSizeQuota":[^,}]+/ }],
    { flags: ["--quota-backend-bytes=-1"] },
  );
});

describe("etcdctl downgrade", () => {
  sameAsEtcd("versions are read and refused alike, and nothing is canceled alike", [
    ...VERSIONS.map((version) => `downgrade validate ${version}`),
    "downgrade validate $older -w json",
    "downgrade enable $oldest",
    "downgrade cancel",
    "endpoint status -w json",
  ]);

  it("enables a downgrade, rejects a second one, and cancels it", async () => {
    await withTwins({ members: 3 }, async (etcd, quorate) => {
      const both = async (...args: readonly string[]): Promise<void> => {
        const say = async (cluster: Cluster): Promise<string> => {
          const minor = minorServedBy(cluster.product);
          const names = new Map([
            ["older", `3.${minor - 1}`],
            ["oldest", `3.${minor - 2}`],
          ]);
          const said = await etcdctl(cluster, ...args.map((arg) => names.get(arg) ?? arg));
          return relative(cluster, said);
        };
        const [theirs, ours] = await Promise.all([say(etcd), say(quorate)]);
        assert.equal(ours, theirs, args.join(" "));
      };
      for (const cluster of [etcd, quorate]) await awaitVersion(cluster, "own");
      await both("downgrade", "enable", "older");
      for (const cluster of [etcd, quorate]) await awaitVersion(cluster, "older");
      assert.deepEqual(await told(quorate), await told(etcd));
      for (const version of ["older", "oldest", "x"]) {
        await both("downgrade", "validate", version);
        await both("downgrade", "enable", version);
      }
      // The downgrade is in the Raft log, so a restarted member knows it.
      for (const cluster of [etcd, quorate]) {
        await cluster.member(2).stop("SIGKILL");
        cluster.restart(cluster.member(2));
        await cluster.awaitHealthy();
      }
      assert.deepEqual(await told(quorate), await told(etcd));
      await both("downgrade", "cancel");
      for (const cluster of [etcd, quorate]) await awaitVersion(cluster, "own");
      assert.deepEqual(await told(quorate), await told(etcd));
      await both("downgrade", "cancel");
    });
  });
});
