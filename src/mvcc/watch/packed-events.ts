/**
 * Holds the events of a large revision for one response, in the form in which they are sent. They are divided into chunks. A
 * chunk is kept in memory if there is room for it, and is otherwise read from the history again whenever a stream sends it.
 */
import type { MemoryAccount } from "../../base/memory-account.ts";
import { varintSize, writeVarint } from "../../base/varint.ts";
import type { EventMemory } from "./event-memory.ts";
import type { WatchEvent } from "./watch-event.ts";

/** The protobuf tag of the field `events` in a WatchResponse. */
const TAG_EVENTS = 0x5a;
const CHUNK_BYTES_MAX = 256 * 1024;
/** Chunks leave this share of their account to others. */
const SPARED_SHARE = 1 / 4;

/** The size of an event in a response: its tag, its length, and its bytes. */
export function fieldBytes({ length }: Pick<Uint8Array, "length">): number {
  return 1 + varintSize(length) + length;
}

/** Writes an event as a field of a response at the offset `at`, and returns the offset after it. */
export function writeField(into: Uint8Array, at: number, event: Uint8Array): number {
  const eventAt = writeFieldHead(into, at, event.length);
  into.set(event, eventAt);
  return eventAt + event.length;
}

/** Like `writeField`, for an event that is not encoded yet. It is complete once `memory` has read the records from disk. */
export function encodeField(
  into: Uint8Array,
  at: number,
  event: WatchEvent,
  hasPrevious: boolean,
  memory: EventMemory,
): number {
  const length = event.sizeWith(hasPrevious);
  const eventAt = writeFieldHead(into, at, length);
  event.writeTo(into, eventAt, hasPrevious, memory);
  return eventAt + length;
}

/** Writes the tag and the length of an event, and returns the offset of its bytes. */
function writeFieldHead(into: Uint8Array, at: number, length: number): number {
  into[at] = TAG_EVENTS;
  return writeVarint(into, at + 1, length);
}

/** Whole events that follow each other in a response. */
export interface Chunk {
  /** The sub revisions of its first event, and of the first change in the slice of the history that has this event. */
  readonly firstSub: number;
  readonly sliceSub: number;
  readonly bytesMax: number;
  bytes: number;
  /** Null if the chunk is not kept. */
  kept: Uint8Array | null;
}

/** The revision from which chunks are read again. It stays in the history until `release`. */
export interface ChunkSource {
  readonly revision: number;
  readonly delaysCompaction: boolean;
  read(chunk: Chunk): Promise<Uint8Array>;
  release(): void;
}

export class PackedEvents {
  count = 0;
  bytes = 0;
  readonly chunks: Chunk[] = [];
  readonly #source: ChunkSource;
  readonly #account: MemoryAccount;
  #users = 1;

  /** The creator is the first user, and must call `release`. */
  constructor(source: ChunkSource, account: MemoryAccount) {
    this.#source = source;
    this.#account = account;
  }

  get revision(): number {
    return this.#source.revision;
  }

  get delaysCompaction(): boolean {
    return this.#source.delaysCompaction;
  }

  add(event: WatchEvent, sliceSub: number, hasPrevious: boolean, memory: EventMemory): void {
    const size = fieldBytes({ length: event.sizeWith(hasPrevious) });
    let chunk = this.chunks.at(-1);
    if (chunk === undefined || chunk.bytes + size > chunk.bytesMax) {
      // Chunks begin small, because thousands of responses may have one event each. Events of equal size fill them exactly.
      const bytesMax = size * Math.max(1, Math.min(this.count, Math.floor(CHUNK_BYTES_MAX / size)));
      const kept = this.#maybeAllocate(bytesMax);
      chunk = { firstSub: event.change.sub, sliceSub, bytesMax, bytes: 0, kept };
      this.chunks.push(chunk);
    }
    if (chunk.kept !== null) encodeField(chunk.kept, chunk.bytes, event, hasPrevious, memory);
    chunk.bytes += size;
    this.bytes += size;
    this.count++;
  }

  /** Resolves with the fields of the chunk, which never change. Rejects if a snapshot has replaced the history. */
  async read(chunk: Chunk): Promise<Uint8Array> {
    return chunk.kept?.subarray(0, chunk.bytes) ?? (await this.#source.read(chunk));
  }

  /** A sink calls this if it uses the events after `deliver` has returned. It must then call `release` once. */
  retain(): void {
    this.#users++;
  }

  release(): void {
    if (--this.#users > 0) return;
    this.dropKept();
    this.#source.release();
  }

  dropKept(): void {
    for (const chunk of this.chunks) {
      if (chunk.kept !== null) this.#account.add(-chunk.bytesMax);
      chunk.kept = null;
    }
  }

  #maybeAllocate(bytes: number): Uint8Array | null {
    const account = this.#account;
    if (account.freeBytes - bytes < account.bytesMax * SPARED_SHARE) return null;
    account.add(bytes);
    return Buffer.allocUnsafe(bytes);
  }
}
