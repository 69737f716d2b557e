/** Reads a stored snapshot and compares its hashes with the expected ones. */
import type { ObjectStore } from "../store.ts";
import { TransferError } from "./result.ts";
import { Meter, checkedSnapshot, drain, decompressed } from "./streams.ts";

/** Expected SHA-256, lowercase hexadecimal. Null: unknown, so only the snapshot's own checksum is verified. */
export interface ExpectedHashes {
  /** Of the stored file. */
  readonly sha256: string | null;
  /** Of the uncompressed snapshot. */
  readonly plainSha256: string | null;
}

/** The sizes and hashes that were found. Unlike in `ExpectedHashes`, `sha256` here belongs to the uncompressed snapshot. */
export interface VerifiedSnapshot {
  readonly sizeBytes: number;
  readonly sha256: string;
  readonly storedBytes: number;
  readonly storedSha256: string;
}

/**
 * Yields a stored snapshot without its compression. Throws "SnapshotDamaged" at the end unless the hashes are as expected.
 * Otherwise calls `onRead`.
 */
export async function* readSnapshot(
  store: Pick<ObjectStore, "uri" | "get">,
  key: string,
  expected: ExpectedHashes,
  signal: AbortSignal,
  onRead: (read: VerifiedSnapshot) => void,
): AsyncGenerator<Uint8Array, void, undefined> {
  const what = store.uri(key);
  const stored = new Meter();
  const plain = new Meter();
  const bytes = decompressed(stored.through(store.get(key, signal)), what);
  yield* checkedSnapshot(plain.through(bytes), what);
  const read: VerifiedSnapshot = {
    sizeBytes: plain.bytes,
    sha256: plain.sha256(),
    storedBytes: stored.bytes,
    storedSha256: stored.sha256(),
  };
  const isOther =
    (expected.sha256 !== null && expected.sha256 !== read.storedSha256) ||
    (expected.plainSha256 !== null && expected.plainSha256 !== read.sha256);
  if (isOther)
    throw new TransferError(
      "SnapshotDamaged",
      `${what} differs from the file that was stored: its SHA-256 is now ${read.storedSha256}`,
    );
  onRead(read);
}

/** Fetches a damaged file once more, since it may have been damaged on the way. */
export async function retryIfDamaged<T>(
  fetch: () => Promise<T>,
  log: (line: string) => void,
): Promise<T> {
  try {
    return await fetch();
  } catch (thrown) {
    if (!(thrown instanceof TransferError && thrown.reason === "SnapshotDamaged")) throw thrown;
    log(`${thrown.message}; fetching it once more`);
    return await fetch();
  }
}

export async function verifySnapshot(
  store: ObjectStore,
  key: string,
  expected: ExpectedHashes,
  signal: AbortSignal,
): Promise<VerifiedSnapshot> {
  let read: VerifiedSnapshot | null = null;
  await drain(readSnapshot(store, key, expected, signal, (found) => (read = found)));
  if (read === null) throw new TransferError("Failed", `${store.uri(key)} was not read completely`);
  return read;
}
