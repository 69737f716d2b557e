/**
 * Plans the repair of a store that an earlier release wrote, before LevelDB opens it. That release kept LevelDB's snapshots (its
 * read views) open across writes. LevelDB's merges of tables can then leave two kinds of faults (see backend-10 and "Healing" in
 * ../DESIGN.md).
 *
 * A key is misplaced if its records are split between two tables, or if LevelDB would find an older one before the newest. The
 * repair writes the key again.
 *
 * A record is surplus if it was deleted and a merge has brought it back. The store keeps totals for each bucket: the number,
 * size, and digest of its records. A surplus record makes the bucket differ from its totals. The repair deletes the record again.
 */
import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { copyBytes, EMPTY, equalBytes, fromKey, type Key, toKey } from "../../base/bytes.ts";
import { QuorateError } from "../../base/errors.ts";
import type { Logger } from "../../base/ports.ts";
import type { BackendOperation, RecordVisitor } from "../backend.ts";
import { Bucket } from "../buckets.ts";
import { BucketTotals, corruption } from "../record.ts";
import { BUCKETS, emptyTotals, totalsOf } from "../state.ts";
import { countRow } from "../values/summary.ts";
import {
  newestValue,
  readClosedState,
  scanToEnd,
  STATE_RECORD_KEY,
} from "../level/closed-store.ts";
import { type Layer, readLayers } from "../level/manifest.ts";
import { TableScan } from "../level/scan.ts";
import { SurplusSearch } from "./surplus.ts";

/**
 * The name of a file that says that the tables need no check, as long as its content equals that of LevelDB's file CURRENT.
 * LevelDB names a new manifest in CURRENT at every open, and only releases with this check update CHECKED. So the two differ once
 * an earlier release has opened the store. No data depends on the file.
 */
const CHECKED = "CHECKED";

/**
 * Returns the writes that repair the closed store in `directory`, which are none if the store is sound. Returns null if no repair
 * can be shown to match the totals. Never throws: the start and the scrub report damage, and a store that can serve in spite of
 * damage must still open.
 */
export async function planHealing(
  directory: string,
  logger: Logger,
): Promise<readonly BackendOperation[] | null> {
  try {
    const checked = await readFile(join(directory, CHECKED)).catch(() => EMPTY);
    if (equalBytes(checked, await readFile(join(directory, "CURRENT")))) return [];
    return await planWrites(directory, logger);
  } catch (error) {
    logger.warn(
      { reason: QuorateError.from(error).message },
      "could not verify the store's tables",
    );
    return null;
  }
}

/** Records that the tables need no further check. The store must be open, and its repairs must be flushed. */
export async function markChecked(directory: string): Promise<void> {
  const path = join(directory, CHECKED);
  try {
    // The file is replaced instead of overwritten, because a copy of the store may have a hard link to it.
    await rm(path, { force: true });
    await writeFile(path, await readFile(join(directory, "CURRENT")), { mode: 0o600 });
  } catch {
    // The next start checks the tables again.
  }
}

/**
 * Returns the keys that are split between two tables: one table ends with the key, and the next one of its level begins with it.
 */
export function splitKeys(layers: readonly Layer[]): Uint8Array[] {
  return layers.flatMap((layer) =>
    layer
      .map(({ largest }) => largest)
      .filter((key, at) => equalBytes(key, layer[at + 1]?.smallest ?? EMPTY)),
  );
}

async function planWrites(directory: string, logger: Logger): Promise<BackendOperation[]> {
  const layers = await readLayers(directory);
  const state = await readClosedState(directory);
  if (state === null) return [];
  const { totals } = state;
  const counted = emptyTotals();
  const misplaced = new Set<Key>(splitKeys(layers).map(toKey));
  const surplusKeys: Uint8Array[] = [];
  for (const bucket of BUCKETS) {
    const found = totalsOf(counted, bucket);
    const expected = totalsOf(totals, bucket);
    const scan = bucketScan(directory, bucket, (key, value) => countRow(found, key, value));
    // A key is shadowed if LevelDB would find an older record of it before the newest.
    scan.onShadowed = (key) => misplaced.add(toKey(key));
    await scanToEnd(scan);
    if (found.equals(expected)) continue;
    const surplus = await findSurplus(directory, layers, bucket, { found, expected });
    if (surplus === null) {
      throw corruption(
        Uint8Array.of(bucket),
        `it should hold ${String(expected)}, it holds ${String(found)}`,
      );
    }
    surplusKeys.push(...surplus);
  }
  // Each misplaced key is written again. The new record hides all older ones of its key, and merges then drop those.
  const writes: BackendOperation[] = [];
  for (const key of [...misplaced].map(fromKey)) {
    const value = await newestValue(directory, key);
    writes.push(value === null ? { type: "del", key } : { type: "put", key, value });
  }
  for (const key of surplusKeys) writes.push({ type: "del", key });
  const fields = { misplaced: misplaced.size, returned: surplusKeys.length };
  if (surplusKeys.length > 0)
    logger.warn(fields, "removing deleted records that LevelDB has brought back");
  else logger.info(fields, "verified the store's tables");
  return writes;
}

/** Returns the keys of the records whose removal gives the bucket its expected totals, or null if none are found. */
async function findSurplus(
  directory: string,
  layers: readonly Layer[],
  bucket: Bucket,
  { found, expected }: { readonly found: BucketTotals; readonly expected: BucketTotals },
): Promise<Uint8Array[] | null> {
  if (found.count <= expected.count) return null;
  // The search favors the first record of each table. A record that has just come back begins a table, and stays there until that
  // table is merged with the previous one.
  const firstKeys = new Set(layers.flat().map(({ smallest }) => toKey(smallest)));
  const search = new SurplusSearch(found, expected);
  await scanToEnd(
    bucketScan(directory, bucket, (key, value) => {
      const recordTotals = new BucketTotals();
      countRow(recordTotals, key, value);
      search.add(recordTotals, firstKeys.has(toKey(key)));
    }),
  );
  const surplusPositions = search.find();
  if (surplusPositions === null) return null;
  // The search returns positions in the scan. Another scan finds their keys, and confirms that the other records add up.
  const keys: Uint8Array[] = [];
  const remainingTotals = new BucketTotals();
  let position = 0;
  await scanToEnd(
    bucketScan(directory, bucket, (key, value) => {
      if (surplusPositions.includes(position++)) keys.push(copyBytes(key));
      else countRow(remainingTotals, key, value);
    }),
  );
  return remainingTotals.equals(expected) ? keys : null;
}

/** Returns a scan of the records that count in the totals of `bucket`. */
function bucketScan(directory: string, bucket: Bucket, visit: RecordVisitor): TableScan {
  return new TableScan(
    directory,
    Uint8Array.of(bucket),
    Uint8Array.of(bucket + 1),
    (key, value) => {
      if (bucket !== Bucket.meta || !equalBytes(key, STATE_RECORD_KEY)) visit(key, value);
    },
  );
}
