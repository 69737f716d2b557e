/** `quorate snapshot save FILE`: saves a snapshot of a running member. */
import { createHash } from "node:crypto";
import { type FileHandle, open, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { QuorateError } from "../../../src/base/errors.ts";
import type { CommandIo } from "../base/command-io.ts";
import { explainDisk } from "../../storage/disk-error.ts";
import { syncDirectory } from "../../../src/process/sync-directory.ts";
import { command } from "./command.ts";
import { sizeText } from "../base/size-text.ts";
import { FORMAT_FLAGS, formatOf, printResult, Progress } from "./output.ts";
import { Remote, REMOTE_FLAGS } from "./remote.ts";

const DIGEST_BYTES = 32;

export const COMMAND = command({
  usage: "FILE",
  about:
    "Writes the whole state of one member to FILE, with its checksum. FILE appears once it is complete.",
  flags: { ...REMOTE_FLAGS, ...FORMAT_FLAGS },
  async run(flags, io, [path]) {
    const remote = await Remote.open(flags);
    try {
      const { bytes, version } = await save(remote, path, io);
      printResult(io, formatOf(flags), {
        header: ["file", "size", "version"],
        rows: [[path, sizeText(bytes), version]],
        json: { file: path, totalSize: bytes, version },
      });
    } finally {
      remote.close();
    }
  },
});

interface Saved {
  /** Size without the checksum. */
  readonly bytes: number;
  readonly version: string;
}

async function save(remote: Remote, path: string, io: CommandIo): Promise<Saved> {
  const part = `${path}.part`;
  const handle = await create(part);
  try {
    const saved = await receive(remote, handle, io);
    await handle.sync();
    await handle.close();
    await rename(part, path);
    await syncDirectory(dirname(path));
    return saved;
  } catch (error) {
    await handle.close().catch(() => {});
    await rm(part, { force: true });
    throw explainDisk(error, path);
  }
}

async function receive(remote: Remote, handle: FileHandle, io: CommandIo): Promise<Saved> {
  const hash = createHash("sha256");
  using progress = new Progress(io, "receiving", 0);
  let bytes = 0;
  let version = "";
  let digest: Uint8Array | null = null;
  let remaining = Number.POSITIVE_INFINITY;
  for await (const message of remote.snapshot(io.signal)) {
    const { blob } = message;
    if (bytes === 0) progress.expect(message.remainingBytes + blob.length);
    version = message.version;
    if (remaining === 0) {
      digest = blob;
    } else {
      hash.update(blob);
      bytes += blob.length;
      remaining = message.remainingBytes;
      progress.add(blob.length);
    }
    await handle.appendFile(blob);
  }
  io.signal.throwIfAborted();
  if (digest?.length !== DIGEST_BYTES || !hash.digest().equals(digest)) {
    throw new QuorateError("corruption", "the snapshot was damaged in transit: try again");
  }
  return { bytes, version };
}

async function create(path: string): Promise<FileHandle> {
  try {
    return await open(path, "w", 0o600);
  } catch (error) {
    throw explainDisk(error, path);
  }
}
