/** `quorate snapshot status FILE`: checks a snapshot and prints a summary. */
import { crc32c } from "../../../src/base/checksum.ts";
import type { CommandIo } from "../base/command-io.ts";
import { indexOf } from "../../etcd-database/key-index.ts";
import { readArguments, type Usage } from "./arguments.ts";
import { sizeText } from "../base/size-text.ts";
import { FORMAT_OPTIONS, formatOf, printResult, Progress } from "./output.ts";
import { SnapshotFile } from "./snapshot-file.ts";

export const USAGE: Usage = {
  line: "snapshot status FILE",
  about:
    "Checks a snapshot and prints its hash, last revision, number of keys, size and storage version.",
  options: FORMAT_OPTIONS,
};

export async function run(args: readonly string[], io: CommandIo): Promise<number> {
  const parsed = readArguments(args, USAGE, io);
  if (parsed === null) return 0;
  const format = formatOf(parsed);
  const file = await SnapshotFile.open(parsed.only("FILE"));
  try {
    await file.checkDigest(io, "ifPresent");
    const { hash, keys, revision, version } = await examine(file, io);
    const totalSize = file.database.bytes;
    printResult(io, format, {
      header: ["hash", "revision", "total keys", "total size", "version"],
      rows: [[hash.toString(16), `${revision}`, `${keys}`, sizeText(totalSize), version]],
      json: { hash, revision, totalKey: keys, totalSize, version },
    });
    return 0;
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
  return await file.use(async (database) => {
    let hash = 0;
    using progress = new Progress(io, "reading", database.bytes);
    const reading = await database.read({
      onBucket: (name) => (hash = crc32c(Buffer.from(name), hash)),
      onRow: (key, value) => {
        hash = crc32c(value, crc32c(key, hash));
        progress.add(key.length + value.length);
      },
    });
    const index = await indexOf(reading);
    const { revision, storageVersion } = reading.facts();
    return { hash, keys: index.liveCount, revision, version: storageVersion };
  });
}
