/** Opens a store on disk. */
import type { Backend } from "./backend.ts";
import { LevelBackend, type LevelOptions } from "./level.ts";
import { ValueBackend, type ValueOptions } from "./value-backend.ts";

export type StoreOptions = LevelOptions & ValueOptions;

/**
 * Opens the store in `directory`, with its last durable state, or creates it. Throws QuorateError "corruption" if its files are
 * inconsistent, and "storage" if the disk fails or another process has the store open.
 */
export async function openStore(directory: string, options: StoreOptions = {}): Promise<Backend> {
  return await ValueBackend.open(directory, await LevelBackend.open(directory, options), options);
}
