/**
 * Loads the index from a checkpoint, which is a saved copy of the index (`checkpoint.ts`), and from the records written since.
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
import { type Rebuilt, IndexBuilder } from "./rebuild.ts";
import { leaseOf } from "./record.ts";
import { type Revision, toRevisionKey } from "./revision.ts";
import type { TreeIndex } from "./tree-index.ts";
import { OPEN_END } from "./tree-node.ts";

export interface CheckpointSource {
  /** Reads the next `size` bytes, which are valid until the next call. Resolves with null if fewer are left. */
  read(size: number): Promise<Buffer | null>;
}

const BLOCK_BYTES_MAX = 1024 * 1024 * 1024;

/**
 * Fills `index` from a checkpoint and the records above its revision. Returns null if the checkpoint cannot be used: it is
 * damaged, incomplete or newer than the store, or there was a compaction above its revision. Then `index` is incomplete and
 * must be discarded. Throws QuorateError "corruption" if a record is damaged.
 */
export async function loadCheckpoint(
  source: CheckpointSource,
  parts: { readonly backend: Backend; readonly buffer: BackendBuffer; readonly index: TreeIndex },
  progress: CompactionProgress,
): Promise<(Rebuilt & { readonly header: CheckpointHeader }) | null> {
  const { backend, buffer, index } = parts;
  const restored = await readCheckpoint(source, index, (header) => {
    const compacted = Math.max(progress.scheduled, progress.finished);
    return header.appliedIndex <= buffer.appliedIndex && compacted <= header.main;
  });
  if (restored === null) return null;
  const { header, leases, keysWithUnknownLease } = restored;
  const builder = new IndexBuilder(index, leases);
  const from = toRecordKey(Bucket.keys, toRevisionKey((header.main + 1) as Revision, 0, false));
  await backend.scan(Bucket.keys, (recordKey, value) => builder.add(recordKey, value), from);
  builder.index(); // Adds the records that it has only collected so far.
  // A compaction has finished since the checkpoint was written. Repeat it on the index, whose copy still has those revisions.
  if (progress.finished > header.compactRevision) {
    for (let at: Key | null = OPEN_END; at !== null;) {
      at = index.compactSlice(at, progress.finished, Number.MAX_SAFE_INTEGER);
    }
  }
  const isCompacting = progress.scheduled !== progress.finished;
  // The index must have one revision for each stored record, unless an unfinished compaction has already removed some records.
  if (!isCompacting && index.countRevisions() !== buffer.totals(Bucket.keys).count) return null;
  // The checkpoint lacks the lease of a key that changed while it was written. Usually the scan has found that change, and with
  // it the lease. If a crash has lost the change, the lease is read from the key's older record.
  for (const key of keysWithUnknownLease) {
    const version = index.current(key);
    if (version === null || version.main > header.main) continue;
    const main = version.main as Revision;
    const record = buffer.getSync(Bucket.keys, toRevisionKey(main, version.sub, false));
    const lease = record === undefined ? 0n : leaseOf(record);
    if (lease !== 0n) leases.set(key, lease);
  }
  const hasNewerRecords = builder.main > header.main;
  const newest = hasNewerRecords
    ? { main: builder.main, sub: builder.sub }
    : { main: header.main, sub: SUB_MAX };
  return { ...newest, leases, header };
}

interface Restored {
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
): Promise<Restored | null> {
  const head = await readBlock(source);
  if (head === null || head.byte() !== Block.header || head.number() !== CHECKPOINT_FORMAT) {
    return null;
  }
  const appliedIndex = head.number();
  const main = head.number();
  const header: CheckpointHeader = { appliedIndex, main, compactRevision: head.number() - 1 };
  if (!isUsable(header)) return null;
  const keys = new KeyReader(index);
  for (;;) {
    const block = await readBlock(source);
    if (block === null) return null;
    const kind = block.byte();
    if (kind === Block.end) {
      const { leases, keysWithUnknownLease, count } = keys;
      return block.number() === count ? { header, leases, keysWithUnknownLease } : null;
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

  number(): number {
    let value = 0;
    for (let scale = 1; ; scale *= 0x80) {
      const byte = this.bytes[this.at++] ?? 0;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
    }
  }
}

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
      const length = block.number();
      const from = block.at;
      block.at += length;
      this.#lease(block, from);
      if (!this.#revisions(block, [from, from + length])) return false;
      this.count++;
    }
    return true;
  }

  /** Reads a key's revisions into the index. `key` has its offsets in the block. Returns false if the key is out of order. */
  #revisions(block: Payload, key: readonly [number, number]): boolean {
    const index = this.#index;
    const generations = block.number();
    if (generations === 0) {
      const main = block.number();
      const sub = block.number();
      // This put has created the key, so it is also the create revision, and has version 1.
      return index.restoreNext(block.bytes, key, [main, sub], [main, 1]);
    }
    const history = readGenerations(block, generations);
    const newest = history.mains.length - 1;
    const revision = [history.mains[newest] as number, history.subAt(newest)] as const;
    const { create, version } = history;
    if (!index.restoreNext(block.bytes, key, revision, [create, version])) return false;
    if (!hasOnlyPut(history)) index.restoreHistory(history);
    return true;
  }

  /** Reads the lease that follows a key. `from` is the offset of that key, which ends at the block's current offset. */
  #lease(block: Payload, from: number): void {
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

function readGenerations(block: Payload, generations: number): Generation {
  let newest: Generation | null = null;
  for (let generation = 0; generation < generations; generation++) {
    const create = block.number();
    newest = new Generation(create, block.number(), newest);
    const flags = block.byte();
    const count = block.number();
    const mains = withRoom(Array.from({ length: count }, () => 0));
    let main = 0;
    for (let at = 0; at < count; at++) {
      main += block.number(); // Each is stored as the difference from the one before.
      mains[at] = main;
    }
    newest.mains = mains;
    if ((flags & GenerationFlag.subs) !== 0) {
      newest.subs = withRoom(mains.map(() => block.number()));
    }
    newest.ended = (flags & GenerationFlag.ended) !== 0;
  }
  return newest as Generation;
}
