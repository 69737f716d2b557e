/**
 * Tracks what an archiver reports about itself, such as its lag and the spans, the periods that can be restored without a gap.
 *
 * The lag is measured with pings. The archiver regularly asks a member for the cluster's last index. Once the log is stored up to
 * that index, the ping is covered: the archive has everything that was written before it. The lag is the age of the last covered
 * ping.
 */
import type { Mark } from "../../archive/segment.ts";
import { timeText } from "../../base/time-text.ts";
import type { Time } from "../../process/time.ts";
import { type TransferFailure, toFailure } from "../transfer/result.ts";
import { Progress } from "./progress.ts";
import type { Span } from "./restorable.ts";

/** Printed by `archive status`, and served by `archive run` at /status. Times are RFC 3339. */
export interface ArchiveStatus {
  /** Null until the first snapshot is stored, with the log after it. */
  readonly restorableFrom: string | null;
  readonly restorableTo: string | null;
  /** The last revision and the last log entry that are stored. */
  readonly revision: number;
  readonly index: number;
  /** Age of the newest state of the cluster that is stored completely. */
  readonly lagSeconds: number;
  /** Periods that cannot be restored, because their log is missing. */
  readonly gaps: readonly { readonly from: string; readonly to: string }[];
  /** When the archive was last restored and found equal to the cluster; null if never. */
  readonly provedAt: string | null;
  /** Why the archive does not proceed; null if it does. */
  readonly problem: Pick<TransferFailure, "reason" | "message"> | null;
}

/** The parts of the archiver's work, each of which fails and recovers on its own. */
export type Work = "log" | "store" | "time" | "snapshot" | "review" | "deletion" | "tail" | "proof";

export const PROBLEMS: Readonly<Record<Work, string>> = {
  log: "cannot read the log of the cluster",
  store: "cannot store the log",
  time: "cannot determine the log's timestamps",
  snapshot: "cannot store a snapshot",
  review: "cannot determine what can be restored",
  deletion: "cannot delete what is older than the window",
  tail: "cannot record that nothing was written recently",
  proof: "cannot read the result of the last test restore",
};

/** The answer to a ping: at the time of the ping, the cluster had no entry after `index`. */
export interface Seen {
  readonly index: number;
  /** The monotonic time of the ping. */
  readonly atMs: number;
  /** The wall time of the ping; null if no restore may rely on it. */
  readonly unixMs: number | null;
}

/**
 * The most pings that are remembered until their entries are stored. The limit is reached only while the object store is
 * unavailable.
 */
const SEEN_MAX = 1_000;

export class ArchiveState {
  readonly #time: Pick<Time, "now" | "wall">;
  readonly #startedMs: number;
  readonly #problems = new Map<Work, TransferFailure>();
  #spans: readonly Span[] = [];
  /** The pings that are not covered yet, the oldest first. */
  #seen: Seen[] = [];
  /** The last ping whose entries are all stored. */
  #covered: Seen | null = null;
  /** The wall time of the last stored timestamp; 0 if none is known. */
  #toMs = 0;
  /** Whether the entries being stored now continue the last span. False while the archive waits for a new snapshot. */
  #isCurrent = true;
  readonly progress: Progress;
  index = 0;
  revision = 0;
  provedAtMs: number | null = null;
  uploadedBytes = 0;
  failures = 0;
  gaps = 0;

  constructor(time: Pick<Time, "now" | "wall">) {
    this.#time = time;
    this.#startedMs = time.now();
    this.progress = new Progress(time);
  }

  onFailure(work: Work, thrown: unknown): TransferFailure {
    const failure = toFailure(thrown);
    this.#problems.set(work, failure);
    this.failures++;
    return failure;
  }

  onSuccess(work: Work): void {
    this.#problems.delete(work);
  }

  /** Whether what is stored now can be restored by its time. */
  get isRestorable(): boolean {
    return this.#isCurrent && this.#spans.length > 0;
  }

  /** Sets the spans. `isCurrent` says that the last span reaches the entries being stored now. */
  onSpans(spans: readonly Span[], isCurrent: boolean): void {
    this.#spans = spans.filter(({ isTimed }) => isTimed);
    const last = spans.at(-1);
    this.#isCurrent = isCurrent && last?.isTimed === true;
    if (last === undefined || !isCurrent) return;
    if (this.#toMs === 0 && last.isTimed) this.#toMs = last.toMs;
    if (this.revision === 0) this.revision = last.revision;
  }

  /** Records the result of the last proof (a test restore). `proof` is null if there is none. */
  onProof(proof: Readonly<Record<string, unknown>> | null): void {
    const provedAt = proof?.["provedAt"];
    this.provedAtMs = typeof provedAt === "string" ? Date.parse(provedAt) : null;
  }

  /** Forgets the progress in the previous log. The archiver starts on a log that is already stored up to the entry `index`. */
  enter(index: number): void {
    this.index = index;
    this.revision = 0;
    this.#isCurrent = false;
    this.#seen = [];
    this.#covered = null;
  }

  /** Records that everything up to the entry `index` is stored. `mark` is the last stored timestamp, with its revision. */
  onStored(index: number, mark: Omit<Mark, "index"> | null): void {
    this.index = Math.max(this.index, index);
    if (mark !== null) {
      if (mark.isUntimed !== true) this.#toMs = mark.unixMs;
      this.revision = mark.revision;
    }
    this.#cover();
  }

  /** Records the answer to a ping. */
  onSeen(seen: Seen): void {
    if (this.#seen.length < SEEN_MAX) this.#seen.push(seen);
    this.#cover();
  }

  /** Until when nothing was written after the last stored entry; null if something was, or the time is unknown. */
  get idleUnixMs(): number | null {
    const isIdle = this.#seen.length === 0 && this.#covered?.index === this.index;
    return isIdle ? (this.#covered?.unixMs ?? null) : null;
  }

  get lagSeconds(): number {
    const since = this.#covered?.atMs ?? this.#startedMs;
    const lagMs = this.#time.now() - since;
    // Before the archiver has caught up for the first time, the archive may be older than the process.
    const isOlder = this.#covered === null && this.#toMs > 0;
    return Math.max(lagMs, isOlder ? this.#time.wall() - this.#toMs : 0) / 1000;
  }

  status(): ArchiveStatus {
    const first = this.#spans[0];
    const { lagSeconds, provedAtMs } = this;
    const [problem = null] = this.#problems.values();
    const lastMs = this.#spans.at(-1)?.toMs ?? 0;
    const toMs = this.#isCurrent ? Math.max(lastMs, this.#toMs, this.idleUnixMs ?? 0) : lastMs;
    return {
      // Rounded up, since the text has no fractions of a second.
      restorableFrom: first === undefined ? null : timeText(first.fromMs + 999),
      restorableTo: first === undefined ? null : timeText(toMs),
      revision: this.revision,
      index: this.index,
      lagSeconds: Math.round(lagSeconds * 10) / 10,
      gaps: gapsBetween(this.#spans),
      provedAt: provedAtMs === null ? null : timeText(provedAtMs),
      problem: problem === null ? null : { reason: problem.reason, message: problem.message },
    };
  }

  /** Removes the pings whose entries are now stored from `#seen`, and keeps the last of them as `#covered`. */
  #cover(): void {
    const stored = this.#seen.findLastIndex(({ index }) => index <= this.index);
    if (stored < 0) return;
    this.#covered = this.#seen[stored] ?? null;
    this.#seen = this.#seen.slice(stored + 1);
  }
}

/**
 * Returns the periods between the spans. The time between two clusters, as after a switch to a standby, is a gap too, because the
 * later cluster may have accepted writes before its first snapshot.
 */
export function gapsBetween(spans: readonly Span[]): ArchiveStatus["gaps"] {
  const gaps: ArchiveStatus["gaps"][number][] = [];
  let reachedMs: number | null = null;
  for (const { fromMs, toMs } of spans.filter(({ isTimed }) => isTimed)) {
    if (reachedMs !== null && fromMs > reachedMs)
      gaps.push({ from: timeText(reachedMs), to: timeText(fromMs + 999) });
    reachedMs = Math.max(reachedMs ?? 0, toMs);
  }
  return gaps;
}
