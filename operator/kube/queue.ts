/**
 * The operator's queue of keys to reconcile, like client-go's workqueue. A key is queued at most once, and no two workers
 * reconcile it at the same time. A key that is added while it is being reconciled is reconciled again afterward. Failures are
 * retried with a growing delay.
 *
 * Two token buckets limit how often reconciles start: one that all keys share (`RATE`), and one for each key (`KEY_RATE`).
 */
import type { Random } from "../../src/base/ports.ts";
import type { Time } from "../../src/process/time.ts";
import { KubeError } from "./api.ts";
import { type Backoff, backoffMs } from "../../src/base/backoff.ts";

/** Says when to reconcile a key again: after `afterMs` milliseconds or, if that is null, only after the next `add`. */
export interface ReconcileResult {
  readonly afterMs: number | null;
  /** An early check, which can start the next reconcile before `afterMs` has passed. */
  readonly lookout?: EarlyCheck;
}

/** A check between reconciles that is cheaper than a reconcile. It occupies no worker. */
export interface EarlyCheck {
  readonly everyMs: number;
  /** Resolves with true if the key should be reconciled now. A check that rejects is repeated. */
  readonly isDue: () => Promise<boolean>;
}

export interface QueueOptions {
  readonly time: Time;
  readonly random: Random;
  readonly workers: number;
  /** Reconciles one key. The signal is aborted when the queue stops. A rejection counts as a failure. */
  readonly work: (key: string, signal: AbortSignal) => Promise<ReconcileResult>;
  readonly observe?: QueueObserver;
  readonly backoff?: Backoff;
  /** Token bucket that limits how many reconciles start, all keys together. */
  readonly rate?: { readonly burst: number; readonly perSecond: number };
}

/** Callbacks for metrics and the log. */
export interface QueueObserver {
  /** Keys that wait for a worker. */
  onDepth(depth: number): void;
  /** A reconcile starts after its key waited this long for a worker. */
  onStart(key: string, waitedSeconds: number): void;
  onEnd(key: string, seconds: number, error: unknown): void;
}

const BACKOFF: Backoff = { firstMs: 100, longestMs: 60_000 };
const RATE = { burst: 100, perSecond: 20 };
/**
 * The token bucket of each key, which gains one token every `everyMs`. It is needed because the reconciles of a key may trigger
 * each other without end, as when another controller undoes each change.
 */
const KEY_RATE = { burst: 100, everyMs: 500 };

interface Item {
  /** "waiting": the key waits for a worker. "working": it is being reconciled. An "idle" key may still have a timer. */
  state: "idle" | "waiting" | "working";
  wasAddedWhileWorking: boolean;
  failures: number;
  waitingSince: number;
  /** The timer of the next reconcile; null if none is scheduled. */
  scheduled: { readonly at: number; readonly cancel: () => void } | null;
  /** Stops the early check; null if there is none. */
  stopEarlyCheck: (() => void) | null;
}

export class WorkQueue {
  readonly #options: QueueOptions;
  readonly #items = new Map<string, Item>();
  readonly #waiting: string[] = [];
  readonly #running = new Set<Promise<void>>();
  readonly #abort = new AbortController();
  /** When each running reconcile started, by key. */
  readonly #startedAt = new Map<string, number>();
  /** The token bucket of each key, stored as the time at which it will be full again. The least recently used key comes first. */
  readonly #keyBucketFullAt = new Map<string, number>();
  #working = 0;
  #started = false;
  /** The tokens in the shared bucket at the time `#tokensAt`. */
  #tokens: number;
  #tokensAt: number;
  /** Cancels the timer that waits for the shared bucket's next token; null if there is no such timer. */
  #cancelRefill: (() => void) | null = null;

  constructor(options: QueueOptions) {
    this.#options = options;
    this.#tokens = this.#rate.burst;
    this.#tokensAt = options.time.now();
  }

  get #rate(): { readonly burst: number; readonly perSecond: number } {
    return this.#options.rate ?? RATE;
  }

  /** Keys that wait for a worker. */
  get depth(): number {
    return this.#waiting.length;
  }

  /** Number of keys that are being reconciled. */
  get working(): number {
    return this.#working;
  }

  /** Duration of the longest running reconcile in milliseconds; 0 if none is running. */
  get slowestMs(): number {
    const now = this.#options.time.now();
    return Math.max(0, ...Array.from(this.#startedAt.values(), (at) => now - at));
  }

  /** Reconciles the key as soon as a worker is free. Does nothing after `stop`. */
  add(key: string): void {
    if (this.#abort.signal.aborted) return;
    const item = this.#item(key);
    if (item.state === "working") item.wasAddedWhileWorking = true;
    if (item.state !== "idle") return;
    const pauseMs = this.#takeKeyToken(key);
    if (pauseMs > 0) return this.addAfter(key, pauseMs);
    item.state = "waiting";
    item.waitingSince = this.#options.time.now();
    this.#waiting.push(key);
    this.#reportDepth();
    this.#startNext();
  }

  /** Adds the key after a delay. Only the earliest of several delays counts. */
  addAfter(key: string, milliseconds: number): void {
    if (this.#abort.signal.aborted) return;
    const { time } = this.#options;
    const item = this.#item(key);
    const at = time.now() + milliseconds;
    if (item.scheduled !== null && item.scheduled.at <= at) return;
    item.scheduled?.cancel();
    const cancel = time.after(milliseconds, () => {
      item.scheduled = null;
      this.add(key);
    });
    item.scheduled = { at, cancel };
  }

  /** Starts the workers. Keys that were added before have waited for this. */
  start(): void {
    this.#started = true;
    this.#startNext();
  }

  /** Drops all keys. Resolves when the running reconciles have ended. */
  async stop(): Promise<void> {
    this.#abort.abort();
    this.#cancelRefill?.();
    for (const item of this.#items.values()) {
      item.scheduled?.cancel();
      item.stopEarlyCheck?.();
    }
    this.#items.clear();
    this.#waiting.length = 0;
    this.#reportDepth();
    await Promise.all(this.#running);
  }

  #item(key: string): Item {
    const known = this.#items.get(key);
    if (known !== undefined) return known;
    const item: Item = {
      state: "idle",
      wasAddedWhileWorking: false,
      failures: 0,
      waitingSince: 0,
      scheduled: null,
      stopEarlyCheck: null,
    };
    this.#items.set(key, item);
    return item;
  }

  #startNext(): void {
    while (this.#started && this.#working < this.#options.workers && this.#waiting.length > 0) {
      if (!this.#takeSharedToken()) return;
      const key = this.#waiting.shift() ?? "";
      this.#reportDepth();
      // Counted before the call, which may add keys synchronously.
      this.#working++;
      const running = this.#reconcile(key, this.#item(key)).finally(() => {
        this.#working--;
        this.#running.delete(running);
        this.#startNext();
      });
      this.#running.add(running);
    }
  }

  async #reconcile(key: string, item: Item): Promise<void> {
    const { time, work, observe } = this.#options;
    item.state = "working";
    // The result of this reconcile decides when the next one is due.
    item.scheduled?.cancel();
    item.scheduled = null;
    item.stopEarlyCheck?.();
    item.stopEarlyCheck = null;
    const began = time.now();
    this.#startedAt.set(key, began);
    observe?.onStart(key, (began - item.waitingSince) / 1000);
    let error: unknown = null;
    let afterMs: number | null = null;
    let earlyCheck: EarlyCheck | undefined;
    try {
      ({ afterMs, lookout: earlyCheck } = await work(key, this.#abort.signal));
      item.failures = 0;
    } catch (thrown) {
      error = thrown;
      item.failures++;
      afterMs = this.#retryMs(item.failures, thrown);
    }
    this.#startedAt.delete(key);
    observe?.onEnd(key, (time.now() - began) / 1000, error);
    item.state = "idle";
    if (item.wasAddedWhileWorking) {
      item.wasAddedWhileWorking = false;
      // After a failure the key waits for its backoff even if it was added again, so that a busy object does not spin.
      if (error === null) this.add(key);
    }
    if (afterMs !== null) this.addAfter(key, afterMs);
    // An early check only brings a scheduled reconcile forward, so it is not started if none is scheduled.
    if (earlyCheck !== undefined && item.scheduled !== null)
      this.#startEarlyCheck(key, item, earlyCheck);
    if (item.state === "idle" && item.scheduled === null) this.#items.delete(key);
  }

  /** Repeats the early check until it is due, or until the next reconcile starts. */
  #startEarlyCheck(key: string, item: Item, { everyMs, isDue }: EarlyCheck): void {
    const { time } = this.#options;
    let ended = false;
    let cancel: () => void = () => {};
    const onAnswer = (due: boolean): void => {
      if (ended) return;
      if (due) this.add(key);
      else askLater();
    };
    const askLater = (): void => {
      cancel = time.after(everyMs, () => {
        isDue().then(onAnswer, () => onAnswer(false));
      });
    };
    item.stopEarlyCheck = () => {
      ended = true;
      cancel();
    };
    askLater();
  }

  #retryMs(failures: number, thrown: unknown): number {
    const { random, backoff = BACKOFF } = this.#options;
    const delayMs = backoffMs(backoff, failures, random);
    const retryAfterMs = thrown instanceof KubeError ? (thrown.retryAfter ?? 0) * 1000 : 0;
    return Math.max(delayMs, retryAfterMs);
  }

  /** Takes a token from the key's bucket and returns 0, or returns the milliseconds until the bucket has one. */
  #takeKeyToken(key: string): number {
    const now = this.#options.time.now();
    // A full bucket needs no entry.
    for (const [otherKey, otherFullAt] of this.#keyBucketFullAt) {
      if (otherFullAt > now) break;
      this.#keyBucketFullAt.delete(otherKey);
    }
    // Each token that is taken postpones the time at which the bucket is full by `everyMs`. An empty bucket takes 100 * 500 ms to
    // fill. So if `fullAt` would be 50.2 s away, the bucket has no token now, and has one in 200 ms.
    const fullAt = Math.max(now, this.#keyBucketFullAt.get(key) ?? now) + KEY_RATE.everyMs;
    const pauseMs = Math.ceil(fullAt - now - KEY_RATE.burst * KEY_RATE.everyMs);
    if (pauseMs > 0) return pauseMs;
    // Deleting the key first moves it to the end of the map.
    this.#keyBucketFullAt.delete(key);
    this.#keyBucketFullAt.set(key, fullAt);
    return 0;
  }

  /** Takes a token from the shared bucket. If there is none, returns false, and calls `#startNext` once there is one. */
  #takeSharedToken(): boolean {
    const { time } = this.#options;
    const { burst, perSecond } = this.#rate;
    const now = time.now();
    this.#tokens = Math.min(burst, this.#tokens + ((now - this.#tokensAt) / 1000) * perSecond);
    this.#tokensAt = now;
    if (this.#tokens >= 1) {
      this.#tokens--;
      return true;
    }
    const untilNextTokenMs = ((1 - this.#tokens) / perSecond) * 1000;
    this.#cancelRefill ??= time.after(untilNextTokenMs + 1, () => {
      this.#cancelRefill = null;
      this.#startNext();
    });
    return false;
  }

  #reportDepth(): void {
    this.#options.observe?.onDepth(this.#waiting.length);
  }
}
