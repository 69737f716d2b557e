/** Reads from etcd's database who its members are, and how far it has got. */
import { open } from "node:fs/promises";
import { BoltFile } from "../../src/bbolt/reader.ts";
import { sourceOf } from "./file-bytes.ts";
import { EtcdBucket, MetaKey } from "./layout.ts";

export interface EtcdCluster {
  /** Peer URLs by name, without members that have never started. */
  readonly members: ReadonlyMap<string, readonly string[]>;
  /** The last entry of the WAL that the database includes. */
  readonly appliedIndex: number;
}

/** Rejects if the file cannot be read, or is damaged. */
export async function readEtcdCluster(path: string): Promise<EtcdCluster> {
  await using handle = await open(path);
  const file = await BoltFile.open(sourceOf(handle, (await handle.stat()).size));
  const scan = await file.scan();
  const members = new Map<string, readonly string[]>();
  for await (const rows of scan.rows(EtcdBucket.members)) {
    for (const [, value] of rows) {
      const { name, peerURLs } = JSON.parse(value.toString()) as Record<string, unknown>;
      if (typeof name === "string" && name !== "" && Array.isArray(peerURLs))
        members.set(name, peerURLs.map(String));
    }
  }
  let appliedIndex = 0;
  for await (const rows of scan.rows(EtcdBucket.meta)) {
    const row = rows.find(([key]) => key.toString() === MetaKey.consistentIndex);
    if (row !== undefined) appliedIndex = Number(row[1].readBigUInt64BE());
  }
  return { members, appliedIndex };
}
