/** `quorate hashkv`: the hash of the key history in a snapshot or data directory. Members and etcd compute the same hash. */
import { Bucket } from "../../../src/backend/buckets.ts";
import { usageError } from "../../../src/base/errors.ts";
import { HistoryHasher, type HistoryHash, keptBelow } from "../../../src/mvcc/hash.ts";
import { FIRST_REVISION } from "../../../src/mvcc/revision.ts";
import * as flag from "../../../src/process/flag.ts";
import { openSnapshot } from "../../server/restore/open-snapshot.ts";
import type { CommandIo } from "../base/command-io.ts";
import type { EtcdFile, RowVisitor } from "../../../src/etcd-files/import.ts";
import { readKeyIndex } from "../../../src/etcd-files/key-index.ts";
import { systemScheduler } from "../../base/runtime/scheduler.ts";
import { command } from "./command.ts";
import { hashOfMember } from "./member-hash.ts";
import { FORMAT_FLAGS, formatOf, printResult, Progress, type Result, monitorOf } from "./output.ts";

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

/**
 * Hashes a snapshot file. Those of Quorate have the format of etcd's database too. `revision` and `compactedAt` are the values of
 * --rev and --compact-revision, or 0 if the flag is not set.
 */
export async function hashOfFile(
  path: string | undefined,
  revision: number,
  compactedAt: number,
  io: CommandIo,
): Promise<HistoryHash> {
  if (path === undefined) throw usageError("missing argument: FILE or --data-dir");
  const file = await openSnapshot(path, monitorOf(io));
  try {
    return await file.useChecking(
      (database) => hashOfDatabase(database, revision, compactedAt, io),
      io.signal,
    );
  } finally {
    await file.close();
  }
}

/**
 * Hashes the key history. Of the records at or below the compact revision, the hash normally includes only those that are still
 * the live version of their key. So the database is read twice: first to build the index of keys, and then to hash.
 */
async function hashOfDatabase(
  database: EtcdFile,
  revisionFlag: number,
  compactRevisionFlag: number,
  io: CommandIo,
): Promise<HistoryHash> {
  using progress = new Progress(io, "hashing", 2 * database.bytes);
  const visitor: RowVisitor = {
    onBucket() {},
    onLeaf: ({ content }) => progress.add(content.length),
  };
  const firstPass = await database.read(visitor, /* lendsRecords */ true);
  const index = await readKeyIndex(firstPass);
  const stored = firstPass.facts();
  // A flag that is not set is 0.
  const compactRevision =
    compactRevisionFlag === 0
      ? stored.compactRevision
      : Math.max(stored.compactRevision, compactRevisionFlag);
  const lastRevision = Math.max(FIRST_REVISION, stored.revision, compactRevision);
  const revision = revisionFlag === 0 ? lastRevision : revisionFlag;
  if (revision > lastRevision)
    throw usageError(`--rev=${revisionFlag} is after the last revision, ${lastRevision}`);
  if (revision < compactRevision) {
    throw usageError(
      `--rev=${revisionFlag} was compacted: the oldest available revision is ${compactRevision}`,
    );
  }
  const includesCompacted = await keptBelow(
    { index, scheduler: systemScheduler },
    compactRevision,
    revision,
  );
  const hasher = new HistoryHasher(compactRevision, revision, includesCompacted);
  const secondPass = await database.read(visitor, /* lendsRecords */ true);
  for await (const records of secondPass.records()) {
    for (const { recordKey, payload } of records) {
      if (recordKey[0] === Bucket.keys) hasher.add(recordKey.subarray(1), payload);
    }
  }
  return hasher.finish();
}
