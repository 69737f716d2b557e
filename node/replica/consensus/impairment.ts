/**
 * Judges whether a member is impaired: clearly slower than a quorum of the other voters, for long enough. If all members are
 * equally slow, none is impaired. The judgment is pure; `health-monitor.ts` measures and acts.
 *
 * The judge collects evidence, which is an amount of time. Evidence grows while the member is slower, and shrinks otherwise. The
 * verdict, which names the cause of the impairment, begins when there is enough evidence, and ends when none is left.
 *
 * For example, with an election timeout of 1 s, a member whose disk has been slower for 1 s gets the verdict "disk". If the fault
 * goes on, the evidence stops growing at 3 s. Once the disk has recovered, the evidence shrinks at half speed, so the verdict
 * ends 6 s later.
 */
import type { Impairment } from "../../../src/api/impairments.ts";

/** For each possible cause of an impairment, how long it makes a request wait, in milliseconds. */
export type Delays = Readonly<Record<Impairment, number>>;

/** Delays below this share of the election timeout are harmless. etcd's tuning guide also expects a round trip within a tenth. */
const HARMLESS_TIMEOUT_SHARE = 1 / 10;
const HARMLESS_MS_MIN = 100;
/**
 * A healthy member in another region may need this share of the election timeout for a round trip, or `DISTANT_MS_MIN` if that is
 * longer.
 */
const DISTANT_TIMEOUT_SHARE = 1 / 4;
const DISTANT_MS_MIN = 250;
/** A member is clearly slower than another one if its delay is more than this many times as long. */
const CLEARLY = 4;
/** A member is impaired once it has been slower for this many election timeouts. */
const IMPAIRED_AFTER_TIMEOUTS = 1;
/**
 * The most evidence that one sample adds, in election timeouts. It takes at least two samples to reach a verdict, because a
 * single pause, however long, says nothing about the time after it.
 */
const SAMPLE_TIMEOUTS_MAX = 0.5;
/** The most evidence that is kept, in election timeouts. */
const EVIDENCE_TIMEOUTS_MAX = 3;
/**
 * The speed at which the evidence against an impaired member shrinks, relative to the time that passes. It is low so that the
 * member stays impaired for a while after its fault has ended, in case the fault comes back.
 */
const RECOVERY_RATE = 1 / 2;

export class ImpairmentJudge {
  /** The basic threshold up to which a delay is harmless. The constructor derives the threshold of each cause from it. */
  readonly harmlessMs: number;
  readonly #electionMs: number;
  /** For each cause, the longest delay that never counts against the member. */
  readonly #thresholds: Delays;
  #evidenceMs = 0;
  /** How long the member has been slower only for causes other than the one in the verdict. */
  #otherCauseMs = 0;
  #impairment: Impairment | null = null;

  /**
   * The subject "health" judges whether the member is impaired. The subject "distance" judges whether it is too far from its
   * peers to be a good leader. Then only the delays of links count, and the threshold for them is lower.
   */
  constructor(electionMs: number, subject: "health" | "distance" = "health") {
    this.#electionMs = electionMs;
    this.harmlessMs = Math.max(HARMLESS_MS_MIN, HARMLESS_TIMEOUT_SHARE * electionMs);
    const distantMs = Math.max(DISTANT_MS_MIN, DISTANT_TIMEOUT_SHARE * electionMs);
    const localMs = subject === "health" ? this.harmlessMs : Infinity;
    const linkMs = subject === "health" ? distantMs : this.harmlessMs;
    this.#thresholds = { process: localMs, disk: localMs, network: linkMs, leaderLink: linkMs };
  }

  get impairment(): Impairment | null {
    return this.#impairment;
  }

  /** Whether a comparison with the peers is needless: there is no evidence, and the member's delays are too short to add any. */
  canSkipComparison(own: Delays): boolean {
    const thresholds = this.#thresholds;
    return (
      this.#evidenceMs === 0 &&
      own.process <= thresholds.process &&
      own.disk <= thresholds.disk &&
      own.network <= thresholds.network &&
      own.leaderLink <= thresholds.leaderLink
    );
  }

  /**
   * Returns the first cause for which this member is slower, or null if there is none. It is slower if its `own` delay is above
   * the threshold, and is also clearly longer than that of at least `quorum` of the `peers`.
   */
  causeOf(own: Delays, peers: readonly Delays[], quorum: number): Impairment | null {
    const causes = Object.keys(own) as Impairment[];
    const isWorse = (cause: Impairment): boolean =>
      own[cause] > this.#thresholds[cause] &&
      peers.filter((peer) => own[cause] > CLEARLY * peer[cause]).length >= quorum;
    return causes.find(isWorse) ?? null;
  }

  /** Ends the verdict at once, when its evidence has turned out to be wrong. */
  forget(): void {
    this.#evidenceMs = 0;
    this.#impairment = null;
  }

  /** Updates the evidence and the verdict. `cause` is the result of `causeOf` for the last `elapsedMs`. */
  observe(cause: Impairment | null, elapsedMs: number): void {
    const weightMs = Math.min(elapsedMs, SAMPLE_TIMEOUTS_MAX * this.#electionMs);
    if (cause === null) this.#reduceEvidence(weightMs);
    else this.#addEvidence(cause, weightMs);
  }

  #addEvidence(cause: Impairment, weightMs: number): void {
    const electionMs = this.#electionMs;
    this.#evidenceMs = Math.min(this.#evidenceMs + weightMs, EVIDENCE_TIMEOUTS_MAX * electionMs);
    const differsFromVerdict = this.#impairment !== null && cause !== this.#impairment;
    this.#otherCauseMs = differsFromVerdict ? this.#otherCauseMs + weightMs : 0;
    // A first verdict needs enough evidence. An existing verdict changes its cause only after other causes have lasted as long.
    const lastedMs = this.#impairment === null ? this.#evidenceMs : this.#otherCauseMs;
    if (lastedMs < IMPAIRED_AFTER_TIMEOUTS * electionMs) return;
    this.#impairment = cause;
    this.#otherCauseMs = 0;
  }

  #reduceEvidence(weightMs: number): void {
    const rate = this.#impairment === null ? 1 : RECOVERY_RATE;
    this.#evidenceMs = Math.max(0, this.#evidenceMs - rate * weightMs);
    if (this.#evidenceMs === 0) this.#impairment = null;
  }
}
