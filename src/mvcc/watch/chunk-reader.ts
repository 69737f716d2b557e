/**
 * Reads the chunks of `PackedEvents` that are not kept in memory. It reads one chunk at a time, so that its memory does not grow
 * with the number of streams.
 */
import type { Change, ChangeSlice, EventRecord, History } from "../change.ts";
import type { Revision } from "../revision.ts";
import type { Scheduler } from "../scheduler.ts";
import { EventMemory } from "./event-memory.ts";
import { type Chunk, encodeField, fieldBytes } from "./packed-events.ts";
import { WatchEvent } from "./watch-event.ts";
import type { Watcher } from "./watcher.ts";

/** The changes from which a response was built. */
export interface Origin {
  readonly history: History;
  readonly revision: number;
  readonly representative: Watcher;
}

/**
 * Ends the read of a chunk that the history no longer has as it was measured, for example because a snapshot has replaced the
 * store. Only its stream has to end, because the client then asks for the revision again.
 */
export class ChunkLost extends Error {}

export class ChunkReader {
  readonly #scheduler: Scheduler;
  readonly #memory = new EventMemory();
  /** Settles after all reads so far. */
  #reads: Promise<unknown> = Promise.resolve();
  /** The last slice usually has the next chunk too, and streams that keep pace with each other need the same chunk. */
  #lastSlice: { origin: Origin; sub: number; slice: ChangeSlice } | null = null;
  #lastChunk: { chunk: Chunk; fields: Uint8Array } | null = null;

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler;
  }

  /** `check` runs before each use of the history, and throws if that is no longer possible. */
  read(origin: Origin, chunk: Chunk, check: () => void): Promise<Uint8Array> {
    const reading = this.#reads.then(async () => {
      if (this.#lastChunk?.chunk === chunk) return this.#lastChunk.fields;
      const fields = await this.#build(origin, chunk, check);
      this.#lastChunk = { chunk, fields };
      return fields;
    });
    this.#reads = reading.then(
      () => null,
      () => null,
    );
    return reading;
  }

  /** Called when no response is left. */
  forget(): void {
    this.#lastSlice = this.#lastChunk = null;
  }

  async #build(origin: Origin, chunk: Chunk, check: () => void): Promise<Uint8Array> {
    const { history, revision, representative } = origin;
    const isWanted = (change: Change<EventRecord>): boolean =>
      change.sub >= chunk.firstSub &&
      representative.overlaps({ lowest: change.key, highest: change.key }) &&
      representative.wants(change);
    const fields = Buffer.allocUnsafe(chunk.bytes);
    let at = 0;
    for (let sub: number | undefined = chunk.sliceSub; at < chunk.bytes;) {
      if (sub === undefined) throw new ChunkLost();
      await this.#scheduler.turn();
      check();
      const slice: ChangeSlice = await this.#sliceAt(origin, sub);
      check();
      const events = slice.changes.filter(isWanted).map((change) => new WatchEvent(change));
      for (const [index, event] of events.entries()) {
        if (at === chunk.bytes) break;
        if (representative.prevKv && !event.findPrevious(history)) {
          // No record may wait in `#memory` during a read that can fail.
          await this.#memory.read(history, revision);
          check();
          await WatchEvent.loadPrevious(history, events, index, isWanted);
          check();
        }
        if (at + fieldBytes({ length: event.sizeWith(representative.prevKv) }) > chunk.bytes) {
          await this.#memory.read(history, revision);
          throw new ChunkLost();
        }
        at = encodeField(fields, at, event, representative.prevKv, this.#memory);
      }
      await this.#memory.read(history, revision);
      sub = slice.nextSub;
    }
    check();
    return fields;
  }

  async #sliceAt(origin: Origin, sub: number): Promise<ChangeSlice> {
    const { history, revision } = origin;
    const last = this.#lastSlice;
    if (last?.origin === origin && last.sub === sub) return last.slice;
    const [from, end] = [revision as Revision, (revision + 1) as Revision];
    const slice = await history.readChanges(from, end, 1, sub);
    this.#lastSlice = { origin, sub, slice };
    return slice;
  }
}
