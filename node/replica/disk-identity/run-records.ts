/**
 * Holds and saves what a member remembers across restarts, so that it and its peers can detect an empty or outdated disk.
 * disk-identity.ts and own-standing.ts make the decisions, and record them here. The file `RUNS` lists the member's own runs. The
 * file `SEEN`, which is saved in the background, has four things:
 *
 * - A sighting of each peer.
 * - The history of the member's last leader: the terms of its log, each with a random ID. Peers compare histories to tell whether
 *   their logs have diverged (history.ts).
 * - Whether this member is suspended.
 * - The settled runs: runs of this member whose data the disk lacks, but whose loss has been dealt with, such as by catching up.
 *
 * A suspension is stored as a made-up sighting of the member itself, with a run number that its disk has not reached. The
 * suspension ends when the member raises its run number past that one. For example, a member in run 7 that is suspended stores a
 * sighting of run 65,543 (see `SKIPPED_RUNS`), and continues as run 65,544 once it has caught up.
 */
import { isDeepStrictEqual } from "node:util";
import type { Sighting } from "../../../src/api/gen/peer.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import type { Replica } from "../consensus/replica.ts";
import { type Runs, saveSeen, type Seen, skipRuns } from "./runs.ts";
import { hasForgotten } from "./forgotten.ts";
import type { History } from "./history.ts";

/** How often the peers' applied indexes are saved, and a failed save is retried. All other changes are saved at once. */
const SAVE_INTERVAL_MS = 5_000;
/**
 * How many run numbers a suspension skips. The new number must exceed that of every sighting, including sightings that no peer
 * has reported yet.
 */
const SKIPPED_RUNS = 2 ** 16;
/** The run ID in the sighting that stands for a suspension, which names no real run. */
const NO_RUN_ID = 0n;
/** How many settled runs are kept. The oldest is dropped first. */
const SETTLED_RUNS_MAX = 16;

/** What the disk knew when the member started. */
export interface DiskAtStart {
  readonly runs: Runs;
  readonly seen: Seen;
  readonly term: number;
  readonly lastIndex: number;
  /**
   * The member has never heard of a leader, so it is either new or has lost its whole disk. It cannot have published its client
   * URLs from this disk.
   */
  readonly isBlank: boolean;
}

export class RunRecords {
  readonly #replica: Replica;
  #runs: Runs;
  #seen: Seen;
  /** Matters only while the member is suspended. See `isSuspensionUnsaved`. */
  #areSuspensionAndHistorySaved: boolean;
  #savedAtMs = 0;
  /** When `SEEN` must be written: not at all, at the next periodic save, or as soon as no other save is in progress. */
  #saveDue: "never" | "later" | "now" = "never";
  #saving: Promise<void> | null = null;

  constructor(replica: Replica, { runs, seen, term, lastIndex }: DiskAtStart) {
    this.#replica = replica;
    this.#runs = runs;
    this.#seen = seen;
    const disk = { run: runs.count, runIds: runs.ids, term, lastIndex };
    // `reinstate` writes `RUNS` before `SEEN`. After a crash between the two, `SEEN` has a suspension that the disk has passed.
    const isStillSuspended = hasForgotten(disk, this.#suspension);
    if (!isStillSuspended) seen.sightings.delete(replica.identity.memberId);
    this.#areSuspensionAndHistorySaved = this.isSuspended;
  }

  get runs(): Runs {
    return this.#runs;
  }

  /** The IDs of this member's settled runs. */
  get settled(): readonly bigint[] {
    return this.#seen.settled;
  }

  /** The history of the last leader that this member has followed, which may be the member itself. */
  get followed(): History {
    return this.#seen.history;
  }

  get isSuspended(): boolean {
    return this.#suspension !== null;
  }

  /**
   * Whether the member is suspended, and has yet to save the suspension or its leader's history. Until both are saved, the member
   * must not catch up. Otherwise, after a crash, it would look like a member that has forgotten nothing, or it could not show
   * where its new entries came from.
   */
  get isSuspensionUnsaved(): boolean {
    return this.isSuspended && !this.#areSuspensionAndHistorySaved;
  }

  get #suspension(): Sighting | null {
    return this.sightingOf(this.#replica.identity.memberId);
  }

  sightingOf(member: bigint): Sighting | null {
    return this.#seen.sightings.get(member) ?? null;
  }

  /** Records a sighting. It is saved at once, unless only its applied index has changed. */
  recordSighting(member: bigint, sighting: Sighting): void {
    const previous = this.sightingOf(member);
    this.#seen.sightings.set(member, sighting);
    const { run, runId, term, index } = sighting;
    if (previous?.run !== run || previous.runId !== runId || previous.term !== term)
      this.#saveNow();
    else if (previous.index !== index && this.#saveDue === "never") this.#saveDue = "later";
  }

  /** Records a suspension. `seenRun` is the run number in the peer's sighting that caused it, or 0 if there is none. */
  suspend(seenRun: number): void {
    const stored = this.#suspension;
    const highestUsedRun = Math.max(seenRun, this.#runs.count);
    // A stored suspension is enough if its run number is still above every one that the member is known to have used. Release
    // 0.1.0 (743dfa22) stored a peer's real sighting of the member instead of a made-up one. Such a sighting is always replaced.
    const isStoredEnough = stored?.runId === NO_RUN_ID && stored.run > highestUsedRun;
    if (isStoredEnough) return;
    const run = Math.max(highestUsedRun, stored?.run ?? 0) + SKIPPED_RUNS;
    this.#areSuspensionAndHistorySaved = false;
    this.recordSighting(this.#replica.identity.memberId, {
      run,
      runId: NO_RUN_ID,
      term: 0,
      index: 0,
    });
  }

  /**
   * Ends the suspension by raising the run number above all those that the member has used on other disks. If one of those disks
   * returns, peers then recognize it as outdated by its lower number. Returns whether the new number was saved, which fails on a
   * full disk.
   */
  reinstate(): boolean {
    const { dataDir, identity } = this.#replica;
    const pastSuspension = (this.#suspension?.run ?? this.#runs.count) + 1;
    const runs = skipRuns(dataDir, this.#runs, pastSuspension);
    const isSaved = runs !== this.#runs;
    if (!isSaved) return false;
    this.#runs = runs;
    this.#seen.sightings.delete(identity.memberId);
    this.#saveNow();
    return true;
  }

  /**
   * Records that the loss of a run's data has been dealt with. A peer may still report a sighting of that run, but that no longer
   * suspends this member. The current run is never settled.
   */
  settleRun(runId: bigint): void {
    if (this.settled.includes(runId) || runId === this.#runs.ids.at(-1)) return;
    this.#seen = { ...this.#seen, settled: [...this.settled, runId].slice(-SETTLED_RUNS_MAX) };
    this.#saveNow();
  }

  /** Saves the history of the current leader. */
  saveLeaderHistory(history: History): void {
    if (isDeepStrictEqual(history, this.#seen.history)) return;
    this.#seen = { ...this.#seen, history };
    this.#areSuspensionAndHistorySaved = false;
    this.#saveNow();
  }

  tick(nowMs: number): void {
    if (nowMs - this.#savedAtMs > SAVE_INTERVAL_MS) this.#save();
  }

  /** Resolves once everything is saved. */
  async close(): Promise<void> {
    await this.#saving;
    this.#save();
    await this.#saving;
  }

  #saveNow(): void {
    this.#saveDue = "now";
    this.#save();
  }

  /** Saves `SEEN` if it has changed. If the write fails, the member keeps running, and only knows less after a restart. */
  #save(): void {
    if (this.#saving !== null || this.#saveDue === "never") return;
    const { dataDir, identity, logger, machine } = this.#replica;
    this.#saveDue = "never";
    this.#savedAtMs = performance.now();
    for (const peer of this.#seen.sightings.keys()) {
      if (peer !== identity.memberId && machine.members.isRemoved(peer))
        this.#seen.sightings.delete(peer);
    }
    const [savedSuspension, savedHistory] = [this.#suspension, this.followed];
    this.#saving = saveSeen(dataDir, identity, this.#seen)
      .then(
        () => {
          // If either has changed during the write, the file is already outdated.
          this.#areSuspensionAndHistorySaved =
            savedSuspension === this.#suspension && savedHistory === this.followed;
        },
        (error: unknown) => {
          const reason = QuorateError.from(error).message;
          logger.warn({ reason }, "cannot save the last known state of the peers");
          this.#saveDue = "later";
        },
      )
      .then(() => {
        this.#saving = null;
        if (this.#saveDue === "now") this.#save();
      });
  }
}
