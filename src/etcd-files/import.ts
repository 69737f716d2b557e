/**
 * Converts an etcd database, such as a snapshot file or the database of a stopped etcd, to records of Quorate's store. A row is a
 * key and value in one of etcd's bbolt buckets, and a record is what a member stores for that row.
 *
 * Reading checks the file's structure as bbolt does, and also checks the content. A member can therefore use any file that was
 * read to its end without an error.
 */
import { decodeRole, decodeUser, encodeRole } from "../api/gen/auth.ts";
import { decodeStoredLease } from "../api/gen/command.ts";
import { decodeAlarmMember, encodeAlarmMember } from "../api/gen/maintenance.ts";
import { Bucket } from "../backend/buckets.ts";
import { toRecordKey } from "../backend/record.ts";
import { unreachable } from "../base/assert.ts";
import { QuorateError } from "../base/errors.ts";
import { BoltFile, type BoltScan } from "./bbolt/reader.ts";
import type { BoltLeaf, BoltRow, ByteSource } from "./bbolt/pages.ts";
import { encodeLease } from "../lease/lease-record.ts";
import { alarmKey } from "../state-machine/alarms.ts";
import { RecordReader } from "../mvcc/record.ts";
import { readU64 } from "../base/big-endian.ts";
import { isTombstoneKey, mainOfRecordKey } from "../mvcc/revision.ts";
import { ClusterKey, ETCD_BUCKETS, EtcdBucket, MetaKey, recordKeyOfRevision } from "./layout.ts";

/** The key with the bucket's prefix, and the payload without CRC. */
export interface ImportedRecord {
  readonly recordKey: Uint8Array;
  readonly payload: Uint8Array;
}

/** Facts about the whole file, known once it was read. */
export interface EtcdFacts {
  /** The last main revision; 0 if the database has no keys. */
  readonly revision: number;
  /** -1 if there was no compaction. */
  readonly compactRevision: number;
  /** Empty before etcd 3.6. */
  readonly storageVersion: string;
  /** Empty if it was never set. */
  readonly clusterVersion: string;
  /** The index and term of the last log entry that the data contains. Each is 0 if the database does not record it. */
  readonly index: number;
  readonly term: number;
}

/** Receives the unchanged rows of each bucket, in the order of the file, to compute checksums. */
export interface RowVisitor {
  onBucket(name: string): void;
  onLeaf(leaf: BoltLeaf): void;
}

/** The newest etcd version whose files can be read. */
const NEWEST_ETCD = { major: 3, minor: 7 } as const;
const KNOWN_BUCKETS: ReadonlySet<string> = new Set(ETCD_BUCKETS);

export class EtcdFile {
  readonly #file: BoltFile;

  /** Rejects with "corruption" if the file is not a complete database. */
  static async open(source: ByteSource): Promise<EtcdFile> {
    return new EtcdFile(await BoltFile.open(source));
  }

  private constructor(file: BoltFile) {
    this.#file = file;
  }

  /** Size of the database. The file may contain more data after it. */
  get bytes(): number {
    return this.#file.meta.pageCount * this.#file.meta.pageBytes;
  }

  /** The unchanged rows of a small bucket. Reads and checks no other part of the file. */
  async rows(bucket: EtcdBucket): Promise<readonly BoltRow[]> {
    const scan = await this.#file.scan();
    const all: BoltRow[] = [];
    for await (const leaf of scan.leaves(bucket)) all.push(...leaf.rows());
    return all;
  }

  /**
   * Starts to read the whole database. Rejects with "corruption" if it is not an etcd database. With
   * `lendsRecords`, records are valid only until the next ones are read.
   */
  async read(visit: RowVisitor | null = null, lendsRecords: boolean = false): Promise<EtcdReading> {
    const scan = await this.#file.scan(lendsRecords);
    const unknown = scan.buckets.find((bucket) => !KNOWN_BUCKETS.has(bucket));
    if (unknown !== undefined || !scan.buckets.includes(EtcdBucket.key)) {
      const found = unknown === undefined ? "no bucket 'key'" : `the bucket '${unknown}'`;
      throw new QuorateError("corruption", `this database is not etcd's: it has ${found}`);
    }
    return new EtcdReading(scan, visit);
  }
}

/** Reads a file once: first all records, then the facts. */
export class EtcdReading {
  readonly #scan: BoltScan;
  readonly #visit: RowVisitor | null;
  readonly #recordReader = new RecordReader();
  #revision = 0;
  #compactRevision = -1;
  #storageVersion = "";
  #clusterVersion = "";
  #index = 0;
  #term = 0;

  constructor(scan: BoltScan, visit: RowVisitor | null) {
    this.#scan = scan;
    this.#visit = visit;
  }

  /**
   * All records that a member keeps, bucket by bucket: history, compaction progress, leases, alarms, users and roles, but not
   * members. Can be used once. Rejects with "corruption".
   */
  async *records(): AsyncGenerator<readonly ImportedRecord[]> {
    const visit = this.#visit;
    for (const bucket of ETCD_BUCKETS) {
      if (!this.#scan.buckets.includes(bucket)) continue;
      visit?.onBucket(bucket);
      for await (const leaf of this.#scan.leaves(bucket)) {
        visit?.onLeaf(leaf);
        yield this.#recordsOf(bucket, leaf);
      }
    }
    await this.#scan.finish();
  }

  /** The size of the pages that were read so far. */
  get bytesRead(): number {
    return this.#scan.bytesRead;
  }

  /** Valid after the last record. */
  facts(): EtcdFacts {
    return {
      revision: this.#revision,
      compactRevision: this.#compactRevision,
      storageVersion: this.#storageVersion,
      clusterVersion: this.#clusterVersion,
      index: this.#index,
      term: this.#term,
    };
  }

  #recordsOf(bucket: EtcdBucket, leaf: BoltLeaf): ImportedRecord[] {
    const records: ImportedRecord[] = [];
    let at = 0;
    try {
      for (; at < leaf.count; at++) {
        const record =
          bucket === EtcdBucket.key
            ? this.#revisionRecord(leaf, at)
            : this.#otherRecord(bucket, leaf.key(at), leaf.value(at));
        if (record !== null) records.push(record);
      }
    } catch (error) {
      // A "configuration" error says that the database is too new or its revision too high, but it is not damaged.
      if (error instanceof QuorateError && error.code === "configuration") throw error;
      throw new QuorateError("corruption", describeInvalid(bucket, leaf.key(at)), error);
    }
    return records;
  }

  /** Returns the record for a row, or null if a member does not keep the row. */
  #otherRecord(
    bucket: Exclude<EtcdBucket, "key">,
    key: Buffer,
    value: Buffer,
  ): ImportedRecord | null {
    switch (bucket) {
      case EtcdBucket.meta:
        return this.#metaRecord(key, value);
      case EtcdBucket.lease:
        return leaseRecord(key, value);
      case EtcdBucket.alarm:
        return alarmRecord(key);
      case EtcdBucket.auth:
        return { recordKey: toRecordKey(Bucket.auth, key), payload: value };
      case EtcdBucket.users:
        decodeUser(value); // throws if the user is damaged
        return { recordKey: toRecordKey(Bucket.users, key), payload: value };
      case EtcdBucket.roles:
        return { recordKey: toRecordKey(Bucket.roles, key), payload: importedRole(value) };
      case EtcdBucket.cluster:
        if (key.toString("latin1") === ClusterKey.version) this.#clusterVersion = value.toString();
        return null;
      case EtcdBucket.members:
      case EtcdBucket.membersRemoved:
        return null;
      default:
        return unreachable(bucket);
    }
  }

  #revisionRecord(leaf: BoltLeaf, at: number): ImportedRecord {
    const recordKey = recordKeyOfRevision(leaf.page, leaf.keyFrom(at), leaf.keyEnd(at));
    if (recordKey === null) throw new Error("no revision");
    const main = mainOfRecordKey(recordKey);
    const tombstone = isTombstoneKey(recordKey);
    const value = leaf.value(at);
    const reader = this.#recordReader;
    reader.read(value);
    const hasOnlyKey = reader.keyEnd === value.length && value.length > 0;
    // A restore raises the revision by writing an empty record.
    const isRevisionBump = value.length === 0;
    const isValid = tombstone ? hasOnlyKey : isRevisionBump || isVersionAt(main, reader);
    if (!isValid) throw new Error("no version of a key at this revision");
    reader.lease(value); // throws if the lease ID is damaged
    this.#revision = main;
    return { recordKey, payload: value };
  }

  /**
   * Notes the facts in a row of the bucket `meta`. Returns a record only for the revisions of the scheduled and the finished
   * compaction.
   */
  #metaRecord(key: Buffer, value: Buffer): ImportedRecord | null {
    const name = key.toString("latin1");
    if (name === MetaKey.storageVersion) {
      this.#storageVersion = value.toString();
      checkVersion(this.#storageVersion);
    }
    if (name === MetaKey.consistentIndex) this.#index = readSafeInteger(value);
    if (name === MetaKey.term) this.#term = readSafeInteger(value);
    if (name !== MetaKey.scheduled && name !== MetaKey.finished) return null;
    const revision = recordKeyOfRevision(value);
    if (revision === null) throw new Error("no revision");
    if (name === MetaKey.scheduled) this.#compactRevision = mainOfRecordKey(revision);
    // A member stores only the main revision, which is the eight bytes after the bucket.
    const mainBytes = revision.subarray(1, 9);
    return { recordKey: toRecordKey(Bucket.meta, key), payload: mainBytes };
  }
}

function readSafeInteger(value: Buffer): number {
  const number = value.length === 8 ? readU64(value, 0) : Number.NaN;
  if (!Number.isSafeInteger(number)) throw new Error("no number");
  return number;
}

/** Whether the record is a valid version of a key that was written at the revision `main`. */
function isVersionAt(main: number, { create, mod, version }: RecordReader): boolean {
  return mod === main && create > 0 && create <= main && version > 0;
}

/**
 * Returns the encoded role without permissions that have an empty key, which etcd stored before 3.4.25. etcd sorts the empty key
 * after all others, so such a permission allows nothing. In Quorate, the permission would begin at the first key.
 */
export function importedRole(value: Uint8Array): Uint8Array {
  const role = decodeRole(value);
  const keyPermission = role.keyPermission.filter(({ key }) => key.length > 0);
  const isSame = keyPermission.length === role.keyPermission.length;
  return isSame ? value : Buffer.from(encodeRole({ ...role, keyPermission }));
}

function leaseRecord(key: Buffer, value: Buffer): ImportedRecord {
  const { id, ttl, remainingTtl } = decodeStoredLease(value);
  if (key.length !== 8 || key.readBigInt64BE() !== id) throw new Error("no lease of this id");
  const payload = encodeLease({ id, ttl, remainingTtl });
  return { recordKey: toRecordKey(Bucket.lease, key), payload };
}

function alarmRecord(key: Buffer): ImportedRecord {
  const alarm = decodeAlarmMember(key);
  const payload = Buffer.from(encodeAlarmMember(alarm));
  return { recordKey: toRecordKey(Bucket.alarms, alarmKey(alarm)), payload };
}

function checkVersion(version: string): void {
  const match = /^(\d+)\.(\d+)\.\d+$/.exec(version);
  if (match === null) throw new Error("no version");
  const [major, minor] = [Number(match[1]), Number(match[2])];
  if (major < NEWEST_ETCD.major || (major === NEWEST_ETCD.major && minor <= NEWEST_ETCD.minor))
    return;
  throw new QuorateError(
    "configuration",
    `the database has etcd's storage version ${version}, this release reads up to ${NEWEST_ETCD.major}.${NEWEST_ETCD.minor}: downgrade that cluster first`,
  );
}

function describeInvalid(bucket: string, key: Buffer): string {
  return `the database is damaged: bucket '${bucket}' has an invalid entry under the key ${key.toString("hex")}`;
}
