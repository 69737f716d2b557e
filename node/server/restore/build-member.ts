/** Creates a member's data directory for `quorate snapshot restore`, from a snapshot or from the data of another member. */
import { createHash } from "node:crypto";
import { existsSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { QuorateError } from "../../../src/base/errors.ts";
import { silentLogger } from "../../../src/base/ports.ts";
import { type Bootstrap, bootstrapNew } from "../boot/bootstrap.ts";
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
import { type Raise, raiseFor, type RequestedRaise } from "./raise.ts";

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

export interface RestoreOptions {
  /** Null if the revision stays as it is. */
  readonly requested: RequestedRaise | null;
  /** The value of --incarnation, at least 1. */
  readonly incarnation: number;
}

interface BuiltMember {
  readonly revision: number;
  readonly identity: Identity;
}

/** Creates the data directory. After an error, deletes everything that it has created. */
export async function buildMember(
  source: MemberSource,
  config: Config,
  options: RestoreOptions,
): Promise<BuiltMember> {
  const dataDir = new DataDir(config.dataDir, config.walDir);
  return await asOwner(
    dataDir,
    () => build(dataDir, source, config, options),
    async () => await source.prepareForOtherUser?.(),
  );
}

async function build(
  dataDir: DataDir,
  source: MemberSource,
  config: Config,
  options: RestoreOptions,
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
      const { bootstrap, raise } = planCluster(source, config, options, old);
      const cluster = { members: bootstrap.members ?? [], raise };
      // `failed` rejects if the disk fails in the background.
      const { options: openOptions, failed } = quietOptions(config);
      const revision = await Promise.race([
        createMember(openOptions, dataDir, bootstrap.identity, (state) =>
          beginNewCluster(state, old, cluster),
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

/** Returns the identity, the members, and the raise of the cluster that continues with the data of `old`. */
function planCluster(
  { digest }: MemberSource,
  config: Config,
  { requested, incarnation }: RestoreOptions,
  old: OldCluster,
): { readonly bootstrap: Bootstrap; readonly raise: Raise | null } {
  const raise = raiseFor(requested, old.revision);
  const idSeed = idSeedOf(digest, raise, incarnation);
  return { raise, bootstrap: withIncarnation(bootstrapNew(config, idSeed), incarnation) };
}

/** Records --incarnation in the member's identity. */
function withIncarnation(bootstrap: Bootstrap, fenceIncarnation: number): Bootstrap {
  return { ...bootstrap, identity: { ...bootstrap.identity, fenceIncarnation } };
}

/**
 * Returns the seed from which the IDs of the cluster and its members are derived. All members that are restored from one file,
 * with the same raise and incarnation, get the same seed. Other restores and the original cluster have other seeds, so their
 * members never connect to each other.
 */
function idSeedOf(digest: Buffer, raise: Raise | null, incarnation: number): bigint {
  const { bump = 0, minRevision = null } = raise ?? {};
  const hash = createHash("sha256").update(digest).update(String(bump));
  if (minRevision !== null) hash.update(`>${minRevision}`);
  if (incarnation > 1) hash.update(`#${incarnation}`); // differs from an earlier restore of the same file
  // Setting this bit rules out 1, the seed of a cluster that was not restored.
  return hash.digest().readBigUInt64BE() | 2n;
}

function assertEmpty(flag: string, path: string): void {
  const first = entriesOf(path).find(mayBeData);
  if (first === undefined) return;
  throw new QuorateError(
    "configuration",
    `--${flag}=${path} is not empty, it contains ${join(path, first.name)}: choose another directory`,
  );
}
