/** Real value files above a store in memory. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Backend } from "../../src/backend/backend.ts";
import { ValueBackend } from "../../src/backend/value-backend.ts";
import { ValueFiles as StoreFiles } from "../../src/backend/values/files.ts";
import { MemoryBackend } from "./memory-backend.ts";

export interface ValueFiles extends AsyncDisposable {
  readonly directory: string;
  /** Holds the summaries and the small records. */
  readonly backend: MemoryBackend;
  readonly above: Backend;
}

const LAST = Object.getOwnPropertyDescriptor(StoreFiles.prototype, "last") as PropertyDescriptor;

/**
 * While this is on, every store keeps new large records whole in LevelDB, as in store format 1, because they seem to be older
 * than its value files. So a test can mix both forms of records without reopening the store.
 */
export function keepRecordsWhole(isOn: boolean): void {
  const afterAll = { ...LAST, get: () => ({ main: Infinity, sub: 0 }) };
  Object.defineProperty(StoreFiles.prototype, "last", isOn ? afterAll : LAST);
}

export async function openValueFiles(valueFileBytes: number): Promise<ValueFiles> {
  const directory = mkdtempSync(join(tmpdir(), "quorate-values-"));
  const backend = new MemoryBackend();
  const above = await ValueBackend.open(directory, backend, { valueFileBytes });
  above.pauseConversion(false);
  const close = async (): Promise<void> => {
    keepRecordsWhole(false);
    await above.close();
    rmSync(directory, { recursive: true, force: true });
  };
  return { directory, backend, above, [Symbol.asyncDispose]: close };
}
