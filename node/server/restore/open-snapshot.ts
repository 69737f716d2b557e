/** Opens the snapshot that a user has named, for a restore or for a command such as `quorate snapshot status`. */
import { randomBytes } from "node:crypto";
import { type FileHandle, open, unlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { QuorateError, codeOf } from "../../../src/base/errors.ts";
import type { ProgressMonitor } from "../../../src/base/progress.ts";
import { isPipe } from "../../../src/base/user-file.ts";
import { BEGINNING_BYTES, readMeta } from "../../../src/etcd-files/bbolt/reader.ts";
import { readAt, sourceOf } from "../../../src/etcd-files/file-bytes.ts";
import { SnapshotFile, withPathInMessage } from "../../../src/etcd-files/snapshot-file.ts";
import { compressionOf, decompress, MAGIC_BYTES } from "../../../src/process/decompress.ts";
import { DiskError, explainDisk } from "../../replica/storage/disk-error.ts";
import { refusePlaceholder } from "../../replica/storage/placeholder.ts";

const READ_BYTES = 256 * 1024;

/**
 * Opens a snapshot, which may be compressed. Rejects with "corruption" if the file is not a database, and with "configuration" if
 * it cannot be read. The caller closes the file.
 */
export async function openSnapshot(path: string, monitor: ProgressMonitor): Promise<SnapshotFile> {
  await using owned = new AsyncDisposableStack();
  const file = owned.use(await openFile(path));
  const { size } = await file.stat();
  if (compressionOf(await readAt(file, 0, Math.min(size, MAGIC_BYTES))) === null) {
    owned.move();
    return await SnapshotFile.from(path, file);
  }
  using progress = monitor.begin("decompressing", size);
  async function* read(): AsyncGenerator<Buffer> {
    for (let at = 0; at < size; at += READ_BYTES) {
      const chunk = await readAt(file, at, Math.min(READ_BYTES, size - at));
      progress.add(chunk.length);
      yield chunk;
    }
  }
  const fail = (problem: string, cause: unknown): Error =>
    new QuorateError("corruption", `${path} ${problem}`, cause);
  const copy = await temporaryCopy(path, decompress(read(), fail), monitor.signal);
  return await SnapshotFile.from(path, copy);
}

/**
 * Writes a decompressed snapshot to a file in the folder for temporary files, because reading it requires random access. The file
 * has all secrets, so it loses its name before it gets any data. The system frees it when it is closed, however the process ends.
 */
async function temporaryCopy(
  path: string,
  chunks: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): Promise<FileHandle> {
  const folder = tmpdir();
  const fail = (thrown: Error): never => {
    const { message } = explainDisk(Object.assign(thrown, { path: folder }), folder) as Error;
    const text = `${path} cannot be decompressed in the folder for temporary files (TMPDIR): ${message}`;
    throw new DiskError("storage", text, thrown);
  };
  const name = join(folder, `quorate-snapshot-${randomBytes(8).toString("hex")}`);
  const copy = await open(name, "wx+", 0o600).catch(fail);
  try {
    await unlink(name).catch(fail);
    let size = 0;
    for await (const chunk of chunks) {
      signal.throwIfAborted();
      await copy.writeFile(chunk).catch(fail);
      const hadBeginning = size >= BEGINNING_BYTES;
      size += chunk.length;
      // Another kind of file is rejected before it fills the disk.
      if (!hadBeginning && size >= BEGINNING_BYTES) await readMeta(sourceOf(copy, size));
    }
    return copy;
  } catch (error) {
    await copy.close();
    throw withPathInMessage(path, error);
  }
}

async function openFile(path: string): Promise<FileHandle> {
  if (isPipe(path)) {
    throw new QuorateError(
      "configuration",
      `${path} is a pipe, but reading a snapshot requires random access: save it to a file first`,
    );
  }
  refusePlaceholder(path);
  try {
    return await open(path === "-" ? "/dev/stdin" : path, "r");
  } catch (error) {
    const code = codeOf(error) ?? "";
    const reason = code === "ENOENT" ? "does not exist" : `cannot be read (${code})`;
    throw new QuorateError("configuration", `${path} ${reason}`, error);
  }
}
