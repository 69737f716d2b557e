/**
 * Tracks how old this member's data is while its cluster follows another one, as a standby or a read replica does. Each
 * measurement has three steps:
 *
 * 1. The member notes the time, and asks its leader to catch up with the followed cluster.
 * 2. When the leader has answered, the member waits until it has applied everything that is committed (`linearize`).
 * 3. Its data is now at least as new as the noted time. So the member needs only its own clock.
 *
 * Also ends watches after another cluster has taken over, and while the data is too old for reads, because a watcher could not
 * tell that it is missing changes.
 */
import type { ApiError } from "../../../src/api/api-errors.ts";
import { FOLLOW_ERRORS } from "../../../src/api/follow-errors.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import type { Authenticator } from "../auth/authenticator.ts";
import { linearize } from "../../replica/consensus/propose.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import { SharedAnswers } from "./shared-answers.ts";

/**
 * Watches end this long after it is known that no more changes will arrive. The delay keeps watches open if a takeover is given
 * up quickly, and gives slow watchers time to get the last changes.
 */
const WATCH_GRACE_MS = 3_000;
/** Errors of `confirm` that say that no further change will arrive. */
const FINAL_ERRORS: readonly ApiError[] = [FOLLOW_ERRORS.sourceFrozen, FOLLOW_ERRORS.diverged];

interface FreshnessContext {
  readonly replica: Replica;
  readonly authenticator: Authenticator;
}

export class Freshness {
  readonly #context: FreshnessContext;
  readonly #replica: Replica;
  /** Lets concurrent callers of `confirm` share one request to the leader. */
  readonly #catchUps: SharedAnswers<void>;
  /** This member had everything that the followed cluster had at this time. */
  #asOfMs = Number.NEGATIVE_INFINITY;
  #isMeasuring = false;
  /** The last of FINAL_ERRORS with which `confirm` failed; null if there was none, or if `confirm` has succeeded since. */
  #finalError: ApiError | null = null;
  /** When `tick` first found that no more changes will arrive; Infinity while changes can arrive. */
  #cutOffAtMs = Number.POSITIVE_INFINITY;
  /**
   * Set only while `tick` ends the watches of data that is too old. New watches are not rejected for that, but end at the next
   * tick. So they still get the history, and a client that reopens its watch at once does so only once a second.
   */
  #staleError: ApiError | null = null;

  /** `catchUp` asks the leader to fetch everything that the followed cluster has acknowledged. */
  constructor(context: FreshnessContext, catchUp: () => Promise<void>) {
    this.#context = context;
    this.#replica = context.replica;
    this.#catchUps = new SharedAnswers(catchUp);
  }

  /** The age of this member's data; null if the age is unknown, or if the cluster follows no other one. */
  get ageMs(): number | null {
    if (!this.#replica.machine.following.isActive || !Number.isFinite(this.#asOfMs)) return null;
    return performance.now() - this.#asOfMs;
  }

  /** Why this member must not answer serializable reads; null if it may. */
  get error(): ApiError | null {
    const { config, machine } = this.#replica;
    const { maxStalenessMs } = config.follow;
    if (!Number.isFinite(maxStalenessMs) || !machine.following.isActive) return null;
    return (this.ageMs ?? Number.POSITIVE_INFINITY) > maxStalenessMs ? FOLLOW_ERRORS.stale : null;
  }

  /**
   * The error with which watches must end because no more changes will arrive, which also applies to a cluster that is frozen,
   * or `#staleError`. Null while changes arrive.
   */
  get watchError(): ApiError | null {
    const isDue = performance.now() - this.#cutOffAtMs >= WATCH_GRACE_MS;
    return (isDue ? this.#cutOffError() : null) ?? this.#staleError;
  }

  /** Resolves once this cluster has everything that the followed one had acknowledged before the call. */
  confirm(): Promise<void> {
    return this.#catchUps.get();
  }

  /** Ends the watches if that is due, and measures the age of the data again. Called once a second. */
  tick(): void {
    const { authenticator } = this.#context;
    const { machine } = this.#replica;
    if (!machine.following.isActive) this.#finalError = null;
    if (this.#cutOffError() === null) this.#cutOffAtMs = Number.POSITIVE_INFINITY;
    else this.#cutOffAtMs = Math.min(this.#cutOffAtMs, performance.now());
    // A watch stream that is rechecked finds `watchError`, and ends with it.
    this.#staleError = this.error;
    if (this.watchError !== null) authenticator.openStreams.recheck();
    this.#staleError = null;
    this.#maybeMeasureAge();
  }

  /** Returns why no more changes will arrive, or null if they still can. */
  #cutOffError(): ApiError | null {
    const { alarms, following } = this.#replica.machine;
    if (alarms.isFrozen) return FOLLOW_ERRORS.frozen;
    return following.isActive ? this.#finalError : null;
  }

  #maybeMeasureAge(): void {
    if (this.#isMeasuring || !this.#replica.machine.following.isActive) return;
    this.#isMeasuring = true;
    const askedAtMs = performance.now();
    this.confirm()
      .then(() => linearize(this.#replica))
      .then(
        () => {
          this.#asOfMs = askedAtMs;
          this.#finalError = null;
        },
        (error: unknown) => {
          // Other errors need no handling here: they show as a growing age.
          const { message } = QuorateError.from(error);
          this.#finalError = FINAL_ERRORS.find(({ text }) => text === message) ?? this.#finalError;
        },
      )
      .finally(() => {
        this.#isMeasuring = false;
      });
  }
}
