/**
 * A LevelDB snapshot (a read view of the store) whose iterators keep working after it is closed.
 *
 * Because of a bug in how LevelDB merges tables, a snapshot has to be closed soon after newer writes (see write-gate.ts). A long
 * read cannot end that early, but it does not have to: an iterator copies the snapshot's sequence number, and holds the memtables
 * and tables that it reads (`DBImpl::NewIterator`). So it keeps seeing the snapshot's data, without affecting any merge.
 */
import type { ClassicLevel } from "classic-level";

import type { BackendRow, IterateOptions } from "../backend.ts";
import type { Release, WriteGate } from "./write-gate.ts";

export type Level = ClassicLevel<Uint8Array, Uint8Array>;
type NativeSnapshot = ReturnType<Level["snapshot"]>;

/** Size of one read of an iterator: large, because each read waits for an iteration of the event loop. */
export const ROW_BYTES_DEFAULT: number = 256 * 1024;

export interface RowSource {
  /** Returns up to `size` further records, or none at the end. Only the call that reaches the end reports unreadable blocks. */
  nextv(size: number): Promise<readonly BackendRow[]>;
  close(): Promise<void>;
}

/** The part of classic-level's iterator that is used here. */
export interface NativeIterator extends RowSource {
  /** Moves to `key`. Blocks the event loop until it has found a record that is not deleted. */
  seek(key: Uint8Array): void;
}

/**
 * classic-level calls the snapshot's `ref` and `unref` around each read of an iterator, and `ref` throws once the snapshot is
 * closed. Iterators therefore get a copy of the snapshot in which these two methods do nothing.
 */
const NO_REF_COUNTING = { ref(): void {}, unref(): void {} };

export class Snapshot {
  readonly #level: Level;
  readonly #native: NativeSnapshot;
  readonly #unregister: () => void;

  /** `release` is called when a write has to wait until this snapshot is closed. */
  constructor(level: Level, gate: WriteGate, release: Release = async () => this.close()) {
    this.#level = level;
    this.#native = level.snapshot();
    this.#unregister = gate.register(release);
  }

  iterator(from: Uint8Array, end: Uint8Array | null, options: IterateOptions = {}): NativeIterator {
    // `ref` throws if the snapshot is closed. Without that check, the native code would read freed memory.
    this.#native.ref();
    try {
      return this.#level.iterator({
        gte: from,
        ...(end === null ? {} : { lt: end }),
        reverse: options.reverse === true,
        // The copy has the native handle, which is an own property.
        snapshot: Object.assign({}, this.#native, NO_REF_COUNTING),
        fillCache: false,
        highWaterMarkBytes: options.readBytes ?? ROW_BYTES_DEFAULT,
      });
    } finally {
      this.#native.unref();
    }
  }

  getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    return this.#level.getMany(keys as Uint8Array[], { snapshot: this.#native, fillCache: false });
  }

  /** Releases the snapshot. Waits for the calls of `getMany`, but not for iterators. May be called more than once. */
  async close(): Promise<void> {
    await this.#native.close();
    this.#unregister();
  }
}
