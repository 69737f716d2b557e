/** Pings the member whose log is being read, to learn the cluster's position, and whether the member's clock can be trusted. */
import { reportsFreeze } from "../../api/freeze-alarm.ts";
import { deferred } from "../../base/deferred.ts";
import { timeText } from "../../base/time-text.ts";
import type { Client, LogMark, LogReader } from "../../client/client.ts";
import type { Time } from "../../process/time.ts";
import { TransferError } from "../transfer/result.ts";
import { type Clocks, SKEW_MS_MAX } from "./clocks.ts";
import type { Seen } from "./state.ts";

export interface MemberWatchOptions {
  readonly client: Client;
  readonly reader: LogReader;
  readonly clocks: Clocks;
  readonly time: Time;
  readonly signal: AbortSignal;
}

/** Pings that are remembered until the marks have passed them. */
const PINGS_MAX = 1_000;

export class MemberWatch {
  readonly #options: MemberWatchOptions;
  /** The last ping for each index that was answered. Later entries were committed after it was sent. */
  #pings: Omit<Seen, "unixMs">[] = [];
  /** At this entry the cluster was asked whether it is frozen. */
  #askedIndex = 0;
  /** The entry at which the cluster was found frozen; null if it is not. */
  #frozenIndex: number | null = null;
  /** The errors in the member's last status. */
  #errors: readonly string[] = [];
  /** What the member's clock showed at the last ping, if no other clock agreed; otherwise null. */
  #wrongMs: number | null = null;

  /** When the first ping was sent that has no answer yet; null if all have one. */
  #askedAtMs: number | null = null;
  #isAsking = false;
  readonly #answered = deferred<void>();

  constructor(options: MemberWatchOptions) {
    this.#options = options;
  }

  /** Resolves with the first answer. */
  get answered(): Promise<void> {
    return this.#answered.promise;
  }

  get hasAnswered(): boolean {
    return this.#askedIndex > 0;
  }

  /** For how long the member has not answered. */
  get silentMs(): number {
    return this.#askedAtMs === null ? 0 : this.#options.time.now() - this.#askedAtMs;
  }

  get isFrozen(): boolean {
    return this.#frozenIndex !== null;
  }

  /** Whether the cluster is frozen, and has only refused writes after this entry. */
  endsAt(index: number): boolean {
    return this.#frozenIndex !== null && index >= this.#frozenIndex;
  }

  get hasWrongClock(): boolean {
    return this.#wrongMs !== null;
  }

  /** Why the present cannot be restored by its time; null if it can. */
  get obstacle(): TransferError | null {
    const { reader, time } = this.#options;
    if (this.#frozenIndex !== null)
      return new TransferError(
        "ClusterUnavailable",
        "the cluster is frozen, so its archive ends here: archive the cluster that has taken over from it",
      );
    if (this.#wrongMs === null) return null;
    return new TransferError(
      "Misconfigured",
      `the clock of ${reader.endpoint} shows ${timeText(this.#wrongMs)} and that of the archiver ${timeText(time.wall())}, or one of them just jumped by more than ${SKEW_MS_MAX / 2000} s: until they agree, changes can be restored only by revision`,
    );
  }

  /** Pings, unless the last ping is still on its way. */
  maybePing(onSeen: (seen: Seen) => void): void {
    if (this.#isAsking) return;
    this.#isAsking = true;
    this.#askedAtMs ??= this.#options.time.now();
    const onAnswer = (seen: Seen): void => {
      this.#askedAtMs = null;
      onSeen(seen);
      this.#answered.resolve();
    };
    // A member that cannot answer for long is left.
    void this.#ping()
      .then(onAnswer, () => {})
      .finally(() => (this.#isAsking = false));
  }

  /** Whether the time of a mark is believed. Marks come in order. */
  confirms({ index, unixMs }: LogMark): boolean {
    const before = this.#pings.findLastIndex((ping) => ping.index < index);
    const sinceMs = this.#pings[before]?.atMs ?? Number.NEGATIVE_INFINITY;
    this.#pings = this.#pings.slice(Math.max(0, before));
    const isAfterFreeze = index > (this.#frozenIndex ?? index);
    return !isAfterFreeze && !this.hasWrongClock && this.#options.clocks.confirms(unixMs, sinceMs);
  }

  /** Rejects if the member cannot tell what the cluster has. */
  async #ping(): Promise<Seen> {
    const { reader, clocks, time } = this.#options;
    const atMs = time.now();
    const index = await reader.ping();
    const toldMs = reader.unixMs;
    this.#wrongMs = toldMs === 0 || clocks.confirms(toldMs, atMs) ? null : toldMs;
    const isIdle = this.#pings.at(-1)?.index === index;
    this.#pings = [...this.#pings.slice(-PINGS_MAX, isIdle ? -1 : undefined), { index, atMs }];
    const isFirst = !this.hasAnswered;
    // The log does not show that a cluster was replaced: it stands still, or grows by logins and refused writes.
    if (this.#askedIndex !== index) await this.#askIfFrozen(index);
    const isTimed = (isIdle || isFirst) && this.obstacle === null;
    return { index, atMs, unixMs: !isTimed ? null : toldMs === 0 ? clocks.agreedAt(atMs) : toldMs };
  }

  async #askIfFrozen(index: number): Promise<void> {
    const { client, reader, signal } = this.#options;
    // Listing the alarms would add an entry to the log. The member has applied this one, since it has answered the ping.
    const status = await client.maintenance.status({ endpoint: reader.endpoint, signal });
    const { errors, raftAppliedIndex } = status;
    const isFrozen = reportsFreeze(errors);
    // Between the freezes of two switches the cluster may have taken writes.
    if (!reportsFreeze(errors.filter((text) => this.#errors.includes(text))))
      this.#frozenIndex = isFrozen ? Math.max(index, raftAppliedIndex) : null;
    this.#errors = errors;
    this.#askedIndex = index;
  }
}
