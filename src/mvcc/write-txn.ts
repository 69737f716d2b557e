/**
 * Makes the changes of one log entry, which together are one write. As in etcd, they share one main revision, and the sub
 * revision numbers them from 0. Each change updates the in-memory index of keys, and adds a record to the buffer that is later
 * committed to LevelDB.
 */
import { assert } from "../base/assert.ts";
import { type Key, successor } from "../base/bytes.ts";
import { Bucket } from "../backend/buckets.ts";
import { LARGE_VALUE_BYTES } from "../backend/values/summary.ts";
import type { Change } from "./change.ts";
import type { Core } from "./core.ts";
import { SUB_MAX } from "./key-index.ts";
import { StoredChange } from "./pending.ts";
import type { Position } from "./pins.ts";
import {
  type RecordFields,
  recordSize,
  tombstoneSize,
  writeRecord,
  writeTombstone,
} from "./record.ts";
import { writeRevisionKey, REVISION_KEY_BYTES, type Revision } from "./revision.ts";
import type { Version } from "./version.ts";

/** The result of one call of `deleteRange`. A long delete is divided into slices, so that it does not block the event loop. */
export interface DeleteSlice {
  /** The deleted versions in key order, for leases and prev_kvs. */
  readonly deleted: readonly Version[];
  /** The key at which to continue with the same `end`; null if all keys are deleted. */
  readonly next: Key | null;
}

/** These buffers are reused for all records, since `BackendBuffer` copies them. */
const putKey = Buffer.alloc(REVISION_KEY_BYTES);
const tombstoneKey = Buffer.alloc(REVISION_KEY_BYTES + 1);
const tombstonePayload = Buffer.alloc(512);
/** Largest number of keys deleted in one slice, which takes about 5 ms plus garbage collection. */
const SLICE_KEYS_MAX = 1_000;

export class WriteTxn {
  /** The revision that the store has after this write, if it changes anything. */
  readonly main: Revision;
  readonly #core: Core;
  readonly #changes: Change[] = [];
  #ended = false;

  constructor(core: Core) {
    assert(!core.writing, "one write at a time");
    core.writing = true;
    this.#core = core;
    this.main = (core.revision + 1) as Revision;
  }

  /** The changes so far, in order. Watchers get them after the write has ended. */
  get changes(): readonly Change[] {
    return this.#changes;
  }

  /** The position at which a reader sees the changes so far, and none of the later ones. `SUB_MAX` is the end of a revision. */
  get position(): Position {
    const { length } = this.#changes;
    if (length === 0) return { main: this.#core.revision, sub: SUB_MAX };
    return { main: this.main, sub: length - 1 };
  }

  /** The revision for the header of a response at this point of the write. */
  get revision(): Revision {
    return this.#changes.length === 0 ? this.#core.revision : this.main;
  }

  /** The version of `key` at this point of the write; null if it is absent or deleted. */
  current(key: Key): Version | null {
    return this.#core.index.current(key);
  }

  /**
   * Sets the key to a copy of `value`. Returns the previous version, or null if the key was absent. The caller attaches the key
   * to its lease.
   */
  put(key: Key, value: Uint8Array, lease: bigint): Version | null {
    assert(!this.#ended, "a write that ended changes nothing");
    const core = this.#core;
    core.counts.puts++;
    core.counts.putBytes += key.length + value.length;
    const main = this.main;
    const sub = this.#changes.length;
    const bytesBefore = this.#trackedSizeOf(key);
    const previous = core.index.put(key, main, sub);
    if (previous === null) {
      core.counts.createdKeys++;
      core.counts.createdBytes += key.length + value.length;
    }
    const create = previous === null ? main : previous.create;
    const version = previous === null ? 1 : previous.version + 1;
    const fields: RecordFields = { key, create, mod: main, version, lease };
    writeRevisionKey(putKey, main, sub);
    const record = core.buffer.beginPut(Bucket.keys, putKey, recordSize(fields, value));
    writeRecord(record, fields, value);
    core.buffer.finishPut();
    // `noteSizeOfLastChange`, `cacheLast`, and `uncacheLast` apply to the change that was just added to the index.
    core.index.noteSizeOfLastChange(record.length);
    for (const tracker of core.sizeTrackers) tracker.onWrite(key, record.length - bytesBefore);
    // The index does not cache a record whose value goes to a value file, since the page cache already caches those files.
    const goesToValueFile = value.length >= LARGE_VALUE_BYTES && core.backend.values.usesValueFiles;
    if (goesToValueFile) core.index.uncacheLast();
    else core.index.cacheLast(record);
    this.#addChange(
      new StoredChange({ key, main, sub }, record, previous, this.#core.buffer.appliedIndex),
    );
    return previous;
  }

  /**
   * Deletes at most `keysMax` keys of [key, end), or the single key `key` if `end` is null. A long delete takes several calls
   * within this write, each from `next` of the last one, with no other change in between.
   */
  deleteRange(key: Key, end: Key | null, keysMax: number): DeleteSlice {
    assert(!this.#ended, "a write that ended changes nothing");
    const deleted: Version[] = [];
    if (end === null) {
      const version = this.#delete(key);
      if (version !== null) deleted.push(version);
      return { deleted, next: null };
    }
    const keys: Key[] = [];
    const limit = Math.min(keysMax, SLICE_KEYS_MAX);
    const hasVisitedAll = this.#core.index.visit(key, end, (leaf, from, to) => {
      for (let slot = from; slot < to; slot++) {
        if (!leaf.isLive(slot)) continue;
        if (keys.length >= limit) return false;
        keys.push(leaf.keyAt(slot));
      }
      return true;
    });
    for (const found of keys) {
      const version = this.#delete(found);
      assert(version !== null, "a live key has a version to delete");
      deleted.push(version);
    }
    const last = keys[keys.length - 1];
    return { deleted, next: hasVisitedAll || last === undefined ? null : successor(last) };
  }

  /** Ends the write and returns the revision of the store, which has advanced only if something changed. */
  end(): Revision {
    assert(!this.#ended, "a write ends once");
    this.#ended = true;
    this.#core.writing = false;
    if (this.#changes.length > 0) this.#core.revision = this.main;
    return this.#core.revision;
  }

  #delete(key: Key): Version | null {
    const core = this.#core;
    const main = this.main;
    const sub = this.#changes.length;
    const bytesBefore = this.#trackedSizeOf(key);
    const previous = core.index.tombstone(key, main, sub);
    if (previous === null) return null;
    for (const tracker of core.sizeTrackers) tracker.onWrite(key, -bytesBefore);
    this.#addChange(
      new StoredChange({ key, main, sub }, null, previous, this.#core.buffer.appliedIndex),
    );
    writeRevisionKey(tombstoneKey, main, sub);
    const size = tombstoneSize(key);
    core.index.noteSizeOfLastChange(size);
    const payload =
      size <= tombstonePayload.length ? tombstonePayload.subarray(0, size) : Buffer.alloc(size);
    writeTombstone(payload, 0, key);
    core.buffer.put(Bucket.keys, tombstoneKey, payload);
    return previous;
  }

  /** The size of the key's current record, for the listeners in `sizeTrackers`. Without listeners, the lookup is skipped. */
  #trackedSizeOf(key: Key): number {
    const { sizeTrackers, index } = this.#core;
    return sizeTrackers.length === 0 ? 0 : (index.sizeOf(key) ?? 0);
  }

  /** Keeps the change for watchers, and for readers until it is in LevelDB. The head is the position of the newest change. */
  #addChange(change: StoredChange): void {
    this.#changes.push(change);
    this.#core.pending.push(change);
    this.#core.headMain = change.main;
    this.#core.headSub = change.sub;
  }
}
