/**
 * Lets `quorate snapshot restore` start from a data directory instead of a snapshot file. The data of a stopped member becomes
 * the data of a new cluster's first member. The directory can also be a copy from a running member, if the copy is from a single
 * moment, as a volume snapshot is. Such a copy is the same as what a power cut leaves.
 *
 * The source is never changed. Within one file system, large files are linked instead of copied.
 */
import { createHash } from "node:crypto";
import { mkdir } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { QuorateError } from "../../../src/base/errors.ts";
import { copyStore } from "../boot/copy-aside.ts";
import { openStateMachine, takeLock } from "../boot/open-member.ts";
import type { Config } from "../../base/config/config.ts";
import { asOwner } from "../../replica/storage/as-owner.ts";
import { DataDir, type Identity } from "../../replica/storage/data-dir.ts";
import { refuseOutvotedStore } from "../../replica/storage/discard-store.ts";
import { ReadOnlyLog } from "../../replica/storage/read-only-log.ts";
import { replayWholeLog } from "../../replica/storage/replay-log.ts";
import { refuseUnfinishedRestore } from "../../replica/storage/unfinished-restore.ts";
import type { MemberSource } from "./build-member.ts";
import type { OldCluster } from "./new-cluster.ts";
import { quietOptions } from "../boot/quiet-options.ts";

export class DirectorySource implements MemberSource {
  /** Identifies the source's data. The IDs of the new cluster and its member are derived from it. */
  readonly digest: Buffer;
  readonly #dataDir: DataDir;
  readonly #identity: Identity;
  readonly #log: ReadOnlyLog;
  readonly #signal: AbortSignal;
  readonly #config: Config;
  readonly #unlock: () => Promise<void>;

  /**
   * Locks and opens the directory in `path`. `config` is the configuration of the new member. Rejects with "configuration" if a
   * process uses the directory, or if it holds no member.
   */
  static async open(path: string, signal: AbortSignal, config: Config): Promise<DirectorySource> {
    // The copy from before a forced cluster is a `member` directory with another name.
    const dataDir = basename(path).startsWith("member.before-")
      ? new DataDir(dirname(path), null, basename(path))
      : new DataDir(path, null);
    refuseUnfinishedRestore(dataDir);
    dataDir.checkFormat();
    throwIfIncomplete(dataDir);
    refuseOutvotedStore(dataDir.storePath());
    requireSingleMember(config);
    const lock = await asOwner(dataDir, () => takeLock(dataDir));
    try {
      return new DirectorySource(dataDir, signal, config, () => lock.close());
    } catch (error) {
      await lock.close();
      throw error;
    }
  }

  private constructor(
    dataDir: DataDir,
    signal: AbortSignal,
    config: Config,
    unlock: () => Promise<void>,
  ) {
    this.#dataDir = dataDir;
    this.#identity = dataDir.readIdentity();
    this.#log = new ReadOnlyLog(dataDir.wal, this.#identity);
    this.#signal = signal;
    this.#config = config;
    this.#unlock = unlock;
    const { clusterId, memberId } = this.#identity;
    const last = this.#log.lastIndex();
    this.digest = createHash("sha256")
      .update([clusterId, memberId, last, this.#log.term(last), this.#log.highestTerm].join("/"))
      .digest();
  }

  async fill(path: string): Promise<OldCluster> {
    await mkdir(path, { mode: 0o700 });
    await copyStore(this.#dataDir.storePath(), path);
    const { options, failed } = quietOptions(this.#config);
    // `failed` rejects if the store fails to read or write in the background.
    return await Promise.race([this.#applyLog(options, path), failed]);
  }

  async close(): Promise<void> {
    await this.#unlock();
  }

  async #applyLog(
    options: Parameters<typeof openStateMachine>[0],
    path: string,
  ): Promise<OldCluster> {
    const machine = await openStateMachine(options, path, this.#identity);
    try {
      if (machine.members.list().length === 0) {
        throw new QuorateError(
          "configuration",
          `${this.#dataDir.root} belongs to a member that joined its cluster, but never received the data: use another member's`,
        );
      }
      await replayWholeLog(machine, this.#log, this.#signal);
      const term = Math.max(this.#log.highestTerm, machine.appliedTerm);
      return { revision: machine.store.revision, term, keeps: "nothing" };
    } finally {
      await machine.close();
    }
  }
}

export function requireSingleMember(config: Config): void {
  if (config.initialCluster.size <= 1) return;
  throw new QuorateError(
    "configuration",
    "a data directory can only be restored as a single-member cluster: list only that member in --initial-cluster, and add the others once it is running",
  );
}

function throwIfIncomplete(dataDir: DataDir): void {
  const { root } = dataDir;
  if (!dataDir.hasMember) {
    throw new QuorateError(
      "configuration",
      `${root} is not the data directory of a member: specify a snapshot file, or the --data-dir of a member`,
    );
  }
  if (!dataDir.hasLog) {
    throw new QuorateError(
      "configuration",
      `${dataDir.wal} holds no log: the directory must contain the member's write-ahead log, too`,
    );
  }
  // These files exist while a member is rebuilt from its peers, or is turned into a new cluster by force.
  const isBeingReplaced = (["REPAIR", "FORCE"] as const).some(
    (name) => dataDir.readText(name) !== null,
  );
  if (isBeingReplaced) {
    throw new QuorateError(
      "corruption",
      `${root} belongs to a member whose data was being replaced: use another member's, or an earlier copy`,
    );
  }
}
