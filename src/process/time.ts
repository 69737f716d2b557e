/** Clock and timers of the operator, an interface so that tests control them. */
import type { Clock } from "../base/ports.ts";

/** Monotonic time (`now`), the wall clock and timers. */
export interface Time extends Clock {
  /** Milliseconds since 1970, for timestamps. Durations are measured with `now`. */
  wall(): number;
  /** Runs `act` once after the delay. Returns a function that cancels it. */
  after(milliseconds: number, act: () => void): () => void;
}

/** The longest delay that Node's timers support. */
const DELAY_MS_MAX = 2 ** 31 - 1;

/** The system's clock. Its timers keep the process alive. */
export const systemTime: Time = {
  now: () => performance.now(),
  wall: () => Date.now(),
  after: (milliseconds, act) => {
    const timer = setTimeout(act, Math.min(Math.max(0, Math.ceil(milliseconds)), DELAY_MS_MAX));
    return () => clearTimeout(timer);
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
