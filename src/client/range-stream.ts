/**
 * Reads large ranges with RangeStream, which returns the response of a Range request in several messages. etcd has it since 3.7.
 */
import { type RangeRequest, type RangeResponse, rangeResponse } from "../api/gen/kv.ts";
import type { KeyValue } from "../api/gen/mvcc.ts";
import { KV } from "../api/gen/methods.ts";
import { API_ERRORS } from "../api/api-errors.ts";
import { checkRangeStream } from "../api/validate.ts";
import { Timer } from "../base/timer.ts";
import type { Calls, MemberCallOptions } from "./calls.ts";
import { ClientError } from "./error.ts";
import { readServerStream } from "./server-stream.ts";

/** If a server does not know the method, the client tries again after this time: the server may have been upgraded. */
const ASK_AGAIN_MS = 10 * 60_000;
/** For a request with a limit of at most this many keys, a unary call is as good as a stream. */
const SHORT_ROWS = 1_000;

export class RangeStreams {
  readonly #calls: Calls;
  #unsupportedUntilMs = 0;

  constructor(calls: Calls) {
    this.#calls = calls;
  }

  /** Whether the servers are assumed to support RangeStream. False for a while after one has rejected the method as unknown. */
  get isKnown(): boolean {
    return performance.now() >= this.#unsupportedUntilMs;
  }

  /** Yields the messages of one stream. Does not retry. */
  async *read(
    request: RangeRequest,
    options: MemberCallOptions,
  ): AsyncGenerator<RangeResponse, void, undefined> {
    const kind = request.serializable ? "local" : "read";
    try {
      const messages = readServerStream(this.#calls, KV.rangeStream, request, options, kind);
      for await (const { rangeResponse: part } of messages) {
        if (part !== null) yield part;
      }
    } catch (thrown) {
      if (thrown instanceof ClientError && thrown.code === "unimplemented") {
        this.#unsupportedUntilMs = performance.now() + ASK_AGAIN_MS;
      }
      throw thrown;
    }
  }

  /** Reads a range with one stream, and returns it as one response. Does not retry. Rejects after the deadline. */
  async merged(request: RangeRequest, options: MemberCallOptions): Promise<RangeResponse> {
    return await this.#untilDeadline(options, (signal) =>
      this.#merge(request, { ...options, signal }),
    );
  }

  /**
   * Like `merged`, for a caller that can fall back to Range. Returns null if it should: for a small range, if the server or the
   * request's options do not allow a stream, or after an error. Rejects after the deadline, or if the caller's signal is aborted.
   */
  async whole(request: RangeRequest, options: MemberCallOptions): Promise<RangeResponse | null> {
    const isShort = request.limit > 0 && request.limit <= SHORT_ROWS;
    const isSingleKey = request.rangeEnd.length === 0;
    if (!this.isKnown || isSingleKey || request.countOnly || isShort) return null;
    if (checkRangeStream(request) !== null) return null;
    return await this.#untilDeadline(options, async (signal) => {
      try {
        const merged = await this.#merge(request, { ...options, signal });
        // Only the last message has a header, so a response without one is incomplete.
        return merged.header === null ? null : merged;
      } catch (thrown) {
        if (signal.aborted) throw thrown;
        return null;
      }
    });
  }

  async #merge(request: RangeRequest, options: MemberCallOptions): Promise<RangeResponse> {
    const kvs: KeyValue[] = [];
    let last: RangeResponse = rangeResponse();
    for await (const part of this.read(request, options)) {
      for (const kv of part.kvs) kvs.push(kv);
      last = part;
    }
    return { ...last, kvs };
  }

  /**
   * Runs `read`, and aborts it at the deadline of the whole call. A stream's own timeout covers only the opening of the stream.
   */
  async #untilDeadline<T>(
    options: MemberCallOptions,
    read: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const timeout = new AbortController();
    const { leftMs } = this.#calls.deadline(options);
    const text = API_ERRORS.deadlineExceeded.text;
    const timer = Number.isFinite(leftMs)
      ? new Timer(leftMs, () => timeout.abort(new ClientError("deadlineExceeded", text)))
      : undefined;
    const signals = [timeout.signal, this.#calls.closed, options.signal];
    try {
      return await read(AbortSignal.any(signals.filter((each) => each !== undefined)));
    } finally {
      timer?.cancel();
    }
  }
}
