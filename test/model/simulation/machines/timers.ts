/** Node's timers and clocks for the processes of simulated machines. */
import { Machine, type Planned } from "./machine.ts";

/** `setImmediate` runs after the sockets were read, so that requests which arrive together share an iteration. */
const IMMEDIATE_MS = 0.02;

class Timer {
  readonly #machine: Machine;
  readonly #act: () => void;
  readonly #ms: number;
  readonly #repeats: boolean;
  #planned: Planned;

  constructor(machine: Machine, act: () => void, ms: number, repeats: boolean) {
    this.#machine = machine;
    this.#act = act;
    this.#ms = ms;
    this.#repeats = repeats;
    this.#planned = this.#plan();
  }

  #plan(): Planned {
    return this.#machine.after(this.#ms, () => {
      if (this.#repeats) this.#planned = this.#plan();
      this.#act();
    });
  }

  clear(): void {
    this.#planned.isCanceled = true;
  }
  refresh(): this {
    this.clear();
    this.#planned = this.#plan();
    return this;
  }
  hasRef(): boolean {
    return true;
  }
  ref(): this {
    return this;
  }
  unref(): this {
    return this;
  }
  [Symbol.dispose](): void {
    this.clear();
  }
}

type Act = (...args: unknown[]) => void;

const plan =
  (repeats: boolean) =>
  (act: Act, ms = 1, ...args: unknown[]): Timer =>
    new Timer(Machine.running, () => act(...args), Math.max(1, ms), repeats);
const clear = (timer: Timer | null | undefined): void => timer?.clear();

class SimulatedDate extends Date {
  constructor(...args: [] | [number | string | Date]) {
    super(args[0] ?? Machine.running.wallMs());
  }
  static override now(): number {
    return Math.floor(Machine.running.wallMs());
  }
}

const planOnce = plan(false);
const planImmediate = (act: Act, ...args: unknown[]): Timer =>
  new Timer(Machine.running, () => act(...args), IMMEDIATE_MS, false);

/** Node would keep such a signal, and all that listens to it, after the simulated process has ended. */
function abortWithAny(signals: Iterable<AbortSignal>): AbortSignal {
  const controller = new AbortController();
  for (const signal of signals) {
    if (signal.aborted) controller.abort(signal.reason);
    else signal.addEventListener("abort", () => controller.abort(signal.reason), { once: true });
  }
  return controller.signal;
}

function abortAfter(ms: number): AbortSignal {
  const controller = new AbortController();
  const reason = new DOMException("The operation was aborted due to timeout", "TimeoutError");
  planOnce(() => controller.abort(reason), ms);
  return controller.signal;
}

const SIGNALS: object = { any: abortWithAny, timeout: abortAfter };

/** Global names, and what they stand for. */
export const GLOBALS: Readonly<Record<string, unknown>> & { readonly performance: object } = {
  setTimeout: planOnce,
  setInterval: plan(true),
  setImmediate: planImmediate,
  clearTimeout: clear,
  clearInterval: clear,
  clearImmediate: clear,
  performance: {
    now: (): number => Machine.running.monotonicMs(),
    // Simulated code takes no time. The loop still counts as fully used, so that members do not reclaim memory.
    eventLoopUtilization: () => ({ idle: Machine.running.monotonicMs(), utilization: 1 }),
  },
  Date: SimulatedDate,
  AbortSignal: new Proxy(AbortSignal, {
    get: (real, name) => Reflect.get(name in SIGNALS ? SIGNALS : real, name) as unknown,
  }),
  // What a seed decides may depend on no other random numbers.
  Math: Object.create(Math, {
    random: { value: () => Machine.running.random.next() },
  }) as object,
};

/** `node:timers/promises`. */
export const TIMER_PROMISES: object = {
  setTimeout: (ms = 1, value?: unknown, { signal }: { readonly signal?: AbortSignal } = {}) =>
    new Promise((resolve, reject) => {
      const onAbort = (): void => {
        timer.clear();
        reject(new DOMException("The operation was aborted", "AbortError"));
      };
      const timer = planOnce(() => {
        signal?.removeEventListener("abort", onAbort);
        resolve(value);
      }, ms);
      if (signal?.aborted === true) onAbort();
      else signal?.addEventListener("abort", onAbort, { once: true });
    }),
  setImmediate: (value?: unknown) => new Promise((resolve) => planImmediate(() => resolve(value))),
};
