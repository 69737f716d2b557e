/**
 * Reads batches from segments. It reads a larger window of the file at a time, so that small batches do not need a system call
 * each.
 *
 * Two things can make entries disappear. They are released when their segment is no longer needed, and replaced when a new leader
 * overwrites the end of the log.
 *
 * A batch is valid only if its header has the right salt and generation. The generation changes when a file is reused.
 */
import { assertDefined } from "../base/assert.ts";
import { EMPTY } from "../base/bytes.ts";
import { QuorateError } from "../base/errors.ts";
import type { Entry, Index } from "../raft/types.ts";
import type { ParsedHeader, BatchLocation } from "./decode.ts";
import { assertVersion, hasValidChecksum, readEntries, parseHeader } from "./decode.ts";
import { BLOCK, HEADER_SIZE } from "./format.ts";
import type { LogDevice } from "./log-device.ts";
import type { LogMap } from "./log-map.ts";

/** The error for damaged bytes. Names file and offset. */
export function corruptionAt(name: string, offset: number, what: string): QuorateError {
  return new QuorateError("logCorruption", `log file ${name} offset ${offset}: ${what}`);
}

/** A verified batch. `bytes` starts with the header. */
export interface ParsedBatch {
  readonly head: ParsedHeader;
  readonly bytes: Uint8Array;
}

/**
 * Where bytes are read from: the device, or only bytes that are already in memory. In the second case, `read` may return fewer
 * bytes than requested.
 */
export type Source = Pick<LogDevice, "read" | "sizeOf">;

interface EntryRange {
  readonly from: Index;
  readonly end: Index;
  readonly bytesMax: number;
}

/** Reads one segment. Never allocates more memory than the file has bytes. */
export class SegmentReader {
  readonly #device: Source;
  readonly name: string;
  readonly generation: number;
  readonly size: number;
  readonly #windowBytes: number;
  readonly #memory: Uint8Array | undefined;
  #window: Uint8Array = new Uint8Array(0);
  #windowStart = 0;
  /**
   * Whether the last call of `bytes` returned fewer bytes than requested. If `batch` returns null, this tells a batch that the
   * source does not have from one that is invalid.
   */
  wasReadShort = false;

  /** `memory` is used as the window whenever it is large enough. */
  constructor(
    device: Source,
    name: string,
    generation: number,
    windowBytes: number,
    memory?: Uint8Array,
  ) {
    this.#device = device;
    this.name = name;
    this.generation = generation;
    this.size = device.sizeOf(name);
    this.#windowBytes = windowBytes;
    this.#memory = memory;
  }

  /** Bytes of the file; a view of the window. */
  bytes(offset: number, length: number): Uint8Array {
    let start = offset - this.#windowStart;
    if (start < 0 || start + length > this.#window.length) {
      const wanted = Math.max(length, Math.min(this.#windowBytes, this.size - offset));
      this.#window = this.#device.read(this.name, offset, wanted, this.#memory);
      this.#windowStart = offset;
      start = 0;
    }
    this.wasReadShort = start + length > this.#window.length;
    return this.#window.subarray(start, start + length);
  }

  /** Returns the location that the header of a batch at `offset` must agree with. */
  locationAt(offset: number, salt: number | null): BatchLocation {
    return { salt, generation: this.generation, offset, room: this.size - offset };
  }

  /** The valid batch at `offset`; null if there is none. */
  batch(offset: number, salt: number | null): ParsedBatch | null {
    if (offset + BLOCK > this.size) return null;
    const header = this.bytes(offset, HEADER_SIZE);
    if (this.wasReadShort) return null;
    const head = parseHeader(header, this.locationAt(offset, salt));
    if (head === null) return null;
    const bytes = this.bytes(offset, head.size);
    if (this.wasReadShort) return null;
    if (!hasValidChecksum(bytes, head)) return null;
    assertVersion(this.name, head);
    return { head, bytes };
  }
}

const READ_WINDOW_BYTES = 128 * 1024;
/** The window of `loadRange`. It is larger, because an asynchronous read takes several iterations of the event loop. */
const LOAD_WINDOW_BYTES = 1024 * 1024;
/** `EntryMemory` drops a buffer that has grown beyond this size, instead of reusing it. */
const REUSED_BYTES_MAX = 4 * 1024 * 1024;

/**
 * Reusable memory for a caller that reads entries all the time. With new buffers for each read, V8 would run a full garbage
 * collection several times a second.
 */
export class EntryMemory {
  readonly window: Uint8Array = new Uint8Array(READ_WINDOW_BYTES);
  #bytes: Uint8Array = new Uint8Array(0);
  #used = 0;

  /** Frees the memory for reuse. Everything that was copied before may be overwritten from now on. */
  clear(): void {
    if (this.#bytes.length > REUSED_BYTES_MAX) this.#bytes = new Uint8Array(0);
    this.#used = 0;
  }

  copy(bytes: Uint8Array): Uint8Array {
    const at = this.#used;
    const end = at + bytes.length;
    if (end > this.#bytes.length) {
      // Earlier copies stay valid in the old buffer.
      this.#bytes = new Uint8Array(Math.max(2 * this.#bytes.length, bytes.length));
      this.#used = 0;
      return this.copy(bytes);
    }
    this.#used = end;
    this.#bytes.set(bytes, at);
    return this.#bytes.subarray(at, end);
  }
}

/**
 * Reads entries in [from, end), and verifies each batch that it reads. Invariant: from < end <= map.last + 1.
 *
 * - Normally it returns the first entry, and then as many as fit in `bytesMax` of data.
 * - It stops early at a batch that the source does not have, even if the result is then empty.
 * - It returns null if `from` was released.
 *
 * With `memory`, the entries stay valid only until that memory is used again.
 */
export function readRange(
  device: Source,
  map: LogMap,
  salt: number,
  range: EntryRange,
  memory?: EntryMemory,
): readonly Entry[] | null {
  memory?.clear();
  const found: Entry[] = [];
  let size = 0;
  let reader: SegmentReader | null = null;
  for (let next = range.from; next < range.end;) {
    const span = map.find(next);
    if (span === null) return null;
    if (reader?.name !== span.segment.name) {
      const { name, generation } = span.segment;
      reader = new SegmentReader(device, name, generation, READ_WINDOW_BYTES, memory?.window);
    }
    const batch = reader.batch(span.offset, salt);
    if (reader.wasReadShort) return found;
    if (batch === null) throw corruptionAt(reader.name, span.offset, "a batch fails its check");
    // The batch is copied, because an entry would otherwise keep the whole window in memory.
    const bytes = memory?.copy(batch.bytes) ?? new Uint8Array(batch.bytes);
    const end = Math.min(span.end, range.end) as Index;
    for (const entry of readEntries(bytes, batch.head, next, end)) {
      size += entry.data.length;
      if (found.length > 0 && size > range.bytesMax) return found;
      found.push(entry);
    }
    if (found.at(-1)?.index !== end - 1) {
      throw corruptionAt(reader.name, span.offset, `entry ${next} is not where it was written`);
    }
    next = end;
  }
  return found;
}

/** What `device` can read without waiting for the disk. */
export function cachedPartOf(device: LogDevice): Source {
  return {
    read: (name, offset, length, memory) => device.readNow(name, offset, length, memory) ?? EMPTY,
    sizeOf: (name) => device.sizeOf(name),
  };
}

/**
 * Like `readRange`, but does not block, and returns only the entries in one window. Returns no entries if a part of the range was
 * released or replaced, which can also happen during the read.
 */
export async function loadRange(
  device: LogDevice,
  map: LogMap,
  salt: number,
  range: EntryRange,
): Promise<readonly Entry[]> {
  const firstBatch = map.find(range.from);
  if (firstBatch === null) return [];
  const lastIndex = (range.end - 1) as Index;
  const lastBatch = assertDefined(map.find(lastIndex), "only durable entries are read");
  // Replacing an entry also replaces all later ones, and the new entries go into a new batch. So if the last entry of the range
  // is still in the same batch, none of the range was replaced.
  const isIntact = (): boolean => {
    const current = map.find(lastIndex);
    const isInSameBatch =
      current?.segment === lastBatch.segment && current.offset === lastBatch.offset;
    return range.from >= map.first && isInSameBatch;
  };
  const { segment, offset } = firstBatch;
  const room = segment.size - offset;
  // Read to the end of the last batch, or to the end of this segment if that batch is in a later one. The size of the last batch
  // is not known before it is read, so `READ_WINDOW_BYTES` are allowed for it.
  const wanted =
    lastBatch.segment === segment ? lastBatch.offset - offset + READ_WINDOW_BYTES : room;
  let window: Uint8Array = EMPTY;
  try {
    window = await device.load(segment.name, offset, Math.min(wanted, room, LOAD_WINDOW_BYTES));
    const size = parseHeader(window, { salt, generation: segment.generation, offset, room })?.size;
    // The first batch must be read whole, even if it is larger than the window.
    if (size !== undefined && size > window.length)
      window = await device.load(segment.name, offset, size);
  } catch (error) {
    // A read may fail because its segment was released meanwhile, which is not an error.
    if (isIntact()) throw error;
  }
  if (!isIntact()) return [];
  // This source has only the window, so `readRange` stops at the window's end.
  const loaded: Source = {
    read: (name, at) => (name === segment.name ? window.subarray(at - offset) : EMPTY),
    // The device may be closed by now.
    sizeOf: (name) => map.segments.find((each) => each.name === name)?.size ?? 0,
  };
  return readRange(loaded, map, salt, range) ?? [];
}
