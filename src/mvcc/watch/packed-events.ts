/** Collects the events of one response in the form in which they are sent, without an object for each. */
import { varintSize, writeVarint } from "../../base/varint.ts";
import type { EventMemory } from "./event-memory.ts";
import type { WatchEvent } from "./watch-event.ts";

/** The protobuf tag of the field `events` in a WatchResponse. */
const TAG_EVENTS = 0x5a;
const CHUNK_BYTES_MAX = 256 * 1024;
const NO_BYTES: Buffer = Buffer.alloc(0);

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

/** Writes the tag and the length of an event, and returns the offset of its bytes. */
function writeFieldHead(into: Uint8Array, at: number, length: number): number {
  into[at] = TAG_EVENTS;
  return writeVarint(into, at + 1, length);
}

export class PackedEvents {
  readonly revision: number;
  count = 0;
  readonly #full: Uint8Array[] = [];
  #filling = NO_BYTES;
  #at = 0;

  constructor(revision: number) {
    this.revision = revision;
  }

  /** The fields of the response. Each chunk has whole events. */
  get chunks(): readonly Uint8Array[] {
    return [...this.#full, this.#filling.subarray(0, this.#at)];
  }

  /** Encodes an event in its place. It is complete once `memory` has read the records that are still on disk. */
  add(event: WatchEvent, hasPrevious: boolean, memory: EventMemory): void {
    const length = event.sizeWith(hasPrevious);
    const size = fieldBytes({ length });
    if (this.#at + size > this.#filling.length) {
      if (this.#at > 0) this.#full.push(this.#filling.subarray(0, this.#at));
      // Chunks begin small, because thousands of responses may have one event each. Events of equal size fill them exactly.
      const events = Math.min(this.count, Math.floor(CHUNK_BYTES_MAX / size));
      this.#filling = Buffer.allocUnsafe(size * Math.max(1, events));
      this.#at = 0;
    }
    const eventAt = writeFieldHead(this.#filling, this.#at, length);
    event.writeTo(this.#filling, eventAt, hasPrevious, memory);
    this.#at += size;
    this.count++;
  }
}
