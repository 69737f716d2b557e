/**
 * Finds the deleted records that LevelDB's merges have brought back in a store that was written without backend-10, and plans
 * their removal. See DESIGN.md.
 */
import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { copyBytes, EMPTY, equalBytes, fromKey, type Key, toKey } from "../../base/bytes.ts";
import { QuorateError } from "../../base/errors.ts";
import type { Logger } from "../../base/ports.ts";
import type { BackendOperation, RecordVisitor } from "../backend.ts";
import { Bucket } from "../buckets.ts";
import { BucketTotals, checkedPayload, corruption, toRecordKey } from "../record.ts";
import {
  BUCKETS,
  decodeState,
  emptyTotals,
  STATE_KEY,
  type StoreState,
  totalsOf,
} from "../state.ts";
import { countRow } from "../values/summary.ts";
import { type LiveTable, readRuns } from "./manifest.ts";
import { TableScan } from "./scan.ts";
import { SurplusSearch } from "./surplus.ts";

/**
 * A copy of CURRENT, which says that the tables need no check. LevelDB names a new manifest at every open, so the copy is
 * outdated once an earlier release has opened the store. No data depends on it.
 */
const CHECKED = "CHECKED";

const STATE_RECORD_KEY: Uint8Array = toRecordKey(Bucket.meta, STATE_KEY);

type Runs = readonly (readonly LiveTable[])[];

/**
 * The writes that heal the closed store in `directory`; null if its totals do not prove any. It never throws: the start and the
 * scrub report damage, and a store that can serve in spite of it must still open.
 */
export async function planHealing(
  directory: string,
  logger: Logger,
): Promise<readonly BackendOperation[] | null> {
  try {
    const mark = await readFile(join(directory, CHECKED)).catch(() => EMPTY);
    if (equalBytes(mark, await readFile(join(directory, "CURRENT")))) return [];
    return await planWrites(directory, logger);
  } catch (error) {
    logger.warn(
      { reason: QuorateError.from(error).message },
      "could not verify the store's tables",
    );
    return null;
  }
}

/** For an open store whose healing is flushed. */
export async function markChecked(directory: string): Promise<void> {
  const path = join(directory, CHECKED);
  try {
    // A copy of the store may share the file.
    await rm(path, { force: true });
    await writeFile(path, await readFile(join(directory, "CURRENT")), { mode: 0o600 });
  } catch {
    // The next start checks the tables again.
  }
}

/** The keys with which one table ends and the next one of its level begins. */
export function splitKeys(runs: Runs): Uint8Array[] {
  return runs.flatMap((run) =>
    run
      .map(({ largest }) => largest)
      .filter((key, at) => equalBytes(key, run[at + 1]?.smallest ?? EMPTY)),
  );
}

/** The state with which the closed store would open; null if it is empty. Changes no file. */
export async function readClosedState(directory: string): Promise<StoreState | null> {
  const value = await newestValue(directory, STATE_RECORD_KEY);
  return value === null ? null : decodeState(checkedPayload(STATE_RECORD_KEY, value));
}

async function planWrites(directory: string, logger: Logger): Promise<BackendOperation[]> {
  const runs = await readRuns(directory);
  const state = await readClosedState(directory);
  if (state === null) return [];
  const { totals } = state;
  const counted = emptyTotals();
  const misplaced = new Set<Key>(splitKeys(runs).map(toKey));
  const returned: Uint8Array[] = [];
  for (const bucket of BUCKETS) {
    const [found, expected] = [totalsOf(counted, bucket), totalsOf(totals, bucket)];
    const scan = bucketScan(directory, bucket, (key, value) => countRow(found, key, value));
    scan.onShadowed = (key) => misplaced.add(toKey(key));
    await finish(scan);
    if (found.equals(expected)) continue;
    const surplus = await findSurplus(directory, runs, bucket, { found, expected });
    if (surplus === null) {
      throw corruption(
        Uint8Array.of(bucket),
        `it should hold ${String(expected)}, it holds ${String(found)}`,
      );
    }
    returned.push(...surplus);
  }
  // A new record hides all older ones of its key, and takes them along in each merge.
  const writes: BackendOperation[] = [];
  for (const key of [...misplaced].map(fromKey)) {
    const value = await newestValue(directory, key);
    writes.push(value === null ? { type: "del", key } : { type: "put", key, value });
  }
  for (const key of returned) writes.push({ type: "del", key });
  const fields = { misplaced: misplaced.size, returned: returned.length };
  if (returned.length > 0)
    logger.warn(fields, "removing deleted records that LevelDB has brought back");
  else logger.info(fields, "verified the store's tables");
  return writes;
}

/** The keys of the records without which the bucket has the expected totals; null if none are found. */
async function findSurplus(
  directory: string,
  runs: Runs,
  bucket: Bucket,
  { found, expected }: { readonly found: BucketTotals; readonly expected: BucketTotals },
): Promise<Uint8Array[] | null> {
  if (found.count <= expected.count) return null;
  // A returned record is the first of its table until that is merged with the one before.
  const firstKeys = new Set(runs.flat().map(({ smallest }) => toKey(smallest)));
  const search = new SurplusSearch(found, expected);
  await finish(
    bucketScan(directory, bucket, (key, value) => {
      const share = new BucketTotals();
      countRow(share, key, value);
      search.add(share, firstKeys.has(toKey(key)));
    }),
  );
  const places = search.find();
  if (places === null) return null;
  const keys: Uint8Array[] = [];
  const rest = new BucketTotals();
  let place = 0;
  await finish(
    bucketScan(directory, bucket, (key, value) => {
      if (places.includes(place++)) keys.push(copyBytes(key));
      else countRow(rest, key, value);
    }),
  );
  return rest.equals(expected) ? keys : null;
}

/** Null if the key is deleted. */
async function newestValue(directory: string, key: Uint8Array): Promise<Uint8Array | null> {
  const values: Uint8Array[] = [];
  const end = Buffer.concat([key, Uint8Array.of(0)]);
  await finish(new TableScan(directory, key, end, (_, value) => values.push(copyBytes(value))));
  return values[0] ?? null;
}

/** Visits the records that the totals of `bucket` count. */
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

async function finish(scan: TableScan): Promise<void> {
  const outcome = await scan.run(() => false).finally(async () => scan.close());
  if (outcome !== "ended") throw new QuorateError("storage", "A table of the store is missing");
}
