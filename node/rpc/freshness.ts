/**
 * How new the data of this member are while its cluster follows another one. The leader asks the other cluster, and every member
 * the leader. A member measures the age by its own clock alone, from its question until it has everything that the answer covers.
 *
 * A watch cannot tell data that do not change from data that change elsewhere. So watches end after a takeover.
 */
import type { ApiError } from "../../src/api/api-errors.ts";
import { FOLLOW_ERRORS } from "../../src/api/follow-errors.ts";
import { Peer } from "../../src/api/gen/methods.ts";
import { QuorateError } from "../../src/base/errors.ts";
import type { UnaryCall } from "../../src/grpc/service.ts";
import type { MemberContext } from "../consensus/member-context.ts";
import { fail, failWith, linearize } from "../consensus/propose.ts";
import { SharedAnswers } from "../follow/shared-answers.ts";
import type { LeaderCall } from "./row.ts";
import { askLeader } from "./run-on-leader.ts";

/** A switch that is given up sooner leaves the watches open, and slow watchers have this long to get the last changes. */
const WATCH_GRACE_MS = 3_000;
/** Errors of `confirm` that say that no further change will arrive. */
const FINAL_ERRORS: readonly ApiError[] = [FOLLOW_ERRORS.sourceFrozen, FOLLOW_ERRORS.diverged];

export const catchUp: LeaderCall<typeof Peer.followCatchUp> = {
  via: Peer.followCatchUp,
  kind: "write", // an error tells at once that the other cluster does not answer
  async run(context) {
    await context.sourceReader.catchUp();
    return {};
  },
};

export class Freshness {
  readonly #context: MemberContext;
  readonly #answers: SharedAnswers<void>;
  /** This member had everything that the followed cluster had at this time. */
  #asOfMs = Number.NEGATIVE_INFINITY;
  #isAsking = false;
  /** One of FINAL_ERRORS, if `confirm` has not succeeded since it was returned. */
  #finalError: ApiError | null = null;
  /** When `tick` first found that no changes arrive; Infinity while they do. */
  #cutOffAtMs = Number.POSITIVE_INFINITY;

  constructor(context: MemberContext) {
    this.#context = context;
    this.#answers = new SharedAnswers(async () => {
      await askLeader(context, catchUp, {});
    });
  }

  /** Null if it is unknown, or if the cluster follows no other one. */
  get ageMs(): number | null {
    if (!this.#context.machine.following.isActive || !Number.isFinite(this.#asOfMs)) return null;
    return performance.now() - this.#asOfMs;
  }

  /** Why this member must not answer serializable reads; null if it may. */
  get error(): ApiError | null {
    const { config, machine } = this.#context;
    const { maxStalenessMs } = config.follow;
    if (!Number.isFinite(maxStalenessMs) || !machine.following.isActive) return null;
    return (this.ageMs ?? Number.POSITIVE_INFINITY) > maxStalenessMs ? FOLLOW_ERRORS.stale : null;
  }

  /** Why the changes of the data no longer arrive here, so that watches must end; null if they do. Also for a frozen cluster. */
  get watchError(): ApiError | null {
    const isDue = performance.now() - this.#cutOffAtMs >= WATCH_GRACE_MS;
    return isDue ? this.#cutOffError() : null;
  }

  /** Resolves once this cluster has everything that the followed one had acknowledged before the call. */
  confirm(): Promise<void> {
    return this.#answers.get();
  }

  /** Called once a second. */
  tick(): void {
    const { authenticator, machine } = this.#context;
    if (!machine.following.isActive) this.#finalError = null;
    if (this.#cutOffError() === null) this.#cutOffAtMs = Number.POSITIVE_INFINITY;
    else this.#cutOffAtMs = Math.min(this.#cutOffAtMs, performance.now());
    if (this.watchError !== null) authenticator.openStreams.recheck();
    this.#maybeAsk();
  }

  #cutOffError(): ApiError | null {
    const { alarms, following } = this.#context.machine;
    if (alarms.isFrozen) return FOLLOW_ERRORS.frozen;
    return following.isActive ? this.#finalError : null;
  }

  #maybeAsk(): void {
    if (this.#isAsking || !this.#context.machine.following.isActive) return;
    this.#isAsking = true;
    const askedAtMs = performance.now();
    this.confirm()
      .then(() => linearize(this.#context))
      .then(
        () => {
          this.#asOfMs = askedAtMs;
          this.#finalError = null;
        },
        (error: unknown) => {
          // The age tells of all other errors.
          const { message } = QuorateError.from(error);
          this.#finalError = FINAL_ERRORS.find(({ text }) => text === message) ?? this.#finalError;
        },
      )
      .finally(() => {
        this.#isAsking = false;
      });
  }
}

/** Tells clients of a cluster that follows another one how old the data are, in milliseconds. */
const AGE_HEADER = "quorate-stale-ms";

/** Answers a serializable read, unless the data are too old. */
export function whenNewEnough(context: MemberContext, call: UnaryCall, read: () => void): void {
  const { error, ageMs } = context.freshness;
  if (error !== null) {
    fail(call, error);
    return;
  }
  if (ageMs !== null) call.sendHeader(AGE_HEADER, String(Math.ceil(ageMs)));
  read();
}

/**
 * Begins a linearizable read. In a cluster that follows another one, it first waits for everything that the other one has
 * acknowledged. `read` gets whether it has, for `takeoverError`.
 */
export function whenFresh(
  context: MemberContext,
  call: UnaryCall,
  read: (isFresh: boolean) => void,
): void {
  if (!context.machine.following.isActive) read(false);
  else
    context.freshness.confirm().then(
      () => {
        call.sendHeader(AGE_HEADER, "0");
        read(true);
      },
      (error: unknown) => failWith(call, error),
    );
}
