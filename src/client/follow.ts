/**
 * Follows the state of a range: reads it, passes on its changes, and reads it again whenever a change may have been missed.
 *
 * A watch that resumes at a revision cannot do this. A restore may lower the revision, and the new history may have reached the
 * old revision again when the client reconnects. Even the cluster's ID may be the same. But no stream outlasts a restore. So
 * each read is made while a stream is open, and is trusted for as long as that stream lasts.
 */
import { type Backoff, backoffMs } from "../base/backoff.ts";
import type { Bytes, KeyRange } from "./bytes.ts";
import type { Calls } from "./calls.ts";
import { type ClientError, toClientError } from "./error.ts";
import { KeyWatch, type KeyWatchOptions } from "./key-watch.ts";
import { onAborted } from "./time.ts";
import { Watch, type WatchEvent, type WatchOptions } from "./watch.ts";

export interface FollowOptions<State> extends Pick<WatchOptions, "endpoint" | "signal"> {
  /** Reads the state with a linearizable read. */
  readonly read: (signal: AbortSignal) => Promise<State>;
  /** Called when the stream or the read has failed. Another attempt follows, unless this function throws. */
  readonly onInterrupted: (error: ClientError) => void;
}

/** The whole state, or the events of one or more whole revisions after the previous step. */
export type Step<State> =
  | { readonly kind: "state"; readonly state: State }
  | { readonly kind: "events"; readonly events: readonly WatchEvent[] };

/** Each attempt may read a large range, so the pauses grow longer than those of a call. */
const BACKOFF: Backoff = { firstMs: 32, longestMs: 5_000 };

/** Starts a watch that does not resume. */
type OpenWatch = (onBroken: (error: ClientError) => void) => Watch | KeyWatch;

/**
 * Follows a range on a stream of its own, so the caller may be slow. Never ends by itself. Throws if `signal` is aborted, if the
 * client is closed, or if `onInterrupted` throws.
 */
export function follow<State extends { readonly revision: number }>(
  calls: Calls,
  range: KeyRange,
  options: FollowOptions<State>,
): AsyncGenerator<Step<State>, void, undefined> {
  const { endpoint, signal } = options;
  const open: OpenWatch = (onBroken) => new Watch(calls, range, { endpoint, signal }, onBroken);
  return followStreams(calls, open, options);
}

/** Like `follow`, but for one key, on the client's shared stream. A step has only the latest event. `read` makes one request. */
export function followKey<State extends { readonly revision: number }>(
  calls: Calls,
  key: Bytes,
  options: FollowOptions<State> & KeyWatchOptions,
): AsyncGenerator<Step<State>, void, undefined> {
  return followStreams(calls, () => new KeyWatch(calls, key, options), options);
}

async function* followStreams<State extends { readonly revision: number }>(
  calls: Calls,
  open: OpenWatch,
  options: FollowOptions<State>,
): AsyncGenerator<Step<State>, void, undefined> {
  const lifetime = calls.deadline({ timeoutMs: Number.POSITIVE_INFINITY, signal: options.signal });
  let failures = 0;
  for (;;) {
    lifetime.check(null);
    const startedAt = performance.now();
    try {
      yield* followOneStream(calls, open, options);
    } catch (thrown) {
      lifetime.check(null);
      options.onInterrupted(toClientError(thrown));
    }
    failures = performance.now() - startedAt > BACKOFF.longestMs ? 1 : failures + 1;
    await lifetime.wait(backoffMs(BACKOFF, failures, { next: Math.random }));
  }
}

async function* followOneStream<State extends { readonly revision: number }>(
  calls: Calls,
  open: OpenWatch,
  { read, signal }: FollowOptions<State>,
): AsyncGenerator<Step<State>, void, undefined> {
  const attempt = new AbortController();
  const removeAbortListener = signal && onAborted(signal, () => attempt.abort(signal.reason));
  // A read in several pages must not continue after the stream, because it could combine two histories.
  const watch = open((error) => attempt.abort(error));
  try {
    const watchError = await errorOfStart(calls, watch);
    // The state is read even without a watch. So if the members reject watches, the attempts amount to polling.
    const state = await read(attempt.signal);
    yield { kind: "state", state };
    if (watchError !== null) throw watchError;
    for await (const batch of watch) {
      // The watch began before the read, so the state may include its first events.
      const events = batch.events.filter(({ row }) => row.modRevision > state.revision);
      if (events.length > 0) yield { kind: "events", events };
    }
  } finally {
    removeAbortListener?.();
    await watch.close();
  }
}

/** Resolves with null if a member creates the watch within the client's timeout. */
async function errorOfStart(calls: Calls, watch: Watch | KeyWatch): Promise<ClientError | null> {
  const deadline = calls.deadline({});
  let hasStarted = false;
  const started = watch.started.then(() => (hasStarted = true));
  try {
    while (!hasStarted) {
      deadline.check(null);
      await deadline.wait(Number.POSITIVE_INFINITY, started);
    }
    return null;
  } catch (thrown) {
    return toClientError(thrown);
  } finally {
    // The watch may also fail after the deadline.
    started.catch(() => {});
  }
}

/** Throws an error that further attempts would get too, because the members do not accept the user or the request. */
export function throwIfRejected(error: ClientError): void {
  if (["permissionDenied", "unauthenticated", "invalidArgument"].includes(error.code)) throw error;
}
