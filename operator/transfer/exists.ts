/** Implements `transfer exists`, which finds the files that a restore could not read. */
import { coldErrorOf, lookUp, type ObjectStore } from "../../src/backup/store.ts";
import type { TransferIo } from "../../src/backup/program.ts";
import type { ExistsResult } from "../../src/backup/transfer/result.ts";

/** Rejects if the store fails, because that says nothing about its files. */
export async function runExists(
  store: ObjectStore,
  keys: readonly string[],
  { signal, log }: TransferIo,
): Promise<ExistsResult> {
  const missing: number[] = [];
  const cold: number[] = [];
  for (const [position, key] of keys.entries()) {
    const found = await lookUp(store, key, signal);
    if (found === null) {
      log(`${store.uri(key)} does not exist`);
      missing.push(position);
      continue;
    }
    const coldError = await coldErrorOf(store, found, signal);
    if (coldError === null) continue;
    log(coldError.message);
    cold.push(position);
  }
  return { kind: "exists", missing, ...(cold.length === 0 ? {} : { cold }) };
}
