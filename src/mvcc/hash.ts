/**
 * HashKV: a checksum of all records up to a revision, equal to that of etcd 3.6 for the same history. It is the CRC-32C of the
 * name of etcd's bucket, followed by each record as etcd stores it, in the order of revisions:
 *
 * ```
 * "key" | ( main, 8 bytes big-endian | '_' | sub, 8 bytes big-endian | 't' if a tombstone | mvccpb.KeyValue )*
 * ```
 * Every record above the compact revision is included. At or below it, the hash normally includes only the records that are still
 * the live version of their key at the hashed revision; `keptBelow` has the exact rule. It never includes a tombstone at exactly
 * the compact revision, which older versions of etcd remove and newer ones keep.
 */
import { checkedPayload } from "../backend/record.ts";
import { type Summary, summaryOf } from "../backend/values/summary.ts";
import { Bucket } from "../backend/buckets.ts";
import { type Key, successor } from "../base/bytes.ts";
import { crc32c, joinCrc32c } from "../base/checksum.ts";
import type { Core } from "./core.ts";
import { SUB_MAX } from "./key-index.ts";
import { SLICE_MS } from "./scheduler.ts";
import { keyOf } from "./record.ts";
import { readRevisionKey, REVISION_KEY_BYTES, type Revision, toRevisionKey } from "./revision.ts";
import { type Leaf, OPEN_END } from "./tree-node.ts";

/** The hashes of two members can be compared only if revision and compact revision are equal. */
export interface HistoryHash {
  readonly hash: number;
  /** The hash covers everything up to this revision. */
  readonly revision: number;
  /** -1 before the first compaction. */
  readonly compactRevision: number;
}

export type HashOutcome =
  | { readonly kind: "hash"; readonly hash: HistoryHash; readonly current: Revision }
  | { readonly kind: "compacted"; readonly compactRevision: number }
  | { readonly kind: "future"; readonly revision: Revision };

export interface HashOptions {
  /** Unless this is 0, the result is the hash that the store would have after a compaction at this revision. */
  readonly compactedAt?: number;
  /**
   * Takes the checksum of each large record from its summary, and reads no value file. The hash is the same, because a record is
   * returned only if it matches its summary. But damage in a value file goes unnoticed.
   */
  readonly usesSummaries?: boolean;
}

/** Limits of one read from the backend. */
const ROWS_MAX = 2_048;
const BYTES_MAX = 256 * 1024;
/** Small records are copied together, because a call of the checksum costs more than their bytes. */
const JOINED_BYTES = 32 * 1024;
const JOINED_RECORD_BYTES_MAX = 2 * 1024;
/** Number of keys of the index that are visited before other work gets a turn. */
const KEYS_PER_SLICE = 8_192;

/** Whether the hash includes a record at or below the compact revision. */
export type CompactedRecordFilter = (payload: Uint8Array, main: number, sub: number) => boolean;

/** The CRC-32C and the size of what one or more consecutive records add to a hash. */
export interface HashPart {
  readonly crc: number;
  readonly bytes: number;
}

/** Offset of the `_` in a key of etcd, after the 8 bytes of the main revision. */
const SEPARATOR_AT = 8;
/** Two views of one reused buffer for `etcdKeyOf`. It is filled with `_`, so that the separator is already in place. */
const tombstoneKey = Buffer.alloc(REVISION_KEY_BYTES + 2, "_");
const putKey = tombstoneKey.subarray(0, REVISION_KEY_BYTES + 1);

/** Returns the revision key in etcd's form, with `_` between main and sub. The result is valid until the next call. */
function etcdKeyOf(revisionKey: Uint8Array): Uint8Array {
  for (let at = 0; at < revisionKey.length; at++)
    tombstoneKey[at < SEPARATOR_AT ? at : at + 1] = revisionKey[at] as number;
  return revisionKey.length === REVISION_KEY_BYTES ? putKey : tombstoneKey;
}

/**
 * Returns what one record adds to a hash. `record` is either the whole record, or the summary that LevelDB has of a record in a
 * value file.
 */
export function hashPartOf(revisionKey: Uint8Array, record: Uint8Array | Summary): HashPart {
  const key = etcdKeyOf(revisionKey);
  if (record instanceof Uint8Array)
    return { crc: crc32c(record, crc32c(key)), bytes: key.length + record.length };
  return {
    crc: joinCrc32c(crc32c(key), record.crc32c, record.size),
    bytes: key.length + record.size,
  };
}

/**
 * Computes the hash of records that are added in order. There are two ways to add them:
 * - A scan passes every record to `add`, which leaves out those that do not belong to the hash.
 * - A compaction computes the hash as it goes. It asks `includes` itself, and passes checksums to `addPart`. So it need not read
 *   the value files, and can add many records at once.
 */
export class HistoryHasher {
  readonly #compactRevision: number;
  readonly #revision: number;
  /** Tells `add` which records at or below the compact revision to include. Null means all of them. */
  readonly #filter: CompactedRecordFilter | null;
  #crc = crc32c(Buffer.from("key", "latin1"));
  /** The records that follow those in `#crc`. */
  #joined: Buffer | null = null;
  #joinedBytes = 0;

  constructor(compactRevision: number, revision: number, filter: CompactedRecordFilter | null) {
    this.#compactRevision = compactRevision;
    this.#revision = revision;
    this.#filter = filter;
  }

  /** `revisionKey` is the stored key, with 16 or 17 bytes. */
  add(revisionKey: Uint8Array, record: Uint8Array | Summary): void {
    const at = readRevisionKey(revisionKey);
    const head = record instanceof Uint8Array ? record : record.head;
    if (!this.includes(at, () => this.#filter?.(head, at.main, at.sub) ?? true)) return;
    if (record !== head || head.length > JOINED_RECORD_BYTES_MAX) {
      this.addPart(hashPartOf(revisionKey, record));
      return;
    }
    const key = etcdKeyOf(revisionKey);
    const joined = (this.#joined ??= Buffer.allocUnsafe(JOINED_BYTES));
    if (this.#joinedBytes + key.length + head.length > JOINED_BYTES) this.#hashJoined();
    joined.set(key, this.#joinedBytes);
    joined.set(head, this.#joinedBytes + key.length);
    this.#joinedBytes += key.length + head.length;
  }

  /** Whether the hash includes a record. One at or below the compact revision must also pass the caller's filter. */
  includes(
    { main, tombstone }: { readonly main: number; readonly tombstone: boolean },
    passesFilter: () => boolean,
  ): boolean {
    if (main > this.#compactRevision) return main <= this.#revision;
    const isTombstoneAtCompaction = tombstone && main === this.#compactRevision;
    return main <= this.#revision && passesFilter() && !isTombstoneAtCompaction;
  }

  addPart({ crc, bytes }: HashPart): void {
    this.#hashJoined();
    this.#crc = joinCrc32c(this.#crc, crc, bytes);
  }

  #hashJoined(): void {
    if (this.#joined === null || this.#joinedBytes === 0) return;
    this.#crc = crc32c(this.#joined.subarray(0, this.#joinedBytes), this.#crc);
    this.#joinedBytes = 0;
  }

  finish(): HistoryHash {
    this.#hashJoined();
    return {
      hash: this.#crc,
      revision: this.#revision,
      compactRevision: this.#compactRevision,
    };
  }
}

/**
 * The hashes that the last compactions have computed. A later request at their revision needs them, since the records are gone.
 */
export class RecentHashes {
  /** Ordered by revision. */
  #hashes: readonly HistoryHash[] = [];

  get all(): readonly HistoryHash[] {
    return this.#hashes;
  }

  find(revision: number): HistoryHash | undefined {
    return this.#hashes.find((hash) => hash.revision === revision);
  }

  add(hash: HistoryHash): void {
    const sorted = [...this.#hashes, hash].toSorted((a, b) => a.revision - b.revision);
    this.#hashes = sorted.slice(-RECENT_HASHES_MAX);
  }
}

const RECENT_HASHES_MAX = 10;

/**
 * Computes the hash at `revision`, or at the newest revision if that is 0. A negative revision has the hash of no records, as in
 * etcd. Rejects with "corruption" if a record is damaged.
 */
export async function hashHistory(
  core: Core,
  recentHashes: RecentHashes,
  revision: number,
  signal: AbortSignal,
  { compactedAt = 0, usesSummaries = false }: HashOptions,
): Promise<HashOutcome> {
  const current = core.revision;
  const remembered = revision > 0 && compactedAt === 0 ? recentHashes.find(revision) : undefined;
  if (remembered !== undefined) return { kind: "hash", hash: remembered, current };
  const compactRevision =
    compactedAt === 0 ? core.compactRevision : Math.max(core.compactRevision, compactedAt);
  if (revision > 0 && revision < compactRevision) return { kind: "compacted", compactRevision };
  if (revision > current) return { kind: "future", revision: current };
  if (revision < 0) {
    const emptyHasher = new HistoryHasher(compactRevision, revision, null);
    return { kind: "hash", hash: emptyHasher.finish(), current };
  }
  const hashedRevision = revision === 0 ? current : revision;
  // A compaction that is scheduled meanwhile must not remove records or index entries that this hash needs.
  const pin = core.pins.pin(Math.max(0, compactRevision));
  try {
    const filter = await keptBelow(core, compactRevision, hashedRevision);
    const hasher = new HistoryHasher(compactRevision, hashedRevision, filter);
    await scan(core, hashedRevision, hasher, signal, usesSummaries);
    return { kind: "hash", hash: hasher.finish(), current };
  } finally {
    pin.release();
  }
}

/** Passes all stored records up to and including `revision` to the hasher. */
async function scan(
  core: Core,
  revision: number,
  hasher: HistoryHasher,
  signal: AbortSignal,
  summaries: boolean,
): Promise<void> {
  const { backend, buffer, scheduler } = core;
  await buffer.drain();
  const view = backend.view();
  const options = { summaries, isLong: true };
  const rows = view.iterate(recordKeyOf(0), recordKeyOf(revision + 1), options);
  try {
    let sliceEndMs = scheduler.now() + SLICE_MS;
    let batch = await rows.next(ROWS_MAX, BYTES_MAX);
    while (batch.length > 0) {
      signal.throwIfAborted();
      const nextBatch = rows.next(ROWS_MAX, BYTES_MAX); // Reads ahead while this batch is hashed.
      nextBatch.catch(() => {});
      for (const [recordKey, value] of batch) {
        const summary = summaries ? summaryOf(recordKey, value) : null;
        hasher.add(recordKey.subarray(1), summary ?? checkedPayload(recordKey, value));
      }
      if (scheduler.now() >= sliceEndMs) {
        await scheduler.turn();
        sliceEndMs = scheduler.now() + SLICE_MS;
      }
      batch = await nextBatch;
    }
  } finally {
    await rows.close();
    await view.close();
  }
}

/** The record key of the first change of a main revision. */
export function recordKeyOf(main: number): Uint8Array {
  const key = Buffer.allocUnsafe(1 + REVISION_KEY_BYTES);
  key[0] = Bucket.keys;
  key.set(toRevisionKey(main as Revision, 0, false), 1);
  return key;
}

/**
 * Returns a function that tells which records at or below `compactRevision` the hash at `revision` includes. The rule is etcd's:
 * - Normally, a record is included if it is still the live version of its key at `revision`. For example, take a key that was put
 *   at 5 and at 12, and a compaction at 10. The hash at 11 includes the first put, but the hash at 12 does not.
 * - If no key at all is live at `revision`, a record is included unless the compaction removes it.
 */
export async function keptBelow(
  core: Pick<Core, "index" | "scheduler">,
  compactRevision: number,
  revision: number,
): Promise<CompactedRecordFilter> {
  const isAnyKeyLive = await anySlot(core, (leaf, slot) => leaf.isLiveAt(slot, revision));
  return isAnyKeyLive ? keepsLiveVersions(core, revision) : keepsUncompacted(core, compactRevision);
}

function keepsLiveVersions(core: Pick<Core, "index">, revision: number): CompactedRecordFilter {
  return (payload, main, sub) => {
    const live = core.index.at(keyOf(payload), revision, SUB_MAX);
    return live !== null && live.main === main && live.sub === sub;
  };
}

function keepsUncompacted(
  core: Pick<Core, "index">,
  compactRevision: number,
): CompactedRecordFilter {
  return (payload, main, sub) => core.index.isRetained(keyOf(payload), compactRevision, main, sub);
}

/**
 * Whether `predicate` is true for any key of the index. It gets each key as a leaf of the index and a slot in that leaf. Runs in
 * slices, so writes and compactions meanwhile must not change the result: `predicate` should ask about a revision that is pinned
 * or being compacted.
 */
export async function anySlot(
  core: Pick<Core, "index" | "scheduler">,
  predicate: (leaf: Leaf, slot: number) => boolean,
): Promise<boolean> {
  let from: Key | null = OPEN_END; // As a start, this is the lowest key.
  while (from !== null) {
    let found = false;
    let visited = 0;
    let next: Key | null = null;
    core.index.visit(from, OPEN_END, (leaf, first, end) => {
      for (let slot = first; slot < end && !found; slot++) found = predicate(leaf, slot);
      visited += end - first;
      if (found) return false;
      if (visited < KEYS_PER_SLICE) return true;
      next = successor(leaf.keyAt(end - 1));
      return false;
    });
    if (found) return true;
    if (next !== null) await core.scheduler.turn();
    from = next;
  }
  return false;
}
