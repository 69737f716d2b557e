/** The files of a backup: a folder with a snapshot and, written last, a manifest that describes it. */

/**
 * Returns the folder of a backup: `<path>/<name>-<uid>`. `path` is the folder for all backups, or null for the root of the object
 * store. The backup's uid ensures that no other backup ever uses the same folder.
 */
export function backupFolder(path: string | null, name: string, uid: string): string {
  return [...partsOf(path), `${name}-${uid}`].join("/");
}

/** Returns the names in a path that a user has typed. Leading, trailing, and repeated slashes mean nothing. */
export function partsOf(path: string | null | undefined): string[] {
  return (path ?? "").split("/").filter((part) => part !== "");
}

export type Compression = "Gzip" | "None";

export function snapshotKey(folder: string, compression: Compression): string {
  return `${folder}/snapshot.db${compression === "Gzip" ? ".gz" : ""}`;
}

export function manifestKey(folder: string): string {
  return `${folder}/manifest.json`;
}

/** Content of `manifest.json`, which exists if and only if the snapshot beside it is complete. */
export interface Manifest {
  readonly formatVersion: 1;
  readonly backup: { readonly namespace: string; readonly name: string; readonly uid: string };
  /** Name of the cluster that was backed up. */
  readonly cluster: string;
  readonly clusterId: string;
  /** Version and name of the member that the snapshot was read from. */
  readonly serverVersion: string;
  readonly member: string;
  /** The snapshot contains everything up to this revision, and possibly later writes. */
  readonly revision: number;
  /** The last log entry in the snapshot, and its term. Missing if the member did not tell them. */
  readonly index?: number;
  readonly term?: number;
  /** Whether a second member had the same hash. Missing before 0.5.0, which counts as false. */
  readonly confirmed?: boolean;
  readonly authEnabled: boolean;
  /** RFC 3339. */
  readonly created: string;
  /** Name of the snapshot in this folder. */
  readonly file: string;
  readonly compression: Compression;
  /** Size of the uncompressed snapshot: etcd's database file, followed by its SHA-256. */
  readonly sizeBytes: number;
  /** SHA-256 of the uncompressed snapshot with its trailing checksum, as `sha256sum` prints it. Lowercase hexadecimal. */
  readonly sha256: string;
  /** Size and SHA-256 of the stored file, before it was encrypted. */
  readonly storedBytes: number;
  readonly storedSha256: string;
}

export const MANIFEST_BYTES_MAX: number = 64 * 1024;

export function encodeManifest(manifest: Manifest): Buffer {
  return Buffer.from(`${JSON.stringify(manifest, null, 2)}\n`);
}

const HASH = /^[0-9a-f]{64}$/;

/** Parses and validates a manifest. Throws an Error that says what is wrong. */
export function decodeManifest(bytes: Uint8Array): Manifest {
  const parsed = JSON.parse(Buffer.from(bytes).toString("utf8")) as Partial<Manifest> | null;
  if (parsed?.formatVersion !== 1)
    throw new Error(
      `unsupported format version ${String(parsed?.formatVersion)}: this program supports 1`,
    );
  const { backup, file, compression } = parsed;
  const texts = [parsed.clusterId, parsed.serverVersion, parsed.created, file, parsed.cluster];
  const hashes = [parsed.sha256, parsed.storedSha256];
  const counts = [parsed.revision, parsed.sizeBytes, parsed.storedBytes];
  const isValid =
    typeof backup?.uid === "string" &&
    (compression === "Gzip" || compression === "None") &&
    texts.every((text) => typeof text === "string") &&
    hashes.every((hash) => typeof hash === "string" && HASH.test(hash)) &&
    counts.every((count) => Number.isSafeInteger(count)) &&
    typeof parsed.authEnabled === "boolean" &&
    // The snapshot must be in the same folder as the manifest.
    !`${file}`.includes("/");
  if (!isValid) throw new Error("the manifest is incomplete");
  return parsed as Manifest;
}
