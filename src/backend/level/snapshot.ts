/**
 * A LevelDB snapshot whose iterators outlive it. An iterator copies the snapshot's sequence number, and holds the memtables and
 * tables that it reads (`DBImpl::NewIterator`), so it keeps its moment without affecting any merge.
 */
import type { ClassicLevel } from "classic-level";

import type { BackendRow, IterateOptions } from "../backend.ts";
import type { Release, WriteGate } from "./write-gate.ts";

export type Level = ClassicLevel<Uint8Array, Uint8Array>;
type NativeSnapshot = ReturnType<Level["snapshot"]>;

/** Size of one read of an iterator: large, because each read waits for a turn of the event loop. */
export const ROW_BYTES_DEFAULT: number = 256 * 1024;

export interface RowSource {
  /** Up to `size` further rows; none at the end. Only the call that reaches the end reports blocks that could not be read. */
  nextv(size: number): Promise<readonly BackendRow[]>;
  close(): Promise<void>;
}

/** The part of classic-level's iterator that is used here. */
export interface NativeIterator extends RowSource {
  /** Blocks the event loop until it has found a record that is not deleted. */
  seek(key: Uint8Array): void;
}

/** classic-level calls these methods of a snapshot around each read of an iterator. The real `ref` throws after `close`. */
const UNCOUNTED = { ref(): void {}, unref(): void {} };

export class Snapshot {
  readonly #level: Level;
  readonly #native: NativeSnapshot;
  readonly #unregister: () => void;

  /** `release` is called when a write waits for `close`. */
  constructor(level: Level, gate: WriteGate, release: Release = async () => this.close()) {
    this.#level = level;
    this.#native = level.snapshot();
    this.#unregister = gate.register(release);
  }

  iterator(from: Uint8Array, end: Uint8Array | null, options: IterateOptions = {}): NativeIterator {
    // Throws if the snapshot is closed, where the binding would read freed memory.
    this.#native.ref();
    try {
      return this.#level.iterator({
        gte: from,
        ...(end === null ? {} : { lt: end }),
        reverse: options.reverse === true,
        // The copy has the native handle, which is an own property.
        snapshot: Object.assign({}, this.#native, UNCOUNTED),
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

  /** Waits for the calls of `getMany`, but not for iterators. May be called again. */
  async close(): Promise<void> {
    await this.#native.close();
    this.#unregister();
  }
}
