/**
 * Lists the keys as a tree of folders, for browsing them in the console. A folder is a prefix that ends with a slash, and a level
 * is the keys and folders directly under a prefix. For example, with the keys `/a/x`, `/a/y`, and `/b`, the level `/` has the
 * folder `/a/` and the key `/b`.
 *
 * A level is read in pages. Each entry takes only a few reads, however many keys are in a folder, because those keys are counted
 * and then skipped.
 */
import { hash } from "node:crypto";
import { fromKey, type Key, prefixEnd, successor, toKey } from "../base/bytes.ts";
import type { Client, KeyRange, KeyValue } from "../client/client.ts";
import { type Report, type ShownKey, shownKey } from "./report.ts";

const PAGE_ENTRIES_MAX = 500;
const BATCH_KEYS = 100;
/** A page ends after about this time. etcd counts the whole range for each read, which is slow in a large store. */
const PAGE_MS = 1_500;
/** A page ends once its names together reach this size. */
const PAGE_NAME_BYTES_MAX = 256 * 1024;
/** The time that one page may spend on finding out which of its keys have a lease. */
const LEASE_LOOKUPS_MS = 1_000;
const LEASE_LOOKUPS_AT_ONCE = 8;
const KNOWN_LEASES_MAX = 20_000;
/** After a restore, a revision can recur with another lease. */
const KNOWN_LEASES_MS = 60_000;

export type TreeEntry = ShownKey &
  (
    | { readonly kind: "folder"; readonly keys: number }
    | {
        readonly kind: "key";
        readonly modRevision: number;
        readonly version: number;
        /** Null if there was no time to find out. Each further read of the level fills in more of these. */
        readonly hasLease: boolean | null;
      }
  );

type KeyEntry = Extract<TreeEntry, { kind: "key" }>;

export interface TreeLevel extends Report {
  /** Sorted by their bytes. Each entry has its full name. */
  readonly entries: readonly TreeEntry[];
  /** The number of all keys with the prefix. */
  readonly keys: number;
  /** The `from` of the next page; null after the last. */
  readonly next: ShownKey | null;
}

export interface TreeOptions {
  /** Need not end with a slash. */
  readonly prefix: Uint8Array;
  readonly from?: Uint8Array | undefined;
  /** The ranges that the user may read, ascending and without overlaps. Null if it may read all keys with the prefix. */
  readonly readable: readonly Span[] | null;
  /** A cache that the caller keeps from one read to the next. */
  readonly leases: KnownLeases;
  readonly signal: AbortSignal;
}

/** The key range [from, end). An `end` of null means no upper bound. */
interface Span {
  readonly from: Key;
  readonly end: Key | null;
}

/** Lists one page of the keys and folders directly under a prefix. The reads are serializable, so they work without a quorum. */
export async function readLevel(client: Client, options: TreeOptions): Promise<TreeLevel> {
  const { prefix, readable } = options;
  const gaps = readable === null ? [] : ["Keys that this user may not read are not listed."];
  return await new Level(client, readable ?? [spanOf(toKey(prefix))], options).read(gaps);
}

/**
 * Caches which versions of keys have a lease. The member lists keys from its in-memory index, which does not record leases. To
 * report a key's lease, the member must load the key's value. So each version is looked up only once a minute, and each page
 * spends at most about `LEASE_LOOKUPS_MS` on lookups.
 */
export class KnownLeases {
  readonly #hasLeaseByVersion = new Map<string, boolean>();
  #clearedMs = 0;

  /** Returns the entries with `hasLease` filled in, as far as the cache and the time allow. */
  async addTo(
    entries: readonly TreeEntry[],
    client: Client,
    signal: AbortSignal,
  ): Promise<TreeEntry[]> {
    const isOld = performance.now() - this.#clearedMs > KNOWN_LEASES_MS;
    if (isOld || this.#hasLeaseByVersion.size > KNOWN_LEASES_MAX) {
      this.#hasLeaseByVersion.clear();
      this.#clearedMs = performance.now();
    }
    // A hash keeps the cache small, however long the keys are.
    const versionIdOf = ({ base64, modRevision }: KeyEntry): string =>
      hash("sha256", `${modRevision} ${base64}`);
    const unknown = entries
      .filter((entry) => entry.kind === "key")
      .filter((entry) => !this.#hasLeaseByVersion.has(versionIdOf(entry)));
    // Sorting by value makes the member read the record, and `keysOnly` keeps the value out of its answer.
    const sort = { by: "value", order: "ascend" } as const;
    const options = { keysOnly: true, sort, serializable: true, signal };
    const lookUp = async (entry: KeyEntry): Promise<void> => {
      const [row] = (await client.kv.range(Buffer.from(entry.base64, "base64"), options)).rows;
      if (row !== undefined) this.#hasLeaseByVersion.set(versionIdOf(entry), row.lease !== 0n);
    };
    const untilMs = performance.now() + LEASE_LOOKUPS_MS;
    while (unknown.length > 0 && performance.now() < untilMs)
      await Promise.all(unknown.splice(0, LEASE_LOOKUPS_AT_ONCE).map(lookUp));
    return entries.map((entry) =>
      entry.kind === "key"
        ? { ...entry, hasLease: this.#hasLeaseByVersion.get(versionIdOf(entry)) ?? null }
        : entry,
    );
  }
}

/** Reads one page of a level, from the given key ranges only. */
class Level {
  readonly #client: Client;
  readonly #spans: readonly Span[];
  readonly #prefix: Key;
  readonly #signal: AbortSignal;
  readonly #leases: KnownLeases;
  readonly #entries: TreeEntry[] = [];
  #nameBytes = 0;
  /** The key at which the next read starts; null after the last key. */
  #from: Key | null;

  constructor(
    client: Client,
    spans: readonly Span[],
    { prefix, from, leases, signal }: TreeOptions,
  ) {
    this.#client = client;
    this.#prefix = toKey(prefix);
    this.#spans = within(spans, spanOf(this.#prefix));
    this.#from = toKey(from ?? prefix);
    this.#leases = leases;
    this.#signal = signal;
  }

  /** `gaps` are sentences that tell the user what the page leaves out. */
  async read(gaps: readonly string[]): Promise<TreeLevel> {
    const keys = await this.#countKeys(this.#prefix);
    const untilMs = performance.now() + PAGE_MS;
    do await this.#readBatch();
    while (this.#from !== null && this.#hasRoom() && performance.now() < untilMs);
    const next = this.#from === null ? null : shownKey(fromKey(this.#from));
    const entries = await this.#leases.addTo(this.#entries, this.#client, this.#signal);
    return { entries, keys, next, gaps };
  }

  #hasRoom(): boolean {
    return this.#entries.length < PAGE_ENTRIES_MAX && this.#nameBytes < PAGE_NAME_BYTES_MAX;
  }

  /** Reads the next keys of one span, adds their entries, and moves `#from` past those entries. */
  async #readBatch(): Promise<void> {
    const [span] = this.#unreadSpans();
    if (span !== undefined) {
      const limit = Math.min(BATCH_KEYS, PAGE_ENTRIES_MAX - this.#entries.length);
      const options = { limit, keysOnly: true, serializable: true, signal: this.#signal };
      const { rows, more } = await this.#client.kv.range(rangeOf(span), options);
      const groups = [...Map.groupBy(rows, ({ key }) => this.#nameOf(toKey(key)))];
      for (const [at, [name, group]] of groups.entries()) {
        if (!this.#hasRoom()) return;
        // The limit of the read may have cut off the last group.
        const isWhole = at < groups.length - 1;
        await this.#add(name, group, isWhole);
      }
      // Adding a folder moves `#from` past all keys of that folder, which can be beyond the end of the span.
      const isBeyondSpan = isBefore(span.end, this.#from);
      if (!more && !isBeyondSpan) this.#from = span.end;
    }
    if (this.#unreadSpans().length === 0) this.#from = null;
  }

  #unreadSpans(): Span[] {
    return this.#from === null ? [] : within(this.#spans, { from: this.#from, end: null });
  }

  /** The key itself, or the folder of this level in which it lies. */
  #nameOf(key: Key): Key {
    const slash = key.indexOf("/", this.#prefix.length);
    return slash < 0 ? key : (key.slice(0, slash + 1) as Key);
  }

  /** Adds a key or a folder. `isWhole` says that `rows` has all keys of this entry. */
  async #add(name: Key, rows: readonly KeyValue[], isWhole: boolean): Promise<void> {
    const shown = shownKey(fromKey(name));
    this.#nameBytes += name.length;
    if (name.includes("/", this.#prefix.length)) {
      const keys = isWhole ? rows.length : await this.#countKeys(name);
      this.#entries.push({ ...shown, kind: "folder", keys });
      this.#from = prefixEnd(name);
      return;
    }
    for (const { modRevision, version } of rows)
      this.#entries.push({ ...shown, kind: "key", modRevision, version, hasLease: null });
    this.#from = successor(name);
  }

  async #countKeys(prefix: Key): Promise<number> {
    const options = { serializable: true, signal: this.#signal };
    let keys = 0;
    for (const span of within(this.#spans, spanOf(prefix)))
      keys += await this.#client.kv.count(rangeOf(span), options);
    return keys;
  }
}

/** Returns the parts of the spans that lie within `bounds`. */
function within(spans: readonly Span[], bounds: Span): Span[] {
  return spans
    .map(({ from, end }) => ({
      from: from > bounds.from ? from : bounds.from,
      end: isBefore(end, bounds.end) ? end : bounds.end,
    }))
    .filter(({ from, end }) => isBefore(from, end));
}

/** Whether `a` is less than `b`, where null is greater than all keys. */
function isBefore(a: Key | null, b: Key | null): boolean {
  return a !== null && (b === null || a < b);
}

function spanOf(prefix: Key): Span {
  return { from: prefix, end: prefixEnd(prefix) };
}

function rangeOf({ from, end }: Span): KeyRange {
  return { from: fromKey(from), end: end === null ? undefined : fromKey(end) };
}
