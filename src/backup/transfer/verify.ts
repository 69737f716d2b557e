/** Reads a snapshot from an object store and compares its hashes with the expected ones, for backups, restores, and archives. */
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
 * If they are, calls `onVerified`.
 */
export async function* readSnapshot(
  store: Pick<ObjectStore, "uri" | "get">,
  key: string,
  expected: ExpectedHashes,
  signal: AbortSignal,
  onVerified: (found: VerifiedSnapshot) => void,
): AsyncGenerator<Uint8Array, void, undefined> {
  const uri = store.uri(key);
  const stored = new Meter();
  const plain = new Meter();
  const bytes = decompressed(stored.through(store.get(key, signal)), uri);
  yield* checkedSnapshot(plain.through(bytes), uri);
  const found: VerifiedSnapshot = {
    sizeBytes: plain.bytes,
    sha256: plain.sha256(),
    storedBytes: stored.bytes,
    storedSha256: stored.sha256(),
  };
  const hasWrongHash =
    (expected.sha256 !== null && expected.sha256 !== found.storedSha256) ||
    (expected.plainSha256 !== null && expected.plainSha256 !== found.sha256);
  if (hasWrongHash)
    throw new TransferError(
      "SnapshotDamaged",
      `${uri} differs from the file that was stored: its SHA-256 is now ${found.storedSha256}`,
    );
  onVerified(found);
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
  let verified: VerifiedSnapshot | null = null;
  await drain(readSnapshot(store, key, expected, signal, (found) => (verified = found)));
  if (verified === null)
    throw new TransferError("Failed", `${store.uri(key)} was not read completely`);
  return verified;
}
