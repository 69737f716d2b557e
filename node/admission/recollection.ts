/** Keeps what a member remembers about its own runs and those of its peers, in the files `RUNS` and `SEEN`. */
import { isDeepStrictEqual } from "node:util";
import type { Sighting } from "../../src/api/gen/peer.ts";
import { QuorateError } from "../../src/base/errors.ts";
import type { Replica } from "../consensus/replica.ts";
import type { DataDir } from "../storage/data-dir.ts";
import { type Runs, saveSeen, type Seen, skipRuns } from "./runs.ts";
import { hasForgotten } from "./forgotten.ts";
import type { History } from "./history.ts";

/** How often the peers' applied indexes are saved, and a failed save is retried. All other changes are saved at once. */
const SAVE_MS = 5_000;
/** How many run numbers a suspension skips. No peer can have seen this many runs beyond those that the other peers report. */
const SKIPPED_RUNS = 2 ** 16;
const SETTLED_MAX = 16;

/** What the disk knew when the member started. */
export interface Recalled {
  readonly runs: Runs;
  readonly seen: Seen;
  readonly term: number;
  readonly lastIndex: number;
  /** The member has never heard of a leader, so it cannot have published its client URLs. */
  readonly isBlank: boolean;
}

export interface RecollectionContext extends Replica {
  readonly dataDir: DataDir;
}

export class Recollection {
  readonly #context: RecollectionContext;
  #runs: Runs;
  #seen: Seen;
  #isSuspensionSaved: boolean;
  #savedAtMs = 0;
  #due: "never" | "later" | "now" = "never";
  #saving: Promise<void> | null = null;

  constructor(context: RecollectionContext, { runs, seen, term, lastIndex }: Recalled) {
    this.#context = context;
    this.#runs = runs;
    this.#seen = seen;
    const disk = { run: runs.count, runIds: runs.ids, term, lastIndex };
    if (!hasForgotten(disk, this.#suspension)) seen.sightings.delete(context.identity.memberId);
    this.#isSuspensionSaved = this.isSuspended;
  }

  get runs(): Runs {
    return this.#runs;
  }

  get settled(): readonly bigint[] {
    return this.#seen.settled;
  }

  /** The history of the last leader that this member has followed, or has been. */
  get followed(): History {
    return this.#seen.history;
  }

  get isSuspended(): boolean {
    return this.#suspension !== null;
  }

  /**
   * While this is true, the member must not begin to catch up. After a crash, it would look like a member that has forgotten
   * nothing, or it could not show where its new entries came from.
   */
  get isSuspensionUnsaved(): boolean {
    return this.isSuspended && !this.#isSuspensionSaved;
  }

  get #suspension(): Sighting | null {
    return this.sightingOf(this.#context.identity.memberId);
  }

  sightingOf(member: bigint): Sighting | null {
    return this.#seen.sightings.get(member) ?? null;
  }

  note(member: bigint, sighting: Sighting): void {
    const before = this.sightingOf(member);
    this.#seen.sightings.set(member, sighting);
    const { run, runId, term, index } = sighting;
    if (before?.run !== run || before.runId !== runId || before.term !== term) this.#saveNow();
    else if (before.index !== index && this.#due === "never") this.#due = "later";
  }

  /**
   * Records a suspension as a sighting of this member itself, with a run number far beyond `seenRun`. The disk matches that
   * sighting only after `reinstate`.
   */
  suspend(seenRun: number): void {
    const before = this.#suspension;
    if (before?.runId === 0n && before.run > Math.max(seenRun, this.#runs.count)) return;
    const run = Math.max(seenRun, before?.run ?? 0, this.#runs.count) + SKIPPED_RUNS;
    this.#isSuspensionSaved = false;
    this.note(this.#context.identity.memberId, { run, runId: 0n, term: 0, index: 0 });
  }

  /**
   * Ends the suspension by skipping all run numbers that the member has used on other disks, which makes those disks older
   * copies. Returns whether that was saved, which fails on a full disk.
   */
  reinstate(): boolean {
    const { dataDir, identity } = this.#context;
    const runs = skipRuns(dataDir, this.#runs, (this.#suspension?.run ?? this.#runs.count) + 1);
    if (runs === this.#runs) return false;
    this.#runs = runs;
    this.#seen.sightings.delete(identity.memberId);
    this.#saveNow();
    return true;
  }

  /** From now on, a sighting of that run does not count against this member. */
  settle(runId: bigint): void {
    if (this.settled.includes(runId) || runId === this.#runs.ids.at(-1)) return;
    this.#seen = { ...this.#seen, settled: [...this.settled, runId].slice(-SETTLED_MAX) };
    this.#saveNow();
  }

  follow(history: History): void {
    if (isDeepStrictEqual(history, this.#seen.history)) return;
    this.#seen = { ...this.#seen, history };
    this.#isSuspensionSaved = false;
    this.#saveNow();
  }

  tick(nowMs: number): void {
    if (nowMs - this.#savedAtMs > SAVE_MS) this.#save();
  }

  /** Resolves once everything is saved. */
  async close(): Promise<void> {
    await this.#saving;
    this.#save();
    await this.#saving;
  }

  #saveNow(): void {
    this.#due = "now";
    this.#save();
  }

  /** Saves `SEEN` if it has changed. If the write fails, the member keeps running, and only knows less after a restart. */
  #save(): void {
    if (this.#saving !== null || this.#due === "never") return;
    const { dataDir, identity, logger, machine } = this.#context;
    this.#due = "never";
    this.#savedAtMs = performance.now();
    for (const peer of this.#seen.sightings.keys()) {
      if (peer !== identity.memberId && machine.members.isRemoved(peer))
        this.#seen.sightings.delete(peer);
    }
    const [suspension, followed] = [this.#suspension, this.followed];
    this.#saving = saveSeen(dataDir, identity, this.#seen)
      .then(
        () => {
          this.#isSuspensionSaved = suspension === this.#suspension && followed === this.followed;
        },
        (error: unknown) => {
          const reason = QuorateError.from(error).message;
          logger.warn({ reason }, "cannot save the last known state of the peers");
          this.#due = "later";
        },
      )
      .then(() => {
        this.#saving = null;
        if (this.#due === "now") this.#save();
      });
  }
}
