/** The history hash of a stopped member, after applying all entries that it knows to be committed. */
import type { HistoryHash } from "../../../src/mvcc/hash.ts";
import { replayLog } from "../../storage/replay-log.ts";
import type { CommandIo } from "../base/command-io.ts";
import { loadConfig } from "../../config/config.ts";
import { DataDir } from "../../storage/data-dir.ts";
import { openMember } from "../../boot/open-member.ts";
import { usageError } from "./command.ts";
import { quietOptions } from "./quiet-options.ts";

export interface MemberHashOptions {
  readonly dataDir: string;
  readonly walDir: string | null;
  /** 0 is the last revision. */
  readonly revision: number;
  /** As after a compaction at this revision; 0: as the data are. */
  readonly compactedAt: number;
  readonly io: CommandIo;
}

/** Opens the directory like a starting member does. Fails while the member runs. */
export async function hashOfMember(options: MemberHashOptions): Promise<HistoryHash> {
  const { dataDir, walDir, revision, compactedAt, io } = options;
  if (!new DataDir(dataDir, walDir).hasMember) {
    throw usageError(`--data-dir=${dataDir} is not the directory of a member: choose another`);
  }
  const flags = [`--data-dir=${dataDir}`, ...(walDir === null ? [] : [`--wal-dir=${walDir}`])];
  const { options: quiet, failed } = quietOptions(loadConfig(flags, {}));
  const opened = await openMember(quiet);
  const work = async (): Promise<HistoryHash> => {
    await replayLog(opened.machine, opened.wal, opened.hardState.commit, io.signal);
    const outcome = await opened.machine.store.hash(revision, io.signal, compactedAt);
    if (outcome.kind === "hash") return outcome.hash;
    throw outcome.kind === "future"
      ? usageError(`--rev=${revision} is after the last revision, ${outcome.revision}`)
      : usageError(
          `--rev=${revision} was compacted at ${outcome.compactRevision}: ask for a later one`,
        );
  };
  try {
    return await Promise.race([work(), failed]);
  } finally {
    await opened.machine.close();
    await opened.wal.close();
    await opened.unlock();
  }
}
