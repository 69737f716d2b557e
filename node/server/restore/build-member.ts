/** Creates a member's data directory for `quorate snapshot restore`, from a snapshot or from the data of another member. */
import { existsSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { QuorateError } from "../../../src/base/errors.ts";
import { silentLogger } from "../../../src/base/ports.ts";
import type { Bootstrap } from "../boot/bootstrap.ts";
import type { Config } from "../../base/config/config.ts";
import { asOwner } from "../../replica/storage/as-owner.ts";
import { DataDir, entriesOf, type Identity, mayBeData } from "../../replica/storage/data-dir.ts";
import { explainFullDisk } from "../../replica/storage/disk-error.ts";
import { markOriginal } from "../../replica/storage/origin.ts";
import { writePlaceholder } from "../../replica/storage/placeholder.ts";
import {
  beginRestore,
  endRestore,
  unfinishedRestoreWalDir,
} from "../../replica/storage/unfinished-restore.ts";
import { createMember, takeLock } from "../boot/open-member.ts";
import { quietOptions } from "../boot/quiet-options.ts";
import { beginNewCluster, type OldCluster } from "./new-cluster.ts";
import type { Raise } from "../../cli/offline/restore-revision.ts";

/** The data of a new member. */
export interface MemberSource {
  /** The IDs of the new cluster and its members are derived from this. Sources with different data have different digests. */
  readonly digest: Buffer;
  /** Prepares for a `fill` by another user, who may be unable to open the source's files, or those of this program. */
  prepareForOtherUser?(): Promise<void>;
  /** Fills the empty store in `path` with the old cluster's data. */
  fill(path: string): Promise<OldCluster>;
  close(): Promise<void>;
}

/** Returns the identity, the members, and the raise of the cluster that continues with the data of `old`. */
type PlanCluster = (old: OldCluster) => {
  readonly bootstrap: Bootstrap;
  readonly raise: Raise | null;
};

interface BuiltMember {
  readonly revision: number;
  readonly identity: Identity;
}

/** Creates the data directory. After an error, deletes everything that it has created. */
export async function buildMember(
  source: MemberSource,
  config: Config,
  planCluster: PlanCluster,
): Promise<BuiltMember> {
  const dataDir = new DataDir(config.dataDir, config.walDir);
  return await asOwner(
    dataDir,
    () => build(dataDir, source, config, planCluster),
    async () => await source.prepareForOtherUser?.(),
  );
}

async function build(
  dataDir: DataDir,
  source: MemberSource,
  config: Config,
  planCluster: PlanCluster,
): Promise<BuiltMember> {
  // The directories must be empty, unless they hold what an interrupted restore left behind, which is deleted below.
  // `interruptedWalDir` is null if no restore was interrupted.
  const interruptedWalDir = unfinishedRestoreWalDir(dataDir);
  if (interruptedWalDir === null) assertEmpty("data-dir", dataDir.root);
  if (config.walDir !== null && interruptedWalDir !== resolve(config.walDir))
    assertEmpty("wal-dir", config.walDir);
  const newDirectories = [dataDir.root, dataDir.wal, dataDir.member].filter(
    (path) => !existsSync(path),
  );
  try {
    dataDir.prepare(silentLogger);
    const lock = await takeLock(dataDir);
    try {
      if (interruptedWalDir !== null) dataDir.dropUnfinished();
      beginRestore(dataDir);
      const old = await source.fill(dataDir.storePath());
      const { bootstrap, raise } = planCluster(old);
      const cluster = { members: bootstrap.members ?? [], raise };
      // `failed` rejects if the disk fails in the background.
      const { options: openOptions, failed } = quietOptions(config);
      const revision = await Promise.race([
        createMember(openOptions, dataDir, bootstrap.identity, (machine) =>
          beginNewCluster(machine, old, cluster),
        ),
        failed,
      ]);
      markOriginal(dataDir.storePath(), bootstrap.identity);
      writePlaceholder(dataDir.snapPath);
      endRestore(dataDir);
      return { revision, identity: bootstrap.identity };
    } finally {
      await lock.close();
    }
  } catch (thrown) {
    const error = explainFullDisk(thrown, dataDir.root);
    for (const path of newDirectories) rmSync(path, { recursive: true, force: true });
    throw error;
  }
}

function assertEmpty(flag: string, path: string): void {
  const first = entriesOf(path).find(mayBeData);
  if (first === undefined) return;
  throw new QuorateError(
    "configuration",
    `--${flag}=${path} is not empty, it contains ${join(path, first.name)}: choose another directory`,
  );
}
