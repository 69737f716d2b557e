/** The keys as a tree of names that end with a slash. A level costs a few reads per entry, however many keys lie below it. */
import { PermissionType } from "../api/gen/auth.ts";
import { fromKey, type Key, prefixEnd, successor, toKey } from "../base/bytes.ts";
import { type Client, ClientError, type KeyRange, type KeyValue } from "../client/client.ts";
import { type Report, type ShownKey, shownKey } from "./report.ts";

const ENTRIES_MAX = 500;
const BATCH_KEYS = 100;
/** etcd counts the whole range for each read, so a page of a large store ends early. */
const PAGE_MS = 1_500;

export type TreeEntry = ShownKey &
  (
    | { readonly kind: "folder"; readonly keys: number }
    | {
        readonly kind: "key";
        readonly modRevision: number;
        readonly version: number;
        readonly hasLease: boolean;
      }
  );

export interface TreeLevel extends Report {
  /** In the order of their bytes. Each has its full name. */
  readonly entries: readonly TreeEntry[];
  /** All keys with the prefix. */
  readonly keys: number;
  /** The `from` of the next page; null after the last. */
  readonly next: ShownKey | null;
}

export interface TreeOptions {
  /** Need not end with a slash. */
  readonly prefix: Uint8Array;
  readonly from?: Uint8Array | undefined;
  /** The client's user. If it may not read all keys with the prefix, its roles tell which ones it may. */
  readonly user: string | null;
  readonly signal: AbortSignal;
}

/** Half-open. An `end` of null is after all keys. */
interface Span {
  readonly from: Key;
  readonly end: Key | null;
}

/** The reads are serializable, so that they work without a quorum. */
export async function readLevel(client: Client, options: TreeOptions): Promise<TreeLevel> {
  const { user, signal } = options;
  const all = [spanOf(toKey(options.prefix))];
  try {
    return await new Level(client, all, options).read([]);
  } catch (thrown) {
    if (user === null || !(thrown instanceof ClientError && thrown.is("permissionDenied")))
      throw thrown;
    const readable = await readableSpans(client, user, signal);
    return await new Level(client, readable, options).read(["Keys that this user may not read."]);
  }
}

class Level {
  readonly #client: Client;
  readonly #spans: readonly Span[];
  readonly #prefix: Key;
  readonly #signal: AbortSignal;
  readonly #entries: TreeEntry[] = [];
  /** Null after the last key. */
  #from: Key | null;

  constructor(client: Client, spans: readonly Span[], { prefix, from, signal }: TreeOptions) {
    this.#client = client;
    this.#prefix = toKey(prefix);
    this.#spans = within(spans, spanOf(this.#prefix));
    this.#from = toKey(from ?? prefix);
    this.#signal = signal;
  }

  async read(gaps: readonly string[]): Promise<TreeLevel> {
    const keys = await this.#count(this.#prefix);
    const untilMs = performance.now() + PAGE_MS;
    do await this.#readBatch();
    while (this.#from !== null && this.#hasRoom() && performance.now() < untilMs);
    const next = this.#from === null ? null : shownKey(fromKey(this.#from));
    return { entries: this.#entries, keys, next, gaps };
  }

  #hasRoom(): boolean {
    return this.#entries.length < ENTRIES_MAX;
  }

  async #readBatch(): Promise<void> {
    const rest = (): Span[] =>
      this.#from === null ? [] : within(this.#spans, { from: this.#from, end: null });
    const [span] = rest();
    if (span !== undefined) {
      const limit = Math.min(BATCH_KEYS, ENTRIES_MAX - this.#entries.length);
      const options = { limit, keysOnly: true, serializable: true, signal: this.#signal };
      const { rows, more } = await this.#client.kv.range(rangeOf(span), options);
      const groups = [...Map.groupBy(rows, ({ key }) => this.#nameOf(toKey(key)))];
      for (const [at, [name, group]] of groups.entries())
        await this.#add(name, group, at < groups.length - 1);
      if (!more && !endsBefore(span.end, this.#from)) this.#from = span.end;
    }
    if (rest().length === 0) this.#from = null;
  }

  /** The key itself, or the folder of this level in which it lies. */
  #nameOf(key: Key): Key {
    const slash = key.indexOf("/", this.#prefix.length);
    return slash < 0 ? key : (key.slice(0, slash + 1) as Key);
  }

  /** `isWhole`: the batch has all keys of this entry. */
  async #add(name: Key, rows: readonly KeyValue[], isWhole: boolean): Promise<void> {
    const shown = shownKey(fromKey(name));
    if (name.includes("/", this.#prefix.length)) {
      const keys = isWhole ? rows.length : await this.#count(name);
      this.#entries.push({ ...shown, kind: "folder", keys });
      this.#from = prefixEnd(name);
      return;
    }
    for (const { modRevision, version, lease } of rows)
      this.#entries.push({ ...shown, kind: "key", modRevision, version, hasLease: lease !== 0n });
    this.#from = successor(name);
  }

  async #count(prefix: Key): Promise<number> {
    const options = { serializable: true, signal: this.#signal };
    let keys = 0;
    for (const span of within(this.#spans, spanOf(prefix)))
      keys += await this.#client.kv.count(rangeOf(span), options);
    return keys;
  }
}

/** Ascending, and without overlaps. */
async function readableSpans(client: Client, user: string, signal: AbortSignal): Promise<Span[]> {
  const roles = await client.auth.rolesOf(user, { signal });
  const granted = await Promise.all(
    roles.map(async (role) => client.auth.permissionsOf(role, { signal })),
  );
  const spans = granted
    .flat()
    .filter(({ permType }) => permType !== PermissionType.write)
    .map(({ key, rangeEnd }): Span => {
      const [from, end] = [toKey(key), toKey(rangeEnd)];
      return { from, end: end === "" ? successor(from) : end === "\0" ? null : end };
    })
    .toSorted((a, b) => Number(a.from > b.from) - Number(a.from < b.from));
  const merged: Span[] = [];
  for (const span of spans) {
    const last = merged.at(-1);
    if (last === undefined || endsBefore(last.end, span.from)) merged.push(span);
    else if (endsBefore(last.end, span.end)) merged.splice(-1, 1, { ...last, end: span.end });
  }
  return merged;
}

function within(spans: readonly Span[], bounds: Span): Span[] {
  return spans
    .map(({ from, end }) => ({
      from: from > bounds.from ? from : bounds.from,
      end: endsBefore(end, bounds.end) ? end : bounds.end,
    }))
    .filter(({ from, end }) => endsBefore(from, end));
}

function endsBefore(a: Key | null, b: Key | null): boolean {
  return a !== null && (b === null || a < b);
}

function spanOf(prefix: Key): Span {
  return { from: prefix, end: prefixEnd(prefix) };
}

function rangeOf({ from, end }: Span): KeyRange {
  return { from: fromKey(from), end: end === null ? undefined : fromKey(end) };
}
