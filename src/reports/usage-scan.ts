/**
 * Reads all keys under a prefix, for the usage report of a server that cannot add up their sizes itself, such as etcd. The
 * requests are chosen to cost the server little memory and time.
 *
 * For each page, etcd counts all keys up to the end of the requested range, so paging through one large range takes quadratic
 * time. The scan therefore reads within a "scope", a prefix that gets one byte longer whenever too many keys are left in it. If a
 * page of "/" ends at "/pods/a", the next scope is "/p", then perhaps "/po". When "/po" is done, the scan continues in "/p".
 */
import { fromKey, type Key, prefixEnd, successor, toKey } from "../base/bytes.ts";
import type { Client, KeyValue } from "../client/client.ts";
import { toClientError } from "../client/error.ts";

const PAGE_BYTES = 4 * 1024 * 1024;
const FIRST_PAGE_ROWS = 4;
/**
 * etcd limits a page only by its number of keys, and cannot tell the size of a value without loading it. So if large values
 * follow small ones, only this limit bounds the size of their first page.
 */
const PAGE_ROWS_MAX = 64;
/** If more keys than this are left in a scope, the scan narrows it. */
const COUNTED_KEYS_MAX = 2_048;
/** As the start of a range, this is the lowest key. As the end, it means no upper bound. */
const ZERO_KEY = "\0" as Key;

/** Visits the keys in order, and returns the revision of the last page. */
export async function scanKeys(
  client: Client,
  prefix: Key,
  visit: (row: KeyValue) => void,
  signal: AbortSignal | undefined,
): Promise<number> {
  // A stack, with the current scope on top.
  const scopes = [prefix];
  let from = prefix || ZERO_KEY;
  let limit = FIRST_PAGE_ROWS;
  // 0 reads the newest revision. Later pages are then read at the revision that this read has returned.
  let revision = 0;
  for (let scope: Key | undefined = prefix; scope !== undefined; scope = scopes.at(-1)) {
    const end = prefixEnd(scope);
    const range = { from: fromKey(from), end: fromKey(end ?? ZERO_KEY) };
    const options = { limit, serializable: true, signal };
    const page = await client.kv.range(range, { ...options, revision }).catch((thrown: unknown) => {
      // kube-apiserver compacts every five minutes, and a large scan takes longer. The scan goes on at the newest revision.
      if (!toClientError(thrown).is("compacted")) throw thrown;
      revision = 0;
      return client.kv.range(range, options);
    });
    revision ||= page.revision;
    for (const row of page.rows) visit(row);
    const last = page.rows.at(-1);
    if (last !== undefined) limit = nextPageLimit(page.rows, limit);
    if (page.more && last !== undefined) {
      const key = toKey(last.key);
      from = successor(key);
      if (page.count > COUNTED_KEYS_MAX && key.length > scope.length)
        scopes.push(key.slice(0, scope.length + 1) as Key);
    } else {
      // The scope is done, and so is every shorter one with the same end. For example, "a\xff" and "a" both end at "b".
      while (scopes.length > 0 && prefixEnd(scopes.at(-1) as Key) === end) scopes.pop();
      from = end ?? from;
    }
  }
  return revision;
}

/** Returns how many rows fit into `PAGE_BYTES` if all are as large as the largest of `rows`. The limit at most doubles. */
function nextPageLimit(rows: readonly KeyValue[], limit: number): number {
  const largest = Math.max(...rows.map(({ key, value }) => key.length + value.length));
  return Math.max(1, Math.min(Math.floor(PAGE_BYTES / largest), 2 * limit, PAGE_ROWS_MAX));
}
