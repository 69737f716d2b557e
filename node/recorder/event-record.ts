/**
 * The member's record of events, from which `quorate ctl doctor` and the console tell what has happened. It is kept in memory and
 * saved to a file. Three rules keep a flood of events from displacing what happened last night:
 * - A condition that lasts or repeats is recorded as an episode.
 * - Each kind and cause has a budget. Events beyond the budget are only counted, in one summary event.
 * - A full record drops events of the kind and cause that have the most.
 */
import type { EventCauses, EventKind } from "../../src/api/event-kinds.ts";
import { memberEvent, type MemberEvent } from "../../src/api/gen/events.ts";
import type { Logger } from "../../src/base/ports.ts";
import { EventFile } from "./event-file.ts";

export const EVENTS_MAX = 10_000;
/** A full record drops this many events at once. */
const DROPPED_EVENTS = 200;
/** The budget: each kind and cause may add this many events at once, and then one in each `REFILL_MS`. */
export const BURST_EVENTS = 200;
const REFILL_MS = 30_000;
/** An episode ends when its condition has not occurred for this long. */
export const QUIET_MS = 30_000;
/** The longest episode. A longer condition becomes several episodes, so that their figures tell when it was worst. */
const EPISODE_MS_MAX = 600_000;
/** The same two limits for the kinds that clients repeat on a schedule. kube-apiserver compacts every five minutes. */
const SCHEDULED = { kinds: new Set(["compacted"]), quietMs: 900_000, episodeMsMax: 86_400_000 };
/** Texts in events are cut to this length, because clients can choose user names of any length. */
export const TEXT_LENGTH_MAX = 64;
/** The length limit of a reason. It is higher than for other texts, because a reason quotes the names in certificates. */
export const REASON_LENGTH_MAX = 300;
/** An event's `detail` is left out if it is longer than this. */
const DETAIL_BYTES_MAX = 512;
/** The pause after a failed write of the file. The next write replaces the whole file. */
const RETRY_MS = 30_000;
/** A change of the clock by at least this much is a jump. A clock that is only slewed moves far less in a second. */
export const JUMP_MS_MIN = 1_000;

export type NewEvent = {
  [Kind in EventKind]: Partial<Omit<MemberEvent, "sequence" | "kind" | "cause">> & {
    readonly kind: Kind;
    readonly cause: EventCauses[Kind];
  };
}[EventKind];

/**
 * One event with a duration, for a condition that lasts or repeats. It can still change. The caller of `EventRecord.episode` must
 * add its figures at once, as whole numbers.
 */
export type Episode = { -readonly [Field in keyof MemberEvent]: MemberEvent[Field] };

export interface EventFilter {
  readonly sinceUnixMs?: number;
  /** Empty for all. */
  readonly kinds?: readonly string[];
  /** The most events to return, which are the newest ones; 0 for all. */
  readonly limit?: number;
}

export interface RecordClock {
  now(): number;
  unixMs(): number;
}

interface OpenEpisode {
  readonly event: Episode;
  /** False if the budget was used up. The episode is then only counted in a summary. */
  readonly isRecorded: boolean;
  /** When the condition began, which may be before the episode was opened. */
  readonly beganMs: number;
  readonly openedMs: number;
  /** When the condition last occurred. */
  lastMs: number;
}

const SYSTEM_CLOCK: RecordClock = { now: () => performance.now(), unixMs: () => Date.now() };

export class EventRecord {
  readonly #file: EventFile;
  readonly #logger: Logger;
  readonly #clock: RecordClock;
  /** By ascending sequence number. */
  #events: Episode[] = [];
  #sequence = 0;
  readonly #openEpisodes = new Map<string, OpenEpisode>();
  /** For each kind and cause, the time at which its budget will be full again. */
  readonly #budgetFullAtMs = new Map<string, number>();
  readonly #unsaved = new Set<Episode>();
  #loading: Promise<void> | null = null;
  #saving: Promise<void> | null = null;
  /**
   * The earliest time for the next save:
   * - Infinity (never) until the file has been read, and after `close`.
   * - -Infinity (at once) when the file has been read.
   * - The time of the retry after a failed save.
   */
  #nextSaveAtMs = Infinity;
  #hasSaveFailed = false;

  constructor(path: string, logger: Logger, clock: RecordClock = SYSTEM_CLOCK) {
    this.#file = new EventFile(path);
    this.#logger = logger;
    this.#clock = clock;
  }

  /** Reads the events of earlier runs, once. Never rejects. A start need not wait for it: events can be added meanwhile. */
  load(): Promise<void> {
    return (this.#loading ??= this.#load());
  }

  /** Records something that has happened now, unless `unixMs` says otherwise. */
  add(fields: NewEvent): void {
    if (this.#trySpendBudget(fields)) this.#record(this.#build(fields));
  }

  /**
   * Notes that a condition has held for the last `heldForMs`, and returns its episode. Conditions with the same kind, cause,
   * peer, address, user, and `subject` share an episode.
   */
  episode(fields: NewEvent, heldForMs: number = 0, subject: string = ""): Episode {
    const key = keyOf(fields) + subject;
    const nowMs = this.#clock.now();
    let open = this.#openEpisodes.get(key);
    const msMax = SCHEDULED.kinds.has(fields.kind) ? SCHEDULED.episodeMsMax : EPISODE_MS_MAX;
    if (open === undefined || nowMs - open.openedMs >= msMax) {
      // If `open` exists here, it has reached the maximum length. The new episode then begins no earlier than that one ends.
      const beganMs = Math.max(nowMs - heldForMs, open?.lastMs ?? -Infinity);
      this.#end(key);
      const unixMs = this.#clock.unixMs() - (nowMs - beganMs);
      const event = this.#build({ ...fields, unixMs, isOngoing: true });
      const isRecorded = fields.isSummary === true || this.#trySpendBudget(fields);
      open = { event, isRecorded, beganMs, openedMs: nowMs, lastMs: nowMs };
      this.#openEpisodes.set(key, open);
      if (isRecorded) this.#record(event);
    }
    open.lastMs = nowMs;
    open.event.durationMs = Math.round(nowMs - open.beganMs);
    if (open.isRecorded) this.#unsaved.add(open.event);
    return open.event;
  }

  /** Adds `count` occurrences to the episode. They took `totalMs` together, and the longest took `worstMs`. */
  tally(episode: Episode, count: number, totalMs: number, worstMs: number): void {
    episode.count += count;
    episode.totalMs += Math.round(totalMs);
    if (Math.round(worstMs) <= episode.worstMs) return;
    episode.worstMs = Math.round(worstMs);
    episode.worstUnixMs = this.#clock.unixMs();
  }

  /** Ends the episode of a condition that is known to be over, if there is one. */
  end(fields: NewEvent): void {
    this.#end(keyOf(fields));
  }

  list({ sinceUnixMs = 0, kinds = [], limit = 0 }: EventFilter = {}): readonly MemberEvent[] {
    const wanted = new Set(kinds);
    const found = this.#events.filter(
      (event) => endOf(event) >= sinceUnixMs && (wanted.size === 0 || wanted.has(event.kind)),
    );
    return found.slice(-limit); // A limit of 0 returns all.
  }

  /** The time of the oldest event; 0 if there are no events. */
  get oldestUnixMs(): number {
    return this.#events[0]?.unixMs ?? 0;
  }

  /** Called once a second. Ends the episodes whose condition has stopped occurring, and saves the changes. */
  tick(): void {
    const nowMs = this.#clock.now();
    for (const [key, { event, lastMs }] of this.#openEpisodes) {
      const quietMs = SCHEDULED.kinds.has(event.kind) ? SCHEDULED.quietMs : QUIET_MS;
      if (nowMs - lastMs >= quietMs) this.#end(key);
    }
    this.#maybeSave();
  }

  /** Resolves when the file has all events, or cannot be written. */
  async close(): Promise<void> {
    await this.#loading;
    await this.#saving;
    // Save now even if the next retry is not due yet, because there is no later chance.
    if (this.#nextSaveAtMs < Infinity) this.#nextSaveAtMs = -Infinity;
    this.#maybeSave();
    this.#nextSaveAtMs = Infinity;
    await this.#saving;
  }

  async #load(): Promise<void> {
    const storedEvents: Episode[] = await this.#file.read();
    for (const event of storedEvents) event.isOngoing = false;
    this.#maybeAppendClockJump(storedEvents);
    // The events that were added while the file was read are renumbered to follow the stored ones.
    const lastSequence = storedEvents.at(-1)?.sequence ?? 0;
    for (const event of this.#events) event.sequence += lastSequence;
    this.#sequence += lastSequence;
    this.#events = [...storedEvents, ...this.#events];
    this.#trim();
    this.#nextSaveAtMs = -Infinity;
  }

  /** Appends a jump to the events of earlier runs if they end in the future, which shows that the clock was set back. */
  #maybeAppendClockJump(storedEvents: Episode[]): void {
    // Events before the last recorded jump do not count, because their times come from yet another setting of the clock.
    const lastJump = storedEvents.findLastIndex(({ kind }) => kind === "clockJump");
    const latestEndUnixMs = Math.max(...storedEvents.slice(Math.max(0, lastJump)).map(endOf));
    const aheadMs = latestEndUnixMs - this.#clock.unixMs();
    if (aheadMs >= JUMP_MS_MIN) {
      const jump = this.#build({ kind: "clockJump", cause: "backward", worstMs: aheadMs });
      jump.sequence = (storedEvents.at(-1)?.sequence ?? 0) + 1;
      storedEvents.push(jump);
      this.#unsaved.add(jump);
    }
  }

  #build(fields: NewEvent): Episode {
    const given = Object.entries({ unixMs: this.#clock.unixMs(), ...fields });
    return memberEvent(Object.fromEntries(given.map(([name, value]) => [name, storable(value)])));
  }

  /** Takes one event from the budget. If the budget is used up, counts the event in a summary instead, and returns false. */
  #trySpendBudget({ kind, cause }: NewEvent): boolean {
    const key = `${kind} ${cause}`;
    const nowMs = this.#clock.now();
    // A token bucket, stored as one time. Each event delays the time at which the budget is full again by `REFILL_MS`. The budget
    // is used up when that time is more than `BURST_EVENTS` such delays away.
    const budgetFullAtMs = Math.max(nowMs, this.#budgetFullAtMs.get(key) ?? nowMs) + REFILL_MS;
    if (budgetFullAtMs - nowMs > BURST_EVENTS * REFILL_MS) {
      this.episode({ kind, cause, isSummary: true } as NewEvent).count++;
      return false;
    }
    this.#budgetFullAtMs.set(key, budgetFullAtMs);
    return true;
  }

  #record(event: Episode): void {
    event.sequence = ++this.#sequence;
    this.#events.push(event);
    this.#unsaved.add(event);
    this.#trim();
    this.#maybeSave();
  }

  #end(key: string): void {
    const open = this.#openEpisodes.get(key);
    if (open !== undefined) open.event.isOngoing = false;
    this.#openEpisodes.delete(key);
  }

  #trim(): void {
    if (this.#events.length <= EVENTS_MAX) return;
    const dropped = chooseDropped(this.#events, this.#events.length - EVENTS_MAX + DROPPED_EVENTS);
    this.#events = this.#events.filter((event) => !dropped.has(event));
    for (const event of dropped) this.#unsaved.delete(event);
  }

  #maybeSave(): void {
    if (this.#unsaved.size === 0 || this.#clock.now() < this.#nextSaveAtMs) return;
    this.#saving ??= this.#save().finally(() => (this.#saving = null));
  }

  async #save(): Promise<void> {
    await Promise.resolve(); // The caller has yet to add its figures to a new episode.
    const unsaved = [...this.#unsaved];
    this.#unsaved.clear();
    try {
      if (this.#file.needsRewrite) await this.#file.rewrite([...this.#events]);
      else await this.#file.append(unsaved);
      this.#hasSaveFailed = false;
    } catch (error) {
      for (const event of unsaved) this.#unsaved.add(event);
      this.#nextSaveAtMs = Math.max(this.#nextSaveAtMs, this.#clock.now() + RETRY_MS);
      if (!this.#hasSaveFailed)
        this.#logger.warn({ reason: String(error) }, "cannot save the events");
      this.#hasSaveFailed = true;
    }
  }
}

export function endOf({ unixMs, durationMs }: MemberEvent): number {
  return unixMs + durationMs;
}

function keyOf({ kind, cause, peer, address, user, isSummary }: NewEvent): string {
  return [kind, cause, peer, isSummary, address, user].join(" ");
}

/** Returns a field's value in a form that the file can hold: texts and bytes of limited length, and numbers that are integers. */
function storable(value: unknown): unknown {
  if (typeof value === "string") return value.slice(0, TEXT_LENGTH_MAX);
  // A copy, since encoders share one buffer.
  if (value instanceof Uint8Array)
    return Uint8Array.from(value.length > DETAIL_BYTES_MAX ? [] : value);
  if (typeof value !== "number") return value;
  return Number.isSafeInteger(Math.round(value)) ? Math.round(value) : 0;
}

/** Chooses `count` events to drop. Each choice is the oldest event of the most frequent cause within the most frequent kind. */
function chooseDropped(events: readonly MemberEvent[], count: number): Set<MemberEvent> {
  // Each cause's events are listed newest first, so that `pop` takes the oldest.
  const kinds = [...Map.groupBy(events.toReversed(), ({ kind }) => kind).values()].map((all) => ({
    length: all.length, // the events of this kind that are not chosen yet
    causes: [...Map.groupBy(all, ({ cause }) => cause).values()],
  }));
  const dropped = new Set<MemberEvent>();
  for (let left = count; left > 0; left--) {
    const kind = longest(kinds);
    kind.length--;
    const oldest = longest(kind.causes).pop();
    if (oldest !== undefined) dropped.add(oldest);
  }
  return dropped;
}

function longest<Group extends { readonly length: number }>(groups: readonly Group[]): Group {
  return groups.reduce((best, group) => (group.length > best.length ? group : best));
}
