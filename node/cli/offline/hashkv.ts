/** `quorate hashkv`: the hash of the key history in a snapshot or data directory. Members and etcd compute the same hash. */
import { Bucket } from "../../../src/backend/buckets.ts";
import { HistoryHasher, type HistoryHash, keptBelow } from "../../../src/mvcc/hash.ts";
import { FIRST_REVISION } from "../../../src/mvcc/revision.ts";
import * as flag from "../../../src/process/flag.ts";
import type { CommandIo } from "../base/command-io.ts";
import type { EtcdFile } from "../../etcd-database/import.ts";
import { indexOf } from "../../etcd-database/key-index.ts";
import { systemScheduler } from "../../runtime/scheduler.ts";
import { command, usageError } from "./command.ts";
import { hashOfMember } from "./member-hash.ts";
import { FORMAT_FLAGS, formatOf, printResult, Progress, type Result } from "./output.ts";
import { SnapshotFile } from "./snapshot-file.ts";

export const COMMAND = command({
  usage: "[FILE] [--data-dir DIR]",
  about:
    "Prints the hash of all keys and their history up to a revision. Reads a snapshot of Quorate or etcd, or a stopped member's data.\nFor the same data, revision, and compact revision, 'etcdctl endpoint hashkv' prints the same hash.",
  flags: {
    "data-dir": flag.text(null, "data directory of a stopped member", { placeholder: "DIR" }),
    "wal-dir": flag.text(
      null,
      "directory of the member's write-ahead log (default: below --data-dir)",
      { placeholder: "DIR" },
    ),
    rev: flag.integer(0, "hash the history up to this revision; 0 means the latest revision", {
      min: 0,
    }),
    "compact-revision": flag.integer(
      0,
      "hash as if the history were compacted at this revision, to compare with a member that has compacted further",
      { min: 0 },
    ),
    ...FORMAT_FLAGS,
  },
  async run(flags, io, [path]) {
    const { rev, "compact-revision": compactedAt, "data-dir": dataDir, "wal-dir": walDir } = flags;
    if (rev > 0 && compactedAt > rev)
      throw usageError(`--compact-revision=${compactedAt} is after --rev=${rev}`);
    if (dataDir !== null && path !== undefined) throw usageError(`unexpected argument '${path}'`);
    const hash =
      dataDir === null
        ? await hashOfFile(path, rev, compactedAt, io)
        : await hashOfMember({ dataDir, walDir, revision: rev, compactedAt, io });
    printResult(io, formatOf(flags), hashResult(hash));
  },
});

export function hashResult({ hash, revision, compactRevision }: HistoryHash): Result {
  return {
    header: ["hash", "hash revision", "compact revision"],
    rows: [[`${hash}`, `${revision}`, `${compactRevision}`]],
    json: { hash, hashRevision: revision, compactRevision },
  };
}

export async function hashOfFile(
  path: string | undefined,
  revision: number,
  compactedAt: number,
  io: CommandIo,
): Promise<HistoryHash> {
  if (path === undefined) throw usageError("missing argument: FILE or --data-dir");
  const file = await SnapshotFile.open(path);
  try {
    await file.checkDigest(io, "ifPresent");
    return await file.use(
      async (database) => await hashOfDatabase(database, revision, compactedAt, io),
    );
  } finally {
    await file.close();
  }
}

/**
 * Hashes the key history. Reads the database twice, because the first pass has to find the keys that are still live. Those decide
 * which of the compacted revisions are hashed.
 */
async function hashOfDatabase(
  database: EtcdFile,
  wanted: number,
  compactedAt: number,
  io: CommandIo,
): Promise<HistoryHash> {
  using progress = new Progress(io, "hashing", 2 * database.bytes);
  const counting = { onBucket() {}, onRow: onRowOf(progress) };
  const firstPass = await database.read(counting);
  const index = await indexOf(firstPass);
  const stored = firstPass.facts();
  // For both `compactedAt` and `wanted`, 0 means that the flag is not set.
  const compactRevision =
    compactedAt === 0 ? stored.compactRevision : Math.max(stored.compactRevision, compactedAt);
  const current = Math.max(FIRST_REVISION, stored.revision, compactRevision);
  const revision = wanted === 0 ? current : wanted;
  if (revision > current)
    throw usageError(`--rev=${wanted} is after the last revision, ${current}`);
  if (revision < compactRevision) {
    throw usageError(
      `--rev=${wanted} was compacted: the oldest available revision is ${compactRevision}`,
    );
  }
  const keeps = await keptBelow({ index, scheduler: systemScheduler }, compactRevision, revision);
  const hasher = new HistoryHasher(compactRevision, revision, keeps);
  const secondPass = await database.read(counting);
  for await (const records of secondPass.records()) {
    for (const { recordKey, payload } of records) {
      if (recordKey[0] === Bucket.keys) hasher.add(recordKey.subarray(1), payload);
    }
  }
  return hasher.finish();
}

function onRowOf(progress: Progress): (key: Uint8Array, value: Uint8Array) => void {
  return (key, value) => progress.add(key.length + value.length);
}
