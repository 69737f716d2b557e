/**
 * Pings the member from which the archiver reads the log. The answer has the cluster's last committed index and the member's
 * time. From the answers, the archiver learns three things:
 * - Whether the member still responds (`silentMs`).
 * - Whether it can trust the member's marks (`confirms`). For that, the member's clock must agree with the clock of the archiver
 *   or with that of the object store.
 * - Whether the cluster is frozen.
 *
 * `atMs` is a time of the archiver's monotonic clock, and `unixMs` is a time of a wall clock.
 */
import { reportsFreeze } from "../../api/freeze-alarm.ts";
import { timeText } from "../../base/time-text.ts";
import type { Client, LogMark, LogReader } from "../../client/client.ts";
import type { Time } from "../../process/time.ts";
import { TransferError } from "../transfer/result.ts";
import { type Clocks, SKEW_MS_MAX } from "./clocks.ts";
import type { PingAnswer } from "./state.ts";

export interface MemberWatchOptions {
  readonly client: Client;
  readonly reader: LogReader;
  readonly clocks: Clocks;
  readonly time: Time;
  readonly signal: AbortSignal;
}

/** The most pings that are remembered. `confirms` checks the times of marks against them, and drops the old ones. */
const PINGS_MAX = 1_000;
/** The time of a member that does not report its clock. */
const NOT_REPORTED = 0;

export class MemberWatch {
  readonly #options: MemberWatchOptions;
  /** For each index that a ping has returned, when the last such ping was sent. Later entries were committed after that time. */
  #pings: Omit<PingAnswer, "unixMs">[] = [];
  /** The index at which the cluster was last asked whether it is frozen; 0 before the first answer. */
  #freezeCheckedIndex = 0;
  /** The entry at which the cluster was found frozen; null if it is not. */
  #frozenIndex: number | null = null;
  /** The errors in the member's last status response. A freeze is reported as one of them. */
  #lastStatusErrors: readonly string[] = [];
  /** The member's time at the last ping, if neither the archiver's nor the object store's clock agreed; otherwise null. */
  #wrongClockMs: number | null = null;

  /** When the first ping was sent that has no answer yet; null if all have one. */
  #silentSinceMs: number | null = null;
  #isPinging = false;
  readonly #answered = Promise.withResolvers<void>();

  constructor(options: MemberWatchOptions) {
    this.#options = options;
  }

  /** Resolves with the first answer. */
  get answered(): Promise<void> {
    return this.#answered.promise;
  }

  /**
   * Whether a ping has succeeded, including the question whether the cluster is frozen. The first ping always asks that, so
   * `#freezeCheckedIndex` is 0 until then.
   */
  get hasAnswered(): boolean {
    return this.#freezeCheckedIndex > 0;
  }

  /** How long the member has left a ping unanswered; 0 if no ping is waiting. */
  get silentMs(): number {
    return this.#silentSinceMs === null ? 0 : this.#options.time.now() - this.#silentSinceMs;
  }

  get isFrozen(): boolean {
    return this.#frozenIndex !== null;
  }

  /** Whether the cluster is frozen and has accepted no write after this entry. */
  isFrozenAtOrBefore(index: number): boolean {
    return this.#frozenIndex !== null && index >= this.#frozenIndex;
  }

  get hasWrongClock(): boolean {
    return this.#wrongClockMs !== null;
  }

  /** The reason why current changes cannot be restored by their time; null if they can. */
  get obstacle(): TransferError | null {
    const { reader, time } = this.#options;
    if (this.#frozenIndex !== null)
      return new TransferError(
        "ClusterUnavailable",
        "the cluster is frozen, so its archive ends here: archive the cluster that has taken over from it",
      );
    if (this.#wrongClockMs === null) return null;
    // The two times in the message can be equal. If the archiver's clock has just jumped to the member's time, `Clocks` still
    // goes by the time before the jump for a while. So the message names a jump as another cause. The smallest jump is half of
    // `SKEW_MS_MAX`, and dividing by 2000 gives that in seconds.
    return new TransferError(
      "Misconfigured",
      `the clock of ${reader.endpoint} shows ${timeText(this.#wrongClockMs)} and that of the archiver ${timeText(time.wall())}, or one of them just jumped by more than ${SKEW_MS_MAX / 2000} s: until they agree, changes can be restored only by revision`,
    );
  }

  /** Pings, unless the last ping is still on its way. Calls `onSeen` with the answer, and not at all if the ping fails. */
  maybePing(onSeen: (seen: PingAnswer) => void): void {
    if (this.#isPinging) return;
    this.#isPinging = true;
    this.#silentSinceMs ??= this.#options.time.now();
    const onAnswer = (seen: PingAnswer): void => {
      this.#silentSinceMs = null;
      onSeen(seen);
      this.#answered.resolve();
    };
    // A failed ping is ignored here. `silentMs` keeps growing, and the archiver eventually leaves the member.
    void this.#ping()
      .then(onAnswer, () => {})
      .finally(() => (this.#isPinging = false));
  }

  /** Whether the time of a mark can be trusted. Marks must be passed in order. */
  confirms({ index, unixMs }: LogMark): boolean {
    // The entry was committed after the last ping that returned a lower index, so its time must lie between that ping and now.
    // Without such a ping, there is no lower bound. Older pings are no longer needed.
    const lastLowerAt = this.#pings.findLastIndex((ping) => ping.index < index);
    const earliestMs = this.#pings[lastLowerAt]?.atMs ?? Number.NEGATIVE_INFINITY;
    this.#pings = this.#pings.slice(Math.max(0, lastLowerAt));
    const isAfterFreeze = this.#frozenIndex !== null && index > this.#frozenIndex;
    return (
      !isAfterFreeze && !this.hasWrongClock && this.#options.clocks.confirms(unixMs, earliestMs)
    );
  }

  /** Asks for the cluster's last committed index, and updates this object from the answer. Rejects if the member cannot tell. */
  async #ping(): Promise<PingAnswer> {
    const { reader, clocks, time } = this.#options;
    const atMs = time.now();
    const index = await reader.ping();
    // 1. Check the member's clock.
    const memberMs = reader.unixMs;
    const isClockWrong = memberMs !== NOT_REPORTED && !clocks.confirms(memberMs, atMs);
    this.#wrongClockMs = isClockWrong ? memberMs : null;
    // 2. Remember the ping for `confirms`. The cluster is idle if it has committed nothing since the previous ping.
    const isIdle = this.#pings.at(-1)?.index === index;
    this.#rememberPing(index, atMs, isIdle);
    const isFirst = !this.hasAnswered;
    // 3. Check for a freeze whenever the index has changed. The log itself does not show a freeze: it stands still, or grows by
    //    logins and rejected writes.
    if (this.#freezeCheckedIndex !== index) await this.#askIfFrozen(index);
    // 4. Choose the answer's `unixMs`, with which the archiver records that nothing was written after `index` until that time.
    //    Only the first ping and those of an idle cluster get this time, and only if there is neither a freeze nor a wrong clock.
    const getsWallTime = (isIdle || isFirst) && this.obstacle === null;
    if (!getsWallTime) return { index, atMs, unixMs: null };
    // Without the member's time, use the time on which the archiver and the object store agree, if they do.
    const unixMs = memberMs === NOT_REPORTED ? clocks.agreedAt(atMs) : memberMs;
    return { index, atMs, unixMs };
  }

  /** Adds a ping to `#pings`. If the cluster is idle, it replaces the previous ping, so that each index has only its last one. */
  #rememberPing(index: number, atMs: number, isIdle: boolean): void {
    const earlierPings = this.#pings.slice(-PINGS_MAX);
    if (isIdle) earlierPings.pop();
    this.#pings = [...earlierPings, { index, atMs }];
  }

  /** Updates `#frozenIndex` from the member's status. */
  async #askIfFrozen(index: number): Promise<void> {
    const { client, reader, signal } = this.#options;
    // The status is used because listing the alarms would add a log entry. It covers `index`, which the member has applied.
    const status = await client.maintenance.status({ endpoint: reader.endpoint, signal });
    const { errors, raftAppliedIndex } = status;
    const isFrozen = reportsFreeze(errors);
    // The error text of a freeze has a random ID. So if an error that both this status and the last one have names a freeze, that
    // freeze has lasted, and `#frozenIndex` stays. Otherwise the cluster is either not frozen, or was frozen again. A new freeze
    // gets a new index, because the cluster may have accepted writes between the two.
    const isSameFreeze = reportsFreeze(
      errors.filter((text) => this.#lastStatusErrors.includes(text)),
    );
    if (!isSameFreeze) this.#frozenIndex = isFrozen ? Math.max(index, raftAppliedIndex) : null;
    this.#lastStatusErrors = errors;
    this.#freezeCheckedIndex = index;
  }
}
