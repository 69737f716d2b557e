/** Picks the few keys by which `predecessor.ts` recognizes the cluster that this one has taken over from. */
import { decodeKeyValue, type KeyValue } from "../../../src/api/gen/mvcc.ts";
import { copyBytes, type Key, toKey } from "../../../src/base/bytes.ts";
import { plainQuery, type RangeQuery } from "../../../src/mvcc/range.ts";
import type { Store } from "../../../src/mvcc/store.ts";
import { OPEN_END } from "../../../src/mvcc/tree-node.ts";

/** The number of keys in each sample. */
const SAMPLE_KEYS = 8;

type Keys = Pick<Store, "range">;

interface Picked {
  readonly key: Key;
  /** Whether the key still belongs to its sample in this version. */
  readonly fits: (row: KeyValue) => boolean;
}

/** The last result of `sampleInherited` for each store. */
const lastPicks = new WeakMap<Keys, { endedRevision: number; picks: readonly Picked[] }>();

/**
 * Returns keys that this cluster had at the takeover, which ended at `endedRevision`. They are the newest ones, because a cluster
 * that was restored to an older state lacks those, and the oldest, which outlast a queue's keys.
 *
 * Finding them takes three walks over all keys. But no key becomes an inherited one later, so the walks are repeated only if one
 * of the picked keys has dropped out.
 */
export async function sampleInherited(store: Keys, endedRevision: number): Promise<KeyValue[]> {
  const last = lastPicks.get(store);
  const same = last?.endedRevision === endedRevision ? await readAgain(store, last.picks) : null;
  if (same !== null) return same;
  const byCreation = { maxCreate: endedRevision, sortTarget: "create" } as const;
  const unchanged = await sample(store, { maxMod: endedRevision, sortTarget: "mod" });
  const created = [
    ...(await sample(store, byCreation)),
    ...(await sample(store, { ...byCreation, sortOrder: "ascend" })),
  ];
  const isUnchanged = (row: KeyValue): boolean => row.modRevision <= endedRevision;
  const isInherited = (row: KeyValue): boolean => row.createRevision <= endedRevision;
  const picks = [
    ...unchanged.map(({ key }) => ({ key: toKey(key), fits: isUnchanged })),
    ...created.map(({ key }) => ({ key: toKey(key), fits: isInherited })),
  ];
  lastPicks.set(store, { endedRevision, picks });
  return [...unchanged, ...created];
}

/** Returns the first keys whose present versions were written after `endedRevision`, and no later than `revision`. */
export async function sampleWritten(
  store: Keys,
  endedRevision: number,
  revision: number,
): Promise<KeyValue[]> {
  if (revision <= endedRevision) return [];
  const written = { minMod: endedRevision + 1, maxMod: revision };
  return await sample(store, { ...written, sortTarget: "mod", sortOrder: "ascend" });
}

/** Returns the present versions of the keys, or null if one of them no longer belongs to its sample. */
async function readAgain(store: Keys, picks: readonly Picked[]): Promise<KeyValue[] | null> {
  const rows: KeyValue[] = [];
  for (const { key, fits } of picks) {
    const [row] = await read(store, plainQuery(key, null));
    if (row === undefined || !fits(row)) return null;
    rows.push(row);
  }
  return rows;
}

/** Returns the first few keys that `query` selects. The default order is descending. */
function sample(store: Keys, query: Partial<RangeQuery>): Promise<KeyValue[]> {
  // The empty key is left out, because it only records that the revision was raised.
  const all = plainQuery("\0" as Key, OPEN_END, 0, SAMPLE_KEYS);
  return read(store, { ...all, sortOrder: "descend", ...query });
}

async function read(store: Keys, query: RangeQuery): Promise<KeyValue[]> {
  const outcome = await store.range(query);
  return outcome.kind === "rows" ? outcome.rows.map((row) => decodeKeyValue(copyBytes(row))) : [];
}
