/** Groups records into runs. The records of a run lie so close together in a value file that one read gets all of them. */
import { assert } from "../../base/assert.ts";
import { giveBuffer, takeBuffer } from "../../base/buffer-pool.ts";
import type { ValueRead } from "../backend.ts";
import type { Place } from "./files.ts";

/** The largest gap within a run. Copying this many unneeded bytes costs about as much as another system call. */
const GAP_BYTES_MAX = 16 * 1024;
/** The largest run, small enough to stay in the processor's cache until it is checked and copied. */
const RUN_BYTES_MAX = 128 * 1024;

/** Returns the part of `into`, starting at `at`, that receives the payload of the record at `place`. */
export function roomFor(place: Place, into: Uint8Array, at: number): Uint8Array {
  const size = place.file.index.sizeOf(place.at);
  assert(at + size <= into.length, "a payload fits into its buffer");
  return new Uint8Array(into.buffer, into.byteOffset + at, size);
}

export class Run {
  /** The place of the first record. */
  readonly place: Place;
  readonly #reads: readonly ValueRead[];
  readonly #from: number;
  /** For each read, the number of its record in the file. */
  readonly #numbers: number[];
  /** The length from the start of the first payload to the end of the last one. */
  readonly bytes: number;
  /** The buffer into which the caller reads the file's bytes, before it calls `finish`. */
  readonly room: Uint8Array;

  /** Begins with `reads[from]`, which is at `place`, and takes as many of the next ones as it can. */
  constructor(place: Place, reads: readonly ValueRead[], from: number) {
    const { file, at } = place;
    this.place = place;
    this.#reads = reads;
    this.#from = from;
    this.#numbers = [at];
    const { index } = file;
    const origin = index.offsetOf(at);
    // A faulty file is read without gaps, so that a bad sector in a deleted record does not fail the live ones around it.
    const gapBytesMax = file.isFaulty ? 0 : GAP_BYTES_MAX;
    // The loop walks over the file's next records, and skips those that no read asks for. `last` is the last record of the run.
    let last = at;
    for (let next = at + 1; next < index.count; next++) {
      const read = reads[from + this.count];
      if (read === undefined || index.offsetOf(next + 1) - origin > RUN_BYTES_MAX) break;
      const order = index.compare(next, read.main, read.sub);
      // The run ends if the walk is already past the wanted revision, or if the gap has become too large.
      if (order > 0 || index.offsetOf(next) - index.offsetOf(last + 1) > gapBytesMax) break;
      if (order === 0) {
        last = next;
        this.#numbers.push(next);
      }
    }
    this.bytes = index.offsetOf(last) - origin + index.sizeOf(last);
    this.room = this.#findRoom();
  }

  /** Number of reads. */
  get count(): number {
    return this.#numbers.length;
  }

  /** Returns the buffer for the read. A single record is read straight into its destination. */
  #findRoom(): Uint8Array {
    if (this.count > 1) return takeBuffer(this.bytes).subarray(0, this.bytes);
    const { into, at } = this.#reads[this.#from] as ValueRead;
    return roomFor(this.place, into, at);
  }

  /** Checks the records, and puts them in their places. Throws "corruption" if one is damaged. */
  finish(): void {
    const bytes = this.room;
    const { file, at: first } = this.place;
    if (this.count === 1) return file.check(first, bytes);
    const { buffer, byteOffset } = bytes;
    // The read began at the first payload. All headers have the same size, so payloads are as far apart as their records.
    const firstOffset = file.index.offsetOf(first);
    let next = this.#from;
    for (const number of this.#numbers) {
      const payload = new Uint8Array(
        buffer,
        byteOffset + file.index.offsetOf(number) - firstOffset,
        file.index.sizeOf(number),
      );
      file.check(number, payload);
      const { into, at } = this.#reads[next++] as ValueRead;
      into.set(payload, at);
    }
    giveBuffer(bytes);
  }
}
