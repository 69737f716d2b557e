/** Reads the members of the cluster from etcd's database. */
import { open } from "node:fs/promises";
import { BoltFile } from "../../src/bbolt/reader.ts";
import { sourceOf } from "./file-bytes.ts";
import { EtcdBucket } from "./layout.ts";

/** Peer URLs by name, without members that have never started. Rejects if the file cannot be read, or is damaged. */
export async function readEtcdMembers(path: string): Promise<Map<string, readonly string[]>> {
  await using handle = await open(path);
  const file = await BoltFile.open(sourceOf(handle, (await handle.stat()).size));
  const members = new Map<string, readonly string[]>();
  for await (const rows of (await file.scan()).rows(EtcdBucket.members)) {
    for (const [, value] of rows) {
      const { name, peerURLs } = JSON.parse(value.toString()) as Record<string, unknown>;
      if (typeof name === "string" && name !== "" && Array.isArray(peerURLs))
        members.set(name, peerURLs.map(String));
    }
  }
  return members;
}
