/** What the tests of mirrors, registrations, and locks do to a cluster of either product. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { type Cluster, commandOf } from "../../support/cluster.ts";
import { succeed, tool } from "../../support/tools.ts";

/** Returns the file of a new snapshot. */
export async function saveSnapshot(cluster: Cluster): Promise<string> {
  const file = join(cluster.folder, "snapshot.db");
  const endpoint = `--endpoints=${cluster.member(0).endpoint}`;
  await succeed([tool("etcdctl"), endpoint, "snapshot", "save", file]);
  return file;
}

/** Restores all members at their addresses. The cluster keeps its ID, and goes back to the snapshot's revision. */
export async function restore(cluster: Cluster, file: string): Promise<void> {
  const program = cluster.product === "etcd" ? [tool("etcdutl")] : commandOf("quorate");
  await Promise.all(cluster.members.map((member) => member.stop("SIGKILL")));
  for (const { name, dataDir, peerUrl } of cluster.members) {
    rmSync(dataDir, { recursive: true });
    await succeed([
      ...program,
      "snapshot",
      "restore",
      file,
      `--name=${name}`,
      `--data-dir=${dataDir}`,
      `--initial-cluster=${cluster.initialCluster}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
      ...(cluster.product === "etcd" ? [] : ["--keep-revision"]),
    ]);
  }
  for (const member of cluster.members) cluster.restart(member);
  await cluster.awaitHealthy();
}
