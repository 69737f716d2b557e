/** An upgrade from the previous release and back, one member at a time, under load; and one from a release that is too old. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";

import { QUORATE_VERSION } from "../../src/base/version.ts";
import { Client, compare, op } from "../../src/client/client.ts";
import { commandOf } from "../support/cluster.ts";
import { STABLE } from "../support/members.ts";
import { PATIENT } from "../support/patient.ts";
import { NO_RELEASED_BUILD, unpackReleasedBuild } from "../support/released-build.ts";
import { PREVIOUS_RELEASE } from "../support/releases.ts";
import { until } from "../support/tools.ts";
import { ADDS_AT_ONCE, UpgradeCluster } from "../support/upgrade-cluster.ts";
import { Writer } from "../support/writer.ts";

const RELEASE_0_4 = "64cfac89";
const TOO_OLD = new RegExp(
  `member \\w+ runs Quorate 0\\.4\\.0, and ${QUORATE_VERSION} works only with 0\\.5\\.0 and later: upgrade all members to 0\\.5\\.0 first`,
);

describe("a cluster that is upgraded from the released build", { skip: NO_RELEASED_BUILD }, () => {
  it("serves during every step of the upgrade, and of the way back", async () => {
    await UpgradeCluster.with(PREVIOUS_RELEASE, async (cluster) => {
      await cluster.begin("released");
      await using client = new Client({
        endpoints: cluster.voters.map(({ endpoint }) => endpoint),
      });
      using writer = await Writer.start(client, {
        everyMs: 20,
        put: (key, value) =>
          client.kv.txn().if(compare.missing(key)).do(op.put(key, value)).commit(),
      });
      await writer.holdLease(client);
      await writer.more();

      for (const build of ["current", "released"] as const)
        for (const at of [0, 1, 2]) {
          await cluster.restart(at, build);
          if (at === 0) await cluster.joinForAWhile(build, client, writer.lastKey);
          await writer.more();
        }
      await writer.finish(client, cluster.voters);
      // A change of leader explains only an unknown outcome.
      assert.deepEqual(
        writer.failures.filter(({ outcomeUnknown }) => !outcomeUnknown),
        [],
      );
    });
  });
});

describe("a member among members of 0.4.0", { skip: NO_RELEASED_BUILD }, () => {
  it("names both versions and the step, leaves the others serving, and can take that step", async () => {
    using previous = unpackReleasedBuild(PREVIOUS_RELEASE);
    await UpgradeCluster.with(RELEASE_0_4, async (cluster) => {
      await cluster.begin("released");
      const [old, upgraded] = [cluster.member(0), cluster.member(2)];
      await using client = new Client({ endpoints: [old.endpoint], ...PATIENT });
      await client.kv.put("before", "");
      await cluster.replace(2, commandOf("quorate"));
      await client.kv.put("stopped", "");
      const { raftTerm } = await client.maintenance.status();
      for (const member of cluster.voters)
        await until(`${member.name} logs the step`, 60_000, () => member.hasLogged(TOO_OLD));
      assert.ok(upgraded.hasLogged(/peer rejects the link/), "it has checked the answers too");
      await client.kv.put("beside", "");
      assert.equal((await client.maintenance.status()).raftTerm, raftTerm);
      assert.ok(upgraded.running && !(await upgraded.healthy()));
      const here = { endpoint: upgraded.endpoint, serializable: true, timeoutMs: 1_000 };
      assert.equal((await client.kv.range("beside", here).catch(() => null))?.rows[0], undefined);

      await cluster.replace(2, previous.command);
      await upgraded.awaitHealthy();
      await until("it has caught up", 60_000, async () => {
        return (await client.kv.range("beside", here).catch(() => null))?.rows.length === 1;
      });
    });
  });

  it("serves all data once all members are upgraded together, and rejects one that is left", async () => {
    await UpgradeCluster.with(RELEASE_0_4, async (cluster) => {
      await cluster.begin("released");
      const [first, left] = [cluster.member(0), cluster.member(2)];
      await using client = new Client({ endpoints: [first.endpoint], ...PATIENT });
      await client.kv.put("before", "kept");
      await Promise.all([0, 1].map((at) => cluster.replace(at, commandOf("quorate"))));
      await first.awaitHealthy();
      const { revision } = await client.kv.put("after", "");
      await until("it logs the step", 60_000, () => left.hasLogged(TOO_OLD));
      const { header } = await client.maintenance.status({ endpoint: left.endpoint });
      assert.ok(left.running && (header?.revision ?? Infinity) < revision);

      await cluster.restart(2, "current");
      assert.equal((await client.kv.get("before", { endpoint: left.endpoint }))?.text, "kept");
    });
  });

  it("does not join them", async () => {
    await UpgradeCluster.with(RELEASE_0_4, async (cluster) => {
      await cluster.begin("released", [ADDS_AT_ONCE]);
      const [old, joiner] = [cluster.member(0), cluster.member(3)];
      await using client = new Client({ endpoints: [old.endpoint], ...PATIENT });
      await client.cluster.add([joiner.peerUrl], { learner: true });
      const initial = [old, joiner].map(({ name, peerUrl }) => `${name}=${peerUrl}`).join();
      joiner.start(initial, "existing", STABLE);
      await joiner.exited;
      assert.match(joiner.logTail(), TOO_OLD);
      assert.ok(!existsSync(join(joiner.dataDir, "member")));
      await client.kv.put("afterward", "");
    });
  });
});
