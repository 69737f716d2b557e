/**
 * Archives the log of a cluster continuously. The archiver reads the log from a member, a follower if there is one, and uploads
 * the entries of each interval to an object store as one object, a segment. The folder with one cluster's log is called a
 * history. The cluster keeps the entries until they are stored, so the archiver may be killed at any moment, and its successor
 * continues from there. Two archivers at once do no harm: they store the same log, and only divide it into different segments.
 *
 * The member also sends marks. The archiver trusts their times only if another clock agrees. If the member is slow or its clock
 * is wrong, the archiver leaves that member and reads from another one.
 *
 * Marks can lag behind their entries, so the writer has three positions:
 * - `nextIndex` is the first entry that has not arrived.
 * - `unmarkedIndex` is the first entry whose mark has not arrived.
 * - `markedIndex` is the last entry that is in the object store together with its mark.
 *
 * A cluster is frozen, and rejects writes, while another cluster takes over from it. The archive of a frozen cluster ends at the
 * freeze, and the other cluster may be archived beside it.
 *
 * This file has the main loop. `LogWriter` builds and uploads the segments, `MemberWatch` pings the member and judges its times,
 * `Upkeep` stores snapshots and deletes old objects, and `ArchiveState` keeps what the archiver reports about itself.
 */
import { UNKNOWN_HASH } from "../../archive/segment.ts";
import type { BuiltSegment } from "../../archive/segment-builder.ts";
import { backoffMs } from "../../base/backoff.ts";
import type { Logger } from "../../base/ports.ts";
import { type Client, ClientError, LogGoneError, type LogReader } from "../../client/client.ts";
import { isOtherHistory, OTHER_HISTORY_MARKER } from "../../client/other-history.ts";
import { type Time, sleep } from "../../process/time.ts";
import { StoreError } from "../store.ts";
import {
  type SourceOptions,
  findCurrent,
  openClient,
  toTransferError,
} from "../transfer/source.ts";
import { type ArchiveStore, nullIfDamaged } from "./archive-store.ts";
import { Clocks } from "./clocks.ts";
import { stretchesOf } from "./inventory.ts";
import { originKey } from "./layout.ts";
import { LogWriter } from "./log-writer.ts";
import { MemberWatch } from "./member-watch.ts";
import { type Resume, assertFolderIsFree, findPlace, findResume, folderAfter } from "./place.ts";
import { type ArchiveState, PROBLEMS, type Work } from "./state.ts";
import { BACKOFF, type Upkeep } from "./upkeep.ts";

export interface AgentOptions {
  readonly archive: ArchiveStore;
  /** Name of the cluster. */
  readonly cluster: string;
  readonly source: Omit<SourceOptions, "signal">;
  readonly intervalMs: number;
  /** The IDs that the cluster had before it was restored or recovered in place. */
  readonly replaced: readonly string[];
  readonly upkeep: Upkeep;
  readonly state: ArchiveState;
  readonly time: Time;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/** Under this name the cluster keeps the log for the archiver and its successors. */
const LOG_READER_NAME = "archive";
/** A session (a connection to one member) that has lasted this long resets the count of failed attempts. */
const STABLE_SESSION_MS = 60_000;
/** How long a member may take to begin the stream of the log. */
const OPEN_MS_MAX = 60_000;
/** A member that leaves a ping unanswered for longer than this is cut off from the others, or hangs. */
const PING_MS_MAX = 15_000;
/** How often the archiver pings the member, acknowledges stored entries, and checks whether an upload is due. */
const TICK_MS = 1_000;
/** A member that takes longer than this to answer a ping is too slow to record accurate times. */
const PING_MS_SLOW = 1_500;
/** The shortest time between two switches away from a member with unusable times. The other members may be no better. */
const LEAVE_INTERVAL_MS = 30_000;
/**
 * After a longer period without trusted times, the archive needs a new snapshot. A restore from the existing ones could not reach
 * the times after that period.
 */
const UNTIMED_MS_MAX = 20_000;
/** How long the member may hold back entries. They are stored only every few seconds, so they need not arrive at once. */
const DELAY_MS_MAX = 250;

/** The cluster whose log is archived, and the folder of its history. */
interface Archived {
  readonly clusterId: bigint;
  readonly folder: string;
}

export class ArchiveAgent {
  readonly #options: AgentOptions;
  /** Null before the first contact. */
  #archived: Archived | null = null;
  /** Null until the first entry to archive is known, at the start of an archive or after a gap. */
  #writer: LogWriter | null = null;
  #reader: LogReader | null = null;
  /**
   * Whether this process has read any log. Recent objects in a history normally mean that another archiver is writing there. If
   * this is set, `#onOtherHistory` takes those in the current history for this process's own.
   */
  #hasReadLog = false;
  readonly #clocks: Clocks;
  /** When the archiver last left a member because of its times. */
  #leftAtMs = Number.NEGATIVE_INFINITY;
  /** Since when the member's times have not been trusted; null if they are trusted. */
  #untimedSinceMs: number | null = null;

  constructor(options: AgentOptions) {
    this.#options = options;
    this.#clocks = new Clocks(options.time);
  }

  /** Runs until the signal is aborted. Failures are reported and retried. */
  async run(): Promise<void> {
    const { signal, time, upkeep, state } = this.#options;
    for (let failures = 0; !signal.aborted; failures++) {
      const began = time.now();
      // Tells the liveness check that this loop still runs.
      state.progress.onLoopPass();
      try {
        // A session returns the member that it has left. The next member is then tried without a pause, so that few entries are
        // written before that member reports their times.
        let leftMember = await this.#runSession(null);
        while (leftMember !== null) leftMember = await this.#runSession(leftMember);
      } catch (thrown) {
        this.#onFailure("log", thrown);
        // Store what has arrived. The cluster may be lost, and these entries are then the only copy.
        this.#writer?.beginUpload();
      }
      if (time.now() - began > STABLE_SESSION_MS) failures = 0;
      await sleep(time, backoffMs(BACKOFF, failures + 1), signal);
    }
    await upkeep.settle();
    await this.#writer?.awaitUpload().catch(() => {});
  }

  /**
   * Reads from one member other than `avoided`, until the stream ends. Returns the member's endpoint if the archiver has left it
   * because its times were unusable, and otherwise null.
   */
  async #runSession(avoided: string | null): Promise<string | null> {
    const { signal, logger } = this.#options;
    const source = { ...this.#options.source, signal };
    const client = await openClient(source);
    try {
      const endpoints = source.endpoints.filter((each) => each !== avoided);
      const { preferred } = await findCurrent(client, { ...source, endpoints });
      const { endpoint, name, clusterId } = preferred;
      const archived =
        this.#archived?.clusterId === clusterId
          ? this.#archived
          : await this.#enterHistory(clusterId);
      const reader = await this.#openWithTimeout(client, archived, endpoint);
      this.#reader = reader;
      const writer = this.#writer ?? (await this.#beginHistory(archived, reader));
      logger.info({ member: name, index: writer.nextIndex }, "archiving the log");
      return (await this.#readLog(client, reader, writer)) === "left" ? endpoint : null;
    } catch (thrown) {
      // Entries count as lost only if no member could open the stream with them, which leaves `#reader` null. If they disappear
      // in the middle of a stream, another member may still have them. The next session finds out.
      const isGone = thrown instanceof LogGoneError && this.#reader === null;
      if (isGone) await this.#onGone(thrown.firstIndex);
      else if (isOtherHistory(thrown)) await this.#onOtherHistory(thrown);
      else throw thrown instanceof StoreError ? thrown : toTransferError(thrown);
      return null;
    } finally {
      this.#reader?.close();
      this.#reader = null;
      client.close();
    }
  }

  /** Opens the stream of the log. Gives up on a member that accepts the stream but never begins it. */
  async #openWithTimeout(client: Client, archived: Archived, endpoint: string): Promise<LogReader> {
    const { time, signal } = this.#options;
    const timeout = new AbortController();
    const cancel = time.after(OPEN_MS_MAX, () => timeout.abort(noContactError(endpoint)));
    try {
      return await this.#openStream(
        client,
        archived,
        endpoint,
        AbortSignal.any([signal, timeout.signal]),
      );
    } finally {
      cancel();
    }
  }

  /**
   * Opens the stream of the log. Without a writer, it begins at the member's oldest entry. Otherwise there are two steps:
   * 1. Open a stream at the next entry to archive. This shows that a member can continue the archived log.
   * 2. Replace it with a stream that begins a little earlier, if that member still has those entries.
   */
  async #openStream(
    client: Client,
    { clusterId }: Archived,
    endpoint: string,
    signal: AbortSignal,
  ): Promise<LogReader> {
    const common = {
      reader: LOG_READER_NAME,
      clusterId,
      endpoint,
      maxDelayMs: DELAY_MS_MAX,
      signal,
    };
    const writer = this.#writer;
    if (writer === null) return await client.log.read(common);
    const atNextEntry = { ...common, fromIndex: writer.nextIndex, previousTerm: writer.lastTerm };
    const reader = await client.log.read(atNextEntry).catch((thrown: unknown) => {
      if (!(thrown instanceof LogGoneError)) throw thrown;
      // This member may have a shorter log than the others, so try any member.
      return client.log.read({ ...atNextEntry, endpoint: undefined });
    });
    // The last entry is read again to compare it with the archived one. Entries whose marks have not arrived are read again too,
    // because a member sends a mark only together with its entry.
    const fromIndex = Math.min(writer.unmarkedIndex, writer.nextIndex - 1);
    const atEarlierEntry = { ...common, endpoint: reader.endpoint, fromIndex };
    try {
      const earlier = await client.log.read(atEarlierEntry);
      reader.close();
      return earlier;
    } catch (thrown) {
      if (!(thrown instanceof LogGoneError)) throw thrown;
      if (writer.unmarkedIndex < writer.nextIndex) writer.onTimesGone();
      return reader;
    }
  }

  /**
   * Reads the log until the stream ends ("ended"), or until the archiver leaves the member because of its times ("left"). The
   * loop waits for the next tick or the next batch of entries, whichever comes first:
   * - At a tick, which yields null, it checks that the member is still usable, and starts an upload if one is due.
   * - At a batch, it checks the entries and their mark, and passes them to the writer.
   */
  async #readLog(client: Client, reader: LogReader, writer: LogWriter): Promise<"ended" | "left"> {
    const { time, state, upkeep, intervalMs, signal } = this.#options;
    const watch = new MemberWatch({ client, reader, clocks: this.#clocks, time, signal });
    const batches = reader[Symbol.asyncIterator]();
    const tick = (): Promise<null> => sleep(time, TICK_MS, signal).then(() => null);
    // Reading begins after the first ping, so that no time is taken from this member before its clock was compared.
    let nextBatch = watch.answered.then(() => batches.next());
    let nextTick = tick();
    let uploadAtMs = time.now() + intervalMs;
    this.#onTick(watch, writer);
    for (;;) {
      const next = await Promise.race([nextBatch, nextTick]);
      signal.throwIfAborted();
      state.progress.onLoopPass();
      if (next === null) {
        if (watch.silentMs > PING_MS_MAX) throw noContactError(reader.endpoint);
        if (upkeep.hasLostLogOf(writer)) {
          // Without a writer, the next session begins the history again.
          await writer.flush();
          this.#writer = null;
          state.onLogStart(0);
          return "ended";
        }
        const hasBadTimes = watch.silentMs > PING_MS_SLOW || watch.hasWrongClock;
        if (hasBadTimes && this.#tryToLeave()) return "left";
        this.#onTick(watch, writer);
        uploadAtMs = this.#maybeUpload(watch, writer, uploadAtMs);
        upkeep.onTick(writer, watch.isFrozen);
        nextTick = tick();
        continue;
      }
      if (next.done === true) return "ended";
      if (writer.contradicts(next.value))
        throw otherHistoryError(`its entry ${writer.nextIndex - 1} is not the archived one`);
      this.#hasReadLog = true;
      const { mark } = next.value;
      const isNewMark = mark !== null && mark.index >= writer.unmarkedIndex;
      const isConfirmed = mark === null || watch.confirms(mark);
      // The member flags a mark as late if its time may be much later than its entries. Another member may have a better time for
      // a late or untrusted mark. The first mark of a log is late at every member, so it is no reason to leave.
      const isUnusableMark = isNewMark && (!isConfirmed || (mark.isLate && writer.markedIndex > 0));
      if (isUnusableMark && !watch.isFrozen && this.#tryToLeave()) return "left";
      writer.add(next.value, isConfirmed);
      if (writer.isFull) {
        // Entries after a freeze are not stored, so the writer cannot be emptied, and the session ends. No new session begins
        // while the cluster is frozen.
        if (watch.isFrozenAtOrBefore(writer.markedIndex)) throw toTransferError(watch.obstacle);
        await writer.awaitUpload();
        writer.beginUpload();
      }
      nextBatch = batches.next();
      nextBatch.catch(() => {}); // thrown when it is awaited
    }
  }

  /** Begins the upload that is planned for `uploadAtMs`, if it is due. Returns the time of the next upload. */
  #maybeUpload(watch: MemberWatch, writer: LogWriter, uploadAtMs: number): number {
    const { time, intervalMs } = this.#options;
    // Once the log is stored up to a freeze, uploads stop. New objects here would keep the archiver of the cluster that takes
    // over from starting. Later entries stay in memory, because the freeze may end.
    if (watch.isFrozenAtOrBefore(writer.markedIndex)) return uploadAtMs;
    // Adding half a tick starts the upload at the tick that is closest to its time.
    const isDue = time.now() + TICK_MS / 2 >= uploadAtMs;
    if (!isDue) return uploadAtMs;
    const nextUploadAtMs = time.now() + intervalMs;
    writer.beginUpload();
    return nextUploadAtMs;
  }

  /** Returns whether the archiver may switch to another member now, and if so, records the time of the switch. */
  #tryToLeave(): boolean {
    const { time, source } = this.#options;
    if (source.endpoints.length < 2 || time.now() - this.#leftAtMs < LEAVE_INTERVAL_MS)
      return false;
    this.#leftAtMs = time.now();
    return true;
  }

  /**
   * Acknowledges the stored entries, and pings the member. Reports a problem while the member's times cannot be used, and
   * requests a new snapshot when a long period without times has ended.
   */
  #onTick(watch: MemberWatch, writer: LogWriter): void {
    const { time, state, upkeep } = this.#options;
    this.#acknowledge();
    watch.maybePing((answer) => {
      state.onPingAnswer(answer);
      state.onSuccess("log");
      if (answer.unixMs !== null) writer.onIdle(answer.index, answer.unixMs);
    });
    if (!watch.hasAnswered) return;
    // The obstacle is a freeze or a wrong clock. Either one keeps new entries from being restored by their time.
    const { obstacle } = watch;
    if (obstacle !== null) {
      if (this.#untimedSinceMs === null) this.#onFailure("time", obstacle);
      this.#untimedSinceMs ??= time.now();
      return;
    }
    state.onSuccess("time");
    const untimedMs = time.now() - (this.#untimedSinceMs ?? time.now());
    if (untimedMs > UNTIMED_MS_MAX) upkeep.onBreak("log timestamps are available again");
    this.#untimedSinceMs = null;
  }

  /** Finds the history of this cluster in the archive, and the entry after which archiving continues. */
  async #enterHistory(clusterId: bigint): Promise<Archived> {
    const { archive, time, signal, upkeep, state } = this.#options;
    // Finish the history of the previous cluster, if there was one.
    await this.#writer?.flush();
    await this.#writer?.storeTail();
    const { folder, history } = await findPlace(archive, clusterId, signal);
    if (history === null && !(await this.#hasPredecessorHere())) {
      await upkeep.pinDismissals(clusterId.toString(16));
      await assertFolderIsFree(archive, this.#archived?.folder ?? null, time, signal);
    }
    const archived = { clusterId, folder };
    const resume = history === null ? null : await findResume(archive, history, signal);
    state.onLogStart(resume?.position.index ?? 0);
    if (resume !== null) state.onStored(resume.position.index, resume.mark);
    const lastGaplessRange = history === null ? undefined : stretchesOf(history).at(-1);
    if (lastGaplessRange !== undefined) {
      // Only snapshots from this index on count as recent ones, because a restore cannot get past a gap or a damaged segment. So
      // if the last segment is damaged, no earlier snapshot counts.
      const intactFromIndex =
        resume?.isDamaged === true ? lastGaplessRange.last + 1 : lastGaplessRange.first;
      await upkeep.enter(history, intactFromIndex);
    }
    this.#writer = resume === null ? null : this.#writerAfter(archived, resume);
    this.#archived = archived;
    return archived;
  }

  /** If so, the folder is this cluster's, even if a copy of the cluster has begun to write there. */
  async #hasPredecessorHere(): Promise<boolean> {
    const { archive, replaced, signal } = this.#options;
    if (replaced.length === 0) return false;
    return (await archive.inventory(signal)).some(({ clusterId }) => replaced.includes(clusterId));
  }

  /** Begins a history, or continues it after a gap. */
  async #beginHistory(archived: Archived, reader: LogReader): Promise<LogWriter> {
    const { archive, cluster, time, signal, upkeep, logger } = this.#options;
    const { firstIndex, version, beganEmpty, emptyAtUnixMs } = reader;
    const { clusterId, folder } = archived;
    // Across a gap, no entry can show that an empty cluster has taken the place of one with the same ID.
    const origin = await archive.json(originKey(folder), signal).catch(nullIfDamaged);
    const isYounger = emptyAtUnixMs > Date.parse(String(origin?.["created"]));
    if (isYounger && emptyAtUnixMs !== origin?.["emptyAtUnixMs"])
      throw otherHistoryError("its cluster began empty after this archive did");
    await archive.createJson(
      originKey(folder),
      {
        formatVersion: 1,
        cluster,
        clusterId: clusterId.toString(16),
        version,
        firstIndex,
        beganEmpty,
        emptyAtUnixMs,
        created: new Date(time.wall()).toISOString(),
      },
      signal,
      this.#clocks,
    );
    await upkeep.enter(null, firstIndex);
    logger.info({ folder: archive.objects.uri(folder), firstIndex }, "started a new archive");
    // The entry before the first one was never read, so its term and hash are unknown.
    const position = { index: firstIndex - 1, term: 0, hash: UNKNOWN_HASH };
    this.#writer = this.#writerAfter(archived, { position, mark: null, tailMarks: [] });
    return this.#writer;
  }

  #writerAfter({ clusterId, folder }: Archived, resume: Resume): LogWriter {
    const { archive, time, upkeep, signal } = this.#options;
    return new LogWriter({
      clocks: this.#clocks,
      time,
      onBreak: (reason) => upkeep.onBreak(reason),
      archive,
      folder,
      clusterId,
      ...resume,
      retry: (upload) => this.#retry(upload),
      onStored: (segment) => this.#onStored(segment),
      signal,
    });
  }

  #onStored({ bytes, last, mark }: BuiltSegment): void {
    const { state } = this.#options;
    state.uploadedBytes += bytes.length;
    state.onStored(last.index, mark);
  }

  /**
   * Tells the cluster the last entry that is stored together with its mark. A successor continues after that entry. The
   * acknowledgment is repeated even without progress, because the cluster forgets a silent reader.
   */
  #acknowledge(): void {
    const index = this.#writer?.markedIndex ?? 0;
    if (index > 0) this.#reader?.ack(index);
  }

  /** Repeats an upload until it succeeds. Keeps acknowledging meanwhile, so that the cluster keeps the log for the archiver. */
  async #retry(upload: () => Promise<void>): Promise<void> {
    const { signal, time, state } = this.#options;
    for (let failures = 0; ; failures++) {
      try {
        await upload();
        state.onSuccess("store");
        return;
      } catch (thrown) {
        signal.throwIfAborted();
        this.#onFailure("store", thrown);
        this.#acknowledge();
        state.progress.onLoopPass();
      }
      await sleep(time, backoffMs(BACKOFF, failures + 1), signal);
    }
  }

  /**
   * Handles a cluster that no longer has the next entry, because the archiver or the object store was unavailable for too long.
   * `firstIndex` is the oldest entry that the cluster has. Unless another archiver has stored the missing entries, the writer is
   * dropped, and the next session continues after a gap.
   */
  async #onGone(firstIndex: number): Promise<void> {
    const { archive, signal, state, logger } = this.#options;
    const archived = this.#archived;
    if (archived === null) return;
    await this.#writer?.flush();
    // Another archiver may have stored the missing entries.
    const { history } = await findPlace(archive, archived.clusterId, signal);
    const resume = history === null ? null : await findResume(archive, history, signal);
    const storedIndex = resume?.position.index ?? 0;
    if (resume !== null && storedIndex + 1 >= firstIndex) {
      this.#writer = this.#writerAfter(archived, resume);
      return;
    }
    this.#writer = null;
    state.onLogStart(storedIndex);
    state.gaps++;
    const missing = { from: storedIndex + 1, to: firstIndex - 1 };
    logger.warn(missing, "entries are missing from the archive: the cluster no longer has them");
  }

  /**
   * Begins a new history, because the cluster's log no longer continues the archived one. That happens if the disks of the
   * cluster were replaced by older ones.
   */
  async #onOtherHistory(thrown: unknown): Promise<void> {
    const archived = this.#archived;
    if (archived === null) return;
    const { archive, time, signal, state, logger } = this.#options;
    await this.#writer?.flush();
    // This may also be a different cluster, since clusters that were started with the same flags have the same id. So check that
    // no other archiver is writing here. The current history is exempt only if this process has been writing it.
    await assertFolderIsFree(archive, this.#hasReadLog ? archived.folder : null, time, signal);
    this.#writer = null;
    const folder = folderAfter(archived.folder);
    this.#archived = { ...archived, folder };
    state.onLogStart(0);
    logger.warn({ reason: String(thrown), folder }, "archive continues in a new folder");
  }

  #onFailure(work: Work, thrown: unknown): void {
    const { signal, state, logger } = this.#options;
    if (!signal.aborted) logger.warn(state.onFailure(work, thrown), PROBLEMS[work]);
  }
}

function noContactError(endpoint: string): ClientError {
  return new ClientError("unavailable", `${endpoint} has lost contact with its cluster`);
}

/** Returns an error that `isOtherHistory` recognizes. */
function otherHistoryError(evidence: string): ClientError {
  return new ClientError("failedPrecondition", `the log has ${OTHER_HISTORY_MARKER}: ${evidence}`);
}
