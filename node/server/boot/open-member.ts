/**
 * Opens the directory, log and store of a member, or creates them for a new one, so that Raft can start. A `machine` is the state
 * machine that applies log entries to a store.
 *
 * Two recoveries run here, before the data is opened: forcing a new cluster from this member alone, and rebuilding damaged data
 * from a peer's snapshot.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { QuorateError } from "../../../src/base/errors.ts";
import type { Backend } from "../../../src/backend/backend.ts";
import { lockDirectory } from "../../../src/backend/level.ts";
import { openStore } from "../../../src/backend/open-store.ts";
import { StateMachine } from "../../../src/state-machine/state-machine.ts";
import { UnindexedState } from "../../../src/state-machine/unindexed.ts";
import type { Member } from "../../../src/state-machine/members.ts";
import { NO_MEMBER, type HardState, type Index, type Term } from "../../../src/raft/types.ts";
import { Wal } from "../../../src/wal/wal.ts";
import { type Bootstrap, bootstrap, findPeers } from "./bootstrap.ts";
import { ensurePlaceholder } from "./etcd-data.ts";
import { type ForceOptions, forceNew, recordForceFlag } from "./force-new.ts";
import { refuseLoneMember } from "./lone-member.ts";
import { readForceRequest } from "./force-request.ts";
import { throwAsTooEarly, TooEarlyError } from "../../replica/storage/too-early.ts";
import { systemRandom } from "../../base/runtime/random.ts";
import type { Config } from "../../base/config/config.ts";
import { Authors } from "../../recorder/authors.ts";
import { DataDir, type Identity } from "../../replica/storage/data-dir.ts";
import { refuseUnfinishedRestore } from "../../replica/storage/unfinished-restore.ts";
import type { DiskSpace } from "../../replica/storage/disk-space.ts";
import { explainDisk, fullDisk } from "../../replica/storage/disk-error.ts";
import { RECOVERY_HINT } from "../../replica/integrity/damage.ts";
import { LastRun } from "../../replica/storage/last-run.ts";
import { markOriginal, Origin } from "../../replica/storage/origin.ts";
import { LogTimes } from "../../replica/storage/log-times.ts";
import { savePeers, readPeers } from "../../replica/storage/peers-file.ts";
import {
  endRebuildRequest,
  type SavedVote,
  readRebuildRequest,
  type RebuildRequest,
  REPLACE_HINT,
} from "../../replica/storage/rebuild-request.ts";
import type { DiskAtStart } from "../../replica/disk-identity/run-records.ts";
import { beginRun, readRuns, readSeen } from "../../replica/disk-identity/runs.ts";
import { repair } from "../../replica/integrity/repair.ts";
import { replayLog } from "../../replica/storage/replay-log.ts";
import { openCheckpoint } from "../../replica/storage/index-checkpoint.ts";
import type { CheckpointSource } from "../../../src/mvcc/load-checkpoint.ts";
import type { MemberLogger } from "../../base/runtime/logger.ts";
import type { MemberStats } from "../../base/stats/stats.ts";
import type { PeerDialer } from "../../replica/peer/dialer.ts";
import { systemScheduler } from "../../base/runtime/scheduler.ts";
import {
  logMetadata,
  ReadOnlyDevice,
  recoverReadOnly,
} from "../../replica/storage/read-only-log.ts";
import { RequestIds } from "../../replica/consensus/request-ids.ts";
import { FileLogDevice } from "../../replica/storage/log-device.ts";
import { WriteThreadChoice } from "../../replica/storage/write-thread-choice.ts";
import { TimedBackend } from "../../replica/storage/timed-backend.ts";

/** The index and the term of the entry that the first members of a cluster count as applied. Their logs start after it. */
export const BOOTSTRAP_INDEX = 1;
export const BOOTSTRAP_TERM = 1;
/**
 * How long applied writes are collected before they are written to the store as one batch. Each batch wakes another thread, and
 * that cost matters most when batches are small.
 */
const BATCH_WAIT_MS = 500;
const LOCK_RETRY_MS = 200;

/** The open data of a member. */
export interface Opened {
  readonly dataDir: DataDir;
  readonly identity: Identity;
  readonly wal: Wal;
  readonly logDevice: Pick<FileLogDevice, "setHasPeers">;
  readonly machine: StateMachine;
  readonly hardState: HardState;
  readonly requestIds: RequestIds;
  /** The members to contact while the store lists no members yet. The list arrives with the first snapshot. */
  readonly peers: readonly Member[];
  /** Opens a state machine over another store of this member, such as a snapshot that a peer has sent. */
  readonly openMachine: (backend: Backend) => Promise<StateMachine>;
  /** The data was damaged, and was replaced by a snapshot of a peer. */
  readonly rebuilt: boolean;
  /** What the disk recorded about earlier runs and about the peers. It reveals a disk that is empty, or is an older copy. */
  readonly diskAtStart: DiskAtStart;
  readonly origin: Origin;
  readonly logTimes: LogTimes;
  readonly authors: Authors;
  readonly lastRun: LastRun;
  readonly unlock: () => Promise<void>;
}

export interface OpenOptions {
  readonly config: Config;
  readonly logger: MemberLogger;
  readonly stats: MemberStats;
  /** For a member that joins: connects to the members of the cluster. */
  readonly dial: PeerDialer;
  /** The identity for an empty directory; null if the flags determine it. */
  readonly bootstrap: Bootstrap | null;
  /** Forces a new cluster from the data on this disk; null for an ordinary start. */
  readonly force: ForceOptions | null;
  /** Called before steps that take long. */
  readonly onStage: (stage: string) => void;
  /**
   * Set if a command opens the data. Each start of a member records whether it had --force-new-cluster, and a command must not
   * change that record.
   */
  readonly isCommand?: true;
  /** Called when the log has no disk space. Commands set this, because they cannot wait for space as a running member does. */
  readonly onLogFull?: () => void;
  /** Called when the disk or the data has failed, so that the process must end. */
  readonly onFatal: (error: unknown) => void;
}

/**
 * Locks the data directory, and opens or creates the member in it. Rejects with "configuration", "corruption" or a `DiskError`.
 * Everything is closed then, and the next start finds the same data.
 */
export async function openMember(options: OpenOptions): Promise<Opened> {
  const { config, logger } = options;
  const dataDir = new DataDir(config.dataDir, config.walDir);
  try {
    refuseUnfinishedRestore(dataDir);
    if (!dataDir.hasMember) {
      dataDir.checkForeign();
    } else if (options.force === null) {
      // The log is checked before directories are created, since a missing log may mean that its disk is not mounted. When a new
      // cluster is forced, force-new.ts reports a missing log itself.
      assertLogExists(dataDir);
    }
    dataDir.prepare(logger);
    dataDir.checkFormat();
    const isRunByOperator = config.bootDir !== null;
    const lock = await (isRunByOperator ? awaitLock(dataDir, options) : takeLock(dataDir));
    const lastRun = new LastRun(dataDir);
    try {
      return { ...(await openLocked(options, dataDir, lastRun)), unlock: () => lock.close() };
    } catch (error) {
      lastRun.onShutdown();
      await lock.close();
      throw error;
    }
  } catch (error) {
    throw explainDisk(error, dataDir.root);
  }
}

/**
 * Locks the directory for this process. Rejects with "configuration" if another process uses the directory, and with a
 * `DiskError` after any other failure.
 */
export async function takeLock(dataDir: DataDir): Promise<{ close(): Promise<void> }> {
  await dataDir.space.measure(); // On a full disk, even the lock needs some of the reserved space.
  try {
    return await lockDirectory(dataDir.lockPath);
  } catch (error) {
    if (!(error instanceof QuorateError) || error.code !== "alreadyExists") {
      throw explainDisk(error, dataDir.lockPath);
    }
    throw new QuorateError(
      "configuration",
      `--data-dir=${dataDir.root} is in use by another process: stop it, or choose another directory`,
      error,
    );
  }
}

/**
 * Waits, without a time limit, until no other process uses the directory, and then locks it. On Kubernetes, the container of a
 * deleted pod may still run when the next pod starts. If the new container exited with an error instead of waiting, the operator
 * would blame the pod's template.
 */
async function awaitLock(
  dataDir: DataDir,
  { logger, onStage }: OpenOptions,
): Promise<{ close(): Promise<void> }> {
  for (let isFirst = true; ; isFirst = false) {
    try {
      return await takeLock(dataDir);
    } catch (error) {
      if (!(error instanceof QuorateError) || error.code !== "configuration") throw error;
      if (isFirst) {
        onStage("waiting for the process that uses the data directory to exit");
        logger.warn(
          { reason: error.message },
          "data directory is in use by another process; waiting",
        );
      }
      await sleep(LOCK_RETRY_MS);
    }
  }
}

/** What the steps of one attempt to open a member share. */
interface Attempt {
  readonly options: OpenOptions;
  readonly dataDir: DataDir;
  readonly lastRun: LastRun;
  /**
   * Closes what the attempt has opened if a later step fails. After a success, `undo.move()` empties it, so that everything stays
   * open. After a failure, an open log would keep the process alive with its thread, and would fail the next attempt with its
   * lock.
   */
  readonly undo: AsyncDisposableStack;
}

/** The part of `Opened` that `openNew` and `openExisting` provide: the log, the store, and what belongs to them. */
type OpenedCore = Omit<
  Opened,
  "dataDir" | "diskAtStart" | "origin" | "logTimes" | "authors" | "lastRun" | "unlock"
>;

async function openLocked(
  options: OpenOptions,
  dataDir: DataDir,
  lastRun: LastRun,
): Promise<Omit<Opened, "unlock">> {
  await using undo = new AsyncDisposableStack();
  const attempt = { options, dataDir, lastRun, undo };
  const data = await (dataDir.hasMember ? openExisting(attempt) : openNew(attempt));
  const origin = openOrigin(dataDir, data);
  const diskAtStart = beginRunAndReadDisk(dataDir, data);
  const logTimes = await LogTimes.open(dataDir.timesPath, options.logger, dataDir.space);
  const authors = await Authors.open({
    path: dataDir.authorsPath,
    identity: data.identity,
    log: data.wal,
    revision: data.machine.store.revision,
    space: dataDir.space,
    logger: options.logger,
  });
  lastRun.onStoreOpen();
  undo.move();
  return { ...data, dataDir, diskAtStart, origin, logTimes, authors, lastRun };
}

/** Creates the data of a new member. The identity is written last, so that an interrupted attempt is simply repeated. */
async function openNew(attempt: Attempt): Promise<OpenedCore> {
  const { options, dataDir } = attempt;
  assertNeverRan(dataDir);
  const { config, dial, logger } = options;
  // Names may not resolve yet, peers may be down, and the directory may be empty only because its disk is not mounted yet.
  const { identity, members, peers } =
    options.bootstrap ?? (await bootstrap(config, dial, logger).catch(throwAsTooEarly));
  if (dataDir.hasLog) assertNoOrphanedLog(dataDir);
  dataDir.dropUnfinished();
  // A member that joins has no list of members yet. It gets one with its first snapshot.
  const isNewCluster = members !== null;
  const data = await openLogAndStore(attempt, identity);
  if (isNewCluster) {
    data.machine.bootstrap(members, BOOTSTRAP_INDEX, BOOTSTRAP_TERM);
    await data.machine.buffer.drain();
    await data.machine.buffer.flush();
    markOriginal(dataDir.storePath(), identity, Date.now());
  }
  const hardState = await alignLogWithStore(data.wal, data.hardState, data.machine);
  savePeers(dataDir, members ?? peers, identity.memberId);
  recordForceFlag(dataDir, options.force);
  dataDir.writeIdentity(identity);
  await ensurePlaceholder(dataDir, logger);
  return { ...data, hardState, peers, rebuilt: false };
}

async function openExisting(attempt: Attempt): Promise<OpenedCore> {
  const { options, dataDir } = attempt;
  if (options.isCommand !== true) await ensurePlaceholder(dataDir, options.logger);
  // From here on, the store may get value files, so a release that cannot read them must reject the directory.
  dataDir.recordFormat();
  await forceIfAsked(options, dataDir);
  const identity = dataDir.readIdentity();
  // A member that finds its data damaged leaves this request for its next start.
  const rebuildRequest = readRebuildRequest(dataDir);
  if (rebuildRequest === null) assertLogExists(dataDir);
  // A rebuild may replace the log. The member's last vote is restored below, so that it cannot vote twice in a term.
  const savedVote =
    rebuildRequest === null ? null : await rebuild(options, dataDir, identity, rebuildRequest);
  dataDir.dropUnusedStores();
  const data = await openLogAndStore(attempt, identity);
  const { wal, machine } = data;
  if (options.force === null) refuseLoneMember(options.config, machine, wal.lastIndex());
  const hardState = await alignLogWithStore(wal, { ...data.hardState, ...savedVote }, machine);
  if (rebuildRequest !== null) {
    endRebuildRequest(dataDir);
    const fields = { index: machine.appliedIndex, revision: machine.store.revision };
    options.logger.info(fields, "rebuilt this member from its peers");
  }
  // If the store lists no members, this member has joined the cluster, but was stopped before it received a snapshot.
  const peers =
    machine.members.list().length === 0
      ? await findPeers(options.config, readPeers(dataDir), identity, options)
      : [];
  return { ...data, hardState, peers, rebuilt: rebuildRequest !== null };
}

/**
 * Opens the log and the store. The store loads its key index from a checkpoint file if there is one. Log and store may not match
 * yet: see `alignLogWithStore`.
 */
async function openLogAndStore(
  { options, dataDir, lastRun, undo }: Attempt,
  identity: Identity,
): Promise<Omit<OpenedCore, "peers" | "rebuilt">> {
  const { logger } = options;
  const msSince = (began: number): number => Math.round(performance.now() - began);
  const logBegan = performance.now();
  const { wal, recovery, logDevice } = await openWal(options, dataDir, identity);
  undo.defer(ignoreErrors(() => wal.close()));
  const logMs = msSince(logBegan);
  const requestIds = new RequestIds(identity.memberId, Date.now());
  const openMachine = machineOpener(options, requestIds, dataDir.space);
  if (dataDir.hasMember) await lastRun.checkStore(dataDir.storePath(), logger);
  const storeBegan = performance.now();
  const backend = await openOwnStore(options, dataDir.storePath());
  const storeMs = msSince(storeBegan);
  const indexBegan = performance.now();
  const checkpoint = await openCheckpoint(dataDir.storePath());
  const machine = await openMachine(backend, checkpoint);
  undo.defer(ignoreErrors(() => machine.close()));
  await checkpoint?.close();
  const { keyCount, revision, loadedCheckpoint } = machine.store;
  const entriesToReplay = recovery.lastIndex - machine.appliedIndex;
  const checkpointRevision = loadedCheckpoint?.main ?? 0;
  const contents = {
    keys: keyCount,
    revision,
    indexAt: checkpointRevision,
    replay: entriesToReplay,
  };
  logger.info(
    { logMs, storeMs, indexMs: msSince(indexBegan), ...contents },
    "opened log and store",
  );
  const { hardState } = recovery;
  return { identity, wal, logDevice, machine, hardState, requestIds, openMachine };
}

function openOrigin(dataDir: DataDir, { identity, machine }: OpenedCore): Origin {
  const store = { path: dataDir.storePath(), revision: machine.store.revision };
  const isAlone = machine.members.list().length === 1;
  return new Origin(store, identity, readRuns(dataDir).count, isAlone);
}

/** Records on the disk that a new run has begun, and returns what the disk knew at this start. */
function beginRunAndReadDisk(
  dataDir: DataDir,
  { identity, hardState: { term }, wal }: OpenedCore,
): DiskAtStart {
  const runs = beginRun(dataDir, readRuns(dataDir));
  const seen = readSeen(dataDir, identity);
  // Blank means that the member has never heard of a leader. The term shows that, because every election raises it.
  return { runs, seen, term, lastIndex: wal.lastIndex(), isBlank: term <= BOOTSTRAP_TERM };
}

/**
 * Creates a member from the store in `dataDir`, which has no identity yet: checks the store, lets `prepare` change it, creates a
 * log that starts after it, and writes the identity last. Closes everything. Resolves with the store's revision.
 */
export async function createMember(
  options: OpenOptions,
  dataDir: DataDir,
  identity: Identity,
  prepare?: (state: UnindexedState) => void,
): Promise<number> {
  await using undo = new AsyncDisposableStack();
  const backend = await openOwnStore(options, dataDir.storePath());
  undo.defer(ignoreErrors(() => backend.close()));
  const state = await UnindexedState.open(backend);
  const { buffer } = state;
  prepare?.(state);
  await buffer.drain();
  await buffer.flush();
  const { wal, recovery } = await openWal(options, dataDir, identity);
  undo.defer(ignoreErrors(() => wal.close()));
  const applied = { appliedIndex: buffer.appliedIndex, appliedTerm: buffer.term };
  await alignLogWithStore(wal, recovery.hardState, applied);
  // `undo` would ignore a failure to close, which must keep the identity from being written.
  undo.move();
  await buffer.close();
  await wal.close();
  dataDir.writeIdentity(identity);
  return state.revision;
}

async function openOwnStore({ config, logger }: OpenOptions, path: string): Promise<Backend> {
  return await openStore(path, { ...config, logger });
}

/** Wraps `close` so that it ignores errors. After a failure, the failure itself is the error to report. */
function ignoreErrors(close: () => Promise<void>): () => Promise<void> {
  return () => close().catch(() => {});
}

type MachineOpener = (
  backend: Backend,
  checkpoint?: CheckpointSource | null,
) => Promise<StateMachine>;

function machineOpener(
  options: OpenOptions,
  requestIds: RequestIds,
  space: DiskSpace | null = null,
): MachineOpener {
  const { config } = options;
  return async (backend, checkpoint = null) => {
    await using undo = new AsyncDisposableStack();
    undo.defer(ignoreErrors(() => backend.close()));
    const machine = await StateMachine.open({
      checkpoint,
      backend: new TimedBackend(backend, options.stats, space),
      clock: performance,
      scheduler: systemScheduler,
      runSoon: (launch) => {
        setTimeout(launch, BATCH_WAIT_MS);
      },
      valueCacheBytes: config.valueCacheBytes,
      compactionBatchRevisions: config.compactionBatchRevisions,
      compactionSleepMs: config.compactionSleepMs,
      compactionObserver: options.stats.compactions,
      onFatal: options.onFatal,
      requestPrefix: requestIds.prefix,
    });
    undo.move();
    return machine;
  };
}

/** Opens the store in `path` without a log. The store loads its key index from a checkpoint file if there is one. */
export async function openStateMachine(
  options: OpenOptions,
  path: string,
  { memberId }: Pick<Identity, "memberId">,
): Promise<StateMachine> {
  const openMachine = machineOpener(options, new RequestIds(memberId, Date.now()));
  const checkpoint = await openCheckpoint(path);
  try {
    return await openMachine(await openOwnStore(options, path), checkpoint);
  } finally {
    await checkpoint?.close();
  }
}

async function forceIfAsked(options: OpenOptions, dataDir: DataDir): Promise<void> {
  const { config, logger, onStage, force } = options;
  const openLog = (identity: Identity): ReturnType<typeof openWal> =>
    openWal(options, dataDir, identity);
  const openState = (path: string, identity: Identity): Promise<StateMachine> =>
    openStateMachine(options, path, identity);
  await forceNew({ config, dataDir, logger, onStage, openLog, openState }, force);
  if (options.isCommand !== true) recordForceFlag(dataDir, force);
}

/** Replaces damaged data by a snapshot of a peer, before the member is opened. */
async function rebuild(
  options: OpenOptions,
  dataDir: DataDir,
  identity: Identity,
  request: RebuildRequest,
): Promise<SavedVote | null> {
  const { config, dial, logger, onStage } = options;
  onStage(`being rebuilt from its peers: ${request.reason}`);
  if (!config.corruptionRepair) {
    throw new QuorateError("configuration", `${request.reason}: ${RECOVERY_HINT}`);
  }
  // Checks that the log opens, and returns the index of the entry before its first one.
  const probeLog = async (): Promise<number> => {
    const { wal } = await openWal(options, dataDir, identity);
    const indexBeforeFirst = wal.firstIndex() - 1;
    await wal.close();
    return indexBeforeFirst;
  };
  const completeStore = async (): Promise<void> => {
    await using undo = new AsyncDisposableStack();
    const { wal, recovery } = await openWal(options, dataDir, identity);
    undo.defer(() => wal.close());
    // If the store is damaged too, the replay or `close` rejects, and the rebuild goes on.
    const quiet = { ...options, onFatal: (): void => {} };
    const machine = await openStateMachine(quiet, dataDir.storePath(), identity);
    undo.defer(() => machine.close());
    await replayLog(machine, wal, recovery.hardState.commit, null);
  };
  const parts = { config, logger, dataDir, dial, identity, probeLog, completeStore };
  return await repair({ ...parts, copy: options.stats.copy }, request);
}

/**
 * Throws "storage" if the member's log is lost. A member that loses its log forgets its vote and the entries that it has
 * acknowledged, so it could vote twice if it started again with the same id. A log that was moved away for a rebuild or for a
 * forced cluster does not count as lost.
 */
function assertLogExists(dataDir: DataDir): void {
  if (dataDir.hasLog) return;
  const isMovedAway =
    readRebuildRequest(dataDir)?.log === true || readForceRequest(dataDir) !== null;
  if (isMovedAway) return;
  throw new QuorateError(
    "storage",
    `${dataDir.wal} holds no log, but this member had one: mount its disk or correct --wal-dir; if the log is lost, ${REPLACE_HINT}`,
  );
}

/**
 * Checks a log that exists although the data directory has no member. The log may come from an interrupted first start, which can
 * be repeated. Throws `TooEarlyError` if the log has a vote or an entry of a running cluster, since it then belongs to a member.
 */
function assertNoOrphanedLog(dataDir: DataDir): void {
  // The interrupted start may have had other flags, and so another identity.
  const anyIdentity = null;
  const { map: logMap, hardState } = recoverReadOnly(new ReadOnlyDevice(dataDir.wal), anyIdentity);
  const { term, vote } = hardState;
  const isUnused = logMap.last <= BOOTSTRAP_INDEX && term <= BOOTSTRAP_TERM && vote === NO_MEMBER;
  if (isUnused) return;
  throw new TooEarlyError(
    `${dataDir.wal} is the log of a member whose data directory is missing: mount its disk or correct --data-dir, or choose another --wal-dir`,
  );
}

/**
 * Throws "configuration" if a member has run in this directory, which has no identity. The file `RUNS` is written only after the
 * identity, so an interrupted first start cannot have left it.
 */
function assertNeverRan(dataDir: DataDir): void {
  if (dataDir.readText("RUNS") === null) return;
  throw new QuorateError(
    "configuration",
    `${dataDir.member}/IDENTITY is missing, but a member has run here: restore that file, or move the directory aside and replace the member`,
  );
}

async function openWal(
  options: OpenOptions,
  dataDir: DataDir,
  identity: Identity,
): Promise<Awaited<ReturnType<typeof Wal.open>> & Pick<Opened, "logDevice">> {
  const { config, logger } = options;
  const threadChoice = new WriteThreadChoice(() => options.stats.readActivity);
  const device = FileLogDevice.open({
    directory: dataDir.wal,
    sync: config.fsync,
    threadChoice,
    times: options.stats.slowLogWrites,
  });
  try {
    const opened = await Wal.open({
      device,
      logger,
      clock: performance,
      random: systemRandom,
      metadata: logMetadata(identity),
      segmentBytes: config.walSegmentBytes,
      roomBytes: () => dataDir.space.logBytesMax(),
      onFull: () => options.onLogFull?.(),
      onFailure: options.onFatal,
      onWrite: (seconds, bytes) => {
        options.stats.logWrites.observe(seconds);
        options.stats.logBatchBytes.observe(bytes);
      },
    });
    return { ...opened, logDevice: device };
  } catch (error) {
    await device.close(); // its thread would keep the process alive
    const isFull = error instanceof QuorateError && error.code === "resourceExhausted";
    throw isFull ? fullDisk(dataDir.wal, error) : error;
  }
}

/**
 * Resets the log if it does not match the store, and returns the hard state with which Raft starts. The store may be ahead of the
 * log for a new member, or if the process ended after it installed a snapshot and before it reset the log. Rejects with
 * "corruption" if entries are missing between the store and the start of the log.
 */
export async function alignLogWithStore(
  wal: Wal,
  recovered: HardState,
  machine: Pick<StateMachine, "appliedIndex" | "appliedTerm">,
): Promise<HardState> {
  const applied = machine.appliedIndex;
  const commit = Math.max(recovered.commit, applied) as Index;
  if (applied < wal.firstIndex() - 1) {
    const cause = wal.gapError?.message ?? "the store was lost or replaced";
    throw new QuorateError(
      "corruption",
      `the store ends at entry ${applied}, but the log starts at ${wal.firstIndex()}: ${cause}`,
    );
  }
  // The log is kept if it has the store's last entry. If the log has another entry at that index, a snapshot has replaced that
  // entry, and the entries after it were never committed.
  if (wal.term(applied as Index) === machine.appliedTerm) return { ...recovered, commit };
  const term = Math.max(recovered.term, machine.appliedTerm) as Term;
  const vote = term === recovered.term ? recovered.vote : NO_MEMBER;
  const hardState: HardState = { term, vote, commit };
  await new Promise<void>((resolve) =>
    wal.reset(applied as Index, machine.appliedTerm as Term, hardState, resolve),
  );
  return hardState;
}
