/** Reads a single snapshot file, such as that of a backup, by its key in an object store. */
import { mkdir, readdir, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { TransferIo } from "../program.ts";
import type { ObjectStore } from "../store.ts";
import { readManifest } from "./backup.ts";
import { downloadSnapshot } from "./download.ts";
import { misconfigured } from "./result.ts";
import { retryIfDamaged, type ExpectedHashes } from "./verify.ts";

/** What the manifest and the flags say about a stored snapshot. */
export interface SnapshotInfo {
  readonly expected: ExpectedHashes;
  /** Size of the uncompressed snapshot; null if unknown. */
  readonly sizeBytes: number | null;
  /** The cluster that was backed up. Null if the file has no manifest, and absent for a running cluster. */
  readonly clusterId?: string | null;
}

/** Returns the expected hashes and size of a snapshot, from `sha256` and from the snapshot's manifest, if it has one. */
export async function snapshotInfoOf(
  store: ObjectStore,
  key: string,
  sha256: string | null,
  signal: AbortSignal,
): Promise<SnapshotInfo> {
  const folder = dirname(key);
  const manifest = folder === "." ? null : await readManifest(store, folder, signal);
  const hasManifest = manifest !== null && key === `${folder}/${manifest.file}`;
  if (!hasManifest)
    return { expected: { sha256, plainSha256: null }, sizeBytes: null, clusterId: null };
  return {
    expected: { sha256: sha256 ?? manifest.storedSha256, plainSha256: manifest.sha256 },
    sizeBytes: manifest.sizeBytes,
    clusterId: manifest.clusterId,
  };
}

/** Creates a folder for fetched files. Rejects if it exists and is not empty. */
export async function createFetchFolder(folder: string): Promise<void> {
  await mkdir(folder, { recursive: true, mode: 0o700 });
  const [existingName] = await readdir(folder);
  if (existingName !== undefined)
    misconfigured(`${folder} is not empty, it contains ${existingName}: choose another folder`);
}

/** Copies a snapshot to a folder, which must be empty or missing. The copy is verified and uncompressed. */
export async function fetchSnapshot(
  store: ObjectStore,
  key: string,
  sha256: string | null,
  folder: string,
  { signal, log }: TransferIo,
): Promise<{ readonly base: string; readonly bytes: number }> {
  const { expected } = await snapshotInfoOf(store, key, sha256, signal);
  await createFetchFolder(folder);
  const base = join(folder, "base.db");
  log(`fetching ${store.uri(key)}`);
  try {
    const download = (): Promise<number> => downloadSnapshot(store, key, expected, base, signal);
    return { base, bytes: await retryIfDamaged(download, log) };
  } catch (thrown) {
    await rm(base, { force: true });
    throw thrown;
  }
}
