/** A lasting read error is damage, but it stops no member that the cluster needs. */
import assert from "node:assert/strict";
import { rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { it, type TestContext } from "node:test";
import { Cluster, commandOf } from "../support/cluster.ts";
import { until } from "../support/tools.ts";
import { firstValueFile, flip, storeOf } from "../support/damage.ts";
import { ask, putMany, readAll, withClient } from "../support/members.ts";

const PRELOAD = `--import=${import.meta.resolve("../support/bad-sector-preload.ts")}`;
const SERVING = "damaged, but still serving";

async function start(context: TestContext, members: number, interval: string) {
  const command = commandOf("quorate").toSpliced(1, 0, PRELOAD);
  const flags = ["--corruption-repair", `--scrub-interval=${interval}`, "--value-cache-bytes=0"];
  const cluster = await Cluster.start({ product: "quorate", members, command, flags });
  context.after(async () => cluster.stop());
  const member = cluster.member(0);
  const written = await withClient(member, (client) => putMany(client, "k", 20, 3_000));
  await ask(member, "Maintenance/Defragment", {}, 20_000);
  const breakSector = () =>
    symlinkSync(firstValueFile(storeOf(member.dataDir)), `${member.dataDir}.bad`);
  return { cluster, member, written, breakSector };
}

it("a member with a bad sector serves while the quorum needs it, and is rebuilt afterward", async (context) => {
  const { cluster, member, written, breakSector } = await start(context, 3, "300ms");
  await cluster.member(2).stop("SIGTERM");
  breakSector();
  await member.awaitLogged(SERVING, 60_000);
  await member.awaitHealthy();
  await until("the scrub has ended and reports the damage", 60_000, async () => {
    const metrics = await (await fetch(`${member.clientUrl}/metrics`)).text();
    return /^quorate_integrity_damaged 1$/m.test(metrics);
  });
  cluster.restart(cluster.member(2));
  await member.awaitLogged("rebuilt this member from its peers", 60_000);
  await member.awaitHealthy();
  assert.deepEqual(await withClient(member, readAll), written);
});

it("a client's failed read starts a scrub, for which one read error is not yet damage", async (context) => {
  const { member, written, breakSector } = await start(context, 1, "24h");
  breakSector();
  await assert.rejects(withClient(member, readAll));
  await member.awaitLogged("scrub failed", 60_000);
  rmSync(`${member.dataDir}.bad`);
  assert.deepEqual(await withClient(member, readAll), written);
  assert.doesNotMatch(member.logTail(), /damaged/);
});

it("a single member keeps serving with a damaged log, from which it could not start again", async (context) => {
  const { member, written } = await start(context, 1, "300ms");
  flip(join(member.dataDir, "member", "wal", "0000000000000001.wal"), 4096 + 50);
  await member.awaitLogged(SERVING, 60_000);
  assert.deepEqual(await withClient(member, readAll), written);
});

it("a single member is whole again once its unreadable value is deleted and compacted", async (context) => {
  const { member, written, breakSector } = await start(context, 1, "300ms");
  breakSector();
  await member.awaitLogged(SERVING, 60_000);
  await withClient(member, async (client) => {
    for (const name of written.keys()) {
      const key = Buffer.from(name);
      if (await client.call("KV/Range", { key }).then(Boolean, () => false)) continue;
      const { header } = await client.call("KV/DeleteRange", { key });
      const { revision } = header as { revision: string };
      await client.call("KV/Compact", { revision, physical: true });
    }
    await client.call("Maintenance/Defragment", {}, 20_000);
    assert.equal((await readAll(client)).size, written.size - 1);
  });
});
