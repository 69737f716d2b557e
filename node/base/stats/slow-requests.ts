/**
 * Counts and logs requests that exceed --warning-unary-request-duration, with the phase that took most of the time. Under
 * overload, every request is slow. So only a few are logged in each second, and one more line says how many were left out.
 */
import type { Logger } from "../../../src/base/ports.ts";
import type { ServerCall, Status } from "../../../src/grpc/service.ts";
import { STATUS_NAMES } from "../../../src/api/api-errors.ts";
import type { Timeline } from "./log-timeline.ts";
import { isTrace, longestPhase, type Phase, type Phases } from "./request-trace.ts";

const LINES_PER_SECOND_MAX = 10;
const SECOND_MS = 1_000;
const DIAGNOSTIC_METHODS =
  /^\/(?:etcdserverpb\.Maintenance\/Hash(?:KV)?$|quorate\.(?:Events|Follow\/Status|History|Holders|Usage))/;

/**
 * Whether the method is a diagnostic one, which examines the member. Such calls are never reported as slow: their time grows with
 * the store, and a diagnosis must not cause warnings.
 */
export function isDiagnosticMethod(path: string): boolean {
  return DIAGNOSTIC_METHODS.test(path);
}

export interface SlowRequestCount {
  readonly method: string;
  /** The phase that took most of the time. */
  readonly phase: Phase;
  count: number;
}

export interface SlowRequestsOptions {
  readonly logger: Logger;
  readonly timeline: Timeline;
  /** Monotonic time in milliseconds. */
  readonly now: () => number;
  /** The store's current revision. */
  readonly revision: () => number;
}

export class SlowRequests {
  /** Called for each slow request. The recorder of events sets this callback. */
  onCounted: (call: ServerCall, phase: Phase, elapsedMs: number) => void = () => {};
  readonly #options: SlowRequestsOptions;
  readonly #counts = new Map<string, SlowRequestCount>();
  #secondBeganMs = Number.NEGATIVE_INFINITY;
  #requestsThisSecond = 0;
  #unloggedRequests = 0;

  constructor(options: SlowRequestsOptions) {
    this.#options = options;
  }

  get counts(): Iterable<SlowRequestCount> {
    return this.#counts.values();
  }

  /** Called when a slow unary request has ended. */
  onSlow(path: string, status: Status, elapsedMs: number, call: ServerCall | null): void {
    if (isDiagnosticMethod(path)) return;
    const now = this.#options.now();
    const trace = isTrace(call?.trace) ? call.trace : null;
    // Without a trace, the whole time counts as the phase `handle`.
    const phases = trace?.phases(this.#options.timeline, now - elapsedMs, now) ?? {
      handle: elapsedMs,
    };
    const phase = longestPhase(phases);
    this.#count(path, phase);
    if (call !== null) this.onCounted(call, phase, elapsedMs);
    if (!this.#mayLog(now)) return;
    this.#options.logger.warn(
      {
        path,
        ms: Math.round(elapsedMs),
        ...rounded(phases),
        status: STATUS_NAMES[status] ?? "Unknown",
        remote: call?.remoteAddress,
        revision: this.#options.revision(),
        request: trace?.describe(),
      },
      "a request took long",
    );
  }

  /** Called regularly. Logs how many slow requests were left out. */
  tick(): void {
    if (this.#unloggedRequests === 0) return;
    this.#options.logger.warn({ requests: this.#unloggedRequests }, "more requests took long");
    this.#unloggedRequests = 0;
  }

  #mayLog(now: number): boolean {
    if (now - this.#secondBeganMs >= SECOND_MS) {
      this.#secondBeganMs = now;
      this.#requestsThisSecond = 0;
    }
    if (this.#requestsThisSecond++ < LINES_PER_SECOND_MAX) return true;
    this.#unloggedRequests++;
    return false;
  }

  #count(path: string, phase: Phase): void {
    const key = `${path} ${phase}`;
    const known = this.#counts.get(key);
    if (known !== undefined) known.count++;
    else {
      this.#counts.set(key, { method: path.slice(path.lastIndexOf("/") + 1), phase, count: 1 });
    }
  }
}

/** Returns the phases as log fields, such as `queueMs: 3`, rounded to one decimal place. */
function rounded(phases: Phases): Record<string, number> {
  const out: Record<string, number> = {};
  for (const [phase, ms] of Object.entries(phases)) out[`${phase}Ms`] = Math.round(ms * 10) / 10;
  return out;
}
