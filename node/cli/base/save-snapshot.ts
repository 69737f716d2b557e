/** Downloads a snapshot to a file or to standard output, for `quorate snapshot save` and `quorate ctl snapshot save`. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { fstatSync, fsyncSync, writeFile } from "node:fs";
import { type FileHandle, lstat, readdir, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { promisify } from "node:util";
import { checkedSnapshot } from "../../../src/backup/transfer/streams.ts";
import { usageError } from "../../../src/base/errors.ts";
import { columnsOf } from "../../../src/base/terminal-text.ts";
import type { Client, ClientOptions } from "../../../src/client/client.ts";
import type { SnapshotPiece } from "../../../src/client/maintenance.ts";
import { DIGEST_BYTES } from "../../../src/etcd-files/snapshot-digest.ts";
import { replaceFile } from "../../../src/process/replace-file.ts";
import type { CommandIo } from "./command-io.ts";

/** In place of a path. */
export const STANDARD_OUTPUT = "-";
/**
 * For a client that does little besides the download. With HTTP/2's default window, the member would wait for the client after
 * every two messages.
 */
export const DOWNLOAD_OPTIONS: Partial<ClientOptions> = { receiveWindowBytes: 1024 * 1024 };
/** Pieces are written to a file together, since each write wakes another thread. */
const WRITE_BYTES = 512 * 1024;
const DRAFT_SUFFIX = /\.[\da-f]{8}\.part$/;
/**
 * A draft (the file of an unfinished download) counts as abandoned after this time without a write. A download that is still
 * running writes much more often.
 */
const ABANDONED_MS = 3_600_000;

const writeAll = promisify(writeFile);

export interface SavedSnapshot {
  /** Size without the checksum. */
  readonly bytes: number;
  /** The storage version; empty if the member does not report one. */
  readonly version: string;
}

/** Throws "configuration" if saving to `path` would fill a terminal with binary data and secrets. */
export function refuseTerminal(path: string, { stdout }: Pick<CommandIo, "stdout">): void {
  if (path === STANDARD_OUTPUT && columnsOf(stdout) !== null)
    throw usageError(
      "a snapshot is not written to a terminal: name a file, or redirect the output",
    );
}

/**
 * Downloads a snapshot to `path`. The file appears once it is complete and verified, whereas standard output gets the bytes as
 * they arrive. Rejects with a `ClientError`, an error of the file system, or a `TransferError` if the checksum is wrong.
 */
export async function saveSnapshot(
  client: Client,
  path: string,
  { signal, stdout, stderr }: Pick<CommandIo, "signal" | "stdout" | "stderr">,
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
  const bytes = checkedSnapshot(receive(), path);
  if (path === STANDARD_OUTPUT) await writeToOutput(bytes, { signal, stdout, stderr });
  else await writeToPath(bytes, path);
  return { bytes: receivedBytes - DIGEST_BYTES, version };
}

async function writeToPath(bytes: AsyncIterable<Uint8Array>, path: string): Promise<void> {
  const write = async (file: FileHandle): Promise<void> => {
    // The new draft's modification time serves as "now", because the file system may be on another machine with another clock.
    const { mtimeMs } = await file.stat();
    await deleteDrafts(path, mtimeMs - ABANDONED_MS).catch(() => {});
    await writeToFile(bytes, file.fd);
  };
  // The draft's name is random, because a scheduled backup may start while the previous one still runs.
  await replaceFile(path, write, { draft: `${path}.${randomBytes(4).toString("hex")}.part` });
}

async function writeToFile(bytes: AsyncIterable<Uint8Array>, fd: number): Promise<void> {
  let pieces: Uint8Array[] = [];
  let size = 0;
  for await (const piece of bytes) {
    pieces.push(piece);
    size += piece.length;
    if (size < WRITE_BYTES) continue;
    await writeAll(fd, Buffer.concat(pieces));
    [pieces, size] = [[], 0];
  }
  await writeAll(fd, Buffer.concat(pieces));
}

async function writeToOutput(
  bytes: AsyncIterable<Uint8Array>,
  { signal, stdout, stderr }: Pick<CommandIo, "signal" | "stdout" | "stderr">,
): Promise<void> {
  // Node's stream for a file would overlook a short write.
  if ("fd" in stdout && typeof stdout.fd === "number" && fstatSync(stdout.fd).isFile()) {
    await writeToFile(bytes, stdout.fd);
    return fsyncSync(stdout.fd);
  }
  // The next listener ends the process.
  stdout.prependOnceListener("error", ({ message }) =>
    stderr.write(`the snapshot is incomplete, because standard output has failed: ${message}\n`),
  );
  for await (const piece of bytes)
    if (!stdout.write(piece)) await once(stdout, "drain", { signal });
  // The last writes may still fail.
  await promisify((done: (error?: Error | null) => void) => stdout.write("", done))();
}

/** Deletes the drafts that were last written before `beforeMs`. Killed downloads leave them, and they could fill the disk. */
async function deleteDrafts(path: string, beforeMs: number): Promise<void> {
  for (const name of await readdir(dirname(path))) {
    if (!DRAFT_SUFFIX.test(name) || name.replace(DRAFT_SUFFIX, "") !== basename(path)) continue;
    const draft = join(dirname(path), name);
    if ((await lstat(draft)).mtimeMs < beforeMs) await rm(draft, { force: true });
  }
}
