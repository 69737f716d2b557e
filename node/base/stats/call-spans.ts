/**
 * Turns sampled gRPC calls into OpenTelemetry spans for distributed tracing, with the same names as etcd's spans. The spans are
 * made when the call has ended, from the times that are recorded for slow requests anyway. So no service needs to know of
 * tracing.
 */
import {
  type Attributes,
  type Context,
  ROOT_CONTEXT,
  SpanKind,
  SpanStatusCode,
  trace,
} from "@opentelemetry/api";
import { parseTraceParent, TraceState } from "@opentelemetry/core";
import type { Logger } from "../../../src/base/ports.ts";
import {
  type CallObserver,
  type Method,
  type ServerCall,
  Status,
} from "../../../src/grpc/service.ts";
import type { TracingConfig } from "../config/tracing.ts";
import type { Timeline } from "./log-timeline.ts";
import { isTrace } from "./request-trace.ts";
import { SpanQueue } from "./span-queue.ts";

/** The lengths of the headers in W3C's Trace Context. Longer ones are ignored, since a waiting span keeps them in memory. */
const TRACEPARENT_LENGTH = 55;
const TRACESTATE_LENGTH_MAX = 512;
/** A `traceparent` ends with its flags in hexadecimal, and `sampled` is the lowest bit. So an even digit means not sampled. */
const UNSAMPLED_DIGITS = "02468ace";
/**
 * If the wall clock moves by more than this against the monotonic clock, it was set. Smaller differences occur because
 * `Date.now()` has only whole milliseconds.
 */
const CLOCK_STEP_MS = 2;

/** The names of the statuses, such as DEADLINE_EXCEEDED, by status code. */
const STATUS_TEXTS = Object.keys(Status).map((name) => snakeCase(name).toUpperCase());
/** The statuses that mark a server's span as an error. By OpenTelemetry's conventions, all others are the client's fault. */
const SERVER_ERRORS: ReadonlySet<Status> = new Set([
  Status.unknown,
  Status.deadlineExceeded,
  Status.unimplemented,
  Status.internal,
  Status.unavailable,
  Status.dataLoss,
]);

export interface CallSpansOptions {
  readonly config: TracingConfig;
  readonly logger: Logger;
  readonly timeline: Timeline;
  /** Whether authentication is on. The collector is not an authenticated user, so it then gets no sizes and no addresses. */
  readonly isRestricted: () => boolean;
}

interface SampledCall {
  readonly parent: Context;
  /**
   * The monotonic time at the start. The gRPC server's own times cannot be used, because they stand still within an iteration of
   * the event loop, so a short call would seem to take no time.
   */
  readonly startMs: number;
}

export class CallSpans {
  readonly #options: CallSpansOptions;
  readonly #queue: SpanQueue;
  readonly #sampled = new WeakMap<ServerCall, SampledCall>();
  /** Unix time at which the monotonic time was 0. */
  #originMs: number = performance.timeOrigin;

  constructor(options: CallSpansOptions) {
    this.#options = options;
    this.#queue = new SpanQueue(options.config, options.logger);
  }

  /** An observer that traces the calls, and passes them on to `next`. */
  around(next: Required<CallObserver>): Required<CallObserver> {
    return {
      onStart: (method: Method, path: string, call?: ServerCall): void => {
        next.onStart(method, path, call);
        if (call === undefined) return;
        const parent = this.#sample(call);
        if (parent !== null) this.#sampled.set(call, { parent, startMs: performance.now() });
      },
      onFailed: (...failure): void => next.onFailed(...failure),
      onEnd: (method, path, status, elapsedMs, call): void => {
        next.onEnd(method, path, status, elapsedMs, call);
        if (call === undefined) return;
        const sampled = this.#sampled.get(call);
        if (sampled !== undefined) this.#record(call, status, sampled);
      },
    };
  }

  /** See `SpanQueue.close`. */
  async close(): Promise<void> {
    await this.#queue.close();
  }

  /**
   * Returns the parent context if the call is to be traced, and otherwise null. Decides like the SDK's `ParentBasedSampler`,
   * which is not used because it would allocate for every call.
   */
  #sample(call: ServerCall): Context | null {
    const header = call.header("traceparent");
    if (header?.length === TRACEPARENT_LENGTH) {
      if (UNSAMPLED_DIGITS.includes(header.charAt(TRACEPARENT_LENGTH - 1))) return null;
      const parent = parseTraceParent(header);
      if (parent !== null) {
        const state = call.header("tracestate");
        if (state !== undefined && state.length <= TRACESTATE_LENGTH_MAX)
          parent.traceState = new TraceState(state);
        return trace.setSpanContext(ROOT_CONTEXT, { ...parent, isRemote: true });
      }
    }
    // The client has made no valid decision, so a share of such calls begins a trace of its own.
    const { share: sampledShare } = this.#options.config;
    return Math.random() < sampledShare ? ROOT_CONTEXT : null;
  }

  /** Creates one span for the call, and a child span for each of its phases, one after another. */
  #record(call: ServerCall, status: Status, { parent, startMs }: SampledCall): void {
    const endMs = performance.now();
    const requestTrace = isTrace(call.trace) ? call.trace : null;
    const phases = Object.entries(
      requestTrace?.phases(this.#options.timeline, startMs, endMs) ?? {},
    );
    const nonzeroPhases = phases.filter(([, ms]) => ms > 0);
    const tracer = this.#queue.reserve(1 + nonzeroPhases.length);
    if (tracer === null) return;
    const originMs = this.#origin();
    const name = call.path.slice(1);
    const attributes = {
      "rpc.system.name": "grpc",
      "rpc.method": name,
      "rpc.response.status_code": STATUS_TEXTS[status],
      ...this.#describe(call, requestTrace?.describe() ?? {}),
    };
    let atMs = originMs + startMs;
    const options = { kind: SpanKind.SERVER, startTime: atMs, attributes };
    const span = tracer.startSpan(name, options, parent);
    if (SERVER_ERRORS.has(status)) span.setStatus({ code: SpanStatusCode.ERROR });
    const insideCall = trace.setSpan(ROOT_CONTEXT, span);
    for (const [phase, ms] of nonzeroPhases) {
      tracer.startSpan(phase, { startTime: atMs }, insideCall).end(atMs + ms);
      atMs += ms;
    }
    span.end(originMs + endMs);
  }

  #describe(call: ServerCall, request: object): Attributes {
    const isRestricted = this.#options.isRestricted();
    const attributes: Attributes = isRestricted ? {} : { "client.address": call.remoteAddress };
    for (const [field, value] of Object.entries(request)) {
      if (isRestricted && /bytes$/i.test(field)) continue;
      attributes[`quorate.request.${snakeCase(field)}`] = value as Attributes[string];
    }
    return attributes;
  }

  /** Returns `#originMs`, after correcting it if the wall clock was set. */
  #origin(): number {
    const originMs = Date.now() - performance.now();
    if (Math.abs(originMs - this.#originMs) > CLOCK_STEP_MS) this.#originMs = originMs;
    return this.#originMs;
  }
}

function snakeCase(name: string): string {
  return name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}
