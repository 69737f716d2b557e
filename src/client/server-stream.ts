/** Reads a server stream as an async iterator, with flow control. */
import type { MethodSpec } from "../api/method.ts";
import { type Deferred, deferred } from "../base/deferred.ts";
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

/** Returns the error if a new token may help, and null at the end of the stream. */
async function* readOnce<Request, Response>(
  calls: Calls,
  method: MethodSpec<Request, Response>,
  request: Request,
  options: MemberCallOptions,
  kind: CallKind,
): AsyncGenerator<Response, ClientError | null, undefined> {
  const queue: Response[] = [];
  let hasYielded = false;
  let waiting: Deferred<void> = deferred();
  let end = null as { readonly error: ClientError | null } | null;
  let stream: OpenStream<Request> | null = null;
  stream = await calls.stream(
    method,
    request,
    kind,
    {
      onMessage: (message) => {
        if (queue.push(message) >= QUEUE_MAX) stream?.pause();
        waiting.resolve();
      },
      onEnd: (error) => {
        end = { error };
        waiting.resolve();
      },
    },
    options,
  );
  const { signal } = options;
  const cancel = (): void => stream.cancel();
  const undo = signal === undefined ? null : onAborted(signal, cancel);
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
        if (error === null || (!hasYielded && stream.maybeDiscardToken(error))) return error;
        throw error;
      } else {
        await waiting.promise;
        waiting = deferred();
      }
    }
  } finally {
    undo?.();
    stream.cancel();
  }
}
