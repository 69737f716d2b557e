/** Downloads a snapshot to a file, for `quorate snapshot save` and `quorate ctl snapshot save`. */
import { randomBytes } from "node:crypto";
import { type FileHandle, lstat, readdir, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { checkedSnapshot, DIGEST_BYTES } from "../../../src/backup/transfer/streams.ts";
import type { Client } from "../../../src/client/client.ts";
import type { SnapshotPiece } from "../../../src/client/maintenance.ts";
import { replaceFile } from "../../../src/process/replace-file.ts";

const DRAFT_SUFFIX = /\.[\da-f]{8}\.part$/;
/** A download that is still running writes to its draft far more often. */
const ABANDONED_MS = 3_600_000;

export interface SavedSnapshot {
  /** Size without the checksum. */
  readonly bytes: number;
  /** The storage version; empty if the member does not report one. */
  readonly version: string;
}

/**
 * The file appears once it is complete and verified. Rejects with a `ClientError`, with an error of the file system, or with a
 * `TransferError` if the checksum is wrong.
 */
export async function saveSnapshot(
  client: Client,
  path: string,
  signal: AbortSignal,
  onPiece: (piece: SnapshotPiece, receivedBytes: number) => void,
): Promise<SavedSnapshot> {
  let receivedBytes = 0;
  let version = "";
  async function* receive(): AsyncGenerator<Uint8Array> {
    for await (const piece of client.maintenance.snapshot({ signal })) {
      receivedBytes += piece.bytes.length;
      version = piece.version;
      onPiece(piece, receivedBytes);
      yield piece.bytes;
    }
  }
  const write = async (file: FileHandle): Promise<void> => {
    // The new draft tells the time by the clock of the file system, which may be on another machine.
    const { mtimeMs } = await file.stat();
    await deleteDrafts(path, mtimeMs - ABANDONED_MS).catch(() => {});
    for await (const bytes of checkedSnapshot(receive(), path)) await file.writeFile(bytes);
  };
  // A scheduled backup may start while the one before it still runs.
  await replaceFile(path, write, { draft: `${path}.${randomBytes(4).toString("hex")}.part` });
  return { bytes: receivedBytes - DIGEST_BYTES, version };
}

/** Deletes what killed downloads have left, which could fill the disk of a scheduled backup. */
async function deleteDrafts(path: string, beforeMs: number): Promise<void> {
  for (const name of await readdir(dirname(path))) {
    if (!DRAFT_SUFFIX.test(name) || name.replace(DRAFT_SUFFIX, "") !== basename(path)) continue;
    const draft = join(dirname(path), name);
    if ((await lstat(draft)).mtimeMs < beforeMs) await rm(draft, { force: true });
  }
}
