/**
 * Uses a snapshot file (the base) and the archived log after it as the data of a new member. A restore from an archive does that,
 * and so does the search for a key's past changes (node/cli/offline/key-archive.ts).
 *
 * The log is applied up to a target: a time, a revision, or its end. The log comes in parts, which have entries and marks.
 */
import { createHash } from "node:crypto";
import { MARK_DELAY_MS_MAX } from "../../../src/api/log-marks.ts";
import type { ArchivedEntry, Continuation } from "../../../src/archive/chain.ts";
import type { RestoreTarget } from "../../../src/archive/restore-point.ts";
import type { Mark } from "../../../src/archive/segment.ts";
import { Bucket } from "../../../src/backend/buckets.ts";
import { toRecordKey } from "../../../src/backend/record.ts";
import { QuorateError, usageError } from "../../../src/base/errors.ts";
import type { ProgressMonitor } from "../../../src/base/progress.ts";
import { timeText } from "../../../src/base/time-text.ts";
import type { Store } from "../../../src/mvcc/store.ts";
import { NO_MEMBER } from "../../../src/raft/types.ts";
import type { StateMachine } from "../../../src/state-machine/state-machine.ts";
import { openStateMachine } from "../boot/open-member.ts";
import type { Config } from "../../base/config/config.ts";
import { ClusterKey } from "../../../src/etcd-files/layout.ts";
import { applyEntry } from "../../replica/storage/replay-log.ts";
import { ArchivedLog } from "./archived-log.ts";
import type { MemberSource } from "./build-member.ts";
import type { OldCluster } from "./new-cluster.ts";
import { type CheckedFile, copyRecords, openChecked, openNewStore } from "./file-source.ts";
import { quietOptions } from "../boot/quiet-options.ts";

export interface LogSourceOptions {
  /** The folder with the archived log. */
  readonly folder: string;
  readonly target: RestoreTarget;
  readonly skipHashCheck: boolean;
  /** The configuration of the new member. */
  readonly config: Config;
  readonly monitor: ProgressMonitor;
  readonly observer?: ReplayObserver;
}

export interface ReplayObserver {
  /** Called before the first entry. */
  onSnapshot(store: Store): void;
  /** Called before the entries of each part of the log, with the part's marks. */
  onMarks(marks: readonly Mark[]): void;
  onApplied(store: Store, entry: ArchivedEntry): void;
}

export class LogSource implements MemberSource {
  /** Identifies the restored data. The IDs of the new cluster and its members are derived from it. */
  readonly digest: Buffer;
  readonly #base: CheckedFile;
  readonly #log: ArchivedLog;
  readonly #options: LogSourceOptions;
  /**
   * The index of the entry that froze the replayed cluster, or null if it is not frozen. A frozen cluster rejects writes, because
   * another cluster takes over from it in a switch.
   */
  #frozenIndex: number | null = null;

  /** Reads the snapshot and the log up to the target, so that every problem is reported before anything is written. */
  static async open(path: string, options: LogSourceOptions): Promise<LogSource> {
    const { folder, target, skipHashCheck, monitor } = options;
    const base = await openChecked(path, monitor, skipHashCheck);
    try {
      const { revision } = base.facts;
      if (target.kind === "revision" && target.revision < revision)
        throw usageError(
          `--to-revision=${target.revision} is before the snapshot, which ends with revision ${revision}: use an earlier one`,
        );
      return new LogSource(
        base,
        await ArchivedLog.open(folder, base.facts, target, monitor),
        options,
      );
    } catch (error) {
      await base.file.close();
      throw error;
    }
  }

  private constructor(base: CheckedFile, log: ArchivedLog, options: LogSourceOptions) {
    this.#base = base;
    this.#log = log;
    this.#options = options;
    this.digest = createHash("sha256").update(base.digest).update(log.digest).digest();
  }

  async prepareForOtherUser(): Promise<void> {
    await this.#log.openSegments();
  }

  /** Writes the snapshot to the empty store in `path`, and applies the log. */
  async fill(path: string): Promise<OldCluster> {
    await this.#writeBase(path);
    const { options, failed: backgroundFailure } = quietOptions(this.#options.config);
    const machine = await openStateMachine(options, path, { memberId: NO_MEMBER });
    try {
      await Promise.race([this.#replay(machine), backgroundFailure]);
      return { revision: machine.store.revision, term: machine.appliedTerm, keeps: "nothing" };
    } finally {
      await machine.close();
    }
  }

  async close(): Promise<void> {
    await this.#log.close();
    await this.#base.file.close();
  }

  /** Writes the snapshot to the store unchanged, so that the log has the same effects here as on the original member. */
  async #writeBase(path: string): Promise<void> {
    const { file, facts } = this.#base;
    await using store = await openNewStore(path);
    await file.use((database) => copyRecords(database, store, this.#options.monitor));
    if (facts.clusterVersion !== "")
      store.add(
        toRecordKey(Bucket.meta, Buffer.from(ClusterKey.version)),
        Buffer.from(facts.clusterVersion),
      );
    await store.finish(facts.index, facts.term);
  }

  /** Applies the log up to the target. Rejects if the target turns out not to be restorable. */
  async #replay(machine: StateMachine): Promise<void> {
    // When the cluster was frozen, according to the first mark at or after `#frozenIndex`. Null while it is not frozen, and until
    // a part has such a mark.
    let frozenAtUnixMs: number | null = null;
    this.#options.observer?.onSnapshot(machine.store);
    for await (const part of this.#log.parts()) {
      const needsNextPart = await this.#applyPart(machine, part);
      const frozenIndex = this.#frozenIndex;
      if (frozenIndex === null) frozenAtUnixMs = null;
      else frozenAtUnixMs ??= part.marks.find(({ index }) => index >= frozenIndex)?.unixMs ?? null;
      if (!needsNextPart) break;
    }
    this.#checkTargetWasRestored(machine, frozenAtUnixMs);
  }

  /**
   * Throws if the replayed data is not what the target asks for. There are two cases:
   * - The target is a time at which the cluster was frozen. Earlier releases kept archiving a frozen cluster. If it froze at
   *   12:00, its archive has data for 13:00, but without that hour's writes, which went to the cluster that took over.
   * - The target is a revision that the log does not reach.
   */
  #checkTargetWasRestored(machine: StateMachine, frozenAtUnixMs: number | null): void {
    const { target } = this.#options;
    // The time of the freeze comes from a mark, so it is exact only to within `MARK_DELAY_MS_MAX`.
    const isAfterFreeze =
      target.kind === "time" &&
      frozenAtUnixMs !== null &&
      target.unixMs > frozenAtUnixMs + MARK_DELAY_MS_MAX;
    // `isWrittenLater` means that the revision had risen by the first mark after the target, so the freeze was only temporary.
    if (isAfterFreeze && !this.#log.isWrittenLater)
      throw usageError(
        `--to-time=${timeText(target.unixMs)} is after the cluster was frozen for a switch, at revision ${machine.store.revision}: restore that revision, or the cluster that took over`,
      );
    if (target.kind === "revision" && machine.store.revision < target.revision)
      throw usageError(
        `--to-revision=${target.revision} is after the end of the log, which reaches revision ${machine.store.revision}`,
      );
  }

  /**
   * Applies the entries of one part of the log, and updates `#frozenIndex`. Returns false if it has stopped at the target, which
   * is either the entry `#log.lastIndex` or the target revision.
   */
  async #applyPart(machine: StateMachine, { entries, marks }: Continuation): Promise<boolean> {
    const { target, monitor, observer } = this.#options;
    observer?.onMarks(marks);
    const revisionByIndex = new Map(marks.map(({ index, revision }) => [index, revision]));
    checkRevision(machine, revisionByIndex);
    for (const entry of entries) {
      if (entry.index > this.#log.lastIndex) return false;
      if (target.kind === "revision" && machine.store.revision >= target.revision) return false;
      monitor.signal.throwIfAborted();
      await applyEntry(machine, entry);
      observer?.onApplied(machine.store, entry);
      this.#frozenIndex = machine.alarms.isFrozen ? (this.#frozenIndex ?? entry.index) : null;
      checkRevision(machine, revisionByIndex);
    }
    return true;
  }
}

/**
 * Throws "corruption" if the store's revision differs from the one that the archive has recorded for the last applied entry. The
 * archive records revisions for only some entries.
 */
function checkRevision(
  { appliedIndex, store }: StateMachine,
  revisionByIndex: ReadonlyMap<number, number>,
): void {
  const expected = revisionByIndex.get(appliedIndex);
  if (expected === undefined || expected === store.revision) return;
  throw new QuorateError(
    "corruption",
    `the log does not belong to this snapshot: after entry ${appliedIndex} the data is at revision ${store.revision}, but the cluster was at ${expected}`,
  );
}
