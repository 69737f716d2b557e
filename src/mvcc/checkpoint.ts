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
 * generation = create | version | flags (1 ended, 2 subs) | n | n times main, as difference | with subs: n times sub
 * ```
 * A generation is the life of a key from its creation to its deletion (`key-index.ts`). A key whose only revision is the put that
 * created it has 0 generations, followed by the main and the sub revision of that put.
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
import { onlyPut } from "./leaf-slot.ts";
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

class BlockWriter {
  readonly #main: number;
  readonly #leaseOf: (key: Key) => bigint;
  #bytes = Buffer.allocUnsafeSlow(2 * BLOCK_BYTES);
  #at = FRAME_BYTES;
  #keys = 0;

  constructor(main: number, leaseOf: (key: Key) => bigint) {
    this.#main = main;
    this.#leaseOf = leaseOf;
  }

  get isFull(): boolean {
    return this.#at >= BLOCK_BYTES;
  }

  header(header: CheckpointHeader): Uint8Array {
    this.#byte(Block.header);
    this.#number(CHECKPOINT_FORMAT);
    this.#number(header.appliedIndex);
    this.#number(header.main);
    this.#number(header.compactRevision + 1);
    return this.#frame();
  }

  end(): Uint8Array {
    this.#byte(Block.end);
    this.#number(this.#keys);
    return this.#frame();
  }

  /** A block with the keys added since the last call; null if there are none. */
  take(): Uint8Array | null {
    return this.#at === FRAME_BYTES ? null : this.#frame();
  }

  add(leaf: Leaf, slot: number): void {
    const key = leaf.keyAt(slot);
    const newest = leaf.mains[slot] as number;
    const isCreatingPut = leaf.createAt(slot) === newest && leaf.versionAt(slot) === 1;
    // The form with 0 generations has no create revision and version. So a key needs a generation if a compaction has removed its
    // first put, even if it has only one revision left.
    const history = leaf.historyAt(slot) ?? (isCreatingPut ? null : onlyPut(leaf, slot));
    if (history !== null) this.#addWithHistory(key, history, newest);
    else if (newest <= this.#main) this.#addCreated(key, newest, leaf.subs[slot] as number);
  }

  /** Writes a key whose only revision is the put that created it. */
  #addCreated(key: Key, main: number, sub: number): void {
    const isLeaseUnknown = false;
    this.#key(key, this.#leaseOf(key), isLeaseUnknown);
    this.#number(0); // The number of generations.
    this.#number(main);
    this.#number(sub);
  }

  /** Writes a key with its generations, unless all of them began after the checkpoint. `newest` is the key's newest revision. */
  #addWithHistory(key: Key, history: Generation, newest: number): void {
    // The generations that began by the checkpoint's revision, the newest first.
    const generations: Generation[] = [];
    for (
      let generation: Generation | null = history;
      generation !== null;
      generation = generation.older
    ) {
      if ((generation.mains[0] as number) <= this.#main) generations.push(generation);
    }
    const [last] = generations;
    if (last === undefined) return;
    // `leaseOf` knows only the current lease. If the key was live at the checkpoint's revision and has changed since, its lease
    // at that revision is unknown.
    const hasChangedSince = newest > this.#main;
    const wasLive = !last.ended || (last.mains.at(-1) as number) > this.#main;
    const isLeaseUnknown = hasChangedSince && wasLive;
    this.#key(key, wasLive ? this.#leaseOf(key) : 0n, isLeaseUnknown);
    this.#number(generations.length);
    for (let at = generations.length - 1; at >= 0; at--) {
      this.#generation(generations[at] as Generation);
    }
  }

  #key(key: Key, lease: bigint, isLeaseUnknown: boolean): void {
    if (this.#at === FRAME_BYTES) this.#byte(Block.keys);
    this.#keys++;
    this.#number(key.length);
    this.#reserve(key.length + 16); // With room for the lease.
    this.#at += this.#bytes.write(key, this.#at, "latin1");
    if (isLeaseUnknown) this.#byte(LeaseTag.unknown);
    else if (lease === 0n) this.#byte(LeaseTag.none);
    else {
      this.#byte(LeaseTag.known);
      this.#at = this.#bytes.writeBigInt64LE(lease, this.#at);
    }
  }

  /** Writes a generation without revisions that are newer than the checkpoint. */
  #generation(generation: Generation): void {
    const { mains, subs } = generation;
    const count = generation.search(this.#main, SUB_MAX) + 1;
    const ended = generation.ended && count === mains.length;
    this.#number(generation.create);
    this.#number(ended ? generation.version : generation.versionAt(count - 1));
    this.#byte((ended ? GenerationFlag.ended : 0) | (subs === null ? 0 : GenerationFlag.subs));
    this.#number(count);
    let before = 0;
    for (let at = 0; at < count; at++) {
      const main = mains[at] as number;
      this.#number(main - before);
      before = main;
    }
    if (subs !== null) for (let at = 0; at < count; at++) this.#number(subs[at] as number);
  }

  #byte(value: number): void {
    this.#reserve(1);
    this.#bytes[this.#at++] = value;
  }

  #number(value: number): void {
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
  #frame(): Uint8Array {
    const block = this.#bytes.subarray(0, this.#at);
    block.writeUInt32LE(this.#at - FRAME_BYTES, 0);
    block.writeUInt32LE(crc32c(block.subarray(FRAME_BYTES)), 4);
    this.#bytes = Buffer.allocUnsafeSlow(2 * BLOCK_BYTES);
    this.#at = FRAME_BYTES;
    return block;
  }
}
