/** Members that start on another disk than the one they used last. */
import assert from "node:assert/strict";
import { renameSync, rmSync } from "node:fs";
import { DataDir } from "../../node/replica/storage/data-dir.ts";
import { ReadOnlyDevice, recoverReadOnly } from "../../node/replica/storage/read-only-log.ts";
import { readSeen } from "../../node/replica/disk-identity/runs.ts";
import type { Cluster, Member } from "../support/cluster.ts";
import { until } from "../support/tools.ts";
import { AGAIN, Connection } from "./bare-connection.ts";
import { changeMembers, withClient } from "../support/members.ts";

/** Waits until the member runs without serving, for that reason. */
export async function awaitSidelined(member: Member, reason: string): Promise<void> {
  await until(`${member.name} reports why it does not serve`, 90_000, async () => {
    assert.ok(member.running, member.logTail());
    assert.equal(await member.healthy(), false, `${member.name} serves`);
    const answer = await fetch(`${member.clientUrl}/ready`).catch(() => null);
    return (await answer?.text()) === `${reason}\n`;
  });
  const read = { key: Buffer.from("k"), serializable: true };
  await assert.rejects(
    withClient(member, (client) => client.call("KV/Range", read)),
    { code: 14, details: reason },
  );
  using goClient = new Connection(member);
  assert.equal(await goClient.put("k"), AGAIN, "etcd's client repeats the write at another member");
  await assert.rejects(
    withClient(member, (client) => client.call("Cluster/MemberList", { linearizable: true })),
    { code: 14, details: reason },
  );
}

export function replaceDisk({ dataDir }: Member, copy: string | null): void {
  rmSync(dataDir, { recursive: true, force: true });
  if (copy !== null) renameSync(copy, dataDir);
}

export async function restartAll(cluster: Cluster, members: readonly Member[]): Promise<void> {
  for (const member of members) cluster.restart(member);
  for (const member of members) await member.awaitHealthy(60_000);
}

/** Waits until `witness` has saved that its log is committed, and that all its peers have come as far. */
export async function awaitSeen(witness: Member, peers = 2): Promise<void> {
  const { raftIndex } = await withClient(witness, (client) =>
    client.call("Maintenance/Status", {}),
  );
  const directory = new DataDir(witness.dataDir, null);
  await until("it has seen its peers come so far", 60_000, () => {
    const seen = [...readSeen(directory, directory.readIdentity()).sightings.values()];
    return seen.length === peers && seen.every(({ index }) => index >= Number(raftIndex));
  });
  await until(
    "it has saved its commit index",
    60_000,
    () => {
      const { hardState } = recoverReadOnly(new ReadOnlyDevice(directory.wal), null);
      return hardState.commit >= Number(raftIndex);
    },
    200,
  );
}

export async function restart(cluster: Cluster, member: Member): Promise<void> {
  cluster.restart(member);
  await member.awaitHealthy();
}

export async function grow(cluster: Cluster): Promise<Member> {
  const member = await cluster.prepareMember();
  await changeMembers(cluster.member(0), "MemberAdd", { peerURLs: [member.peerUrl] });
  cluster.join(member);
  await member.awaitHealthy();
  return member;
}
