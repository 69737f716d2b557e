/**
 * The encoded mvccpb.Event of a change. An event has two forms: plain, and with the key's previous record (prev_kv). Each form
 * is encoded once, regardless of the number of watchers. A record is an encoded KeyValue. If a record is still in a value file,
 * the event only reserves its space, and `EventMemory` reads the record into that space before the event is delivered.
 *
 * ```
 * 08 01 if a delete | 12 len KeyValue | 1A len previous KeyValue
 * ```
 */
import { assert } from "../../base/assert.ts";
import { varintSize, writeVarint } from "../../base/varint.ts";
import type { Change, EventRecord, History } from "../change.ts";
import { RecordReader } from "../record.ts";
import type { EventMemory } from "./event-memory.ts";

const TAG_TYPE = 0x08;
const TYPE_DELETE = 1;
const TAG_KV = 0x12;
const TAG_PREVIOUS = 0x1a;
/** The most events whose previous records are loaded together. */
const LOADED_EVENTS_MAX = 1_024;

export class WatchEvent {
  readonly change: Change<EventRecord>;
  #plain: Uint8Array | null = null;
  #withPrevious: Uint8Array | null = null;
  /** The key's previous record (prev_kv). Null until it was looked up; undefined if there is none. */
  #previous: EventRecord | undefined | null = null;

  constructor(change: Change<EventRecord>) {
    this.change = change;
  }

  /**
   * Loads the previous record of `events[at]`, for which `findPrevious` has just returned false. The same read covers some of the
   * following events for which `isWanted` returns true.
   */
  static async loadPrevious(
    history: History,
    events: readonly WatchEvent[],
    at: number,
    isWanted: (change: Change<EventRecord>) => boolean,
  ): Promise<void> {
    const missing = events
      .slice(at, at + LOADED_EVENTS_MAX)
      .filter((event) => isWanted(event.change) && !event.findPrevious(history));
    const records = await history.loadPrevious(missing.map(({ change }) => change));
    for (const [each, record] of records.entries())
      (missing[each] as WatchEvent).#previous = record;
  }

  /** Size of the encoded event, with the previous record if that was looked up. */
  get size(): number {
    return eventSize(this.change, this.#previous ?? undefined);
  }

  /** Size of the previous record if it is in memory. */
  get previousBytes(): number {
    return this.#previous instanceof Uint8Array ? this.#previous.length : 0;
  }

  plain(memory: EventMemory): Uint8Array {
    return (this.#plain ??= encodeEvent(this.change, undefined, memory));
  }

  /** Looks up prev_kv for `withPrevious`. Returns false if that needs `loadPrevious`. */
  findPrevious(history: History): boolean {
    if (this.#previous === null) this.#previous = history.previousRecord(this.change);
    return this.#previous !== null;
  }

  /** Returns the event with prev_kv, or the plain event if the key had no previous record. That must have been looked up. */
  withPrevious(memory: EventMemory): Uint8Array {
    const previous = this.#previous;
    assert(previous !== null, "the previous record was looked up");
    if (previous === undefined) return this.plain(memory);
    return (this.#withPrevious ??= encodeEvent(this.change, previous, memory));
  }

  /**
   * Returns the event with prev_kv for a change that was just written. Returns null if the lookup of the previous record has to
   * wait for the disk, or if that record is in a value file and `memory` has no room to read it in this iteration of the event
   * loop.
   */
  withPreviousNow(history: History, memory: EventMemory): Uint8Array | null {
    if (this.#withPrevious !== null) return this.#withPrevious;
    this.findPrevious(history);
    const previous = this.#previous;
    if (previous === null) return null;
    const isInMemory = previous === undefined || previous instanceof Uint8Array;
    return isInMemory || memory.hasRoom(eventSize(this.change, previous))
      ? this.withPrevious(memory)
      : null;
  }

  /** The size of the event, with prev_kv if `hasPrevious`. That must have been looked up. */
  sizeWith(hasPrevious: boolean): number {
    return hasPrevious ? this.size : eventSize(this.change, undefined);
  }

  /** Encodes the event at the offset `at`, without keeping it. `memory` reads the records that are still on disk. */
  writeTo(into: Uint8Array, at: number, hasPrevious: boolean, memory: EventMemory): void {
    const previous = hasPrevious ? this.#previous : undefined;
    assert(previous !== null, "the previous record was looked up");
    writeEvent(into, at, this.change, previous, memory);
  }

  /** Drops both encoded forms. The caller is about to reuse the `EventMemory` that holds them. */
  forget(): void {
    this.#plain = null;
    this.#withPrevious = null;
  }
}

const reader = new RecordReader();

/** The revision of an encoded event. */
export function revisionOfEvent(event: Uint8Array): number {
  // Skips the type of a delete (two bytes) and the tag of the KeyValue. The loop then reads the KeyValue's length, a varint.
  let at = event[0] === TAG_TYPE ? 3 : 1;
  let size = 0;
  for (let scale = 1, byte = 0x80; byte >= 0x80; scale *= 0x80) {
    byte = event[at++] as number;
    size += (byte & 0x7f) * scale;
  }
  reader.read(event.subarray(at, at + size));
  return reader.mod;
}

function eventSize(
  { record, tombstone }: Change<EventRecord>,
  previous: EventRecord | undefined,
): number {
  const size = (tombstone ? 2 : 0) + 1 + varintSize(record.length) + record.length;
  return previous === undefined ? size : size + 1 + varintSize(previous.length) + previous.length;
}

function encodeEvent(
  change: Change<EventRecord>,
  previous: EventRecord | undefined,
  memory: EventMemory,
): Uint8Array {
  const bytes = memory.take(eventSize(change, previous));
  writeEvent(bytes, 0, change, previous, memory);
  return bytes;
}

function writeEvent(
  bytes: Uint8Array,
  at: number,
  { record, tombstone }: Change<EventRecord>,
  previous: EventRecord | undefined,
  memory: EventMemory,
): void {
  if (tombstone) {
    bytes[at++] = TAG_TYPE;
    bytes[at++] = TYPE_DELETE;
  }
  bytes[at++] = TAG_KV;
  at = writeVarint(bytes, at, record.length);
  memory.place(record, bytes, at);
  if (previous === undefined) return;
  at += record.length;
  bytes[at++] = TAG_PREVIOUS;
  memory.place(previous, bytes, writeVarint(bytes, at, previous.length));
}
