/** Downloads a snapshot to a file, for `quorate snapshot save` and `quorate ctl snapshot save`. */
import { randomBytes } from "node:crypto";
import { type FileHandle, lstat, readdir, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { checkedSnapshot } from "../../../src/backup/transfer/streams.ts";
import type { Client } from "../../../src/client/client.ts";
import type { SnapshotPiece } from "../../../src/client/maintenance.ts";
import { DIGEST_BYTES } from "../../../src/etcd-files/snapshot-digest.ts";
import { replaceFile } from "../../../src/process/replace-file.ts";
import type { CommandIo } from "./command-io.ts";

const DRAFT_SUFFIX = /\.[\da-f]{8}\.part$/;
/**
 * A draft (the file of an unfinished download) counts as abandoned after this time without a write. A download that is still
 * running writes much more often.
 */
const ABANDONED_MS = 3_600_000;

export interface SavedSnapshot {
  /** Size without the checksum. */
  readonly bytes: number;
  /** The storage version; empty if the member does not report one. */
  readonly version: string;
}

/**
 * Downloads a snapshot to `path`. The file appears once it is complete and verified. Rejects with a `ClientError`, with an error
 * of the file system, or with a `TransferError` if the checksum is wrong.
 */
export async function saveSnapshot(
  client: Client,
  path: string,
  { signal, stderr }: Pick<CommandIo, "signal" | "stderr">,
  onPiece: (piece: SnapshotPiece, receivedBytes: number) => void,
): Promise<SavedSnapshot> {
  let receivedBytes = 0;
  let version = "";
  async function* receive(): AsyncGenerator<Uint8Array> {
    for await (const piece of client.maintenance.snapshot({ signal })) {
      receivedBytes += piece.bytes.length;
      version = piece.version;
      if (piece.warning !== undefined) stderr.write(`warning: ${piece.warning}\n`);
      onPiece(piece, receivedBytes);
      yield piece.bytes;
    }
  }
  const write = async (file: FileHandle): Promise<void> => {
    // The new draft's modification time serves as "now", because the file system may be on another machine with another clock.
    const { mtimeMs } = await file.stat();
    await deleteDrafts(path, mtimeMs - ABANDONED_MS).catch(() => {});
    for await (const bytes of checkedSnapshot(receive(), path)) await file.writeFile(bytes);
  };
  // The draft's name is random, because a scheduled backup may start while the previous one still runs.
  await replaceFile(path, write, { draft: `${path}.${randomBytes(4).toString("hex")}.part` });
  return { bytes: receivedBytes - DIGEST_BYTES, version };
}

/** Deletes the drafts that were last written before `beforeMs`. Killed downloads leave them, and they could fill the disk. */
async function deleteDrafts(path: string, beforeMs: number): Promise<void> {
  for (const name of await readdir(dirname(path))) {
    if (!DRAFT_SUFFIX.test(name) || name.replace(DRAFT_SUFFIX, "") !== basename(path)) continue;
    const draft = join(dirname(path), name);
    if ((await lstat(draft)).mtimeMs < beforeMs) await rm(draft, { force: true });
  }
}
