/**
 * Implements the commands of etcdutl that work on files. Up to etcd 3.5, etcdctl had some of these commands too, and scripts
 * still call them through etcdctl.
 */
import { join } from "node:path";
import * as flag from "../../../src/process/flag.ts";
import { hasEtcdDatabase } from "../../replica/storage/placeholder.ts";
import { printResult, type Result } from "../offline/output.ts";
import { RESTORE_FLAGS } from "../offline/restore-flags.ts";
import { type Context, command } from "./context.ts";
import { badArgs, CtlError, Exit, messageOf } from "./exit.ts";

const FORMATS = ["simple", "fields", "json", "table"] as const;
/** Hashes the history as the snapshot has it, and not as if it were compacted at a later revision. */
const NO_FURTHER_COMPACTION = 0;

/** Prints a result. `labels` are the names that the format `fields` uses for the values of `result.json`, in the same order. */
function show(ctl: Context, result: Result, labels: readonly string[]): void {
  const values = Object.values(result.json).map(String);
  if (ctl.format === "fields")
    ctl.print(labels.map((label, at) => `"${label}" : ${values[at]}\n`).join(""));
  else if (ctl.format !== "protobuf") printResult(ctl.io, ctl.format, result);
}

export const SNAPSHOT_FILE_COMMANDS = [
  command({
    words: "snapshot status",
    usage: "FILE",
    help: "checks a snapshot and prints its hash, revision, number of keys, size and storage version",
    formats: FORMATS,
    misuse: "snapshot status requires exactly one argument",
    async run(ctl, [path]) {
      const { statusOf } = await import("../offline/snapshot-status.ts");
      show(ctl, await statusOf(path, ctl.io), ["Hash", "Revision", "Keys", "Size", "Version"]);
    },
  }),
  command({
    words: "snapshot restore",
    usage: "FILE --data-dir DIR",
    help: "creates the data directory of a new cluster's member from a snapshot of Quorate or etcd",
    flags: RESTORE_FLAGS,
    atSignal: "cleansUp",
    misuse: "snapshot restore requires exactly one argument",
    async run({ flags, io }, [path]) {
      const bumpsRevision = (flags["bump-revision"] ?? 0) > 0;
      // The two flags must be given together, or not at all, unless --min-revision implies them.
      if (flags["min-revision"] === null && bumpsRevision !== flags["mark-compacted"])
        throw badArgs("--mark-compacted required if --bump-revision > 0, and only then");
      const { restore } = await import("../offline/snapshot-restore.ts");
      io.stderr.write((await restore(path, flags, io)).report);
    },
  }),
];

export const HASHKV_COMMAND = command({
  words: "hashkv",
  usage: "FILE",
  help: "hashes the key history of a snapshot",
  flags: {
    rev: flag.integer(0, "hash the history up to this revision; 0 means the latest revision", {
      negative: 0, // A negative number is read as 0.
    }),
  },
  formats: FORMATS,
  async run(ctl, [path, ...more]) {
    if (path === undefined || more.length > 0)
      throw new CtlError(Exit.error, `accepts 1 arg(s), received ${ctl.args.length}`);
    const { hashOfFile, hashResult } = await import("../offline/hashkv.ts");
    const hash = await hashOfFile(path, ctl.flags.rev, NO_FURTHER_COMPACTION, ctl.io);
    show(ctl, hashResult(hash), ["Hash", "Hash revision", "Compact revision"]);
  },
});

export const DEFRAG_FLAGS = {
  "data-dir": flag.text(null, "data directory of a stopped member", { placeholder: "DIR" }),
  "wal-dir": flag.text(
    null,
    "directory of the member's write-ahead log (default: below --data-dir)",
    {
      placeholder: "DIR",
    },
  ),
};

/** Implements `defrag --data-dir`, which defragments the store of a stopped member. */
export async function defragDirectory(
  ctl: Context,
  dataDir: string,
  walDir: string | null,
): Promise<void> {
  // systemd units and init containers run this command before each start. That includes the start at which Quorate takes over
  // etcd's directory, so etcd's files must not cause an error.
  if (hasEtcdDatabase(join(dataDir, "member/snap"))) {
    ctl.warn(
      `${dataDir} holds etcd's files, which stay as they are: a member of Quorate copies only the data from them.`,
    );
    return;
  }
  const { withStoppedMember } = await import("../offline/stopped-member.ts");
  try {
    await withStoppedMember(dataDir, walDir, async ({ machine }) => {
      await machine.buffer.drain();
      // Defragmenting means having LevelDB rewrite its whole key range. LevelDB calls that a compaction, but no revision is
      // deleted.
      await machine.backend.compact(new Uint8Array(0), null);
    });
  } catch (cause) {
    throw new Error(`Failed to defragment etcd data[${dataDir}] (${messageOf(cause)})`, { cause });
  }
}
