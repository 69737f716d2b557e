/**
 * Reads the committed Raft log of a cluster, for archives, standby clusters and read replicas. A reader has one stream to one
 * member. When that stream ends, open another reader after the last entry, at any member: an index names the same entry
 * everywhere.
 *
 * Members delete old entries. To prevent that, a reader can give itself a name, and acknowledge the entries that it has stored.
 * The members then keep the later entries. A reader can also send a "ping" to learn how far the cluster has committed.
 */
import {
  type LogMark,
  logOpen,
  type LogOpen,
  type LogRecord,
  type LogRequest,
  type LogResponse,
} from "../api/gen/log.ts";
import { Log as LogService } from "../api/gen/methods.ts";
import type { Calls, OpenStream } from "./calls.ts";
import {
  ID,
  INTEGER,
  MILLISECONDS,
  SIGNAL,
  STRING,
  check,
  nullable,
  object,
  optional,
} from "./check.ts";
import { ClientError, toClientError } from "./error.ts";
import { isStreamRetryable, isTokenRejected, REJECTIONS_MAX } from "./retry.ts";
import { onAborted } from "./time.ts";

export type { LogMark, LogRecord };

export interface LogReadOptions {
  /**
   * A name for the reader: at most 64 letters, digits, `-`, `_` and `.`. All members among the client's endpoints keep the
   * entries that a named reader has not acknowledged. They keep them until the reader has been silent for ten minutes, or until
   * the log has reached its allowance (docs/disk-space.md).
   */
  readonly reader?: string | undefined;
  /** The id of the cluster that must answer. The default is any. */
  readonly clusterId?: bigint | undefined;
  /** The first entry to read. The default is the oldest that the member has. */
  readonly fromIndex?: number | undefined;
  /** The term of the entry before `fromIndex`. Reading fails if the log has another term there, which means another history. */
  readonly previousTerm?: number | undefined;
  /** How long the member may delay new entries to batch them, which saves it work. The default is 10, the maximum 1000. */
  readonly maxDelayMs?: number | undefined;
  /** The member to read from. The default is any member. */
  readonly endpoint?: string | undefined;
  /** Closes the reader. The iteration ends with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

export interface LogKeepOptions {
  /** As in `LogReadOptions`. A later call with the same name replaces this one. */
  readonly reader: string;
  readonly fromIndex: number;
  readonly forMs: number;
}

export interface LogBatch {
  /** The index of the first entry, or of the next one if the batch is empty. */
  readonly firstIndex: number;
  /** In order and without gaps, from one batch to the next. */
  readonly entries: readonly LogRecord[];
  /** Says when the member had applied the last entry of the batch. Null for most batches. */
  readonly mark: LogMark | null;
}

/** The log no longer has the entry that was asked for. Take a new snapshot, and read on after its position. */
export class LogGoneError extends ClientError {
  override readonly name: string = "LogGoneError";
  /** The oldest entry that the member can send. */
  readonly firstIndex: number;

  constructor(firstIndex: number, endpoint: string | null) {
    super("outOfRange", `the log begins with entry ${firstIndex}: the earlier ones are gone`, {
      endpoint,
    });
    this.firstIndex = firstIndex;
  }
}

const LOG_READ_OPTIONS = object<LogReadOptions>({
  reader: nullable(STRING),
  clusterId: nullable(ID),
  fromIndex: nullable(INTEGER),
  previousTerm: nullable(INTEGER),
  maxDelayMs: nullable(MILLISECONDS),
  endpoint: optional(STRING),
  signal: optional(SIGNAL),
});

const LOG_KEEP_OPTIONS = object<LogKeepOptions>({
  reader: STRING,
  fromIndex: INTEGER,
  forMs: MILLISECONDS,
});

/** Numbers of unread batches at which the stream is paused and resumed. A batch has 1 MiB, or one larger entry. */
const QUEUE_MAX = 4;
const QUEUE_RESUME = 1;
/** Minimum time between two acknowledgements to the member. Calls of `ack` in between are combined. */
const ACK_INTERVAL_MS = 1_000;
/** How often the other members are told which entries a named reader has acknowledged. */
const KEEP_INTERVAL_MS = 30_000;

export class Log {
  readonly #calls: Calls;

  constructor(calls: Calls) {
    this.#calls = calls;
  }

  /**
   * Resolves when a member has begun to send its log. Tries other members until the client's timeout, unless one is named.
   * Rejects with a LogGoneError if no member that can be reached has the first entry.
   */
  async read(options: LogReadOptions = {}): Promise<LogReader> {
    check("options", options, LOG_READ_OPTIONS);
    const deadline = this.#calls.deadline({ signal: options.signal });
    let lastError: ClientError | null = null;
    let tokenRejections = 0;
    for (let round = 0; ; round++) {
      deadline.check(lastError);
      try {
        return await this.#open(options);
      } catch (thrown) {
        lastError = toClientError(thrown);
        const needsLogin = this.#calls.hasCredentials && isTokenRejected(lastError.message);
        if (needsLogin) tokenRejections++;
        const mayRetry = needsLogin
          ? tokenRejections <= REJECTIONS_MAX
          : isStreamRetryable(lastError.code);
        if (!mayRetry) throw lastError;
        await deadline.backOff(round);
      }
    }
  }

  /**
   * Asks the members among the client's endpoints to keep their entries from `fromIndex` on, while their disks have room. Use
   * it while you copy a snapshot. Resolves with the endpoints that have agreed.
   */
  async keep(options: LogKeepOptions): Promise<string[]> {
    check("options", options, LOG_KEEP_OPTIONS);
    const { reader, fromIndex, forMs } = options;
    const request = logOpen({ reader, fromIndex, keepOnly: true, copyMs: Math.ceil(forMs) });
    const calls = this.#calls;
    const { names } = calls.endpoints;
    const answers = await Promise.all(names.map((name) => askToKeep(calls, name, request)));
    return names.filter((_, at) => answers[at]);
  }

  /**
   * Opens a reader, and tries the other members if the first one no longer has the entry. Logs differ in length: a member that
   * was recently sent a snapshot has a shorter one.
   */
  async #open(options: LogReadOptions): Promise<LogReader> {
    try {
      return await LogReader.open(this.#calls, options);
    } catch (error) {
      if (!(error instanceof LogGoneError) || options.endpoint !== undefined) throw error;
      for (const endpoint of this.#calls.endpoints.names) {
        options.signal?.throwIfAborted();
        if (endpoint === error.endpoint) continue;
        const reader = await LogReader.open(this.#calls, { ...options, endpoint }).catch(
          () => null,
        );
        if (reader !== null) return reader;
      }
      throw error;
    }
  }
}

/** The state of a reader that has ended. `error` is null if it was closed. */
interface End {
  readonly error: unknown;
}

export class LogReader implements AsyncIterable<LogBatch>, AsyncDisposable {
  readonly #calls: Calls;
  readonly #name: string;
  /** Resolved by the member's first message. Rejected if the reader ends before that. */
  readonly #begun: PromiseWithResolvers<void> = Promise.withResolvers();
  readonly #queue: LogBatch[] = [];
  #stream: OpenStream<LogRequest> | null = null;
  /** Resolved when a batch is in the queue, or when the reader has ended. */
  #nextEvent: PromiseWithResolvers<void> | null = null;
  #end: End | null = null;
  #removeAbortListener: () => void = () => {};
  #acknowledgedIndex = 0;
  #ackSentAtMs = Number.NEGATIVE_INFINITY;
  #ackTimer: NodeJS.Timeout | null = null;
  /** When `#askOthersToKeep` last asked the other members. */
  #askedOthersAtMs = Number.NEGATIVE_INFINITY;
  #pings: Pings | null = null;
  #clusterId = 0n;
  #version = "";
  #firstIndex = 0;
  #appliedIndex = 0;
  #beganEmpty = false;
  #emptyAtUnixMs = 0;

  /** Rejects if the member does not begin to send its log. Use `client.log.read`, which tries again where that may help. */
  static async open(calls: Calls, options: LogReadOptions): Promise<LogReader> {
    const reader = new LogReader(calls, options.reader ?? "");
    const { signal, endpoint } = options;
    const first = logOpen({
      reader: options.reader ?? "",
      clusterId: options.clusterId ?? 0n,
      fromIndex: options.fromIndex ?? 0,
      previousTerm: options.previousTerm ?? 0,
      maxDelayMs: options.maxDelayMs ?? 0,
    });
    reader.#stream = await calls.stream(
      LogService.read,
      { kind: { kind: "open", value: first } },
      "read",
      {
        onMessage: (message) => reader.#onMessage(message),
        onEnd: (error) => reader.#finish(error ?? endedBy(reader.endpoint)),
      },
      { endpoint, signal },
    );
    if (signal !== undefined)
      reader.#removeAbortListener = onAborted(signal, () => reader.#abort(signal.reason));
    await reader.#begun.promise;
    reader.#acknowledgedIndex = reader.#firstIndex - 1;
    reader.#askOthersToKeep();
    return reader;
  }

  private constructor(calls: Calls, name: string) {
    this.#calls = calls;
    this.#name = name;
    // Avoids an unhandled rejection if the reader ends before `open` awaits this promise.
    this.#begun.promise.catch(() => {});
  }

  /** The member that the reader is connected to. */
  get endpoint(): string {
    return this.#stream?.endpoint.name ?? "";
  }

  get clusterId(): bigint {
    return this.#clusterId;
  }

  /** The member's Quorate version. */
  get version(): string {
    return this.#version;
  }

  /** The entry with which the reader begins. */
  get firstIndex(): number {
    return this.#firstIndex;
  }

  /** The last entry that the member had applied when the reader was opened. */
  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  /** Whether the cluster started without data, rather than from a restore or a recovery. False if the member does not know. */
  get beganEmpty(): boolean {
    return this.#beganEmpty;
  }

  /** When the member started that empty cluster, by its clock. 0 if it has joined later, or does not know. */
  get emptyAtUnixMs(): number {
    return this.#emptyAtUnixMs;
  }

  /** The revision of the cluster's store at the last ping; 0 before the first. */
  get revision(): number {
    return this.#pings?.revision ?? 0;
  }

  /** The time on the member's clock at the last ping; 0 before the first, and if the member does not tell it. */
  get unixMs(): number {
    return this.#pings?.unixMs ?? 0;
  }

  /**
   * Delivers the entries, and waits for new ones. Ends with the reason of the signal, with a LogGoneError if the reader was too
   * slow, and with another ClientError if the stream breaks. After `close` it ends without an error.
   */
  async *[Symbol.asyncIterator](): AsyncGenerator<LogBatch, void, undefined> {
    try {
      for (;;) {
        const batch = this.#queue.shift();
        if (batch !== undefined) {
          if (this.#queue.length === QUEUE_RESUME) this.#stream?.resume();
          yield batch;
        } else if (this.#end !== null) {
          if (this.#end.error !== null) throw this.#end.error;
          return;
        } else {
          this.#nextEvent ??= Promise.withResolvers();
          await this.#nextEvent.promise;
        }
      }
    } finally {
      this.close();
    }
  }

  /**
   * Tells the cluster that the reader has stored everything up to this entry, so the cluster need not keep it. May be called as
   * often as you like. Repeat the last index while nothing more can be stored: the cluster forgets a silent reader after ten
   * minutes.
   */
  ack(index: number): void {
    check("index", index, INTEGER);
    if (index < this.#acknowledgedIndex || this.#end !== null) return;
    this.#acknowledgedIndex = Number(index);
    const waitMs = this.#ackSentAtMs + ACK_INTERVAL_MS - performance.now();
    if (waitMs <= 0) this.#sendAck();
    else this.#ackTimer ??= setTimeout(() => this.#sendAck(), waitMs).unref();
  }

  /**
   * Resolves with an index that covers everything that was committed in the cluster before the call. Rejects if the member cannot
   * tell, for example because it has no leader.
   */
  async ping(): Promise<number> {
    if (this.#end !== null) throw this.#failure();
    this.#pings ??= new Pings(this.#calls, this.endpoint);
    return await this.#pings.send();
  }

  /** Ends the iteration, and drops unread batches. */
  close(): void {
    this.#abort(null);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }

  #onMessage({ kind }: LogResponse): void {
    switch (kind?.kind) {
      case "begin": {
        const { clusterId, version, firstIndex, appliedIndex, beganEmpty } = kind.value;
        this.#clusterId = clusterId;
        this.#version = version;
        this.#firstIndex = firstIndex;
        this.#appliedIndex = appliedIndex;
        this.#beganEmpty = beganEmpty;
        this.#emptyAtUnixMs = kind.value.emptyAtUnixMs;
        this.#begun.resolve();
        break;
      }
      case "entries":
        if (this.#queue.push(kind.value) >= QUEUE_MAX) this.#stream?.pause();
        this.#wake();
        break;
      case "gone":
        this.#finish(new LogGoneError(kind.value.firstIndex, this.endpoint));
        break;
      default:
        break; // from a newer release
    }
  }

  #sendAck(): void {
    if (this.#ackTimer !== null) clearTimeout(this.#ackTimer);
    this.#ackTimer = null;
    this.#ackSentAtMs = performance.now();
    this.#send({ kind: "ack", value: { index: this.#acknowledgedIndex } });
    this.#askOthersToKeep();
  }

  /** Asks the other members to keep the unacknowledged entries too, in case the reader's member fails. */
  #askOthersToKeep(): void {
    const now = performance.now();
    if (this.#name === "" || now - this.#askedOthersAtMs < KEEP_INTERVAL_MS) return;
    this.#askedOthersAtMs = now;
    const request = logOpen({
      reader: this.#name,
      clusterId: this.#clusterId,
      fromIndex: this.#acknowledgedIndex + 1,
      keepOnly: true,
    });
    for (const endpoint of this.#calls.endpoints.names)
      if (endpoint !== this.endpoint) void askToKeep(this.#calls, endpoint, request);
  }

  #send(kind: LogRequest["kind"]): void {
    this.#stream?.send({ kind });
  }

  #failure(): unknown {
    return this.#end?.error ?? new ClientError("cancelled", "the reader was closed");
  }

  /** Like `#finish`, but drops the unread batches. */
  #abort(reason: unknown): void {
    this.#queue.length = 0;
    this.#finish(reason);
  }

  /** Ends the reader, unless it has ended already. Batches that were received before are still delivered. */
  #finish(error: unknown): void {
    if (this.#end !== null) return;
    this.#end = { error };
    this.#removeAbortListener();
    if (this.#ackTimer !== null) clearTimeout(this.#ackTimer);
    this.#stream?.cancel();
    const failure = this.#failure();
    this.#begun.reject(failure);
    this.#pings?.close(failure);
    this.#wake();
  }

  #wake(): void {
    this.#nextEvent?.resolve();
    this.#nextEvent = null;
  }
}

/** Sends the pings of a reader. They have their own stream, because the reader's stream is paused while batches are unread. */
class Pings {
  readonly #calls: Calls;
  readonly #endpoint: string;
  #stream: Promise<OpenStream<LogRequest>> | null = null;
  /** The unanswered pings, by their number. */
  readonly #unanswered = new Map<number, PromiseWithResolvers<number>>();
  #lastNumber = 0;
  /** The highest revision that an answer has reported, and the member's time in the latest answer. */
  revision = 0;
  unixMs = 0;

  constructor(calls: Calls, endpoint: string) {
    this.#calls = calls;
    this.#endpoint = endpoint;
  }

  async send(): Promise<number> {
    const number = ++this.#lastNumber;
    const pong = Promise.withResolvers<number>();
    this.#unanswered.set(number, pong);
    const request: LogRequest = { kind: { kind: "ping", value: { number } } };
    if (this.#stream === null) {
      this.#stream = this.#open(request);
      this.#stream.catch((error: unknown) => this.close(error));
    } else this.#stream.then((stream) => stream.send(request)).catch(() => {});
    return await pong.promise;
  }

  /** Rejects the pending pings and closes the stream. The next ping opens another stream. */
  close(reason: unknown): void {
    this.#stream?.then((stream) => stream.cancel()).catch(() => {});
    this.#stream = null;
    for (const pong of this.#unanswered.values()) pong.reject(reason);
    this.#unanswered.clear();
  }

  #open(first: LogRequest): Promise<OpenStream<LogRequest>> {
    const handlers = {
      onMessage: ({ kind }: LogResponse) => {
        if (kind?.kind !== "pong") return;
        this.revision = Math.max(this.revision, kind.value.revision);
        this.unixMs = kind.value.unixMs;
        this.#unanswered.get(kind.value.number)?.resolve(kind.value.index);
        this.#unanswered.delete(kind.value.number);
      },
      onEnd: (error: ClientError | null) => this.close(error ?? endedBy(this.#endpoint)),
    };
    const options = { endpoint: this.#endpoint };
    return this.#calls.stream(LogService.read, first, "read", handlers, options);
  }
}

function endedBy(endpoint: string): ClientError {
  return new ClientError("unavailable", "the member has ended the stream", { endpoint });
}

/** Asks a member to keep entries for the reader, and resolves with whether it has agreed. Never rejects. */
async function askToKeep(calls: Calls, endpoint: string, request: LogOpen): Promise<boolean> {
  const ended = Promise.withResolvers<void>();
  let hasAgreed = false;
  try {
    const first: LogRequest = { kind: { kind: "open", value: request } };
    const handlers = {
      onMessage: ({ kind }: LogResponse) => void (hasAgreed ||= kind?.kind === "begin"),
      onEnd: () => ended.resolve(),
    };
    const stream = await calls.stream(LogService.read, first, "read", handlers, { endpoint });
    const timer = setTimeout(() => stream.cancel(), KEEP_INTERVAL_MS).unref();
    await ended.promise;
    clearTimeout(timer);
  } catch {
    // The reader continues at its own member, and asks again later.
  }
  return hasAgreed;
}
