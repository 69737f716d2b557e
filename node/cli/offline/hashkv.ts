/** `quorate hashkv`: the hash of the key history in a snapshot or data directory. Members and etcd compute the same hash. */
import { Bucket } from "../../../src/backend/buckets.ts";
import { HistoryHasher, type HistoryHash, keptBelow } from "../../../src/mvcc/hash.ts";
import { FIRST_REVISION } from "../../../src/mvcc/revision.ts";
import type { CommandIo } from "../base/command-io.ts";
import type { EtcdFile } from "../../etcd-database/import.ts";
import { indexOf } from "../../etcd-database/key-index.ts";
import { systemScheduler } from "../../runtime/scheduler.ts";
import { type Arguments, readArguments, usageError, type Usage } from "./arguments.ts";
import { hashOfMember } from "./member-hash.ts";
import { FORMAT_OPTIONS, formatOf, printResult, Progress } from "./output.ts";
import { SnapshotFile } from "./snapshot-file.ts";

export const USAGE: Usage = {
  line: "hashkv FILE | hashkv --data-dir DIR",
  about:
    "Prints the hash of all keys and their history up to a revision, of a snapshot of Quorate or etcd, or of a stopped member.\nIt equals that of 'etcdctl endpoint hashkv' at the same revision and compact revision if the data is the same.",
  options: {
    "data-dir": { type: "string", value: "DIR", help: "data directory of a stopped member" },
    "wal-dir": {
      type: "string",
      value: "DIR",
      help: "directory of its write-ahead log, if not below the data directory",
    },
    rev: { type: "string", value: "N", help: "up to this revision (default: the last)" },
    "compact-revision": {
      type: "string",
      value: "N",
      help: "hash as after a compaction at this revision, to compare with a member that has compacted more",
    },
    ...FORMAT_OPTIONS,
  },
};

export async function run(args: readonly string[], io: CommandIo): Promise<number> {
  const parsed = readArguments(args, USAGE, io);
  if (parsed === null) return 0;
  const format = formatOf(parsed);
  const { hash, revision, compactRevision } = await hashOf(parsed, io);
  printResult(io, format, {
    header: ["hash", "hash revision", "compact revision"],
    rows: [[`${hash}`, `${revision}`, `${compactRevision}`]],
    json: { hash, hashRevision: revision, compactRevision },
  });
  return 0;
}

async function hashOf(parsed: Arguments, io: CommandIo): Promise<HistoryHash> {
  const revision = parsed.count("rev");
  const compactedAt = parsed.count("compact-revision");
  if (revision > 0 && compactedAt > revision)
    throw usageError(`--compact-revision=${compactedAt} is after --rev=${revision}`);
  const dataDir = parsed.text("data-dir");
  if (dataDir !== null) {
    parsed.none();
    const walDir = parsed.text("wal-dir");
    return await hashOfMember({ dataDir, walDir, revision, compactedAt, io });
  }
  const file = await SnapshotFile.open(parsed.only("FILE or --data-dir"));
  try {
    await file.checkDigest(io, "ifPresent");
    return await file.use(
      async (database) => await hashOfDatabase(database, revision, compactedAt, io),
    );
  } finally {
    await file.close();
  }
}

/** Reads the database twice: which compacted revisions are hashed depends on the keys that are still live. */
async function hashOfDatabase(
  database: EtcdFile,
  wanted: number,
  compactedAt: number,
  io: CommandIo,
): Promise<HistoryHash> {
  using progress = new Progress(io, "hashing", 2 * database.bytes);
  const counting = { onBucket() {}, onRow: onRowOf(progress) };
  const first = await database.read(counting);
  const index = await indexOf(first);
  const { revision: last, compactRevision: compacted } = first.facts();
  const compactRevision = compactedAt === 0 ? compacted : Math.max(compacted, compactedAt);
  const current = Math.max(FIRST_REVISION, last, compactRevision);
  const revision = wanted === 0 ? current : wanted;
  if (revision > current)
    throw usageError(`--rev=${wanted} is after the last revision, ${current}`);
  if (revision < compactRevision) {
    throw usageError(
      `--rev=${wanted} was compacted: the first revision left is ${compactRevision}`,
    );
  }
  const keeps = await keptBelow({ index, scheduler: systemScheduler }, compactRevision, revision);
  const hasher = new HistoryHasher(compactRevision, revision, keeps);
  const second = await database.read(counting);
  for await (const records of second.records()) {
    for (const { recordKey, payload } of records) {
      if (recordKey[0] === Bucket.keys) hasher.add(recordKey.subarray(1), payload);
    }
  }
  return hasher.finish();
}

function onRowOf(progress: Progress): (key: Uint8Array, value: Uint8Array) => void {
  return (key, value) => progress.add(key.length + value.length);
}
