/** Deadlines and abort signals, which end every wait of the client. */
import { API_ERRORS } from "../api/api-errors.ts";
import { Timer } from "../base/timer.ts";
import { abortedError, ClientError } from "./error.ts";
import { retryPauseMs } from "./retry.ts";

export interface CallOptions {
  /** Aborts the call, which then fails with the code "cancelled". */
  readonly signal?: AbortSignal | undefined;
  /** Timeout of the whole call with all its attempts, in milliseconds. The default is the client's `timeoutMs`. */
  readonly timeoutMs?: number | undefined;
  /** Timeout of one attempt at one member, in milliseconds. The default is the client's `attemptTimeoutMs`. */
  readonly attemptTimeoutMs?: number | undefined;
}

/** The pauses before a deadline are not shortened below this. */
const LAST_PAUSE_MS = 100;

/** A deadline on the monotonic clock, together with abort signals. */
export class Deadline {
  readonly #end: number;
  readonly #signals: readonly AbortSignal[];

  constructor(timeoutMs: number, signals: readonly (AbortSignal | undefined)[]) {
    this.#end = performance.now() + timeoutMs;
    this.#signals = signals.filter((signal) => signal !== undefined);
  }

  /** Milliseconds until the deadline; 0 after it. */
  get leftMs(): number {
    return Math.max(0, this.#end - performance.now());
  }

  get isAborted(): boolean {
    return this.#signals.some((signal) => signal.aborted);
  }

  /** Throws if a signal was aborted, or if no more than `neededMs` are left. `last` is the error of the latest attempt. */
  check(last: ClientError | null, neededMs = 0): void {
    for (const signal of this.#signals) {
      if (signal.aborted) throw abortedError(signal, {}, last);
    }
    if (this.leftMs > neededMs) return;
    const { text } = API_ERRORS.deadlineExceeded;
    const why = last === null ? text : `${text}: ${last.message}`;
    throw new ClientError("deadlineExceeded", why, {
      cause: last,
      endpoint: last?.endpoint ?? null,
    });
  }

  /** Calls `stop` when a signal is aborted, immediately if it already is. Returns a function that removes the listener. */
  onAbort(stop: (signal: AbortSignal) => void): () => void {
    const removers = this.#signals.map((signal) => onAborted(signal, () => stop(signal)));
    return () => removers.forEach((remove) => remove());
  }

  /**
   * Waits until the first of these happens: `promise` settles, `ms` have passed, the deadline is reached, or a signal is aborted.
   * Rejects only if `promise` does. The wait leaves nothing attached to `promise`, which may therefore be long-lived.
   */
  async wait(ms: number, promise: Promise<unknown> | null = null): Promise<void> {
    if (await this.#settlesWithin(ms, promise)) await promise;
  }

  /** Returns the result of `promise`, unless the deadline or an abort comes first. Then it throws like `check(cause())`. */
  async limit<T>(promise: Promise<T>, cause: () => ClientError): Promise<T> {
    while (!(await this.#settlesWithin(Number.POSITIVE_INFINITY, promise))) this.check(cause());
    return await promise;
  }

  /**
   * Pauses before another round of attempts. `round` starts with 0. A pause takes at most half of the remaining time, so that a
   * call still succeeds if the cluster recovers shortly before the deadline.
   */
  async backOff(round: number): Promise<void> {
    await this.wait(Math.min(retryPauseMs(round), Math.max(LAST_PAUSE_MS, this.leftMs / 2)));
  }

  async #settlesWithin(ms: number, promise: Promise<unknown> | null): Promise<boolean> {
    const removers: (() => void)[] = [];
    let timer: Timer | undefined;
    try {
      return await new Promise<boolean>((resolve) => {
        removers.push(this.onAbort(() => resolve(false)));
        if (promise !== null) removers.push(onSettled(promise, () => resolve(true)));
        const waitMs = Math.min(ms, this.leftMs);
        if (Number.isFinite(waitMs)) timer = new Timer(Math.ceil(waitMs), () => resolve(false));
      });
    } finally {
      for (const remove of removers) remove();
      timer?.cancel();
    }
  }
}

/** The listeners of one signal or promise, which itself gets only `notify`. */
class Listeners {
  readonly #all = new Set<() => void>();

  get isEmpty(): boolean {
    return this.#all.size === 0;
  }

  /** Returns a function that removes the listener. */
  add(listener: () => void): () => void {
    // A new function each time, because the same listener may be added twice.
    const entry = (): void => listener();
    this.#all.add(entry);
    return () => void this.#all.delete(entry);
  }

  readonly notify = (): void => {
    for (const listener of Array.from(this.#all)) listener();
  };
}

const listeners = new WeakMap<AbortSignal | Promise<unknown>, Listeners>();

/**
 * Calls `listener` when the signal is aborted, immediately if it already is. Returns a function that removes the listener. Unlike
 * `addEventListener`, it causes no warning of a leak if there are many listeners.
 */
export function onAborted(signal: AbortSignal, listener: () => void): () => void {
  if (signal.aborted) {
    listener();
    return () => {};
  }
  const all = listeners.get(signal) ?? new Listeners();
  listeners.set(signal, all);
  if (all.isEmpty) signal.addEventListener("abort", all.notify, { once: true });
  const remove = all.add(listener);
  return () => {
    remove();
    // Node never collects a signal of `AbortSignal.any` that has a listener.
    if (all.isEmpty) signal.removeEventListener("abort", all.notify);
  };
}

/**
 * Calls `listener` when the promise has settled. Returns a function that removes the listener. `then` and `Promise.race` cannot
 * be undone, so each use of them takes memory for as long as the promise is pending.
 */
export function onSettled(promise: Promise<unknown>, listener: () => void): () => void {
  return (listeners.get(promise) ?? listenTo(promise)).add(listener);
}

function listenTo(promise: Promise<unknown>): Listeners {
  const all = new Listeners();
  listeners.set(promise, all);
  const notify = (): void => {
    listeners.delete(promise);
    all.notify();
  };
  promise.then(notify, notify);
  return all;
}
