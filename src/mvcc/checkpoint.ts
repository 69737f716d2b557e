/**
 * Writes a checkpoint: a copy of the index on disk, so that a start must read only the records written since. If the checkpoint
 * is missing or cannot be used, the index is rebuilt from all records.
 *
 * ```
 * checkpoint = block*      block = length u32 | crc32c of the payload u32 | payload       numbers little-endian
 * header     = 0 | format | applied index | main revision | compact revision + 1          numbers from here on are varints
 * keys       = 1 | key*    key = length | bytes | lease | number of generations | generation*, the oldest first
 * end        = 2 | number of keys
 * lease      = 0 none | 1 and 8 bytes of its id | 2 must be read from the record
 * generation = create revision | version | flags | n | n main revisions | n sub revisions, only with the flag `subs`
 * flags      = 1 `ended`: the last revision deletes the key, plus 2 `subs`: without it, all sub revisions are 0
 * ```
 * A generation's main revisions are stored as differences: 7, 9, 12 as 7, 2, 3. A key whose only revision is the put that created
 * it has 0 generations, followed by the main and the sub revision of that put.
 *
 * The checkpoint contains the state at the main revision in its header. It is written in slices of a few milliseconds while the
 * store serves requests, and leaves out newer changes. A compaction meanwhile makes it invalid.
 */
import { type Key, successor } from "../base/bytes.ts";
import { crc32c } from "../base/checksum.ts";
import { varintSize, writeVarint } from "../base/varint.ts";
import type { Core } from "./core.ts";
import { type Generation, SUB_MAX } from "./key-index.ts";
import { SLICE_MS } from "./scheduler.ts";
import { generationOfOnlyPut } from "./leaf-slot.ts";
import { type Leaf, OPEN_END } from "./tree-node.ts";

export const CHECKPOINT_FORMAT = 1;
export const Block = { header: 0, keys: 1, end: 2 } as const;
export const LeaseTag = { none: 0, known: 1, unknown: 2 } as const;
export const GenerationFlag = { ended: 1, subs: 2 } as const;
export const FRAME_BYTES = 8;

const BLOCK_BYTES = 64 * 1024;
/** Pause between slices, so that clients do not have to wait. */
const PAUSE_MS = 10;

/** The state that a checkpoint contains. */
export interface CheckpointHeader {
  /** Index of the last log entry that was applied. */
  readonly appliedIndex: number;
  /** The store's revision. Later changes are not in the checkpoint. */
  readonly main: number;
  /** -1 if there was no compaction. */
  readonly compactRevision: number;
}

/** Receives the blocks of a checkpoint in order. It may keep them. */
export type CheckpointSink = (block: Uint8Array) => Promise<void>;

/**
 * Writes the current index. Must be called between two entries. `leaseOf` returns the lease to which a key is attached, or 0.
 * Returns null if there was a compaction meanwhile or the store was closed; then the checkpoint is invalid.
 */
export async function writeCheckpoint(
  core: Core,
  leaseOf: (key: Key) => bigint,
  sink: CheckpointSink,
): Promise<CheckpointHeader | null> {
  const { revision: main, compactRevision, buffer } = core;
  const header: CheckpointHeader = { appliedIndex: buffer.appliedIndex, main, compactRevision };
  const writer = new BlockWriter(main, leaseOf);
  await sink(writer.header(header));
  let from: Key | null = OPEN_END; // As a start, this is the lowest key.
  while (from !== null) {
    if (core.closed || core.compactRevision !== compactRevision) return null;
    const deadline = core.scheduler.now() + SLICE_MS;
    let next: Key | null = null;
    core.index.visit(from, OPEN_END, (leaf, first, end) => {
      for (let slot = first; slot < end; slot++) writer.add(leaf, slot);
      if (writer.isFull || core.scheduler.now() >= deadline) {
        next = successor(leaf.keyAt(end - 1));
        return false;
      }
      return true;
    });
    from = next;
    const block = writer.take();
    if (block !== null) await sink(block);
    await core.scheduler.sleep(PAUSE_MS);
    // Wait for the end of a write. Its changes to keys could be left out by their revision, but its changes to the leases of keys
    // have no revision.
    while (core.writing && !core.closed) await core.scheduler.turn();
  }
  await sink(writer.end());
  return header;
}

/** Encodes the blocks of one checkpoint. `header`, `take`, and `end` each return a finished block. */
class BlockWriter {
  readonly #checkpointRevision: number;
  readonly #leaseOf: (key: Key) => bigint;
  #bytes = Buffer.allocUnsafeSlow(2 * BLOCK_BYTES);
  #at = FRAME_BYTES;
  #keyCount = 0;

  constructor(main: number, leaseOf: (key: Key) => bigint) {
    this.#checkpointRevision = main;
    this.#leaseOf = leaseOf;
  }

  get isFull(): boolean {
    return this.#at >= BLOCK_BYTES;
  }

  header(header: CheckpointHeader): Uint8Array {
    this.#writeByte(Block.header);
    this.#writeVarint(CHECKPOINT_FORMAT);
    this.#writeVarint(header.appliedIndex);
    this.#writeVarint(header.main);
    this.#writeVarint(header.compactRevision + 1);
    return this.#finishBlock();
  }

  end(): Uint8Array {
    this.#writeByte(Block.end);
    this.#writeVarint(this.#keyCount);
    return this.#finishBlock();
  }

  /** A block with the keys added since the last call; null if there are none. */
  take(): Uint8Array | null {
    return this.#at === FRAME_BYTES ? null : this.#finishBlock();
  }

  /** Adds the key in this slot of the index, as it was at the checkpoint's revision. Skips a key that is newer. */
  add(leaf: Leaf, slot: number): void {
    const key = leaf.keyAt(slot);
    const newestRevision = leaf.mains[slot] as number;
    const isCreatingPut =
      leaf.createRevisionAt(slot) === newestRevision && leaf.versionAt(slot) === 1;
    // The index has no history for a key whose only revision is a put. If that put created the key, the form with 0 generations
    // is enough. If a compaction has removed earlier puts, the create revision and the version must be stored too, so the key
    // gets a generation.
    const history =
      leaf.historyAt(slot) ?? (isCreatingPut ? null : generationOfOnlyPut(leaf, slot));
    if (history !== null) this.#addWithHistory(key, history, newestRevision);
    else if (newestRevision <= this.#checkpointRevision)
      this.#addCreated(key, newestRevision, leaf.subs[slot] as number);
  }

  /** Writes a key whose only revision is the put that created it. */
  #addCreated(key: Key, main: number, sub: number): void {
    this.#writeKey(key, this.#leaseOf(key), /* isLeaseUnknown */ false);
    this.#writeVarint(0); // The number of generations.
    this.#writeVarint(main);
    this.#writeVarint(sub);
  }

  /** Writes a key with its generations, unless all of them began after the checkpoint. `newestRevision` may be after it too. */
  #addWithHistory(key: Key, history: Generation, newestRevision: number): void {
    // The generations that began by the checkpoint's revision, the newest first.
    const generations: Generation[] = [];
    for (
      let generation: Generation | null = history;
      generation !== null;
      generation = generation.older
    ) {
      if ((generation.mains[0] as number) <= this.#checkpointRevision) generations.push(generation);
    }
    const [newestGeneration] = generations;
    if (newestGeneration === undefined) return;
    // `leaseOf` knows only the current lease. If the key was live at the checkpoint's revision and has changed since, its lease
    // at that revision is unknown.
    const hasChangedSince = newestRevision > this.#checkpointRevision;
    const wasLive =
      !newestGeneration.ended ||
      (newestGeneration.mains.at(-1) as number) > this.#checkpointRevision;
    const isLeaseUnknown = hasChangedSince && wasLive;
    this.#writeKey(key, wasLive ? this.#leaseOf(key) : 0n, isLeaseUnknown);
    this.#writeVarint(generations.length);
    for (let at = generations.length - 1; at >= 0; at--) {
      this.#writeGeneration(generations[at] as Generation);
    }
  }

  #writeKey(key: Key, lease: bigint, isLeaseUnknown: boolean): void {
    if (this.#at === FRAME_BYTES) this.#writeByte(Block.keys);
    this.#keyCount++;
    this.#writeVarint(key.length);
    this.#reserve(key.length + 16); // With room for the lease.
    this.#at += this.#bytes.write(key, this.#at, "latin1");
    if (isLeaseUnknown) this.#writeByte(LeaseTag.unknown);
    else if (lease === 0n) this.#writeByte(LeaseTag.none);
    else {
      this.#writeByte(LeaseTag.known);
      this.#at = this.#bytes.writeBigInt64LE(lease, this.#at);
    }
  }

  /** Writes a generation without revisions that are newer than the checkpoint. */
  #writeGeneration(generation: Generation): void {
    const { mains, subs } = generation;
    const count = generation.search(this.#checkpointRevision, SUB_MAX) + 1;
    const ended = generation.ended && count === mains.length;
    this.#writeVarint(generation.create);
    this.#writeVarint(ended ? generation.version : generation.versionAt(count - 1));
    this.#writeByte((ended ? GenerationFlag.ended : 0) | (subs === null ? 0 : GenerationFlag.subs));
    this.#writeVarint(count);
    let previousMain = 0;
    for (let at = 0; at < count; at++) {
      const main = mains[at] as number;
      this.#writeVarint(main - previousMain);
      previousMain = main;
    }
    if (subs !== null) for (let at = 0; at < count; at++) this.#writeVarint(subs[at] as number);
  }

  #writeByte(value: number): void {
    this.#reserve(1);
    this.#bytes[this.#at++] = value;
  }

  #writeVarint(value: number): void {
    this.#reserve(varintSize(value));
    this.#at = writeVarint(this.#bytes, this.#at, value);
  }

  #reserve(size: number): void {
    if (this.#at + size <= this.#bytes.length) return;
    const grown = Buffer.allocUnsafeSlow(2 * (this.#bytes.length + size));
    this.#bytes.copy(grown, 0, 0, this.#at);
    this.#bytes = grown;
  }

  /** Ends the block. The next one begins in a new buffer. */
  #finishBlock(): Uint8Array {
    const block = this.#bytes.subarray(0, this.#at);
    block.writeUInt32LE(this.#at - FRAME_BYTES, 0);
    block.writeUInt32LE(crc32c(block.subarray(FRAME_BYTES)), 4);
    this.#bytes = Buffer.allocUnsafeSlow(2 * BLOCK_BYTES);
    this.#at = FRAME_BYTES;
    return block;
  }
}
