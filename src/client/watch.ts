/**
 * A watch delivers every change of its keys once and in order. If its stream breaks, it opens another one, also at another
 * member. Each watch has its own stream, so that a slow reader does not delay other watches.
 *
 * A new stream resumes at `#nextRevision`, which must not have been compacted. If only other keys change, no event advances that
 * revision. So a watch that receives nothing for a while sends a progress request. The member answers with the revision up to
 * which it has sent all events.
 *
 * In all, there are three reasons for a progress request. Only the answer to the last one becomes a batch:
 * - A stream begins, and tests whether the member's answers can be trusted (`#isHasty`).
 * - The watch has received nothing for `QUIET_MS` (`#onQuiet`).
 * - The application calls `requestProgress`.
 *
 * Invariant: exactly the events below `#nextRevision` have been put into the queue.
 */
import { API_ERRORS, WATCH_REASONS } from "../api/api-errors.ts";
import type { ResponseHeader } from "../api/gen/header.ts";
import { Watch as WatchService } from "../api/gen/methods.ts";
import { type Event, EventType, keyValue } from "../api/gen/mvcc.ts";
import {
  FilterType,
  type WatchRequest,
  type WatchResponse,
  watchCreateRequest,
} from "../api/gen/watch.ts";
import { type KeyRange, RANGE, toWireRange } from "./bytes.ts";
import type { Calls, OpenStream } from "./calls.ts";
import {
  BOOLEAN,
  FUNCTION,
  INTEGER,
  SIGNAL,
  STRING,
  check,
  nullable,
  object,
  oneOf,
  optional,
} from "./check.ts";
import { ClientError, CompactedError, statusTextError, toClientError } from "./error.ts";
import { KeyValue, toKeyValue } from "./key-value.ts";
import { retryPauseMs, isStreamRetryable, REJECTIONS_MAX } from "./retry.ts";
import { onAborted } from "./time.ts";

export interface WatchOptions {
  /** The first revision to watch. The default is the next one. */
  readonly fromRevision?: number | undefined;
  /** Adds the previous row to each event. */
  readonly previous?: boolean | undefined;
  /** Also delivers batches without events from time to time. Their `nextRevision` shows the progress. */
  readonly progress?: boolean | undefined;
  readonly only?: "puts" | "deletes" | undefined;
  /** Closes the watch. The iteration ends without an error. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Whether the server may split a large response into fragments, which it does by default. With fragments, an etcd server takes
   * a long time for a revision with very many events.
   */
  readonly fragments?: boolean | undefined;
  /** Whether the watch opens another stream if its stream breaks, which it does by default. Otherwise it fails as unavailable. */
  readonly resume?: boolean | undefined;
  /** The member to use for the whole watch. The default is any member. */
  readonly endpoint?: string | undefined;
}

export interface WatchEvent {
  readonly kind: "put" | "delete";
  /** For a deletion, it has only the key and the revision. */
  readonly row: KeyValue;
  /** Null if there was none, if it was compacted, or if the option `previous` is not set. */
  readonly previous: KeyValue | null;
  /** True if the key did not exist before. */
  readonly isCreate: boolean;
}

export interface WatchBatch {
  /** All events of a revision are in the same batch, which may have several revisions. Empty in a progress batch. */
  readonly events: readonly WatchEvent[];
  /** The `fromRevision` with which a later watch continues after this batch. */
  readonly nextRevision: number;
  readonly header: ResponseHeader;
}

const WATCH_OPTIONS = object<WatchOptions>({
  fromRevision: nullable(INTEGER),
  previous: nullable(BOOLEAN),
  progress: nullable(BOOLEAN),
  // "delete" is an alias of "deletes".
  only: optional(oneOf({ puts: true, deletes: true }, "delete")),
  signal: optional(SIGNAL),
  fragments: nullable(BOOLEAN),
  resume: nullable(BOOLEAN),
  endpoint: optional(STRING),
});

/** The stream is paused when the number or the size of unread batches reaches its maximum. It resumes when both are low. */
const QUEUE_MAX = 64;
const QUEUE_RESUME = 16;
const QUEUE_BYTES_MAX = 8 * 1024 * 1024;
const QUEUE_BYTES_RESUME = QUEUE_BYTES_MAX / 2;

/** How long a watch hears nothing before it asks for its progress. Far below the minutes of history that clusters keep. */
export const QUIET_MS = 15_000;
const PROGRESS_REQUEST: WatchRequest = { requestUnion: { kind: "progressRequest", value: {} } };
/** The watch ID in the answer to a progress request. Periodic progress notifications have the ID of their watch instead. */
const ALL_WATCHES = -1n;

interface QueuedBatch {
  readonly batch: WatchBatch;
  readonly bytes: number;
}

export class Watch implements AsyncIterable<WatchBatch>, AsyncDisposable {
  readonly #calls: Calls;
  readonly #range: KeyRange;
  readonly #options: WatchOptions;
  readonly #onBroken: ((error: ClientError) => void) | null;

  // The state of the watch, which outlasts its streams.
  /** Aborted by `close`, by the option `signal`, and when the client is closed. */
  readonly #closer = new AbortController();
  readonly #started: PromiseWithResolvers<number> = Promise.withResolvers();
  /** Resolves after `#isOver` has become true. */
  readonly #ended: Promise<void>;
  /** Whether the watch was closed or has failed with `#error`. The queue may still have batches. */
  #isOver = false;
  #error: ClientError | null = null;
  /** The next revision to deliver; 0 if the first response decides it. */
  #nextRevision: number;
  /** Whether the application has called `requestProgress`, and has not got its batch yet. */
  #isProgressWanted = false;
  #wasEverCreated = false;
  /** Number of tokens that members have rejected since the watch was last created. */
  #rejectedTokens = 0;

  // The batches that the application has not read yet.
  readonly #queue: QueuedBatch[] = [];
  #queuedBytes = 0;
  /** Whether the queue is too full to read more from the stream. */
  #isPaused = false;
  /** What iterators await while the queue is empty. Resolved when a batch arrives, or when the watch has ended. */
  #wakeup: PromiseWithResolvers<void> | null = null;

  // The state of the current stream.
  #stream: OpenStream<WatchRequest> | null = null;
  /** Whether the member has created the watch on this stream. */
  #isCreatedOnStream = false;
  /** The events of a fragmented response, collected until its last fragment arrives. */
  #fragmentEvents: Event[] = [];
  /**
   * Whether the member is "hasty": it answers progress requests at once, even ahead of pending events, as etcd did before 3.5.8.
   * Such an answer could advance `#nextRevision` past those events, so a quiet watch does not ask a hasty member. To detect one,
   * each stream begins with a progress request before the watch is created. Only a hasty member answers that request.
   */
  #isHasty = false;
  #quietTimer: NodeJS.Timeout | null = null;
  /** Whether the progress request of `#onQuiet` is still unanswered. A member that has events left to send does not answer. */
  #isQuietRequestOpen = false;
  /** Whether this stream has delivered a response. If so, the pause before the next stream is the shortest one again. */
  #hasReceived = false;

  /** With `onBroken`, the watch does not resume. If its stream breaks, the watch calls that function and fails. */
  constructor(
    calls: Calls,
    range: KeyRange,
    options: WatchOptions,
    onBroken: ((error: ClientError) => void) | null = null,
  ) {
    check("range", range, RANGE);
    check("options", options, WATCH_OPTIONS);
    this.#calls = calls;
    this.#range = range;
    this.#options = options;
    this.#onBroken = onBroken;
    this.#nextRevision = options.fromRevision ?? 0;
    // The application need not await `started`, so its rejection must not count as unhandled.
    this.#started.promise.catch(() => {});
    this.#ended = this.#readStreams();
  }

  /** Resolves with the first watched revision when a member has created the watch. Rejects if that fails. */
  get started(): Promise<number> {
    return this.#started.promise;
  }

  /** Requests a batch without events, whose `nextRevision` shows the progress. */
  requestProgress(): void {
    this.#isProgressWanted = true;
    if (this.#isCreatedOnStream) this.#stream?.send(PROGRESS_REQUEST);
  }

  /** Closes the watch, and drops unread batches. */
  async close(): Promise<void> {
    this.#queue.length = 0;
    this.#queuedBytes = 0;
    this.#closer.abort();
    await this.#ended;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** Calls `onBatch` for one batch after the other. Resolves when the watch is closed; rejects if it fails or `onBatch` does. */
  async run(onBatch: (batch: WatchBatch) => void | Promise<void>): Promise<void> {
    check("onBatch", onBatch, FUNCTION);
    for await (const batch of this) await onBatch(batch);
  }

  /** Two iterators of a watch share its batches: each batch goes to one of them. */
  async *[Symbol.asyncIterator](): AsyncGenerator<WatchBatch, void, undefined> {
    try {
      for (;;) {
        const queued = this.#queue.shift();
        if (queued !== undefined) {
          this.#queuedBytes -= queued.bytes;
          this.#maybeResume();
          yield queued.batch;
        } else if (this.#isOver) {
          if (this.#error !== null) throw this.#error;
          return;
        } else {
          this.#wakeup ??= Promise.withResolvers();
          await this.#wakeup.promise;
        }
      }
    } finally {
      await this.close();
    }
  }

  /** Opens one stream after another, until the watch is closed or fails. */
  async #readStreams(): Promise<void> {
    const { signal } = this.#options;
    const closer = this.#closer;
    // This deadline never expires. It only combines `signal` with the signal that the client is closed.
    const removeAbortListener = this.#calls
      .deadline({ timeoutMs: Number.POSITIVE_INFINITY, signal })
      .onAbort(() => closer.abort());
    try {
      for (let round = 0; !closer.signal.aborted; round++) {
        if (round > 0) await this.#pause(retryPauseMs(round - 1));
        this.#hasReceived = false;
        this.#maybeFailAsBroken(await this.#readOneStream());
        // After a stream that worked, the backoff starts over: the next round is 1, which has the shortest pause.
        if (this.#hasReceived) round = 0;
      }
      this.#finish(null);
    } catch (thrown) {
      this.#finish(closer.signal.aborted ? null : toClientError(thrown));
    } finally {
      removeAbortListener();
    }
  }

  async #pause(ms: number): Promise<void> {
    const deadline = this.#calls.deadline({
      timeoutMs: Number.POSITIVE_INFINITY,
      signal: this.#closer.signal,
    });
    await deadline.wait(ms);
  }

  #maybeFailAsBroken(cause: ClientError | null): void {
    const resumes = this.#onBroken === null && this.#options.resume !== false;
    if (resumes || !this.#wasEverCreated) return;
    const error = interruptedError(cause);
    if (!this.#closer.signal.aborted) this.#onBroken?.(error);
    throw error;
  }

  /** Reads one stream to its end, and returns its error. Throws if opening another stream would not help. */
  async #readOneStream(): Promise<ClientError | null> {
    const streamEnd = Promise.withResolvers<ClientError | null>();
    const { signal } = this.#closer;
    let stream: OpenStream<WatchRequest> | null = null;
    const cancel = (): void => stream?.cancel();
    let removeAbortListener = (): void => {};
    try {
      stream = await this.#calls.stream(
        WatchService.watch,
        PROGRESS_REQUEST, // Detects a hasty member: see `#isHasty`.
        "read",
        {
          onMessage: (message) => this.#onMessage(message, streamEnd),
          onEnd: (error) => streamEnd.resolve(error),
        },
        { signal, timeoutMs: Number.POSITIVE_INFINITY, endpoint: this.#options.endpoint },
      );
      this.#stream = stream;
      stream.send(this.#createRequest());
      this.#quietTimer = setInterval(() => this.#onQuiet(), QUIET_MS).unref();
      if (this.#isPaused) stream.pause();
      removeAbortListener = onAborted(signal, cancel);
      const error = await streamEnd.promise;
      this.#throwIfFatal(stream, error);
      return error;
    } catch (thrown) {
      const error = toClientError(thrown);
      if (!isStreamRetryable(error.code)) throw thrown;
      return error;
    } finally {
      this.#stream = null;
      this.#fragmentEvents = [];
      this.#isCreatedOnStream = this.#isHasty = this.#isQuietRequestOpen = false;
      clearInterval(this.#quietTimer ?? undefined);
      removeAbortListener();
      stream?.cancel();
    }
  }

  #createRequest(): WatchRequest {
    const { previous, progress, only } = this.#options;
    const value = watchCreateRequest({
      ...toWireRange(this.#range),
      startRevision: this.#nextRevision,
      progressNotify: progress ?? false,
      prevKv: previous ?? false,
      filters: only === undefined ? [] : [only === "puts" ? FilterType.nodelete : FilterType.noput],
      fragment: this.#options.fragments ?? true,
    });
    return { requestUnion: { kind: "createRequest", value } };
  }

  /** Returns if the watch should open another stream after this error, and throws the error otherwise. */
  #throwIfFatal(stream: OpenStream<WatchRequest>, error: ClientError | null): void {
    if (error === null || isStreamRetryable(error.code)) return;
    // A watch that was running and has moved to a learner does not fail, but keeps looking for a voter.
    if (this.#wasEverCreated && error.is("notSupportedForLearner")) return;
    const mayWorkWithNewToken = stream.maybeDiscardToken(error);
    if (!mayWorkWithNewToken || ++this.#rejectedTokens > REJECTIONS_MAX) throw error;
  }

  #onMessage(message: WatchResponse, streamEnd: PromiseWithResolvers<ClientError | null>): void {
    const { header } = message;
    if (header === null) return;
    if (message.canceled) {
      streamEnd.resolve(toCancelError(message, this.#stream?.endpoint.name ?? null));
      return;
    }
    // The watch does not exist yet, so this answers the progress request with which the stream began.
    if (!this.#isCreatedOnStream && !message.created) {
      this.#isHasty = true;
      return;
    }
    this.#hasReceived = true;
    this.#quietTimer?.refresh();
    if (message.created) this.#onCreated(header.revision);
    else if (message.events.length > 0) this.#onEvents(message, header);
    else this.#onProgress(message, header);
  }

  #onQuiet(): void {
    if (!this.#isCreatedOnStream || this.#isHasty || this.#isPaused) return;
    this.#isQuietRequestOpen = true;
    this.#stream?.send(PROGRESS_REQUEST);
  }

  #onCreated(revision: number): void {
    this.#wasEverCreated = this.#isCreatedOnStream = true;
    this.#rejectedTokens = 0;
    // Without `fromRevision`, the watch starts after the member's current revision. A later stream must resume from there, since
    // starting at the then current revision would skip changes.
    if (this.#nextRevision <= 0) this.#nextRevision = revision + 1;
    this.#started.resolve(this.#nextRevision);
    if (this.#isProgressWanted) this.requestProgress();
  }

  #onEvents(message: WatchResponse, header: ResponseHeader): void {
    const firstWanted = this.#nextRevision;
    for (const event of message.events) {
      if (event.kv !== null && event.kv.modRevision >= firstWanted)
        this.#fragmentEvents.push(event);
    }
    if (message.fragment || this.#fragmentEvents.length === 0) return;
    const events = this.#fragmentEvents.map(toWatchEvent);
    this.#fragmentEvents = [];
    this.#nextRevision = (events.at(-1)?.row.modRevision ?? 0) + 1;
    this.#push({ events, nextRevision: this.#nextRevision, header });
  }

  #onProgress({ watchId }: WatchResponse, header: ResponseHeader): void {
    this.#nextRevision = Math.max(this.#nextRevision, header.revision + 1);
    if (this.#isQuietRequestOpen && watchId === ALL_WATCHES) {
      this.#isQuietRequestOpen = false;
      // This answers the request of `#onQuiet`. If the application has asked too, ask again: this answer may be older than the
      // application's request, or the member may send only one answer to both.
      if (this.#isProgressWanted) this.requestProgress();
      return;
    }
    if (!this.#options.progress && !this.#isProgressWanted) return;
    this.#isProgressWanted = false;
    this.#push({ events: [], nextRevision: this.#nextRevision, header });
  }

  #push(batch: WatchBatch): void {
    const bytes = batch.events.reduce((sum, { row }) => sum + row.key.length + row.value.length, 0);
    this.#queue.push({ batch, bytes });
    this.#queuedBytes += bytes;
    if (this.#queue.length >= QUEUE_MAX || this.#queuedBytes >= QUEUE_BYTES_MAX) {
      this.#isPaused = true;
      this.#stream?.pause();
    }
    this.#wake();
  }

  #maybeResume(): void {
    if (!this.#isPaused || this.#queue.length > QUEUE_RESUME) return;
    if (this.#queuedBytes > QUEUE_BYTES_RESUME) return;
    this.#isPaused = false;
    this.#stream?.resume();
  }

  #finish(error: ClientError | null): void {
    this.#isOver = true;
    this.#error = error;
    this.#started.reject(error ?? new ClientError("cancelled", "the watch was closed"));
    this.#wake();
  }

  #wake(): void {
    this.#wakeup?.resolve();
    this.#wakeup = null;
  }
}

export function interruptedError(cause: ClientError | null): ClientError {
  // The client cancels the streams of a member that does not answer its health check.
  const why = cause === null || cause.code === "cancelled" ? "" : `: ${cause.message}`;
  return new ClientError("unavailable", `the watch was interrupted${why}`, { cause });
}

export function toWatchEvent(event: Event): WatchEvent {
  const row = new KeyValue(event.kv ?? keyValue());
  return {
    kind: event.type === EventType.delete ? "delete" : "put",
    row,
    previous: toKeyValue(event.prevKv),
    isCreate: event.type === EventType.put && row.createRevision === row.modRevision,
  };
}

export function toCancelError(message: WatchResponse, endpoint: string | null): ClientError {
  const { compactRevision, cancelReason } = message;
  if (compactRevision > 0 || cancelReason === WATCH_REASONS.compacted)
    return new CompactedError(compactRevision, { endpoint });
  const reason = cancelReason === "" ? API_ERRORS.watchCanceled.text : cancelReason;
  return statusTextError(reason, endpoint) ?? new ClientError("aborted", reason, { endpoint });
}
