/** Real value files above a store in memory. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Backend } from "../../src/backend/backend.ts";
import { ValueBackend } from "../../src/backend/value-backend.ts";
import { MemoryBackend } from "./memory-backend.ts";

export interface ValueFiles extends AsyncDisposable {
  readonly directory: string;
  /** Holds the summaries and the small records. */
  readonly backend: MemoryBackend;
  readonly above: Backend;
}

export async function openValueFiles(valueFileBytes: number): Promise<ValueFiles> {
  const directory = mkdtempSync(join(tmpdir(), "quorate-values-"));
  const backend = new MemoryBackend();
  const above = await ValueBackend.open(directory, backend, {
    usesValueFiles: true,
    valueFileBytes,
  });
  const close = async (): Promise<void> => {
    await above.close();
    rmSync(directory, { recursive: true, force: true });
  };
  return { directory, backend, above, [Symbol.asyncDispose]: close };
}
