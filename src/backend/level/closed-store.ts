/** Reads records from the tables of a store that LevelDB has not opened. Changes no file. */
import { copyBytes } from "../../base/bytes.ts";
import { QuorateError } from "../../base/errors.ts";
import { Bucket } from "../buckets.ts";
import { checkedPayload, toRecordKey } from "../record.ts";
import { decodeState, STATE_KEY, type StoreState } from "../state.ts";
import { TableScan } from "./scan.ts";

export const STATE_RECORD_KEY: Uint8Array = toRecordKey(Bucket.meta, STATE_KEY);

/** Returns the state with which the store would open, or null if the store is empty. */
export async function readClosedState(directory: string): Promise<StoreState | null> {
  const value = await newestValue(directory, STATE_RECORD_KEY);
  return value === null ? null : decodeState(checkedPayload(STATE_RECORD_KEY, value));
}

/** Returns the newest value of the key in the tables, or null if the key is deleted. */
export async function newestValue(directory: string, key: Uint8Array): Promise<Uint8Array | null> {
  const values: Uint8Array[] = [];
  const end = Buffer.concat([key, Uint8Array.of(0)]);
  await scanToEnd(new TableScan(directory, key, end, (_, value) => values.push(copyBytes(value))));
  return values[0] ?? null;
}

/** Runs the scan to its end, and closes it. */
export async function scanToEnd(scan: TableScan): Promise<void> {
  const neverPause = (): boolean => false;
  const outcome = await scan.run(neverPause).finally(async () => scan.close());
  if (outcome !== "ended") throw new QuorateError("storage", "A table of the store is missing");
}
