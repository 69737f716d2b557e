/** The history hash of a stopped member, after applying all entries that it knows to be committed. */
import { usageError } from "../../../src/base/errors.ts";
import type { HistoryHash } from "../../../src/mvcc/hash.ts";
import { replayLog } from "../../replica/storage/replay-log.ts";
import type { CommandIo } from "../base/command-io.ts";
import { withStoppedMember } from "./stopped-member.ts";

export interface MemberHashOptions {
  readonly dataDir: string;
  readonly walDir: string | null;
  /** The history is hashed up to this revision. 0 means the latest revision. */
  readonly revision: number;
  /** Hash as if the history were compacted at this revision. 0 hashes the data as it is. */
  readonly compactedAt: number;
  readonly io: CommandIo;
}

export async function hashOfMember(options: MemberHashOptions): Promise<HistoryHash> {
  const { dataDir, walDir, revision, compactedAt, io } = options;
  return await withStoppedMember(dataDir, walDir, async (opened) => {
    await replayLog(opened.machine, opened.wal, opened.hardState.commit, io.signal);
    const outcome = await opened.machine.store.hash(revision, io.signal, { compactedAt });
    if (outcome.kind === "hash") return outcome.hash;
    throw outcome.kind === "future"
      ? usageError(`--rev=${revision} is after the last revision, ${outcome.revision}`)
      : usageError(
          `--rev=${revision} was compacted at ${outcome.compactRevision}: ask for a later one`,
        );
  });
}
