/** Deadlines and abort signals, which end every wait of the client. */
import { API_ERRORS } from "../api/api-errors.ts";
import { Timer } from "../base/timer.ts";
import { abortedError, ClientError } from "./error.ts";

export interface CallOptions {
  /** Aborts the call, which then fails with the code "cancelled". */
  readonly signal?: AbortSignal | undefined;
  /** Timeout of the whole call with all its attempts, in milliseconds. The default is the client's `timeoutMs`. */
  readonly timeoutMs?: number | undefined;
  /** Timeout of one attempt at one member, in milliseconds. The default is the client's `attemptTimeoutMs`. */
  readonly attemptTimeoutMs?: number | undefined;
}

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
   * Rejects only if `promise` does.
   */
  async wait(ms: number, promise: Promise<unknown> | null = null): Promise<void> {
    let stopListening = (): void => {};
    let timer: Timer | undefined;
    const timeoutOrAbort = new Promise<void>((resolve) => {
      stopListening = this.onAbort(() => resolve());
      const waitMs = Math.min(ms, this.leftMs);
      if (Number.isFinite(waitMs)) timer = new Timer(Math.ceil(waitMs), resolve);
    });
    try {
      await (promise === null ? timeoutOrAbort : Promise.race([promise, timeoutOrAbort]));
    } finally {
      stopListening();
      timer?.cancel();
    }
  }
}

/** The listeners of each signal. The signal itself gets only one, because Node warns of a leak if there are many. */
const listeners = new WeakMap<AbortSignal, Set<() => void>>();

/** Calls `listener` when the signal is aborted, immediately if it already is. Returns a function that removes the listener. */
export function onAborted(signal: AbortSignal, listener: () => void): () => void {
  if (signal.aborted) {
    listener();
    return () => {};
  }
  const all = listeners.get(signal) ?? listenTo(signal);
  // A new function each time, because the same listener may be added twice.
  const entry = (): void => listener();
  all.add(entry);
  return () => void all.delete(entry);
}

function listenTo(signal: AbortSignal): Set<() => void> {
  const all = new Set<() => void>();
  listeners.set(signal, all);
  signal.addEventListener("abort", () => Array.from(all).forEach((each) => each()), { once: true });
  return all;
}
