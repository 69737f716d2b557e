/** Reads the revision of a snapshot from its bbolt pages, without the member's code. */

/** A complete file ends with a SHA-256 checksum after its pages. */
const SECTOR_BYTES = 512;
const CHECKSUM_BYTES = 32;
/** Offsets in the first page. */
const PAGE_SIZE_AT = 24;
const ROOT_BUCKET_AT = 32;
/** The size of a page's header, of a bucket's header, and of an element. */
const HEADER_BYTES = 16;
const BRANCH_FLAG = 1;

export function isCompleteSnapshot(bytes: number): boolean {
  return bytes % SECTOR_BYTES === CHECKSUM_BYTES;
}

/** As in etcd, a compaction counts too, because it may have removed the newest change. */
export function snapshotRevision(file: Buffer): number {
  const buckets = rowsOf(file, file.subarray(ROOT_BUCKET_AT));
  const newest = [...rowsOf(file, buckets.get("key")).keys()].at(-1);
  const compacted = rowsOf(file, buckets.get("meta")).get("scheduledCompactRev");
  const revisions = [newest === undefined ? undefined : Buffer.from(newest, "latin1"), compacted];
  return Math.max(...revisions.map((bytes) => Number(bytes?.readBigUInt64BE() ?? 1)));
}

function rowsOf(file: Buffer, bucket: Buffer | undefined): ReadonlyMap<string, Buffer> {
  if (bucket === undefined) throw new Error("the snapshot lacks a bucket");
  const rows = new Map<string, Buffer>();
  const pageOf = (id: number): Buffer => file.subarray(id * file.readUInt32LE(PAGE_SIZE_AT));
  const visit = (page: Buffer): void => {
    const [flags, count] = [page.readUInt16LE(8), page.readUInt16LE(10)];
    for (let at = 1; at <= count; at++) {
      const element = page.subarray(at * HEADER_BYTES);
      if (flags === BRANCH_FLAG) {
        visit(pageOf(element.readUInt32LE(8)));
        continue;
      }
      const keyAt = element.readUInt32LE(4);
      const valueAt = keyAt + element.readUInt32LE(8);
      const value = element.subarray(valueAt, valueAt + element.readUInt32LE(12));
      rows.set(element.toString("latin1", keyAt, valueAt), value);
    }
  };
  // A small bucket has its only page right after its header.
  const root = bucket.readUInt32LE();
  visit(root === 0 ? bucket.subarray(HEADER_BYTES) : pageOf(root));
  return rows;
}
