/**
 * Tracks the status of an archiver, the process that copies a cluster's log and snapshots to an object store. The status has the
 * archiver's problems, its lag, and the times that can be restored.
 *
 * A span is timed if a restore can select a time in it, and not only a revision. The status shows only timed spans. The times
 * come from marks.
 *
 * The lag is measured with pings. The archiver regularly asks a member for the cluster's last index. Once the log is stored up to
 * that index, the ping is covered: the archive has everything that was written before it. The lag is the age of the last covered
 * ping.
 */
import type { Mark } from "../../archive/segment.ts";
import { timeText } from "../../base/time-text.ts";
import type { Time } from "../../process/time.ts";
import type { LeftBehind } from "../succession.ts";
import { type Difference, type TransferFailure, toFailure } from "../transfer/result.ts";
import type { KeptHistory, KeptSnapshot } from "./kept.ts";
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
  /** The other clusters in the folder whose data this one did not get. Absent if there are none. */
  readonly leftBehind?: readonly LeftBehind[];
  /** The other histories whose last state outlasts the window, including those above. Absent if there are none. */
  readonly kept?: readonly KeptHistory[];
  /** The newest snapshot that a second member has confirmed, if it has outlasted its log. Only in `archive status`. */
  readonly keptSnapshot?: KeptSnapshot;
  /** The last time that this archiver has seen members with different data. Absent if it has not. */
  readonly difference?: Difference;
  /** Why the archive does not proceed; null if it does. */
  readonly problem: Pick<TransferFailure, "reason" | "message"> | null;
}

/** The parts of the archiver's work, each of which fails and recovers on its own. */
export type Work =
  | "log"
  | "store"
  | "time"
  | "snapshot"
  | "review"
  | "deletion"
  | "tail"
  | "proof"
  | "presence";

export const PROBLEMS: Readonly<Record<Work, string>> = {
  log: "cannot read the log of the cluster",
  store: "cannot store the log",
  time: "cannot determine the log's timestamps",
  snapshot: "cannot store a snapshot",
  review: "cannot determine what can be restored",
  deletion: "cannot delete what is older than the window",
  tail: "cannot record that nothing was written recently",
  proof: "cannot read the result of the last test restore",
  presence: "cannot confirm that the snapshots are readable",
};

/** The answer to a ping: at the time of the ping, the cluster had no entry after `index`. */
export interface PingAnswer {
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
const UNCOVERED_PINGS_MAX = 1_000;

export class ArchiveState {
  readonly #time: Pick<Time, "now" | "wall">;
  readonly #startedMs: number;
  readonly #problems = new Map<Work, TransferFailure>();
  #timedSpans: readonly Span[] = [];
  /** The pings that are not covered yet, the oldest first. */
  #uncoveredPings: PingAnswer[] = [];
  /** The last ping whose entries are all stored. */
  #lastCoveredPing: PingAnswer | null = null;
  /** The wall time of the last stored mark that is timed; 0 if none is known. */
  #lastMarkUnixMs = 0;
  /** Whether the entries being stored now continue the last timed span. False while the archive waits for a new snapshot. */
  #isLastSpanCurrent = true;
  #difference: Difference | null = null;
  readonly progress: Progress;
  /** The last log entry that is stored. */
  index = 0;
  /** The last revision that is stored; 0 until it is known. */
  revision = 0;
  provedAtMs: number | null = null;
  leftBehind: readonly LeftBehind[] = [];
  kept: readonly KeptHistory[] = [];
  uploadedBytes = 0;
  failures = 0;
  /**
   * How often the cluster had dropped entries before this process could read them. This is a counter for the metrics. The `gaps`
   * in the status are computed from the spans instead.
   */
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

  onDifference(members: readonly string[]): void {
    this.#difference = { time: timeText(this.#time.wall()), members };
  }

  onSuccess(work: Work): void {
    this.#problems.delete(work);
  }

  /** Whether what is stored now can be restored by its time. */
  get isRestorable(): boolean {
    return this.#isLastSpanCurrent && this.#timedSpans.length > 0;
  }

  /** Receives all spans, timed or not. The last of them is "current" if it reaches the entries being stored now. */
  onSpans(spans: readonly Span[], lastSpan: "current" | "ended"): void {
    this.#timedSpans = spans.filter(({ isTimed }) => isTimed);
    const last = spans.at(-1);
    this.#isLastSpanCurrent = lastSpan === "current" && last?.isTimed === true;
    if (last === undefined || lastSpan === "ended") return;
    // Until `onStored` has reported a mark, the end of the last span supplies the time and the revision.
    if (this.#lastMarkUnixMs === 0 && last.isTimed) this.#lastMarkUnixMs = last.toMs;
    if (this.revision === 0) this.revision = last.revision;
  }

  /** Records the result of the last proof. `proof` is null if there is none. */
  onProof(proof: Readonly<Record<string, unknown>> | null): void {
    const provedAt = proof?.["provedAt"];
    this.provedAtMs = typeof provedAt === "string" ? Date.parse(provedAt) : null;
  }

  /**
   * Called when the archiver starts on a log, or continues after a gap. That log is already stored up to the entry `index`.
   * Forgets the earlier progress.
   */
  onLogStart(index: number): void {
    this.index = index;
    this.revision = 0;
    this.#isLastSpanCurrent = false;
    this.#uncoveredPings = [];
    this.#lastCoveredPing = null;
  }

  /** Records that everything up to the entry `index` is stored. `mark` is the last stored mark. */
  onStored(index: number, mark: Omit<Mark, "index"> | null): void {
    this.index = Math.max(this.index, index);
    if (mark !== null) {
      if (mark.isUntimed !== true) this.#lastMarkUnixMs = mark.unixMs;
      this.revision = mark.revision;
    }
    this.#coverPings();
  }

  onPingAnswer(answer: PingAnswer): void {
    if (this.#uncoveredPings.length < UNCOVERED_PINGS_MAX) this.#uncoveredPings.push(answer);
    this.#coverPings();
  }

  /** Until when nothing was written after the last stored entry; null if something was, or the time is unknown. */
  get idleUnixMs(): number | null {
    const isIdle = this.#uncoveredPings.length === 0 && this.#lastCoveredPing?.index === this.index;
    return isIdle ? (this.#lastCoveredPing?.unixMs ?? null) : null;
  }

  get lagSeconds(): number {
    const coveredAtMs = this.#lastCoveredPing?.atMs ?? this.#startedMs;
    const lagMs = this.#time.now() - coveredAtMs;
    // Before the archiver has caught up for the first time, the archive may be older than the process.
    const mayPredateProcess = this.#lastCoveredPing === null && this.#lastMarkUnixMs > 0;
    const lastMarkAgeMs = mayPredateProcess ? this.#time.wall() - this.#lastMarkUnixMs : 0;
    return Math.max(lagMs, lastMarkAgeMs) / 1000;
  }

  status(): ArchiveStatus {
    const first = this.#timedSpans[0];
    const { lagSeconds, provedAtMs } = this;
    const [problem = null] = this.#problems.values();
    const lastSpanEndMs = this.#timedSpans.at(-1)?.toMs ?? 0;
    // A current span has grown since `onSpans`: up to the last stored mark, and beyond it while nothing was written.
    const toMs = this.#isLastSpanCurrent
      ? Math.max(lastSpanEndMs, this.#lastMarkUnixMs, this.idleUnixMs ?? 0)
      : lastSpanEndMs;
    return {
      restorableFrom: first === undefined ? null : spanStartText(first.fromMs),
      restorableTo: first === undefined ? null : timeText(toMs),
      revision: this.revision,
      index: this.index,
      lagSeconds: Math.round(lagSeconds * 10) / 10,
      gaps: gapsBetween(this.#timedSpans),
      provedAt: provedAtMs === null ? null : timeText(provedAtMs),
      ...(this.leftBehind.length === 0 ? {} : { leftBehind: this.leftBehind }),
      ...(this.kept.length === 0 ? {} : { kept: this.kept }),
      ...(this.#difference === null ? {} : { difference: this.#difference }),
      problem: problem === null ? null : { reason: problem.reason, message: problem.message },
    };
  }

  /** Drops the pings whose entries are now stored, and remembers the last of them. */
  #coverPings(): void {
    const position = this.#uncoveredPings.findLastIndex(({ index }) => index <= this.index);
    if (position < 0) return;
    this.#lastCoveredPing = this.#uncoveredPings[position] ?? null;
    this.#uncoveredPings = this.#uncoveredPings.slice(position + 1);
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
      gaps.push({ from: timeText(reachedMs), to: spanStartText(fromMs) });
    reachedMs = Math.max(reachedMs ?? 0, toMs);
  }
  return gaps;
}

/** Formats the start of a span. The text has no fractions of a second, so it is rounded up to a time that can be restored. */
export function spanStartText(fromMs: number): string {
  return timeText(fromMs + 999);
}
