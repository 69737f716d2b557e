/** `quorate snapshot status FILE`: checks a snapshot and prints a summary. */
import { crc32c } from "../../../src/base/checksum.ts";
import type { SnapshotFile } from "../../../src/etcd-files/snapshot-file.ts";
import { openSnapshot } from "../../server/restore/open-snapshot.ts";
import type { CommandIo } from "../base/command-io.ts";
import { readKeyIndex } from "../../../src/etcd-files/key-index.ts";
import { command } from "./command.ts";
import { sizeText } from "../base/size-text.ts";
import { FORMAT_FLAGS, formatOf, printResult, Progress, type Result, monitorOf } from "./output.ts";

export const COMMAND = command({
  usage: "FILE",
  about:
    "Checks a snapshot and prints its hash, last revision, number of keys, size and storage version.",
  flags: FORMAT_FLAGS,
  async run(flags, io, [path]) {
    printResult(io, formatOf(flags), await statusOf(path, io));
  },
});

export async function statusOf(path: string, io: CommandIo): Promise<Result> {
  const file = await openSnapshot(path, monitorOf(io));
  try {
    const { hash, keys, revision, version } = await examine(file, io);
    const totalSize = file.database.bytes;
    return {
      header: ["hash", "revision", "total keys", "total size", "version"],
      rows: [[hash.toString(16), `${revision}`, `${keys}`, sizeText(totalSize), version]],
      json: { hash, revision, totalKey: keys, totalSize, version },
    };
  } finally {
    await file.close();
  }
}

interface Summary {
  /** CRC-32C of all bucket names and rows, as in `etcdutl snapshot status`. */
  readonly hash: number;
  readonly keys: number;
  readonly revision: number;
  readonly version: string;
}

async function examine(file: SnapshotFile, io: CommandIo): Promise<Summary> {
  return await file.useChecking(async (database) => {
    let hash = 0;
    using progress = new Progress(io, "reading", database.bytes);
    const reading = await database.read(
      {
        onBucket: (name) => (hash = crc32c(Buffer.from(name), hash)),
        onLeaf: ({ content }) => {
          hash = crc32c(content, hash);
          progress.add(content.length);
        },
      },
      /* lendsRecords */ true,
    );
    // Building the index of keys reads the database to its end, which runs the callbacks above.
    const index = await readKeyIndex(reading);
    const { revision, storageVersion } = reading.facts();
    return { hash, keys: index.liveCount, revision, version: storageVersion };
  }, io.signal);
}
