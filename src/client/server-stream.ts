/** Reads a server stream as an async iterator, with flow control. */
import type { MethodSpec } from "../api/method.ts";
import type { Calls, MemberCallOptions, OpenStream } from "./calls.ts";
import { type ClientError, abortedError } from "./error.ts";
import { type CallKind, REJECTIONS_MAX } from "./retry.ts";
import { onAborted } from "./time.ts";

/** Number of unread messages at which the stream is paused. */
const QUEUE_MAX = 16;

/**
 * Yields the messages of a server stream, and rejects if the stream ends with an error. If the token is rejected before the first
 * message, opens another stream instead. `timeoutMs` limits only the time to open a stream.
 */
export async function* readServerStream<Request, Response>(
  calls: Calls,
  method: MethodSpec<Request, Response>,
  request: Request,
  options: MemberCallOptions,
  kind: CallKind = "local",
): AsyncGenerator<Response, void, undefined> {
  for (let rejections = 0; ; rejections++) {
    const rejection = yield* readOnce(calls, method, request, options, kind);
    if (rejection === null) return;
    if (rejections >= REJECTIONS_MAX) throw rejection;
  }
}

/**
 * Opens one stream, and yields its messages. Returns null if the stream ends normally. If the token is rejected before the first
 * message and a new login may help, returns that error. Throws any other error.
 */
async function* readOnce<Request, Response>(
  calls: Calls,
  method: MethodSpec<Request, Response>,
  request: Request,
  options: MemberCallOptions,
  kind: CallKind,
): AsyncGenerator<Response, ClientError | null, undefined> {
  const queue: Response[] = [];
  let hasYielded = false;
  // Resolved when a message arrives or the stream ends.
  let nextEvent: PromiseWithResolvers<void> = Promise.withResolvers();
  // Null while the stream is open. The cast keeps TypeScript from assuming that it stays null, since only `onEnd` assigns it.
  let end = null as { readonly error: ClientError | null } | null;
  let stream: OpenStream<Request> | null = null;
  stream = await calls.stream(
    method,
    request,
    kind,
    {
      onMessage: (message) => {
        if (queue.push(message) >= QUEUE_MAX) stream?.pause();
        nextEvent.resolve();
      },
      onEnd: (error) => {
        end = { error };
        nextEvent.resolve();
      },
    },
    options,
  );
  const { signal } = options;
  const cancel = (): void => stream.cancel();
  const removeAbortListener = signal === undefined ? null : onAborted(signal, cancel);
  try {
    for (;;) {
      if (signal?.aborted === true) throw abortedError(signal);
      const message = queue.shift();
      if (message !== undefined) {
        if (queue.length === 0) stream.resume();
        hasYielded = true;
        yield message;
      } else if (end !== null) {
        const { error } = end;
        if (error === null) return null;
        if (!hasYielded && stream.maybeDiscardToken(error)) return error;
        throw error;
      } else {
        await nextEvent.promise;
        nextEvent = Promise.withResolvers();
      }
    }
  } finally {
    removeAbortListener?.();
    stream.cancel();
  }
}
