/**
 * Records Kubernetes events, as shown by `kubectl events`. A reconcile must neither wait for an event nor fail because of one. So
 * events are queued, sent in the background, and dropped if there are too many. Repetitions of an event form a series: one Event
 * object with a count.
 */
import type { Logger } from "../../src/base/ports.ts";
import { EVENT, apiVersion } from "./resources.ts";
import type { Time } from "../../src/process/time.ts";
import type { KubeApi, KubeObject } from "./api.ts";
import { microTime } from "./election.ts";

export interface EventsOptions {
  readonly api: KubeApi;
  readonly time: Time;
  readonly logger: Logger;
  /** The value of `reportingController`. */
  readonly controller: string;
  /** The value of `reportingInstance`: name of the pod. */
  readonly instance: string;
  /** Namespace of events about cluster-scoped objects. */
  readonly namespace: string;
  /** Called for each event that was not sent, for metrics. */
  readonly onDropped?: () => void;
}

/** The API server rejects longer notes. */
const NOTE_BYTES_MAX = 1024;
/** A repetition after this time is a new event. */
const SERIES_GAP_MS_MAX = 6 * 60_000;
/** The count of a series is written at its first repetition, and from then on at most once in this time. */
const COUNT_WRITE_INTERVAL_MS = 30_000;
/**
 * The size of a token bucket: how many events with the same reason an object may record at once. The bucket gains one token in
 * each `TOKEN_REFILL_MS`.
 */
const BURST = 25;
const TOKEN_REFILL_MS = 60_000;
/** How many series, and how many token buckets, are remembered. */
const SERIES_MAX = 2_000;
const QUEUED_MAX = 200;
/** An event's name begins with the name of its object. This limit leaves room for a suffix within a name's 253 characters. */
const NAME_PREFIX_MAX = 230;

interface Series {
  readonly name: string;
  readonly namespace: string;
  count: number;
  lastAt: number;
  writtenAt: number;
  writtenCount: number;
}

interface TokenBucket {
  tokens: number;
  refilledAt: number;
}

export class Events {
  readonly #options: EventsOptions;
  readonly #series = new Map<string, Series>();
  readonly #buckets = new Map<string, TokenBucket>();
  readonly #waiting: (() => Promise<void>)[] = [];
  #sending: Promise<void> | null = null;
  #eventsBuilt = 0;

  constructor(options: EventsOptions) {
    this.#options = options;
  }

  event(about: KubeObject, type: "Normal" | "Warning", reason: string, note: string): void {
    const { time } = this.#options;
    const now = time.now();
    const text = shortened(note);
    const uid = about.metadata.uid ?? `${about.kind}/${about.metadata.name}`;
    const key = JSON.stringify([uid, type, reason, text]);
    const knownSeries = this.#series.get(key);
    if (knownSeries !== undefined && now - knownSeries.lastAt < SERIES_GAP_MS_MAX) {
      this.#repeat(knownSeries, now);
      return;
    }
    if (!this.#takeToken(`${uid} ${reason}`, now)) {
      this.#drop();
      return;
    }
    const eventObject = this.#build(about, type, reason, text);
    const { name, namespace = "" } = eventObject.metadata;
    const series = { name, namespace, count: 1, lastAt: now, writtenAt: now, writtenCount: 1 };
    this.#series.delete(key);
    this.#series.set(key, series);
    removeOldest(this.#series);
    this.#enqueue(async () => {
      await this.#options.api.create(EVENT, eventObject);
    });
  }

  /** Resolves when all recorded events are sent or dropped. */
  async flush(): Promise<void> {
    for (const series of this.#series.values()) {
      if (series.count > series.writtenCount) this.#writeCount(series, this.#options.time.now());
    }
    await this.#sending;
  }

  #repeat(series: Series, now: number): void {
    series.count++;
    series.lastAt = now;
    const isFirstRepetition = series.count === 2;
    if (now - series.writtenAt >= COUNT_WRITE_INTERVAL_MS || isFirstRepetition)
      this.#writeCount(series, now);
  }

  #writeCount(series: Series, now: number): void {
    const { api, time } = this.#options;
    series.writtenAt = now;
    series.writtenCount = series.count;
    const lastObservedTime = microTime(time.wall());
    const { name, namespace, count } = series;
    this.#enqueue(async () => {
      await api.mergePatch(EVENT, { namespace, name }, { series: { count, lastObservedTime } });
    });
  }

  /**
   * Takes a token and returns true, or returns false if there is none. Each object and reason has its own token bucket, so that
   * frequent events cannot crowd out rare ones.
   */
  #takeToken(key: string, now: number): boolean {
    const bucket = this.#buckets.get(key) ?? { tokens: BURST, refilledAt: now };
    bucket.tokens = Math.min(BURST, bucket.tokens + (now - bucket.refilledAt) / TOKEN_REFILL_MS);
    bucket.refilledAt = now;
    this.#buckets.delete(key);
    this.#buckets.set(key, bucket);
    removeOldest(this.#buckets);
    if (bucket.tokens < 1) return false;
    bucket.tokens--;
    return true;
  }

  #build(about: KubeObject, type: string, reason: string, note: string): KubeObject {
    const { time, controller, instance, namespace: fallback } = this.#options;
    const { name, namespace, uid, resourceVersion } = about.metadata;
    const at = time.wall();
    // As in client-go, the time in hexadecimal makes the name unique. A counter takes the place of the microseconds.
    const suffix = `${Math.floor(at * 1000 + (this.#eventsBuilt++ % 1000)).toString(16)}`;
    const eventObject: KubeObject & Record<string, unknown> = {
      apiVersion: apiVersion(EVENT),
      kind: EVENT.kind,
      metadata: {
        name: `${name.slice(0, NAME_PREFIX_MAX)}.${suffix}`,
        namespace: namespace ?? fallback,
      },
      eventTime: microTime(at),
      reportingController: controller,
      reportingInstance: instance,
      action: reason,
      reason,
      type,
      note,
      regarding: {
        apiVersion: about.apiVersion,
        kind: about.kind,
        name,
        namespace,
        uid,
        resourceVersion,
      },
    };
    return eventObject;
  }

  #enqueue(call: () => Promise<void>): void {
    if (this.#waiting.length >= QUEUED_MAX) {
      this.#drop();
      return;
    }
    this.#waiting.push(call);
    this.#sending ??= this.#drain();
  }

  async #drain(): Promise<void> {
    const { logger } = this.#options;
    for (let call = this.#waiting.shift(); call !== undefined; call = this.#waiting.shift()) {
      try {
        await call();
      } catch (thrown) {
        this.#drop();
        logger.debug({ reason: String(thrown) }, "could not write an event");
      }
    }
    this.#sending = null;
  }

  #drop(): void {
    this.#options.onDropped?.();
  }
}

/**
 * Removes the first entries until `SERIES_MAX` are left. The callers delete a key before they set it, so the first entries are
 * those that were set longest ago.
 */
function removeOldest(map: Map<string, unknown>): void {
  for (const key of map.keys()) {
    if (map.size <= SERIES_MAX) return;
    map.delete(key);
  }
}

function shortened(note: string): string {
  const bytes = Buffer.from(note);
  if (bytes.length <= NOTE_BYTES_MAX) return note;
  // The cut leaves room for the ellipsis. A character that was cut in two becomes a replacement character, which is removed.
  return `${bytes
    .subarray(0, NOTE_BYTES_MAX - 4)
    .toString()
    .replace(/\uFFFD+$/, "")}…`;
}
