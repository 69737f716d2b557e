/**
 * One attempt at an operation on a bucket that stores backups (bucket-store.ts). The attempt is abandoned when its connections
 * stop making progress.
 *
 * The libraries of the cloud providers cannot enforce that: some have no timeout, or only one for a whole request, and none
 * passes an abort signal on to its login. So the attempt itself watches every `node:http` request that is made on its behalf.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { subscribe } from "node:diagnostics_channel";
import type { ClientRequest, IncomingMessage } from "node:http";
import { ResponseGuard } from "./response-guard.ts";

export interface AttemptLimits {
  /** Longest time to resolve a name and open a connection. */
  readonly connectMs: number;
  /** Longest time without a byte in either direction. */
  readonly idleMs: number;
  /**
   * Set if the endpoint is not trusted: the most bytes that all responses of one attempt may have together. The attempt then
   * also leaves no connection open.
   */
  readonly responseBytesMax?: number;
}

/** Number of progress checks within the shorter of the two deadlines. */
const CHECKS_PER_DEADLINE = 4;

/**
 * Holds the callback of the attempt on whose behalf the current code runs. Node reports each new HTTP request to that callback.
 */
const observers = new AsyncLocalStorage<(request: ClientRequest) => void>();
subscribe("http.client.request.created", (message) => {
  observers.getStore()?.((message as { readonly request: ClientRequest }).request);
});

/** Every attempt must be ended with `finish` or `abandon`. */
export class Attempt {
  readonly #limits: AttemptLimits;
  readonly #guard: ResponseGuard | null;
  readonly #callerSignal: AbortSignal;
  readonly #abandoned = new AbortController();
  readonly #requests = new Set<ClientRequest>();
  readonly #onAbort = (): void => this.abandon(this.#callerSignal.reason);
  #isFinished = false;

  constructor(limits: AttemptLimits, signal: AbortSignal) {
    this.#limits = limits;
    const { responseBytesMax } = limits;
    this.#guard =
      responseBytesMax === undefined
        ? null
        : new ResponseGuard(responseBytesMax, (error) => this.abandon(error));
    this.#callerSignal = signal;
    if (signal.aborted) this.#onAbort();
    else signal.addEventListener("abort", this.#onAbort);
  }

  /**
   * Runs `work`, and rejects as soon as the attempt is abandoned, even if `work` never settles. The deadlines apply only during
   * this call, so a caller that is slow between calls does not count as a stall.
   */
  async wait<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const { signal } = this.#abandoned;
    const progressTimer = this.#watchProgress();
    try {
      const observe = (request: ClientRequest): void => this.#observe(request);
      return await untilAborted(signal, () => observers.run(observe, work, signal));
    } catch (thrown) {
      this.abandon(thrown);
      throw signal.reason;
    } finally {
      clearInterval(progressTimer);
    }
  }

  /** Ends the attempt, and leaves the connections to a trusted endpoint open for reuse. */
  finish(): void {
    this.#callerSignal.removeEventListener("abort", this.#onAbort);
    this.#isFinished = true;
    for (const request of this.#requests) this.#release(request);
    this.#guard?.close();
  }

  /** Closes the connections of all unfinished requests. */
  abandon(reason?: unknown): void {
    this.#abandoned.abort(reason);
    this.finish();
  }

  #observe(request: ClientRequest): void {
    // A library may have stopped listening when the request is destroyed.
    request.on("error", () => {});
    request.prependOnceListener("response", (response) => dropOddRedirect(request, response));
    if (this.#isFinished) {
      this.#release(request);
      return;
    }
    this.#guard?.watch(request);
    this.#requests.add(request);
    request.once("close", () => this.#requests.delete(request));
    request.once("response", (response) => {
      // Detects a response that was cut short. Google's library never notices that, and Azure's reports it as an abort. Error
      // responses are exempt, because the libraries close those themselves.
      response.once("close", () => {
        const isSuccess = (response.statusCode ?? 0) < 300;
        if (!response.complete && isSuccess && !this.#isFinished)
          this.abandon(networkError("ECONNRESET", "the connection broke during the response"));
      });
    });
  }

  /**
   * Disposes of a request that is still open when the attempt has ended. If the attempt was abandoned, or the endpoint is not
   * trusted, the request is destroyed. Otherwise it only gets an idle timeout: such a request refreshes a token in the
   * background, and later attempts may wait for that token.
   */
  #release(request: ClientRequest): void {
    const destroy = (): void => void request.destroy(networkError("ETIMEDOUT", "abandoned"));
    if (this.#abandoned.signal.aborted || this.#guard !== null) destroy();
    else request.setTimeout(this.#limits.idleMs, destroy);
  }

  /**
   * Abandons the attempt when no bytes move until a deadline. Counts checks instead of reading a clock, so that a pause of this
   * process does not count as a stall.
   */
  #watchProgress(): NodeJS.Timeout {
    const { connectMs, idleMs } = this.#limits;
    const everyMs = Math.min(connectMs, idleMs) / CHECKS_PER_DEADLINE;
    let lastBytes = this.#transferredBytes();
    let quietMs = 0;
    return setInterval(() => {
      const bytes = this.#transferredBytes();
      quietMs = bytes === lastBytes ? quietMs + everyMs : 0;
      lastBytes = bytes;
      const isConnecting = [...this.#requests].some(({ socket }) => socket?.connecting === true);
      const limitMs = isConnecting ? connectMs : idleMs;
      const awaited = isConnecting ? "connection" : "progress";
      if (quietMs >= limitMs)
        this.abandon(networkError("ETIMEDOUT", `no ${awaited} for ${limitMs / 1000} s`));
    }, everyMs);
  }

  /**
   * Returns the bytes that the open requests have read and written. A socket counts bytes as written when it accepts them, so a
   * large body shows progress only if it is sent in slices.
   */
  #transferredBytes(): number {
    let bytes = 0;
    for (const { socket } of this.#requests)
      bytes += (socket?.bytesRead ?? 0) + (socket?.bytesWritten ?? 0);
    return bytes;
  }
}

export function networkError(code: "ECONNRESET" | "ETIMEDOUT", message: string): Error {
  return Object.assign(new Error(message), { code });
}

/** Returns the result of `work`, but rejects with the signal's reason as soon as the signal is aborted. `work` may go on. */
export async function untilAborted<T>(signal: AbortSignal, work: () => Promise<T>): Promise<T> {
  signal.throwIfAborted();
  const aborted = Promise.withResolvers<never>();
  const abort = (): void => aborted.reject(signal.reason);
  signal.addEventListener("abort", abort, { once: true });
  try {
    return await Promise.race([work(), aborted.promise]);
  } finally {
    signal.removeEventListener("abort", abort);
  }
}

/** The start of a URL with an ordinary host, and without a user or a password. */
const PLAIN_URL = /^https?:\/\/([\w.-]+|\[[\da-f:]+\])(:\d+)?\//;

/**
 * Removes the target of a redirect unless it is a plain URL. Google's library parses the target in an event listener, where an
 * exception, such as that for `http://%ff@host/`, would end the process.
 */
function dropOddRedirect({ protocol }: ClientRequest, response: IncomingMessage): void {
  const { headers, headersDistinct, rawHeaders, statusCode = 0 } = response;
  // Google's library reads the raw headers, and joins repeated ones.
  const location = headersDistinct["location"]?.join(", ");
  if (location === undefined || statusCode < 300) return;
  if (PLAIN_URL.test(URL.parse(location, `${protocol}//host/`)?.href ?? "")) return;
  delete headers.location;
  for (let at = rawHeaders.length - 2; at >= 0; at -= 2)
    if (rawHeaders[at]?.toLowerCase() === "location") rawHeaders.splice(at, 2);
}
