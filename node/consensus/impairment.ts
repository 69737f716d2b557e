/**
 * Judges whether a member is impaired: clearly slower than a quorum of the other voters, for long enough. If all members are
 * equally slow, none is impaired. The judgment is pure; `health-monitor.ts` measures and acts.
 */
import type { Impairment } from "../../src/api/impairments.ts";

/** For each possible cause of an impairment, how long it makes a request wait, in milliseconds. */
export type Delays = Readonly<Record<Impairment, number>>;

/** Shorter delays are harmless. etcd's guide to tuning also expects a round trip within a tenth of the election timeout. */
const HARMLESS_ELECTIONS = 1 / 10;
const HARMLESS_MS_MIN = 100;
/** A round trip of up to this share, or this many milliseconds, is that of a healthy member in another region. */
const DISTANT_ELECTIONS = 1 / 4;
const DISTANT_MS_MIN = 250;
/** A member is clearly slower than another one if its delay is more than this many times as long. */
const CLEARLY = 4;
/** The following are in election timeouts. A member is impaired once it has been slower for so long. */
const IMPAIRED_AFTER = 1;
/** A single pause says nothing about the time after it, however long it was. Two in a row do. */
const SAMPLE_MAX = 0.5;
/** With `RECOVERY_RATE`, this keeps a member impaired for up to six election timeouts, in case its fault comes back. */
const EVIDENCE_MAX = 3;
const RECOVERY_RATE = 1 / 2;

export class ImpairmentJudge {
  readonly harmlessMs: number;
  readonly #electionMs: number;
  readonly #harmless: Delays;
  /** Grows while the member is slower than its peers, and shrinks otherwise. */
  #evidenceMs = 0;
  /** For how long the member has been slower only for other causes than that of the verdict. */
  #otherCauseMs = 0;
  #impairment: Impairment | null = null;

  /** With the subject "distance", only links count, and they count from a shorter delay on. */
  constructor(electionMs: number, subject: "health" | "distance" = "health") {
    this.#electionMs = electionMs;
    this.harmlessMs = Math.max(HARMLESS_MS_MIN, HARMLESS_ELECTIONS * electionMs);
    const distantMs = Math.max(DISTANT_MS_MIN, DISTANT_ELECTIONS * electionMs);
    const [ownMs, linkMs] =
      subject === "health" ? [this.harmlessMs, distantMs] : [Infinity, this.harmlessMs];
    this.#harmless = { process: ownMs, disk: ownMs, network: linkMs, leaderLink: linkMs };
  }

  get impairment(): Impairment | null {
    return this.#impairment;
  }

  /** Whether there is no evidence, and these delays could not add any, whatever the delays of the peers are. */
  isAtEase(own: Delays): boolean {
    const harmless = this.#harmless;
    return (
      this.#evidenceMs === 0 &&
      own.process <= harmless.process &&
      own.disk <= harmless.disk &&
      own.network <= harmless.network &&
      own.leaderLink <= harmless.leaderLink
    );
  }

  /** The first cause for which `own` is clearly worse than the delays of `quorum` of the `peers`; null if there is none. */
  causeOf(own: Delays, peers: readonly Delays[], quorum: number): Impairment | null {
    const causes = Object.keys(own) as Impairment[];
    const isWorse = (cause: Impairment): boolean =>
      own[cause] > this.#harmless[cause] &&
      peers.filter((peer) => own[cause] > CLEARLY * peer[cause]).length >= quorum;
    return causes.find(isWorse) ?? null;
  }

  /** Ends the verdict at once, when its evidence has turned out to be wrong. */
  forget(): void {
    this.#evidenceMs = 0;
    this.#impairment = null;
  }

  /** Takes the result of `causeOf` for the last `elapsedMs`. */
  observe(cause: Impairment | null, elapsedMs: number): void {
    const electionMs = this.#electionMs;
    const weightMs = Math.min(elapsedMs, SAMPLE_MAX * electionMs);
    if (cause !== null) {
      this.#evidenceMs = Math.min(this.#evidenceMs + weightMs, EVIDENCE_MAX * electionMs);
      this.#otherCauseMs =
        cause === (this.#impairment ?? cause) ? 0 : this.#otherCauseMs + weightMs;
      const heldMs = this.#impairment === null ? this.#evidenceMs : this.#otherCauseMs;
      if (heldMs < IMPAIRED_AFTER * electionMs) return;
      this.#impairment = cause;
      this.#otherCauseMs = 0;
      return;
    }
    const rate = this.#impairment === null ? 1 : RECOVERY_RATE;
    this.#evidenceMs = Math.max(0, this.#evidenceMs - rate * weightMs);
    if (this.#evidenceMs === 0) this.#impairment = null;
  }
}
