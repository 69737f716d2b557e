/** Runs the concurrent tasks with which a cluster follows another one, so that they all end together. */
import { setTimeout as sleep } from "node:timers/promises";

/**
 * Runs the tasks that `start` returns until the first of them ends, and then aborts and awaits the others. The tasks must end
 * when the signal that `start` receives is aborted. Rejects if that first task has rejected, unless `signal` was aborted.
 */
export async function runTogether(
  signal: AbortSignal,
  start: (signal: AbortSignal) => readonly Promise<unknown>[],
): Promise<void> {
  const ending = new AbortController();
  const tasks = start(AbortSignal.any([signal, ending.signal]));
  try {
    await Promise.race(tasks);
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    ending.abort();
    await Promise.allSettled(tasks);
  }
}

/** Runs `work` again and again, with a pause in between. Rejects if it fails, and once the signal is aborted. */
export async function repeat(
  everyMs: number,
  signal: AbortSignal,
  work: () => Promise<unknown>,
): Promise<never> {
  for (;;) {
    await work();
    await sleep(everyMs, null, { signal });
  }
}

/** Returns the result of `work`, or rejects with the signal's reason as soon as the signal is aborted. */
export async function unlessAborted<T>(signal: AbortSignal, work: Promise<T>): Promise<T> {
  signal.throwIfAborted();
  const { promise, reject } = Promise.withResolvers<never>();
  const onAbort = (): void => reject(signal.reason as Error);
  signal.addEventListener("abort", onAbort, { once: true });
  try {
    return await Promise.race([work, promise]);
  } finally {
    signal.removeEventListener("abort", onAbort);
  }
}
