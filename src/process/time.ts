/** Provides the clock and timers behind an interface, so that tests can control them. */
import type { Clock } from "../base/ports.ts";
import { Timer } from "../base/timer.ts";

/** Monotonic time (`now`), the wall clock and timers. */
export interface Time extends Clock {
  /** Milliseconds since 1970, for timestamps. Durations are measured with `now`. */
  wall(): number;
  /** Runs `act` once after the delay. Returns a function that cancels it. */
  after(milliseconds: number, act: () => void): () => void;
}

/** The system's clock. Its timers keep the process alive. */
export const systemTime: Time = {
  now: () => performance.now(),
  wall: () => Date.now(),
  after: (milliseconds, act) => {
    const timer = new Timer(Math.ceil(milliseconds), act);
    return () => timer.cancel();
  },
};

/** Resolves after the delay, or as soon as the signal is aborted. */
export function sleep(time: Time, milliseconds: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted === true) {
      resolve();
      return;
    }
    const done = (): void => {
      cancel();
      signal?.removeEventListener("abort", done);
      resolve();
    };
    const cancel = time.after(milliseconds, done);
    signal?.addEventListener("abort", done, { once: true });
  });
}
