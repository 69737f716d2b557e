/**
 * Replaces the global timers, `Date`, and `performance.now` by a clock that moves only when the test says so, while sockets keep
 * working. Unlike Node's mock timers, it counts the pending timers and supports `refresh`, and a long step runs each timer once.
 */
import { setTimeout as sleep } from "node:timers/promises";

type Callback = (...values: unknown[]) => void;

const RealDate = Date;
const realNow = performance.now.bind(performance);
/** In real time. */
const WAIT_MS_MAX = 120_000;

export class VirtualClock implements Disposable {
  /** When each pending timer is due, and what it does then. */
  readonly #timers = new Map<object, { readonly dueMs: number; readonly fire: () => void }>();
  readonly #real = { setTimeout, setInterval, clearTimeout, clearInterval, Date };
  #nowMs = Math.ceil(realNow());

  constructor() {
    const offsetMs = RealDate.now() - this.#nowMs;
    const unixMs = (): number => offsetMs + this.#nowMs;
    const clear = (timer: NodeJS.Timeout): void => {
      if (!this.#timers.delete(timer)) this.#real.clearTimeout(timer);
    };
    performance.now = () => this.#nowMs;
    Object.assign(globalThis, {
      setTimeout: (callback: Callback, ms = 0, ...values: unknown[]) =>
        this.#start(() => callback(...values), ms, false),
      setInterval: (callback: Callback, ms = 0, ...values: unknown[]) =>
        this.#start(() => callback(...values), ms, true),
      clearTimeout: clear,
      clearInterval: clear,
      Date: new Proxy(RealDate, {
        construct: (_, values) =>
          Reflect.construct(RealDate, values.length > 0 ? values : [unixMs()]),
        get: (_, name) => (name === "now" ? unixMs : Reflect.get(RealDate, name)),
      }),
    });
  }

  get timerCount(): number {
    return this.#timers.size;
  }

  /** Moves the clock in one step, and runs the timers that are due then. */
  advance(ms: number): void {
    this.#nowMs += ms;
    const due = [...this.#timers].filter(([, { dueMs }]) => dueMs <= this.#nowMs);
    for (const [timer, entry] of due.sort(([, a], [, b]) => a.dueMs - b.dueMs))
      if (this.#timers.get(timer) === entry) entry.fire();
  }

  /** Waits for a condition, and moves the clock by `stepMs` after each check. */
  async until(what: string, condition: () => boolean, stepMs = 0): Promise<void> {
    const endMs = realNow() + WAIT_MS_MAX;
    for (await sleep(1); !condition(); await sleep(1)) {
      if (realNow() > endMs) throw new Error(`${what}: not within ${WAIT_MS_MAX} ms`);
      this.advance(stepMs);
    }
  }

  /** Moves the clock in steps of `stepMs` until the promise has settled, and returns its result. */
  async run<T>(promise: Promise<T>, stepMs: number): Promise<T> {
    let isSettled = false;
    void Promise.allSettled([promise]).then(() => (isSettled = true));
    await this.until("the promise settles", () => isSettled, stepMs);
    return await promise;
  }

  [Symbol.dispose](): void {
    Object.assign(globalThis, this.#real);
    performance.now = realNow;
  }

  #start(callback: () => void, ms: number, repeats: boolean): object {
    const fire = (): void => {
      if (repeats) timer.refresh();
      else this.#timers.delete(timer);
      callback();
    };
    const timer = {
      ref: (): object => timer,
      unref: (): object => timer,
      hasRef: (): boolean => false,
      refresh: (): void => void this.#timers.set(timer, { dueMs: this.#nowMs + ms, fire }),
    };
    timer.refresh();
    return timer;
  }
}
