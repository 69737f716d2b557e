/** The download of `quorate snapshot save` and `quorate ctl snapshot save`. */
import { randomBytes } from "node:crypto";
import type { FileHandle } from "node:fs/promises";
import { checkedSnapshot, DIGEST_BYTES } from "../../../src/backup/transfer/streams.ts";
import type { Client } from "../../../src/client/client.ts";
import type { SnapshotPiece } from "../../../src/client/maintenance.ts";
import { replaceFile } from "../../../src/process/replace-file.ts";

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
    for await (const bytes of checkedSnapshot(receive(), path)) await file.writeFile(bytes);
  };
  // A scheduled backup may start while the one before it still runs.
  await replaceFile(path, write, { draft: `${path}.${randomBytes(4).toString("hex")}.part` });
  return { bytes: receivedBytes - DIGEST_BYTES, version };
}
