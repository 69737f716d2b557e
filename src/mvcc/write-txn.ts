/**
 * Makes the changes of one log entry, which together are one write. As in etcd, they share one main revision, and the sub
 * revision numbers them from 0. Each change updates the in-memory index of keys, and adds a record to the buffer that is later
 * committed to LevelDB.
 *
 * A change is also "listed": it gets an object, for watchers and for reads before the commit. One write can delete millions of
 * keys, so only its first deletes are listed. Watchers read the others from the history.
 */
import { assert } from "../base/assert.ts";
import type { Key } from "../base/bytes.ts";
import { Bucket } from "../backend/buckets.ts";
import { LARGE_VALUE_BYTES } from "../backend/values/summary.ts";
import { type Change, type KeySpan, REVISION_CHANGES_MAX } from "./change.ts";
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
let tombstonePayload = Buffer.alloc(0);
/** Largest number of keys deleted in one slice, which takes about 2 ms. */
const SLICE_KEYS_MAX = 1_000;
/** Limits the total size of the keys in one slice, and in the listed deletes of a write. */
const KEY_BYTES_MAX = 1024 * 1024;

export class WriteTxn {
  /** The revision that the store has after this write, if it changes anything. */
  readonly main: Revision;
  readonly #core: Core;
  readonly #changes: Change[] = [];
  /** The number of changes, listed or not. */
  #count = 0;
  #deletedKeyBytes = 0;
  #unlisted: { lowest: Key; highest: Key } | null = null;
  /** See `LargeDelete.firstKeys`. Null until the write deletes the first key of a part. */
  #firstKeys: Map<number, Key> | null = null;
  #ended = false;

  constructor(core: Core) {
    assert(!core.writing, "one write at a time");
    core.writing = true;
    this.#core = core;
    this.main = (core.revision + 1) as Revision;
  }

  /** The listed changes so far, in order. The first change is always listed. Watchers get them after the write has ended. */
  get changes(): readonly Change[] {
    return this.#changes;
  }

  get changeCount(): number {
    return this.#count;
  }

  /** Encloses the deleted keys that are not in `changes`; null if there are none. */
  get unlisted(): KeySpan | null {
    return this.#unlisted;
  }

  /** The position at which a reader sees the changes so far, and none of the later ones. `SUB_MAX` is the end of a revision. */
  get position(): Position {
    if (this.#count === 0) return { main: this.#core.revision, sub: SUB_MAX };
    return { main: this.main, sub: this.#count - 1 };
  }

  /** The revision for the header of a response at this point of the write. */
  get revision(): Revision {
    return this.#count === 0 ? this.#core.revision : this.main;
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
    const sub = this.#count;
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
    if (value.length >= LARGE_VALUE_BYTES) core.index.uncacheLast();
    else core.index.cacheLast(record);
    this.#list(new StoredChange({ key, main, sub }, record, previous, core.buffer.appliedIndex));
    this.#advanceHead();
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
    const { index } = this.#core;
    const limit = Math.min(keysMax, SLICE_KEYS_MAX);
    const bytesLimit = this.#deletedKeyBytes + KEY_BYTES_MAX;
    let next = index.firstLive(key, end);
    while (next !== null && deleted.length < limit && this.#deletedKeyBytes < bytesLimit) {
      const version = this.#delete(next);
      assert(version !== null, "a live key has a version to delete");
      deleted.push(version);
      next = index.firstLive(next, end);
    }
    return { deleted, next };
  }

  /** Ends the write and returns the revision of the store, which has advanced only if something changed. */
  end(): Revision {
    assert(!this.#ended, "a write ends once");
    this.#ended = true;
    this.#core.writing = false;
    if (this.#count > 0) this.#core.revision = this.main;
    if (this.#count > REVISION_CHANGES_MAX && this.#firstKeys !== null)
      this.#core.largeDelete = {
        main: this.main,
        changeCount: this.#count,
        firstKeys: this.#firstKeys,
      };
    return this.#core.revision;
  }

  #delete(key: Key): Version | null {
    const core = this.#core;
    const main = this.main;
    const sub = this.#count;
    const bytesBefore = this.#trackedSizeOf(key);
    const previous = core.index.tombstone(key, main, sub);
    if (previous === null) return null;
    for (const tracker of core.sizeTrackers) tracker.onWrite(key, -bytesBefore);
    writeRevisionKey(tombstoneKey, main, sub);
    const size = tombstoneSize(key);
    core.index.noteSizeOfLastChange(size);
    if (tombstonePayload.length !== size) tombstonePayload = Buffer.allocUnsafe(size);
    writeTombstone(tombstonePayload, 0, key);
    if (sub < REVISION_CHANGES_MAX && this.#deletedKeyBytes < KEY_BYTES_MAX) {
      core.buffer.put(Bucket.keys, tombstoneKey, tombstonePayload);
      this.#list(new StoredChange({ key, main, sub }, null, previous, core.buffer.appliedIndex));
    } else {
      core.buffer.putPacked(tombstoneKey, tombstonePayload);
      this.#noteUnlisted(key);
    }
    if (sub % REVISION_CHANGES_MAX === 0) (this.#firstKeys ??= new Map()).set(sub, key);
    this.#deletedKeyBytes += key.length;
    this.#advanceHead();
    return previous;
  }

  #noteUnlisted(key: Key): void {
    if (this.#unlisted === null) {
      this.#unlisted = { lowest: key, highest: key };
      this.#core.pending.markIncomplete(this.main);
    } else if (key > this.#unlisted.highest) this.#unlisted.highest = key;
    else if (key < this.#unlisted.lowest) this.#unlisted.lowest = key;
  }

  /** The size of the key's current record, for the listeners in `sizeTrackers`. Without listeners, the lookup is skipped. */
  #trackedSizeOf(key: Key): number {
    const { sizeTrackers, index } = this.#core;
    return sizeTrackers.length === 0 ? 0 : (index.sizeOf(key) ?? 0);
  }

  /** Keeps the change for watchers, and for readers until it is in LevelDB. */
  #list(change: StoredChange): void {
    this.#changes.push(change);
    this.#core.pending.push(change);
  }

  /** Counts a change. The head is the position of the newest one. */
  #advanceHead(): void {
    this.#core.headMain = this.main;
    this.#core.headSub = this.#count++;
  }
}
