/**
 * Reads etcd's WAL, to adopt the data directory of a stopped etcd, and writes one, to convert a directory back to etcd's format.
 *
 * A file is a series of frames. A frame begins with 8 little-endian bytes, whose lower 7 are the length of a `walpb.Record`. The
 * record follows, padded to a multiple of 8 bytes. Zeros follow the last frame. The CRC of a record covers its data and the data
 * of all records before it, across files.
 */
import { existsSync, readdirSync } from "node:fs";
import type { FileHandle } from "node:fs/promises";
import { EMPTY } from "../base/bytes.ts";
import { crc32c } from "../base/checksum.ts";
import { QuorateError } from "../base/errors.ts";
import { encodeFields, Fields } from "./fields.ts";
import { readAt } from "./file-bytes.ts";
import { v2WriteOf } from "./v2-keys.ts";

const WAL_FILE = /^[0-9a-f]{16}-[0-9a-f]{16}\.wal$/;
/** Matches etcd's WAL files, its copies of files that it has repaired, and the files that it has preallocated. */
export const ETCD_WAL_ENTRY: RegExp = /^(?:[0-9a-f]{16}-[0-9a-f]{16}\.wal(?:\.broken)?|\d\.tmp)$/;
export const FIRST_WAL_FILE = "0000000000000000-0000000000000000.wal";
const HEADER_BYTES = 8;
const SECTOR_BYTES = 512;
/** This bit in the header's last byte means that the frame is padded. The lower bits of that byte are the padding's length. */
const PADDED = 0x80;

const RecordType = { metadata: 1, entry: 2, state: 3, crc: 4, snapshot: 5 } as const;
export const EntryType = { normal: 0, confChange: 1 } as const;
/** Field numbers of the messages in etcd's packages `walpb`, `raftpb` and `etcdserverpb`. */
const RECORD = { type: 1, crc: 2, data: 3 } as const;
const METADATA = { memberId: 1, clusterId: 2 } as const;
const ENTRY = { type: 1, term: 2, index: 3, data: 4 } as const;
const STATE = { term: 1, commit: 3 } as const;
const SNAPSHOT = { index: 1, term: 2, confState: 3 } as const;
const CONF_STATE = { voters: 1, learners: 2 } as const;

export interface EtcdEntry {
  readonly type: number;
  readonly term: number;
  readonly index: number;
  readonly data: Uint8Array;
}

/** Where etcd's member stands in the log of its cluster. */
export interface EtcdPosition {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly index: number;
  readonly term: number;
}

/** A snapshot record of the WAL. `ids` are the voters and learners at the entry `index`. etcd 3.4 records no members. */
export interface WalSnapshot {
  readonly index: number;
  readonly term: number;
  readonly ids: readonly bigint[];
  readonly voters: readonly bigint[];
}

/** Returns the names of the WAL files, oldest first. The list is empty if the directory does not exist. */
export function walFilesOf(directory: string): string[] {
  if (!existsSync(directory)) return [];
  return readdirSync(directory, { withFileTypes: true })
    .filter((entry) => !entry.isDirectory() && WAL_FILE.test(entry.name))
    .map(({ name }) => name)
    .toSorted();
}

/** What a WAL says once it was read to its end. */
export class EtcdLog {
  clusterId = 0n;
  memberId = 0n;
  /** The highest term. */
  term = 0;
  /** The commit index. It may lag behind acknowledged entries, because etcd does not sync when only this index changes. */
  commit = 0;
  lastIndex = 0;
  /** False if etcd has deleted old files, or has received a snapshot in the place of some entries. */
  hasAllEntries = true;
  /** The entries that the database lacks, all changes of the membership, and all writes of v2 keys, in order. */
  readonly entries: EtcdEntry[] = [];
  readonly #snapshots: WalSnapshot[] = [];
  readonly #appliedIndex: number;
  #crc = 0;

  /** Reads the WAL. `appliedIndex` is the database's applied index. Rejects with "corruption" if etcd would not start either. */
  static async read(
    files: ReadonlyMap<string, FileHandle>,
    appliedIndex: number,
  ): Promise<EtcdLog> {
    const log = new EtcdLog(appliedIndex);
    for (const [at, [path, handle]] of [...files].entries()) {
      const bytes = await readAt(handle, 0, (await handle.stat()).size);
      log.#readFile(path, bytes, at === files.size - 1);
    }
    return log;
  }

  private constructor(appliedIndex: number) {
    this.#appliedIndex = appliedIndex;
  }

  /** The committed snapshots, oldest first. */
  get snapshots(): readonly WalSnapshot[] {
    return this.#snapshots.filter(({ index }) => index <= this.commit);
  }

  /** The newest committed snapshot. */
  get snapshot(): WalSnapshot | null {
    return this.snapshots.at(-1) ?? null;
  }

  #readFile(path: string, file: Buffer, isLastFile: boolean): void {
    for (let at = 0; hasFrameAt(file, at);) {
      const start = at + HEADER_BYTES;
      const length = Number(BigInt.asUintN(56, file.readBigUInt64LE(at)));
      const lastHeaderByte = file.readUInt8(start - 1);
      const padding = lastHeaderByte >= PADDED ? lastHeaderByte & 7 : 0;
      const end = start + length + padding;
      const record =
        end > file.length ? null : this.#decodeAndVerify(file.subarray(start, start + length));
      // A crash may leave a half-written frame at the end of the last file. The log ends there.
      if (record === null && isLastFile && isTorn(file, start, end)) return;
      try {
        if (record === null) throw new Error("its checksum is wrong");
        this.#add(record.number(RECORD.type), record.bytes(RECORD.data));
      } catch (error) {
        const { message } = QuorateError.from(error);
        throw new QuorateError("corruption", `${path} has a damaged record at ${at}: ${message}`);
      }
      at = end;
    }
  }

  /** Returns the record's fields, and advances the running checksum. Returns null if decoding fails or the checksum is wrong. */
  #decodeAndVerify(bytes: Uint8Array): Fields | null {
    try {
      const record = new Fields(bytes);
      const storedCrc = record.number(RECORD.crc);
      // Each file begins with a record of the running checksum. etcd deletes old files, so the first such record cannot be
      // checked.
      const isFirstCrcRecord = record.number(RECORD.type) === RecordType.crc && this.#crc === 0;
      if (!isFirstCrcRecord && storedCrc !== crc32c(record.bytes(RECORD.data), this.#crc))
        return null;
      this.#crc = storedCrc;
      return record;
    } catch {
      return null;
    }
  }

  #add(type: number, data: Uint8Array): void {
    const fields = new Fields(data);
    switch (type) {
      case RecordType.metadata:
        this.clusterId = fields.id(METADATA.clusterId);
        this.memberId = fields.id(METADATA.memberId);
        return;
      case RecordType.entry:
        return this.#addEntry(fields);
      case RecordType.state:
        this.term = Math.max(this.term, fields.number(STATE.term));
        this.commit = fields.number(STATE.commit);
        return;
      case RecordType.snapshot: {
        const members = new Fields(fields.bytes(SNAPSHOT.confState));
        const voters = members.ids(CONF_STATE.voters);
        const ids = [...voters, ...members.ids(CONF_STATE.learners)];
        const [index, term] = [fields.number(SNAPSHOT.index), fields.number(SNAPSHOT.term)];
        this.#snapshots.push({ index, term, ids, voters });
        return;
      }
      case RecordType.crc:
        return;
      default:
        throw new Error(`its type ${type} is unknown`);
    }
  }

  #addEntry(fields: Fields): void {
    const type = fields.number(ENTRY.type);
    const term = fields.number(ENTRY.term);
    const index = fields.number(ENTRY.index);
    // An entry replaces those at its index and later: a new leader has overwritten them.
    while ((this.entries.at(-1)?.index ?? -1) >= index) this.entries.pop();
    this.hasAllEntries &&= index <= this.lastIndex + 1;
    this.lastIndex = index;
    this.term = Math.max(this.term, term);
    const data = fields.bytes(ENTRY.data);
    const isNeeded =
      index > this.#appliedIndex || type !== EntryType.normal || v2WriteOf(data) !== null;
    // Copied, since a view would keep the whole file in memory.
    if (isNeeded) this.entries.push({ type, term, index, data: Buffer.from(data) });
  }
}

function hasFrameAt(file: Buffer, at: number): boolean {
  return at + HEADER_BYTES <= file.length && file.readBigUInt64LE(at) !== 0n;
}

/** Whether a crash interrupted the frame's write, by etcd's rule: the file ends within it, or one of its sectors is all zeros. */
function isTorn(file: Buffer, start: number, end: number): boolean {
  if (end > file.length) return true;
  for (let at = start; at < end;) {
    const next = Math.min(end, at - (at % SECTOR_BYTES) + SECTOR_BYTES);
    if (file.subarray(at, next).every((byte) => byte === 0)) return true;
    at = next;
  }
  return false;
}

/** A `raftpb.ConfState` of one voter. */
export function encodeConfState(memberId: bigint): Buffer {
  return encodeFields({ [CONF_STATE.voters]: memberId });
}

/** The first WAL file of a cluster's only member, whose database and snapshot hold everything up to `index`. */
export function buildWalFile({ clusterId, memberId, index, term }: EtcdPosition): Buffer {
  const snapshot = { [SNAPSHOT.index]: index, [SNAPSHOT.term]: term };
  const records = [
    [RecordType.crc, EMPTY],
    [
      RecordType.metadata,
      encodeFields({ [METADATA.memberId]: memberId, [METADATA.clusterId]: clusterId }),
    ],
    [RecordType.snapshot, encodeFields({ [SNAPSHOT.index]: 0, [SNAPSHOT.term]: 0 })],
    [
      RecordType.snapshot,
      encodeFields({ ...snapshot, [SNAPSHOT.confState]: encodeConfState(memberId) }),
    ],
    [RecordType.state, encodeFields({ [STATE.term]: term, [STATE.commit]: index })],
  ] as const;
  let crc = 0;
  const frames = records.map(([type, data]) => {
    crc = crc32c(data, crc);
    const record = encodeFields({ [RECORD.type]: type, [RECORD.crc]: crc, [RECORD.data]: data });
    // The number of bytes up to the next multiple of 8.
    const padding = -record.length & 7;
    const frame = Buffer.alloc(HEADER_BYTES + record.length + padding);
    frame.writeUInt32LE(record.length);
    if (padding > 0) frame[HEADER_BYTES - 1] = PADDED | padding;
    frame.set(record, HEADER_BYTES);
    return frame;
  });
  return Buffer.concat(frames);
}
