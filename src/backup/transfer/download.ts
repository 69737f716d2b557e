/** Writes a stored snapshot to a file. */
import { createWriteStream } from "node:fs";
import { finished, pipeline } from "node:stream/promises";
import { codeOf } from "../../base/errors.ts";
import type { ObjectStore } from "../store.ts";
import { TransferError } from "./result.ts";
import { type ExpectedHashes, readSnapshot } from "./verify.ts";

/** The download goes on while this much waits for the disk. */
const QUEUED_BYTES = 4 * 1024 * 1024;

/** Resolves with the size of the uncompressed snapshot after it was verified and written to disk. */
export async function downloadSnapshot(
  store: Pick<ObjectStore, "uri" | "get">,
  key: string,
  expected: ExpectedHashes,
  path: string,
  signal: AbortSignal,
  onBytes: (count: number) => void = () => {},
): Promise<number> {
  let sizeBytes = 0;
  const snapshot = readSnapshot(
    store,
    key,
    expected,
    signal,
    (read) => (sizeBytes = read.sizeBytes),
  );
  const file = createWriteStream(path, { mode: 0o600, flush: true, highWaterMark: QUEUED_BYTES });
  async function* counted(): AsyncGenerator<Uint8Array> {
    for await (const bytes of snapshot) {
      onBytes(bytes.length);
      yield bytes;
    }
  }
  await withVolumeFullError(path, async () => {
    await pipeline(counted(), file);
    await finished(file);
  });
  return sizeBytes;
}

/** Runs `write`, and converts an out-of-space error to "VolumeFull". `path` is the file that is written. */
export async function withVolumeFullError<T>(path: string, write: () => Promise<T>): Promise<T> {
  try {
    return await write();
  } catch (thrown) {
    const code = codeOf(thrown);
    if (code !== "ENOSPC" && code !== "EDQUOT") throw thrown;
    throw new TransferError("VolumeFull", `${path}: no space is left on the volume`, thrown);
  }
}
