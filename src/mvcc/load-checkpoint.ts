/**
 * Loads the index of keys when the store is opened, so that a starting member does not have to read all records. Most of the
 * index comes from a checkpoint. The rest comes from the records that were written since.
 *
 * `checkpoint.ts` describes the format. `header.main` is the store's revision at the time of the checkpoint.
 */
import type { Backend } from "../backend/backend.ts";
import { Bucket } from "../backend/buckets.ts";
import type { BackendBuffer } from "../backend/buffer.ts";
import { toRecordKey } from "../backend/record.ts";
import { crc32c } from "../base/checksum.ts";
import { type Key, keyIn } from "../base/bytes.ts";
import {
  Block,
  CHECKPOINT_FORMAT,
  type CheckpointHeader,
  FRAME_BYTES,
  LeaseTag,
  GenerationFlag,
} from "./checkpoint.ts";
import type { CompactionProgress } from "./compaction.ts";
import { Generation, hasOnlyPut, SUB_MAX, withRoom } from "./key-index.ts";
import { fillerOf, IndexBuilder, type Rebuilt } from "./rebuild.ts";
import { leaseOf } from "./record.ts";
import { type Revision, toRevisionKey } from "./revision.ts";
import type { TreeIndex } from "./tree-index.ts";
import { OPEN_END } from "./tree-node.ts";

export interface CheckpointSource {
  /** Reads the next `size` bytes, which are valid until the next call. Resolves with null if fewer are left. */
  read(size: number): Promise<Buffer | null>;
}

const BLOCK_BYTES_MAX = 1024 * 1024 * 1024;
/** Keys that are compacted at a time. Each one that is removed takes a string until then. */
const COMPACTED_SLOTS = 4_096;

/**
 * Fills `index` from a checkpoint and the records above its revision. Returns null if the checkpoint cannot be used: it is
 * damaged, incomplete or newer than the store, or there was a compaction above its revision. Then `index` is incomplete and
 * must be discarded. Throws QuorateError "corruption" if a record is damaged.
 *
 * `progress` has the revisions of the last compaction that was scheduled, and of the last one that has finished. The result has
 * the newest revision that the index covers, and the leases of the live keys.
 */
export async function loadCheckpoint(
  source: CheckpointSource,
  parts: { readonly backend: Backend; readonly buffer: BackendBuffer; readonly index: TreeIndex },
  progress: CompactionProgress,
): Promise<(Rebuilt & { readonly header: CheckpointHeader }) | null> {
  const { backend, buffer, index } = parts;
  const checkpoint = await readCheckpoint(source, index, (header) => {
    const compactRevision = Math.max(progress.scheduled, progress.finished);
    // A checkpoint that is newer than the store has changes that the store lacks. A compaction above the checkpoint's revision
    // may have removed records that are needed to bring it up to date, such as the deletion of one of its keys.
    return header.appliedIndex <= buffer.appliedIndex && compactRevision <= header.main;
  });
  if (checkpoint === null) return null;
  const { header, leases } = checkpoint;
  // Add the records that were written after the checkpoint.
  const builder = new IndexBuilder(fillerOf(index), leases);
  const firstNewerRecord = toRecordKey(
    Bucket.keys,
    toRevisionKey((header.main + 1) as Revision, 0, false),
  );
  await backend.scan(
    Bucket.keys,
    (recordKey, value) => builder.add(recordKey, value),
    firstNewerRecord,
  );
  builder.flush(); // The builder adds records to the index in batches. This adds the last batch.
  // A compaction has finished since the checkpoint was written. Repeat it on the index, whose copy still has those revisions.
  if (progress.finished > header.compactRevision) compactWholeIndex(index, progress);
  const isCompacting = progress.scheduled !== progress.finished;
  // The index must have one revision for each stored record, unless an unfinished compaction has already removed some records.
  if (!isCompacting && index.countRevisions() !== buffer.totals(Bucket.keys).count) return null;
  readUnknownLeases(checkpoint, index, buffer);
  const hasNewerRecords = builder.main > header.main;
  // The checkpoint has all changes of its revision, and `SUB_MAX` stands for the end of a revision.
  const newest = hasNewerRecords
    ? { main: builder.main, sub: builder.sub }
    : { main: header.main, sub: SUB_MAX };
  return { ...newest, leases, header };
}

/** Removes from the index what the last finished compaction has removed from the store. */
function compactWholeIndex(index: TreeIndex, progress: CompactionProgress): void {
  // As a start, `OPEN_END` is the lowest key.
  for (let from: Key | null = OPEN_END; from !== null;) {
    from = index.compactSlice(from, progress.finished, COMPACTED_SLOTS);
  }
}

/**
 * Completes `leases`. The checkpoint lacks the lease of a key that changed while the checkpoint was written. Usually that change
 * is among the newer records, which are in the index by now, and has provided the lease. If a crash has lost the change, the
 * lease is read from the key's older record.
 */
function readUnknownLeases(
  { header, leases, keysWithUnknownLease }: LoadedCheckpoint,
  index: TreeIndex,
  buffer: BackendBuffer,
): void {
  for (const key of keysWithUnknownLease) {
    const version = index.current(key);
    if (version === null || version.main > header.main) continue;
    const main = version.main as Revision;
    const record = buffer.getSync(Bucket.keys, toRevisionKey(main, version.sub, false));
    const lease = record === undefined ? 0n : leaseOf(record);
    if (lease !== 0n) leases.set(key, lease);
  }
}

/** What a checkpoint contains besides the keys and their revisions, which go straight into the index. */
interface LoadedCheckpoint {
  readonly header: CheckpointHeader;
  readonly leases: Map<Key, bigint>;
  /** Keys for which the lease must be read from the record. */
  readonly keysWithUnknownLease: readonly Key[];
}

/** Reads a checkpoint into `index`. Returns null if it is invalid or `isUsable` rejects its header. */
async function readCheckpoint(
  source: CheckpointSource,
  index: TreeIndex,
  isUsable: (header: CheckpointHeader) => boolean,
): Promise<LoadedCheckpoint | null> {
  const headerBlock = await readBlock(source);
  if (
    headerBlock === null ||
    headerBlock.byte() !== Block.header ||
    headerBlock.varint() !== CHECKPOINT_FORMAT
  ) {
    return null;
  }
  const appliedIndex = headerBlock.varint();
  const main = headerBlock.varint();
  // This revision is -1 before the first compaction. The format has no negative numbers, so it stores the revision plus 1.
  const compactRevision = headerBlock.varint() - 1;
  const header: CheckpointHeader = { appliedIndex, main, compactRevision };
  if (!isUsable(header)) return null;
  const keys = new KeyReader(index);
  for (;;) {
    const block = await readBlock(source);
    if (block === null) return null;
    const kind = block.byte();
    if (kind === Block.end) {
      const { leases, keysWithUnknownLease, count } = keys;
      return block.varint() === count ? { header, leases, keysWithUnknownLease } : null;
    }
    if (kind !== Block.keys || !keys.readAll(block)) return null;
  }
}

/** The payload of the next block; null if it is missing or its checksum does not match. */
async function readBlock(source: CheckpointSource): Promise<Payload | null> {
  const frame = await source.read(FRAME_BYTES);
  if (frame === null) return null;
  const size = frame.readUInt32LE(0);
  const crc = frame.readUInt32LE(4);
  const payload = size > BLOCK_BYTES_MAX ? null : await source.read(size);
  if (payload === null || crc32c(payload) !== crc) return null;
  return new Payload(payload);
}

/** Decodes the payload of a block. It reads zeros past the end, which cannot happen after the checksum has matched. */
class Payload {
  readonly bytes: Buffer;
  at = 0;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
  }

  byte(): number {
    return this.bytes[this.at++] ?? 0;
  }

  varint(): number {
    let value = 0;
    for (let scale = 1; ; scale *= 0x80) {
      const byte = this.bytes[this.at++] ?? 0;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
    }
  }
}

/** Reads the blocks of keys into the index, and collects the leases of those keys. */
class KeyReader {
  readonly leases = new Map<Key, bigint>();
  readonly keysWithUnknownLease: Key[] = [];
  count = 0;
  readonly #index: TreeIndex;

  constructor(index: TreeIndex) {
    this.#index = index;
  }

  /** Adds all keys of the block to the index. Returns false if the keys are not in ascending order. */
  readAll(block: Payload): boolean {
    while (block.at < block.bytes.length) {
      const length = block.varint();
      const from = block.at;
      block.at += length;
      this.#readLease(block, from);
      if (!this.#readRevisions(block, [from, from + length])) return false;
      this.count++;
    }
    return true;
  }

  /** Reads a key's revisions into the index. `key` has its offsets in the block. Returns false if the key is out of order. */
  #readRevisions(block: Payload, key: readonly [number, number]): boolean {
    const index = this.#index;
    const generationCount = block.varint();
    if (generationCount === 0) {
      // This short form is for a key whose only revision is the put that created it.
      const main = block.varint();
      const sub = block.varint();
      // The last argument says that the key was created at `main`, and has version 1.
      return index.restoreNext(block.bytes, key, [main, sub], [main, 1]);
    }
    const history = readGenerations(block, generationCount);
    const newest = history.mains.length - 1;
    const revision = [history.mains[newest] as number, history.subAt(newest)] as const;
    const { create, version } = history;
    // `restoreNext` adds the key as if its newest revision were a put, and the only one. Any other history is added afterward.
    if (!index.restoreNext(block.bytes, key, revision, [create, version])) return false;
    if (!hasOnlyPut(history)) index.restoreHistory(history);
    return true;
  }

  /** Reads the lease that follows a key. `from` is the offset of that key, which ends at the block's current offset. */
  #readLease(block: Payload, from: number): void {
    const end = block.at;
    const tag = block.byte();
    if (tag === LeaseTag.none) return;
    const key = keyIn(block.bytes, from, end);
    if (tag === LeaseTag.unknown) this.keysWithUnknownLease.push(key);
    if (tag !== LeaseTag.known) return;
    this.leases.set(key, block.bytes.readBigInt64LE(block.at));
    block.at += 8;
  }
}

/**
 * Reads the generations of a key, each of which is its life from a creation to a deletion. They are stored oldest first. Returns
 * the newest one, which links to those before it. `generationCount` is at least 1.
 */
function readGenerations(block: Payload, generationCount: number): Generation {
  let newest: Generation | null = null;
  for (let generation = 0; generation < generationCount; generation++) {
    const create = block.varint();
    const version = block.varint();
    newest = new Generation(create, version, newest);
    const flags = block.byte();
    const count = block.varint();
    const mains = withRoom(Array.from({ length: count }, () => 0));
    let main = 0;
    for (let at = 0; at < count; at++) {
      main += block.varint(); // Each is stored as the difference from the one before.
      mains[at] = main;
    }
    newest.mains = mains;
    if ((flags & GenerationFlag.subs) !== 0) {
      newest.subs = withRoom(mains.map(() => block.varint()));
    }
    newest.ended = (flags & GenerationFlag.ended) !== 0;
  }
  return newest as Generation;
}
