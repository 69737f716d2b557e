/**
 * The layout of a member's data directory, and the operations on its files.
 *
 * ```
 * <data-dir>/member/        created with mode 0700; if others can access data-dir itself, a warning is logged
 *   FORMAT                  formats of log, store and snapshot: rejected if newer than this release
 *   IDENTITY                the ids of the cluster and the member, and the other fields of `Identity`: JSON, one line
 *   REMOVED                 only under an operator, after the member was removed from the cluster: it never starts again
 *   LOCK/                   held by the process that uses the directory (a LevelDB lock, released when the process ends)
 *   STORE                   name of the store directory in use: changes when a snapshot of a peer is installed
 *   store.<n>/              LevelDB and the value files
 *     ORIGIN                whether the store is a witness (origin.ts)
 *     DOUBT                 only if the store is outvoted, or must be kept when it is replaced (discard-store.ts)
 *   wal/                    the write-ahead log, unless --wal-dir puts it elsewhere
 *   times                   when the member had applied which entry of the log (node/replica/storage/log-times.ts)
 *   authors                 which user has made which revision (node/recorder/author-file.ts)
 *   events                  what has happened to the member (node/recorder/event-file.ts)
 *   usage                   what has filled the store in the last 30 days (node/recorder/usage-file.ts)
 *   PEERS                   peer URLs of the other members: a damaged member asks them for a snapshot
 *   RUNS, SEEN              an id for each start of this member, and the newest id of each peer
 *   (node/replica/disk-identity/runs.ts) LIFE                    exists while a process runs, so that the next one can detect a
 *   crash (last-run.ts). A shutdown
 *                           deletes it, unless the store has not yet caught up after an earlier crash
 *   REPAIR                  only while the member is to be rebuilt from its peers: the reason, and its last vote
 *   FORCE                   only while the member is being turned into a new cluster of one: the new identity
 *   FORCED                  only if the last start had --force-new-cluster, which the next one then ignores
 *   RESTORING               only while `quorate snapshot restore` writes the directory
 *   ADOPTING, REVERTING     only while etcd's directory becomes this one, or the reverse (node/server/boot/adopt.ts, revert.ts)
 *   snap/db/                a placeholder for etcd's database, which start scripts look for (placeholder.ts)
 *   kept-etcd.<n>/          etcd's files from before an adoption; wal/ has a directory of the same name
 *   kept-quorate.<n>/       Quorate's files from before a revert to etcd
 *   RESERVE                 only while the disk has little space: holds some back for the store (disk-space.ts)
 *   damaged/                the last store in which the member found damage, kept for analysis; a replaced log is in wal/damaged
 *   kept-store.<n>/         a store that was replaced while the members' data differed: only a person deletes it
 * ```
 * Beside member/, `member.before-<nonce>` is a copy from before a cluster was forced (node/server/boot/force-new.ts).
 * A `store.<n>` that STORE does not name is incomplete or was replaced. The next start discards it.
 */
import {
  constants,
  mkdirSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
  type Dirent,
} from "node:fs";
import { open } from "node:fs/promises";
import { basename, join } from "node:path";
import { QuorateError } from "../../../src/base/errors.ts";
import type { Logger } from "../../../src/base/ports.ts";
import { adoptDraftNow, replaceFileNow, writeDraftNow } from "../../../src/process/replace-file.ts";
import type { MemberId } from "../../../src/raft/types.ts";
import { discardStoreNow, isThere, mustKeepStore } from "./discard-store.ts";
import { explainDisk } from "./disk-error.ts";
import { DiskSpace } from "./disk-space.ts";
import { dropPlaceholder, isPlaceholderNote } from "./placeholder.ts";
import {
  makeDirectoryNow,
  syncDirectoryNow,
  syncPathNow,
} from "../../../src/process/sync-directory.ts";

/** The formats that this release writes. It reads all lower ones, too. */
const FORMATS = { log: 1, store: 2, snapshot: 1 } as const;

export const STORE_FORMAT: number = FORMATS.store;

/**
 * The names of the entries that a member creates in member/ for its normal work. `.new` marks a draft that will replace a file.
 */
export const MEMBER_ENTRY: RegExp =
  /^(?:(?:FORMAT|IDENTITY|STORE|PEERS|RUNS|SEEN|REPAIR|FORCED?|REMOVED|LIFE|events|usage|times|authors)(?:\.new)?|LOCK|RESERVE|wal|damaged|store\.\d+)$/;
const STORE_DIRECTORY = /^store\.\d+$/;
/** The names of the files in the WAL's directory. */
export const LOG_FILE: RegExp = /^(?:[0-9a-f]{16}\.wal|vote)(?:\.tmp)?$/;

export interface Identity {
  readonly clusterId: bigint;
  readonly memberId: MemberId;
  /** Tells apart clusters that were created with the same flags, as by a restore. Files and messages call it "incarnation". */
  readonly idSeed: bigint;
  /** The incarnation of the data on this disk (see `BootFence`). It is 1 without an operator. */
  readonly fenceIncarnation: number;
  /** Nonce of the last boot ticket that this disk used; null if there was none. */
  readonly usedNonce: string | null;
}

/**
 * The part of the identity that only the operator sets, with its values for a member that was started without a boot ticket
 * (src/api/boot.ts).
 */
export const NO_FENCE: Pick<Identity, "fenceIncarnation" | "usedNonce"> = {
  fenceIncarnation: 1,
  usedNonce: null,
};

/** The files in member/ that other modules read and write as a whole, with `readText` and `writeText`. */
type SmallFile =
  | "PEERS"
  | "RUNS"
  | "SEEN"
  | "REPAIR"
  | "FORCE"
  | "FORCED"
  | "ADOPTING"
  | "REVERTING";

/** Paths below one data directory. */
export class DataDir {
  readonly root: string;
  readonly member: string;
  readonly wal: string;
  readonly space: DiskSpace;
  /** The store that the draft `STORE.new` names; null if no draft is prepared. */
  #preparedStore: string | null = null;

  constructor(root: string, walDir: string | null, memberName: string = "member") {
    this.root = root;
    this.member = join(root, memberName);
    this.wal = walDir ?? join(this.member, "wal");
    this.space = new DiskSpace(this.member, this.wal);
  }

  /** Whether the directory belongs to a member: its identity was written. */
  get hasMember(): boolean {
    return isThere(this.identityPath);
  }

  get identityPath(): string {
    return join(this.member, "IDENTITY");
  }

  get lockPath(): string {
    return join(this.member, "LOCK");
  }

  /** Has etcd's database in etcd's directory, and the placeholder in Quorate's. */
  get snapPath(): string {
    return join(this.member, "snap");
  }

  get eventsPath(): string {
    return join(this.member, "events");
  }

  get timesPath(): string {
    return join(this.member, "times");
  }

  get authorsPath(): string {
    return join(this.member, "authors");
  }

  get usagePath(): string {
    return join(this.member, "usage");
  }

  /** Creates the directories. Throws a `DiskError` if that is impossible. */
  prepare(logger: Logger): void {
    try {
      makeDirectoryNow(this.member);
      makeDirectoryNow(this.wal);
      // The previous process may have created a directory or a file, and ended before it synced the parent directory. That entry
      // exists now, but a power cut could still lose it, so the directories are synced even if nothing was created here.
      if (!this.hasMember) for (const path of [this.member, this.wal]) syncPathNow(path);
      syncDirectoryNow(this.member);
    } catch (error) {
      throw explainDisk(error, this.root);
    }
    const mode = statSync(this.root).mode & 0o777;
    if ((mode & 0o077) !== 0) {
      logger.warn(
        { dataDir: this.root, mode: mode.toString(8) },
        "data directory is accessible to other users",
      );
    }
  }

  /** Throws "configuration" if a newer release has written the directory. */
  checkFormat(): void {
    const path = join(this.member, "FORMAT");
    if (!isThere(path)) return;
    const found = readJson(path);
    for (const [what, ours] of Object.entries(FORMATS)) {
      const theirs = Number(found[what]);
      // The negated test also rejects NaN, which results from a missing or invalid number.
      if (!(theirs <= ours)) {
        throw new QuorateError(
          "configuration",
          `${path} has ${what} format ${String(found[what])}, but this release reads up to ${ours}: run the newer release that wrote it`,
        );
      }
    }
  }

  /** Writes the formats of this release to the file FORMAT, unless it has them. */
  recordFormat(): void {
    const path = join(this.member, "FORMAT");
    if (!isThere(path) || readJson(path)["store"] !== STORE_FORMAT)
      this.#write("FORMAT", JSON.stringify(FORMATS));
  }

  readIdentity(): Identity {
    const path = this.identityPath;
    const found = readJson(path);
    const parts = ["clusterId", "memberId", "incarnation"].map((name) =>
      parseHexId(path, found[name]),
    );
    const [clusterId, memberId, idSeed] = parts;
    if (clusterId === undefined || memberId === undefined || idSeed === undefined) {
      throw new QuorateError("corruption", `${path} is damaged: an id is missing`);
    }
    const { fenceIncarnation, usedNonce } = parseFence(path, found);
    return { clusterId, memberId: memberId as MemberId, idSeed, fenceIncarnation, usedNonce };
  }

  /**
   * Writes or replaces the file IDENTITY. The first write completes the first start: until then, the directory counts as empty.
   */
  writeIdentity(identity: Identity): void {
    this.recordFormat();
    this.#write(
      "IDENTITY",
      JSON.stringify({
        clusterId: identity.clusterId.toString(16),
        memberId: identity.memberId.toString(16),
        incarnation: identity.idSeed.toString(16),
        ...(identity.fenceIncarnation === NO_FENCE.fenceIncarnation
          ? {}
          : { fenceIncarnation: identity.fenceIncarnation }),
        ...(identity.usedNonce === null ? {} : { usedNonce: identity.usedNonce }),
      }),
    );
  }

  /** Returns the directory of the store in use, which the file STORE names. */
  storePath(): string {
    const pointer = join(this.member, "STORE");
    const name = isThere(pointer) ? readFileSync(pointer, "utf8").trim() : "store.0";
    if (STORE_DIRECTORY.test(name)) return join(this.member, name);
    // STORE is damaged. If there is only one store directory, that must be the one in use.
    const [only, another] = entriesOf(this.member).filter((entry) =>
      STORE_DIRECTORY.test(entry.name),
    );
    if (only !== undefined && another === undefined) return join(this.member, only.name);
    throw new QuorateError("corruption", `${pointer} is damaged: it names no store`);
  }

  /** Creates an empty directory for a snapshot of a peer, and deletes an incomplete earlier one. */
  createIncomingStore(): string {
    const current = Number(/\.(\d+)$/.exec(this.storePath())?.[1] ?? 0);
    const path = join(this.member, `store.${current + 1}`);
    discardStoreNow(path);
    mkdirSync(path, { mode: 0o700 });
    return path;
  }

  /** Writes a draft of the file STORE that names `path`, so that `useStore` cannot fail later because the disk is full. */
  prepareStore(path: string): void {
    writeDraftNow(join(this.member, "STORE"), `${basename(path)}\n`);
    this.#preparedStore = path;
  }

  /** Makes `path` the store, also after a restart. */
  useStore(path: string): void {
    if (this.#preparedStore !== path) this.prepareStore(path);
    this.#preparedStore = null;
    adoptDraftNow(join(this.member, "STORE"));
  }

  /** Returns the content of the file, or null if it does not exist. */
  readText(name: SmallFile): string | null {
    const path = join(this.member, name);
    return isThere(path) ? readFileSync(path, "utf8") : null;
  }

  /** Replaces the file atomically and durably; null deletes it. */
  writeText(name: SmallFile, text: string | null): void {
    if (text !== null) this.#write(name, text);
    else {
      rmSync(join(this.member, name), { force: true });
      syncDirectoryNow(this.member);
    }
  }

  get isRemoved(): boolean {
    return isThere(join(this.member, "REMOVED"));
  }

  /** Marks the member as removed, so that it never starts again from this directory. */
  markRemoved(reason: string): void {
    this.#write("REMOVED", reason);
  }

  /** What the previous process recorded about itself; null if it was shut down properly. */
  readLastRun(): string | null {
    const path = join(this.member, "LIFE");
    return isThere(path) ? readFileSync(path, "utf8") : null;
  }

  /**
   * Writes the file LIFE (see last-run.ts), or deletes it if `text` is null. The file is not synced: after a power cut only its
   * existence matters, and each start syncs the directory when it writes RUNS. Errors are ignored, so that a member can start on
   * a full disk.
   */
  writeLastRun(text: string | null): void {
    const path = join(this.member, "LIFE");
    try {
      if (text === null) rmSync(path, { force: true });
      else writeFileSync(path, `${text}\n`, { mode: 0o600 });
    } catch {
      // At worst, the next start does not verify the store's checksums after a crash.
    }
  }

  /** Like `writeLastRun`, without blocking. It never creates the file, which a shutdown may have deleted meanwhile. */
  async updateLastRun(text: string): Promise<void> {
    const { O_WRONLY, O_TRUNC } = constants;
    try {
      await using file = await open(join(this.member, "LIFE"), O_WRONLY | O_TRUNC);
      await file.writeFile(`${text}\n`);
    } catch {
      // At worst, the next start verifies the store's checksums needlessly.
    }
  }

  /** Moves the store to `damaged`, replacing what an earlier call moved there. A store that must be kept gets its own name. */
  setStoreAside(): void {
    // The file `authors` maps revisions to users. It is deleted too, because a store that differed from those of its peers may
    // have numbered the revisions differently than the rebuilt store will.
    rmSync(this.authorsPath, { recursive: true, force: true });
    const [path, damaged] = [this.storePath(), join(this.member, "damaged")];
    if (!isThere(path)) return;
    if (mustKeepStore(path)) {
      discardStoreNow(path);
      return;
    }
    discardStoreNow(damaged);
    renameSync(path, damaged);
    syncDirectoryNow(this.member);
  }

  /** Moves the log's files to `damaged` on the same file system. */
  setLogAside(): void {
    const aside = join(this.wal, "damaged");
    if (!this.hasLog) return;
    rmSync(aside, { recursive: true, force: true });
    mkdirSync(aside, { mode: 0o700 });
    for (const { name } of entriesOf(this.wal)) {
      if (LOG_FILE.test(name)) renameSync(join(this.wal, name), join(aside, name));
    }
    syncDirectoryNow(this.wal);
  }

  dropLog(): void {
    for (const entry of entriesOf(this.wal)) {
      if (entry.isFile() && LOG_FILE.test(entry.name)) rmSync(join(this.wal, entry.name));
    }
    syncDirectoryNow(this.wal);
  }

  /**
   * Discards all stores but the one in use. If that one is missing, throws "corruption" instead, because another store may hold
   * what is left of the data.
   */
  dropUnusedStores(): void {
    const used = this.storePath();
    if (!isThere(used)) {
      throw new QuorateError("corruption", `${used} is missing: this member's data is damaged`);
    }
    for (const { name } of entriesOf(this.member)) {
      const path = join(this.member, name);
      if (STORE_DIRECTORY.test(name) && path !== used) discardStoreNow(path);
    }
  }

  /**
   * Whether the log has any files. A directory with an identity should have some, since the log is created before the identity.
   */
  get hasLog(): boolean {
    return entriesOf(this.wal).some((entry) => LOG_FILE.test(entry.name));
  }

  /** Throws "configuration" if the directory holds files that Quorate did not create. */
  checkForeign(): void {
    const foreign =
      entriesOf(this.member).find((entry) => !MEMBER_ENTRY.test(entry.name) && mayBeData(entry)) ??
      entriesOf(this.wal).find((entry) => entry.isFile() && !LOG_FILE.test(entry.name));
    if (foreign === undefined) return;
    throw new QuorateError(
      "configuration",
      `${join(foreign.parentPath, foreign.name)} was not created by Quorate: choose an empty directory`,
    );
  }

  /** Deletes the files of a first start that was interrupted. Such a member has not acknowledged anything yet. */
  dropUnfinished(): void {
    for (const { name } of entriesOf(this.member)) {
      if (name === "LOCK" || name === "wal" || !MEMBER_ENTRY.test(name)) continue;
      const path = join(this.member, name);
      if (STORE_DIRECTORY.test(name)) discardStoreNow(path);
      else rmSync(path, { recursive: true, force: true });
    }
    if (isThere(this.wal)) this.dropLog();
    dropPlaceholder(this.snapPath);
  }

  #write(name: string, text: string): void {
    replaceFileNow(join(this.member, name), `${text}\n`);
  }
}

/** Whether the entry is or contains a file that could be data. `lost+found` belongs to the file system, and does not count. */
export function mayBeData(entry: Dirent): boolean {
  const path = join(entry.parentPath, entry.name);
  if (entry.name === "lost+found" || isPlaceholderNote(path)) return false;
  try {
    return !entry.isDirectory() || entriesOf(path).some(mayBeData);
  } catch {
    // A directory that cannot be read may hold anything.
    return true;
  }
}

export function entriesOf(directory: string): Dirent[] {
  return isThere(directory) ? readdirSync(directory, { withFileTypes: true }) : [];
}

function readJson(path: string): Readonly<Record<string, unknown>> {
  const text = readFileSync(path, "utf8");
  try {
    const parsed: unknown = JSON.parse(text);
    if (typeof parsed === "object" && parsed !== null) return parsed as Record<string, unknown>;
  } catch (error) {
    throw new QuorateError("corruption", `${path} is damaged: it is not JSON`, error);
  }
  throw new QuorateError("corruption", `${path} is damaged: it is not a JSON object`);
}

function parseHexId(path: string, value: unknown): bigint {
  if (typeof value === "string" && /^[0-9a-f]{1,16}$/.test(value)) return BigInt(`0x${value}`);
  throw new QuorateError("corruption", `${path} is damaged: it has no valid identity`);
}

/**
 * Reads `fenceIncarnation` and the nonce. Both are absent without an operator's boot ticket, and in older releases' directories.
 */
function parseFence(
  path: string,
  { fenceIncarnation = NO_FENCE.fenceIncarnation, usedNonce = null }: Record<string, unknown>,
): Pick<Identity, "fenceIncarnation" | "usedNonce"> {
  const isInteger = typeof fenceIncarnation === "number" && Number.isSafeInteger(fenceIncarnation);
  if (isInteger && fenceIncarnation >= 1 && (usedNonce === null || typeof usedNonce === "string")) {
    return { fenceIncarnation, usedNonce };
  }
  throw new QuorateError("corruption", `${path} is damaged: it has no valid fence`);
}
