/** Computes the HashKV that a restored cluster must have, from the data of the original cluster. */
import { crc32c } from "../../../src/base/checksum.ts";
import { encodeKeyValue } from "../../../src/api/gen/mvcc.ts";
import type { Toolbox } from "./toolbox.ts";

interface Row {
  readonly key: string;
  readonly value?: string;
  readonly create_revision: number;
  readonly mod_revision: number;
  readonly version: number;
}

interface Answer {
  readonly header: { readonly revision: number };
  readonly kvs?: readonly Row[];
}

interface MemberHash {
  readonly HashKV: { readonly hash: number; readonly hash_revision: number };
}

export async function revisionOf(box: Toolbox): Promise<number> {
  return (JSON.parse(await box.ctl("get", "nothing", "-w", "json")) as Answer).header.revision;
}

/** The hash that all members have at this revision (0: each member's newest). Throws if they differ. */
export async function commonHash(box: Toolbox, revision: number): Promise<number> {
  const args = ["endpoint", "hashkv", "--cluster", `--rev=${revision}`, "-w", "json"];
  const told = JSON.parse(await box.ctl(...args)) as MemberHash[];
  const [hash, ...others] = new Set(told.map(({ HashKV }) => HashKV.hash));
  if (hash === undefined || others.length > 0) throw new Error(JSON.stringify(told));
  return hash;
}

/** The last put in the snapshot that a cluster was restored from. The cluster must not have been written to since. */
export async function restoredRevision(box: Toolbox): Promise<number> {
  return (await rowsAt(box, 0)).at(-1)?.mod_revision ?? 1;
}

/** All keys, in the order of their revisions. */
async function rowsAt(box: Toolbox, revision: number): Promise<Row[]> {
  const args = ["get", "", "--prefix", `--rev=${revision}`, "-w", "json"];
  const { kvs = [] } = JSON.parse(await box.ctl(...args)) as Answer;
  return kvs.toSorted((a, b) => a.mod_revision - b.mod_revision);
}

/**
 * CRC-32C of the bucket's name, of each live record in the order of revisions, and of the empty record that raises the revision.
 * Only for keys that were put one by one, without a lease.
 */
export async function expectedHash(
  source: Toolbox,
  revision: number,
  raisedTo: number,
): Promise<number> {
  let crc = crc32c(Buffer.from("key"));
  for (const row of await rowsAt(source, revision)) {
    const record = {
      key: Buffer.from(row.key, "base64"),
      value: Buffer.from(row.value ?? "", "base64"),
      createRevision: row.create_revision,
      modRevision: row.mod_revision,
      version: row.version,
      lease: 0n,
    };
    crc = crc32c(encodeKeyValue(record), crc32c(revisionKey(row.mod_revision), crc));
  }
  return crc32c(revisionKey(raisedTo), crc);
}

/** etcd's encoding: main revision, an underscore, sub revision. */
function revisionKey(main: number): Uint8Array {
  const key = Buffer.alloc(17);
  key.writeBigUInt64BE(BigInt(main), 0);
  key[8] = 0x5f;
  return key;
}
