/**
 * Watches of single keys, for locks, candidates, and registrations. They share one stream, because a member or a proxy may limit
 * the streams of a connection. The stream is never paused: a watch keeps only its latest event, which tells the key's state.
 *
 * These watches do not resume. They fail with their stream, and `follow` starts again.
 */
import { Watch as WatchService } from "../api/gen/methods.ts";
import {
  FilterType,
  type WatchRequest,
  type WatchResponse,
  watchCreateRequest,
} from "../api/gen/watch.ts";
import { type Bytes, toBytes } from "./bytes.ts";
import type { Calls, OpenStream } from "./calls.ts";
import { type ClientError, abortedError, toClientError } from "./error.ts";
import { type WatchEvent, interruptedError, toCancelError, toWatchEvent } from "./watch.ts";

export interface KeyWatchOptions {
  readonly only?: "deletes" | undefined;
  readonly endpoint?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** The streams of each client, by the option `endpoint`. */
const streams = new WeakMap<Calls, Map<string | undefined, SharedStream>>();

/** If a watch is not created within this time, those behind it get another stream. etcd's proxy never answers some requests. */
const CREATION_MS = 1_000;

function currentStream(calls: Calls, endpoint: string | undefined): SharedStream {
  const own = streams.get(calls) ?? new Map<string | undefined, SharedStream>();
  streams.set(calls, own);
  const onRetired = (): void => {
    if (own.get(endpoint) === stream) own.delete(endpoint);
  };
  const stream: SharedStream = own.get(endpoint) ?? new SharedStream(calls, endpoint, onRetired);
  own.set(endpoint, stream);
  return stream;
}

export class KeyWatch {
  readonly request: WatchRequest;
  /** Null until the member has created the watch. */
  id: bigint | null = null;
  readonly #calls: Calls;
  readonly #endpoint: string | undefined;
  #stream: SharedStream;
  readonly #started: PromiseWithResolvers<void> = Promise.withResolvers();
  readonly #removeAbortListener: () => void;
  #wakeup: PromiseWithResolvers<void> | null = null;
  #latest: WatchEvent | null = null;
  #error: ClientError | null = null;

  constructor(calls: Calls, key: Bytes, { only, endpoint, signal }: KeyWatchOptions) {
    const filters = only === undefined ? [] : [FilterType.noput];
    const value = watchCreateRequest({ key: toBytes(key), filters });
    this.request = { requestUnion: { kind: "createRequest", value } };
    this.#started.promise.catch(() => {});
    this.#calls = calls;
    this.#endpoint = endpoint;
    this.#stream = currentStream(calls, endpoint);
    this.#stream.add(this);
    this.#removeAbortListener = calls
      .deadline({ signal })
      .onAbort((aborted) => this.fail(abortedError(aborted)));
  }

  get started(): Promise<void> {
    return this.#started.promise;
  }

  async close(): Promise<void> {
    this.#removeAbortListener();
    this.#stream.remove(this);
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<{ events: WatchEvent[] }, void, undefined> {
    for (;;) {
      const latest = this.#latest;
      this.#latest = null;
      if (latest !== null) yield { events: [latest] };
      else if (this.#error !== null) throw this.#error;
      else await (this.#wakeup = Promise.withResolvers()).promise;
    }
  }

  /** Called if the stream takes no more watches, before the request was sent. */
  move(): void {
    this.#stream.remove(this);
    this.#stream = currentStream(this.#calls, this.#endpoint);
    this.#stream.add(this);
  }

  onCreated(id: bigint): void {
    this.id = id;
    this.#started.resolve();
  }

  onEvent(event: WatchEvent): void {
    this.#latest = event;
    this.#wakeup?.resolve();
  }

  fail(error: ClientError): void {
    this.#error ??= error;
    this.#started.reject(error);
    this.#wakeup?.resolve();
  }
}

/** Is open for as long as it has watches. */
class SharedStream {
  /** Called when the stream takes no more watches. */
  readonly #onRetired: () => void;
  readonly #closer = new AbortController();
  readonly #watches = new Set<KeyWatch>();
  /** The watches whose requests have not been sent yet. */
  readonly #unsent = new Set<KeyWatch>();
  /** As in etcd's client, one watch is created at a time. etcd's proxy chooses the IDs itself, and may answer in any order. */
  #creating: KeyWatch | null = null;
  #creationTimer: NodeJS.Timeout | undefined;
  readonly #watchesById = new Map<bigint, KeyWatch>();
  #stream: OpenStream<WatchRequest> | null = null;

  constructor(calls: Calls, endpoint: string | undefined, onRetired: () => void) {
    this.#onRetired = onRetired;
    this.#open(calls, endpoint).catch((thrown: unknown) => this.#end(toClientError(thrown)));
  }

  add(watch: KeyWatch): void {
    this.#watches.add(watch);
    this.#unsent.add(watch);
    this.#createNext();
  }

  remove(watch: KeyWatch): void {
    if (!this.#watches.delete(watch)) return;
    this.#unsent.delete(watch);
    if (this.#watches.size === 0) this.#end(null);
    else if (watch.id !== null && this.#watchesById.delete(watch.id)) this.#cancel(watch.id);
  }

  async #open(calls: Calls, endpoint: string | undefined): Promise<void> {
    const { signal } = this.#closer;
    this.#stream = await calls.stream(
      WatchService.watch,
      null,
      "read",
      { onMessage: (message) => this.#onMessage(message), onEnd: (error) => this.#end(error) },
      { signal, timeoutMs: Number.POSITIVE_INFINITY, endpoint },
    );
    if (signal.aborted) this.#stream.cancel();
    else this.#createNext();
  }

  #createNext(): void {
    if (this.#stream === null || this.#creating !== null) return;
    const [next] = this.#unsent;
    if (next === undefined) return;
    this.#unsent.delete(next);
    this.#creating = next;
    this.#creationTimer = setTimeout(() => this.#retire(), CREATION_MS).unref();
    this.#stream.send(next.request);
  }

  #retire(): void {
    this.#onRetired();
    for (const watch of this.#unsent) watch.move();
  }

  #cancel(watchId: bigint): void {
    this.#stream?.send({ requestUnion: { kind: "cancelRequest", value: { watchId } } });
  }

  #onMessage(message: WatchResponse): void {
    if (this.#closer.signal.aborted) return;
    const { created, canceled, watchId, events } = message;
    const watch = created ? this.#creating : this.#watchesById.get(watchId);
    if (!watch) return;
    if (created) {
      this.#creating = null;
      clearTimeout(this.#creationTimer);
    }
    if (canceled) {
      const error = toCancelError(message, this.#stream?.endpoint.name ?? null);
      // A stream keeps the token with which it was opened, so only a new stream can replace one that has expired.
      if (this.#stream?.maybeDiscardToken(error)) return this.#end(error);
      watch.fail(interruptedError(error));
    } else if (!this.#watches.has(watch)) {
      this.#cancel(watchId);
    } else if (created) {
      this.#watchesById.set(watchId, watch);
      watch.onCreated(watchId);
    }
    const latest = events.at(-1);
    if (latest !== undefined) watch.onEvent(toWatchEvent(latest));
    this.#createNext();
  }

  /** No error of a watch is final. If the user may not read the key, the next read says so. */
  #end(cause: ClientError | null): void {
    if (this.#closer.signal.aborted) return;
    this.#closer.abort();
    clearTimeout(this.#creationTimer);
    this.#onRetired();
    this.#stream?.cancel();
    for (const watch of this.#watches) watch.fail(interruptedError(cause));
    this.#watches.clear();
  }
}
