/**
 * Converts a snapshot of a member's store (a `SealedView`) to the buckets of etcd's database, for the Snapshot RPC and for going
 * back to etcd. database.ts first asks for the size of each bucket (`plan`), and then writes its rows to the file.
 *
 * The store has buckets too, and all of them share one LevelDB:
 *
 * - A record's key begins with one byte that names its bucket. Its value is a payload followed by a CRC.
 * - A large record is in a value file. LevelDB then has only a summary of it, which includes the size of the payload.
 * - The store keeps totals for each bucket, such as the number and size of its records.
 *
 * The export checks the CRCs to find a damaged record, and the totals to find a missing one.
 */
import { decodeStoredMember, encodeStoredLease } from "../api/gen/command.ts";
import { decodeDowngradeInfo } from "../api/gen/maintenance.ts";
import type { BackendRow, ValueRead } from "../backend/backend.ts";
import type { SealedView } from "../backend/buffer.ts";
import { Bucket } from "../backend/buckets.ts";
import { BucketTotals, corruption, CRC_BYTES } from "../backend/record.ts";
import { STATE_KEY, totalsOf } from "../backend/state.ts";
import { countRow } from "../backend/values/summary.ts";
import { unreachable } from "../base/assert.ts";
import { equalBytes } from "../base/bytes.ts";
import type { BoltRow } from "./bbolt/pages.ts";
import type { BucketPlan } from "./bbolt/writer.ts";
import { decodeLease } from "../lease/lease-record.ts";
import type { Member } from "../state-machine/members.ts";
import type { UnreadRecord } from "../mvcc/change.ts";
import { readU64 } from "../base/big-endian.ts";
import { mainOfRecordKey, subOfRecordKey } from "../mvcc/revision.ts";
import {
  ClusterKey,
  ETCD_REVISION_BYTES_MAX,
  EtcdBucket,
  etcdRevisionOf,
  MetaKey,
  toEtcdRevision,
} from "./layout.ts";

/** Limits for one read of the store, so that the event loop can serve requests between two reads. */
const ROWS_MAX = 2_000;
const BYTES_MAX = 128 * 1024;
/**
 * How the size of a revision's record changes when it is exported. It loses the bucket prefix (1 byte) and the CRC (4 bytes),
 * and its key gains a separator (1 byte).
 */
const REVISION_SIZE_CHANGE_BYTES = -4;
const EMPTY_VALUE: Buffer = Buffer.alloc(0);

/** A part of a bucket, in key order. */
export type EtcdRows = AsyncGenerator<readonly BoltRow[]>;

export class EtcdExport {
  readonly #sealed: SealedView;
  readonly #storageVersion: string | null;
  readonly #members: readonly Member[];

  /**
   * Starts an export of the snapshot `sealed`, which the caller closes after the last row. `storageVersion` is one of these:
   * - `major.minor.patch`, which is written to the database.
   * - Empty, for etcd before 3.6, whose database has no storage version.
   * - Null, to leave out the cluster version too, so that any etcd starts on the database.
   */
  static async open(sealed: SealedView, storageVersion: string | null): Promise<EtcdExport> {
    const members: Member[] = [];
    for await (const rows of records(sealed, Bucket.members)) {
      for (const [, payload] of rows) members.push(decodeStoredMember(payload));
    }
    return new EtcdExport(sealed, storageVersion, members);
  }

  private constructor(
    sealed: SealedView,
    storageVersion: string | null,
    members: readonly Member[],
  ) {
    this.#sealed = sealed;
    this.#storageVersion = storageVersion;
    this.#members = members;
  }

  /** Returns the size of a bucket. Reads the whole bucket, except for the bucket of keys, whose size follows from the totals. */
  async plan(name: EtcdBucket): Promise<BucketPlan> {
    if (name === EtcdBucket.key) {
      const { count, bytes } = totalsOf(this.#sealed.totals, Bucket.keys);
      const etcdBytes = bytes + count * REVISION_SIZE_CHANGE_BYTES;
      return { name, count, bytes: etcdBytes, keyBytesMax: ETCD_REVISION_BYTES_MAX };
    }
    let [count, bytes, keyBytesMax] = [0, 0, 0];
    for await (const rows of this.rows(name)) {
      count += rows.length;
      for (const [key, value] of rows) {
        bytes += key.length + value.length;
        keyBytesMax = Math.max(keyBytesMax, key.length);
      }
    }
    return { name, count, bytes, keyBytesMax };
  }

  /** Yields the rows of a bucket. Rejects with "corruption" if a record is damaged or, after the last row, if one is missing. */
  async *rows(name: EtcdBucket): EtcdRows {
    switch (name) {
      case EtcdBucket.key:
        return yield* this.#copiedRows(Bucket.keys, toEtcdRevision);
      case EtcdBucket.auth:
        return yield* this.#copiedRows(Bucket.auth, toBuffer);
      case EtcdBucket.users:
        return yield* this.#copiedRows(Bucket.users, toBuffer);
      case EtcdBucket.roles:
        return yield* this.#copiedRows(Bucket.roles, toBuffer);
      case EtcdBucket.lease:
        return yield* this.#leases();
      case EtcdBucket.alarm:
        return yield* this.#alarms();
      case EtcdBucket.members:
        return yield* sorted(this.#members.filter(({ removed }) => !removed).map(memberRow));
      case EtcdBucket.membersRemoved:
        return yield* sorted(this.#members.filter(({ removed }) => removed).map(removedRow));
      case EtcdBucket.meta:
        return yield* sorted(await this.#meta());
      case EtcdBucket.cluster:
        return yield* sorted(await this.#cluster());
      default:
        return unreachable(name);
    }
  }

  /**
   * Like `rows`, but leaves the records in value files unread. For such a record, it yields the revision and length in place of
   * the value. The caller leaves a gap of that length in its output, and has `read` fill it, which saves a copy.
   */
  async *unreadRows(
    name: EtcdBucket,
  ): AsyncGenerator<readonly (readonly [key: Buffer, value: Uint8Array | UnreadRecord])[]> {
    if (name !== EtcdBucket.key) return yield* this.rows(name);
    yield* checkedRows(this.#sealed, Bucket.keys, "summaries", checkAndConvertRevision);
  }

  /** Reads records from value files into the given buffers. Rejects with "corruption" if a record is damaged. */
  read(reads: readonly ValueRead[]): Promise<void> {
    return this.#sealed.view.readMany(reads);
  }

  async *#copiedRows(bucket: Bucket, toKey: (key: Uint8Array) => Buffer): EtcdRows {
    for await (const rows of records(this.#sealed, bucket)) {
      yield rows.map(([key, payload]): BoltRow => [toKey(key), toBuffer(payload)]);
    }
  }

  /**
   * Yields the leases without their remaining times. An etcd that has lease checkpoints turned off would never clear a remaining
   * time, so every renewal would last only that long.
   */
  async *#leases(): EtcdRows {
    for await (const rows of records(this.#sealed, Bucket.lease)) {
      yield rows.map(([key, payload]): BoltRow => {
        const { id, ttl } = decodeLease(key, payload);
        return [toBuffer(key), Buffer.from(encodeStoredLease({ id, ttl, remainingTtl: 0 }))];
      });
    }
  }

  /** Yields the alarms. In etcd's bucket, the key is the encoded alarm, and the value is empty. */
  async *#alarms(): EtcdRows {
    const alarms: BoltRow[] = [];
    for await (const rows of records(this.#sealed, Bucket.alarms)) {
      for (const [, payload] of rows) alarms.push([toBuffer(payload), EMPTY_VALUE]);
    }
    yield* sorted(alarms);
  }

  async #meta(): Promise<BoltRow[]> {
    const { appliedIndex, term } = this.#sealed;
    const members = this.#members.filter(({ removed }) => !removed);
    const rows: BoltRow[] = [
      [Buffer.from(MetaKey.consistentIndex), u64(appliedIndex)],
      [Buffer.from(MetaKey.term), u64(term)],
      [Buffer.from(MetaKey.confState), Buffer.from(confState(members))],
    ];
    if (this.#storageVersion !== null && this.#storageVersion !== "") {
      rows.push([Buffer.from(MetaKey.storageVersion), Buffer.from(this.#storageVersion)]);
    }
    // Of the store's own metadata, etcd needs only the revisions of the scheduled and the finished compaction.
    const compactionKeys = new Set<string>([MetaKey.scheduled, MetaKey.finished]);
    for await (const metaRows of records(this.#sealed, Bucket.meta)) {
      for (const [key, payload] of metaRows) {
        if (compactionKeys.has(toBuffer(key).toString()))
          rows.push([toBuffer(key), etcdRevisionOf(readU64(payload, 0))]);
      }
    }
    return rows;
  }

  async #cluster(): Promise<BoltRow[]> {
    if (this.#storageVersion === null) return [];
    let version: Buffer = Buffer.from(this.#storageVersion); // used if the cluster version was never set
    const rows: BoltRow[] = [];
    for await (const metaRows of records(this.#sealed, Bucket.meta)) {
      for (const [key, payload] of metaRows) {
        const name = toBuffer(key).toString();
        if (name === ClusterKey.version) version = toBuffer(payload);
        if (name === ClusterKey.downgrade) rows.push([toBuffer(key), downgradeValue(payload)]);
      }
    }
    rows.push([Buffer.from(ClusterKey.version), version]);
    return rows;
  }
}

/** Checks a record or a summary from the bucket of keys, adds it to `counted`, and returns its row for `unreadRows`. */
function checkAndConvertRevision(
  recordKey: Uint8Array,
  value: Uint8Array,
  counted: BucketTotals,
): readonly [key: Buffer, value: Uint8Array | UnreadRecord] {
  const key = toEtcdRevision(recordKey, 1);
  const summary = countRow(counted, recordKey, value);
  // If `value` is not a summary, it is the whole record, and only its CRC has to be cut off.
  if (summary === null) return [key, value.subarray(0, value.length - CRC_BYTES)];
  const [main, sub] = [mainOfRecordKey(recordKey), subOfRecordKey(recordKey)];
  return [key, { main, sub, length: summary.size }];
}

function downgradeValue(payload: Uint8Array): Buffer {
  const { targetVersion, enabled } = decodeDowngradeInfo(payload);
  return Buffer.from(JSON.stringify({ "target-version": targetVersion, enabled }));
}

/** Yields the records of a bucket without prefix and CRC. `addStored` checks and counts a record, and returns its payload. */
function records(sealed: SealedView, bucket: Bucket): AsyncGenerator<readonly BackendRow[]> {
  return checkedRows(sealed, bucket, "whole", (recordKey, value, counted) => [
    recordKey.subarray(1),
    counted.addStored(recordKey, value),
  ]);
}

/**
 * Reads a bucket of the store in parts, and yields what `convert` makes of each record. `convert` must also check the record, and
 * add it to `counted`. With "summaries", value files are not read, and `convert` gets the summaries of their records. Rejects
 * with "corruption" if a record is damaged, or at the end if `counted` differs from the store's totals.
 */
async function* checkedRows<Row>(
  { view, totals }: SealedView,
  bucket: Bucket,
  form: "whole" | "summaries",
  convert: (recordKey: Uint8Array, value: Uint8Array, counted: BucketTotals) => Row,
): AsyncGenerator<readonly Row[]> {
  const counted = new BucketTotals();
  const options = { summaries: form === "summaries", isLong: true };
  const iterator = view.iterate(Uint8Array.of(bucket), Uint8Array.of(bucket + 1), options);
  try {
    for (;;) {
      const part = await iterator.next(ROWS_MAX, BYTES_MAX);
      if (part.length === 0) break;
      const converted: Row[] = [];
      for (const [recordKey, value] of part) {
        // The store's state record is not part of the totals.
        if (bucket === Bucket.meta && equalBytes(recordKey.subarray(1), STATE_KEY)) continue;
        converted.push(convert(recordKey, value, counted));
      }
      yield converted;
    }
  } finally {
    await iterator.close();
  }
  const expected = totalsOf(totals, bucket);
  if (counted.equals(expected)) return;
  const found = `it has ${String(counted)}, but should have ${String(expected)}`;
  throw corruption(Uint8Array.of(bucket), found);
}

async function* sorted(rows: readonly BoltRow[]): EtcdRows {
  if (rows.length > 0)
    yield await Promise.resolve(rows.toSorted(([a], [b]) => Buffer.compare(a, b)));
}

function memberRow(member: Member): BoltRow {
  const id = member.id.toString(16);
  // Built by hand, since `JSON.stringify` cannot write a number of 64 bits.
  const fields = [`"id":${member.id}`, `"peerURLs":${JSON.stringify(member.peerUrls)}`];
  if (member.isLearner) fields.push('"isLearner":true');
  if (member.name !== "") fields.push(`"name":${JSON.stringify(member.name)}`);
  if (member.clientUrls.length > 0)
    fields.push(`"clientURLs":${JSON.stringify(member.clientUrls)}`);
  return [Buffer.from(id), Buffer.from(`{${fields.join(",")}}`)];
}

function removedRow(member: Member): BoltRow {
  return [Buffer.from(member.id.toString(16)), Buffer.from("removed")];
}

function confState(members: readonly Member[]): string {
  const idsOf = (some: readonly Member[]): string => some.map(({ id }) => id).join(",");
  const learners = idsOf(members.filter(({ isLearner }) => isLearner));
  const voters = idsOf(members.filter(({ isLearner }) => !isLearner));
  const fields = [`"voters":[${voters}]`];
  if (learners !== "") fields.push(`"learners":[${learners}]`);
  return `{${[...fields, '"auto_leave":false'].join(",")}}`;
}

function u64(value: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt(value));
  return bytes;
}

function toBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
