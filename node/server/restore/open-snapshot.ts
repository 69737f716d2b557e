/** Opens the snapshot that a user has named, for a restore or for a command such as `quorate snapshot status`. */
import { type FileHandle, open } from "node:fs/promises";
import { QuorateError, codeOf } from "../../../src/base/errors.ts";
import { isPipe } from "../../../src/base/user-file.ts";
import { SnapshotFile } from "../../../src/etcd-files/snapshot-file.ts";
import { refusePlaceholder } from "../../replica/storage/placeholder.ts";

/** Rejects with "corruption" if the file is not a database, and with "configuration" if it cannot be read. */
export async function openSnapshot(path: string): Promise<SnapshotFile> {
  return await SnapshotFile.from(path, await openFile(path));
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
