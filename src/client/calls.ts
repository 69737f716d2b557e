/**
 * Makes calls and opens streams at any member. A call has one deadline, and consists of attempts, each at one member. retry.ts
 * decides whether a failed attempt is repeated. If the client has a password, it logs in to get a token, and logs in again when a
 * member rejects the token. The empty string stands for no token.
 *
 * The kind of a call is "write", "read", or "local", which is a read that a member answers without the leader. An `Endpoint` is
 * the client's connection to one member, while the option `endpoint` is the address with which a caller names a member.
 *
 * An impaired member can redirect a client: it rejects a call without executing it, or ends a stream, so that the client tries
 * another member. The client consents to that in a request header.
 */
import {
  type ClientDuplexStream,
  type ClientReadableStream,
  Metadata,
  type ServiceError,
  status,
} from "@grpc/grpc-js";
import { API_ERRORS, codeOfStatus } from "../api/api-errors.ts";
import { Auth } from "../api/gen/methods.ts";
import { REDIRECT_HEADER, type RedirectConsent, REDIRECTED } from "../api/impairments.ts";
import type { MethodSpec } from "../api/method.ts";
import { assert } from "../base/assert.ts";
import { Timer } from "../base/timer.ts";
import { cancelCall } from "./cancel.ts";
import {
  BOOLEAN,
  type Fields,
  MILLISECONDS,
  type Rule,
  SIGNAL,
  STRING,
  exactly,
  nullable,
  object,
  optional,
} from "./check.ts";
import type { Endpoint } from "./endpoint.ts";
import { Attempts, type Endpoints } from "./endpoints.ts";
import { ClientError, CompactedError, abortedError, unansweredError } from "./error.ts";
import {
  type CallKind,
  type Failure,
  isOutcomeUnknown,
  isTokenRejected,
  decideRetry,
  provesUnsent,
  REJECTIONS_MAX,
  type RetryDecision,
} from "./retry.ts";
import { Deadline, type CallOptions } from "./time.ts";
import { type Identity, Tokens, type UserPassword } from "./token.ts";

/** The etcd version of the protocol. Servers count requests by it. */
const API_VERSION = "3.7";
/** A member that has not replied after this fraction of an attempt's timeout gets a health check. */
const HEALTH_CHECK_AT = 1 / 3;

/** Options of a call that can be sent to a certain member. */
export interface MemberCallOptions extends CallOptions {
  /** The member to call: one of the client's endpoints or another address. The default is any member. */
  readonly endpoint?: string | undefined;
}

/** Options that a program may pass to all its calls, reads and writes alike. None of them changes what is written. */
export type SharedOptions = MemberCallOptions & { readonly serializable?: boolean | undefined };

export const CALL_FIELDS: Fields<CallOptions> = {
  signal: optional(SIGNAL),
  timeoutMs: nullable(MILLISECONDS),
  attemptTimeoutMs: nullable(MILLISECONDS),
};
/** Checks the options of a method that makes several calls. It rejects all other options, which would have no effect. */
export const CALL_OPTIONS: Rule<CallOptions> = object(CALL_FIELDS, () => true);

export const SHARED_FIELDS: Fields<SharedOptions> = {
  ...CALL_FIELDS,
  endpoint: optional(STRING),
  serializable: nullable(BOOLEAN),
};
/** Checks the options of a read, and ignores unknown ones. */
export const READ_OPTIONS: Rule<SharedOptions> = object(SHARED_FIELDS);
/** Checks the options of a write, and rejects unknown ones, since a misspelled option could change what is written. */
export const WRITE_OPTIONS: Rule<SharedOptions> = exactly(SHARED_FIELDS);

export function optionsOf(kind: CallKind): Rule<SharedOptions> {
  return kind === "write" ? WRITE_OPTIONS : READ_OPTIONS;
}

export interface StreamHandlers<Response> {
  readonly onMessage: (message: Response) => void;
  /** Called once. `error` is null if the server ended the stream without an error. */
  readonly onEnd: (error: ClientError | null) => void;
}

export interface OpenStream<Request> {
  readonly endpoint: Endpoint;
  send(request: Request): void;
  pause(): void;
  resume(): void;
  /** Calls `onEnd` with the code "cancelled". */
  cancel(): void;
  /** Discards the stream's token if it caused the error and a new login can replace it. Returns whether it did. */
  maybeDiscardToken(error: ClientError): boolean;
}

interface Attempt {
  readonly endpoint: Endpoint;
  readonly kind: CallKind;
  readonly attemptTimeoutMs: number;
  readonly metadata: Metadata;
  /** The deadline of the whole call. */
  readonly deadline: Deadline;
}

export interface CallDefaults {
  readonly timeoutMs: number;
  readonly attemptTimeoutMs: number;
}

class AttemptError extends Error {
  readonly failure: Failure;

  constructor(failure: Failure, cause: unknown) {
    super(failure.text, { cause });
    this.failure = failure;
  }
}

export class Calls {
  readonly endpoints: Endpoints;
  /** Aborted when the client is closed. */
  readonly closed: AbortSignal;
  readonly #defaults: CallDefaults;
  readonly #tokens: Tokens;
  /** The attempts of the latest login. A call that cannot wait for it any longer reports their error. */
  #login: Attempts | null = null;

  constructor(
    endpoints: Endpoints,
    identity: Identity | null,
    defaults: CallDefaults,
    closed: AbortSignal,
  ) {
    this.endpoints = endpoints;
    this.#defaults = defaults;
    this.closed = closed;
    this.#tokens = new Tokens(identity, (user) => this.#authenticate(user));
  }

  deadline(options: CallOptions): Deadline {
    const timeoutMs = options.timeoutMs ?? this.#defaults.timeoutMs;
    return new Deadline(timeoutMs, [options.signal, this.closed]);
  }

  /**
   * Makes a unary call, and repeats it as long as that is safe. Rejects with a ClientError. Each round of the loop chooses a
   * member and makes one attempt. After a failure, the call either fails, prefers another member, or logs in again.
   * `beforeAttempt` can end the call by throwing.
   */
  async unary<Request, Response>(
    method: MethodSpec<Request, Response>,
    request: Request,
    kind: CallKind,
    options: MemberCallOptions = {},
    beforeAttempt?: () => void,
  ): Promise<Response> {
    const attempts = new Attempts(this.deadline(options));
    const { deadline } = attempts;
    if (options === LOGIN_OPTIONS) this.#login = attempts;
    const attemptTimeoutMs = this.#attemptTimeoutMs(options);
    const bytes = Buffer.from(method.encodeRequest(request));
    let tokenRejections = 0;
    for (;;) {
      const { endpoint, token } = await this.#targetFor(method, options, attempts);
      // Throws if the deadline is too close to repeat a write, because the attempt would probably end with an unknown outcome.
      if (kind === "write" && attempts.lastError !== null)
        deadline.check(attempts.lastError, REPEAT_MIN_MS);
      try {
        if (kind === "write") await assertAlive(endpoint, attemptTimeoutMs, deadline);
        // The endpoint may have been closed while this call waited, for example by `setEndpoints`. Choose again.
        if (endpoint.isClosed) continue;
        beforeAttempt?.();
        const metadata = metadataOf(
          token,
          kind,
          this.#redirectConsent(endpoint, options, deadline),
        );
        const attempt = { endpoint, kind, attemptTimeoutMs, metadata, deadline };
        const response = await callOnce(method, bytes, attempt);
        endpoint.succeeded();
        return response;
      } catch (thrown) {
        if (!(thrown instanceof AttemptError)) throw thrown;
        const error = errorOf(kind, thrown, endpoint);
        const decision = this.#decideRetry(kind, thrown.failure, options, token);
        if (decision === "fail" || tokenRejections > REJECTIONS_MAX) throw error;
        // An attempt that is cut short by the deadline must not hide why the earlier ones failed.
        if (!isUnanswered(error)) attempts.lastError = error;
        else attempts.lastError ??= unansweredError(endpoint.name);
        if (decision === "elsewhere") {
          // Later calls prefer other members too, until a backoff ends. A member that redirects gets the longest one at once.
          if (error.message === REDIRECTED) endpoint.avoid();
          else endpoint.failed();
          attempts.tried.add(endpoint);
        } else {
          // The member has rejected the token, so the next attempt logs in again.
          this.#tokens.discard(token);
          await deadline.wait(REJECTION_PAUSE_MS * tokenRejections++);
        }
      }
    }
  }

  /**
   * Opens a stream at a connected member, and sends `first` as its first request. Only a bidirectional stream can do without one.
   * `onEnd` reports every error of the member, including a rejection of the stream. If the member rejects the token, the next
   * stream gets a new token.
   */
  async stream<Request, Response>(
    method: MethodSpec<Request, Response>,
    first: Request | null,
    kind: CallKind,
    handlers: StreamHandlers<Response>,
    options: MemberCallOptions = {},
  ): Promise<OpenStream<Request>> {
    const deadline = this.deadline(options);
    for (;;) {
      const { endpoint, token } = await this.#targetFor(method, options, new Attempts(deadline));
      if (endpoint.isClosed) continue;
      // A redirect ends the stream, so the client consents only if it can open another one. With a token but no password it may
      // be unable to, because the token may have expired by then.
      const canReopen = token === "" || this.hasCredentials;
      // For a named member, the header says "never", which is always safe to send.
      const isMemberNamed = options.endpoint !== undefined;
      const consent =
        canReopen || isMemberNamed ? this.#redirectConsent(endpoint, options, deadline) : null;
      const maybeDiscardToken = ({ message }: ClientError): boolean => {
        if (!this.hasCredentials || !isTokenRejected(message, token === "")) return false;
        this.#tokens.discard(token);
        return true;
      };
      const onEnd = (error: ClientError | null): void => {
        if (error !== null) maybeDiscardToken(error);
        handlers.onEnd(error);
      };
      const metadata = metadataOf(token, kind, consent);
      const stream = openStream(method, first, { ...handlers, onEnd }, endpoint, metadata);
      return { ...stream, maybeDiscardToken };
    }
  }

  /** Sends a health check when a reply is late, which cancels the streams of a member that hangs. Cancel it after the reply. */
  probeWhenLate(endpoint: Endpoint, options: CallOptions, { leftMs }: Deadline): Timer {
    const allowedMs = Math.min(this.#attemptTimeoutMs(options), leftMs);
    return new Timer(allowedMs * HEALTH_CHECK_AT, () => void endpoint.probe()).unref();
  }

  /** True if a rejected token can be replaced. */
  get hasCredentials(): boolean {
    return this.#tokens.user !== null;
  }

  #attemptTimeoutMs(options: CallOptions): number {
    return options.attemptTimeoutMs ?? this.#defaults.attemptTimeoutMs;
  }

  /**
   * Returns the member and the token for an attempt. It waits for a connection first, and logs in only then. That way, if no
   * member can be reached, the error says so.
   */
  async #targetFor(
    { path }: { readonly path: string },
    { endpoint: name }: MemberCallOptions,
    attempts: Attempts,
  ): Promise<{ readonly endpoint: Endpoint; readonly token: string }> {
    const choose = (): Promise<Endpoint> =>
      name === undefined ? this.endpoints.acquire(attempts) : this.endpoints.await(name, attempts);
    const endpoint = await choose();
    const knownToken = path === Auth.authenticate.path ? "" : this.#tokens.known;
    if (knownToken !== null) return { endpoint, token: knownToken };
    const token = await this.#awaitLogin(attempts);
    // Choose again, because the login may have failed at the member that was chosen first.
    return { endpoint: await choose(), token };
  }

  /** All calls share one login, which has the client's timeout. A call may give up before it, or wait for the next one. */
  async #awaitLogin({ deadline }: Attempts): Promise<string> {
    let cause = new ClientError("unavailable", "no answer to the login");
    const latestCause = (): ClientError => (cause = this.#login?.lastError ?? cause);
    for (;;) {
      try {
        return await deadline.limit(this.#tokens.get(), latestCause);
      } catch (thrown) {
        if (!(thrown instanceof ClientError) || thrown.code !== "deadlineExceeded") throw thrown;
        deadline.check(latestCause());
      }
    }
  }

  /**
   * Returns the value of the header with which the client consents to a redirect:
   *
   * - "never" if the caller has named the member
   * - null, for no header, if the client has only one endpoint
   * - "now" if another member can take the call
   * - "later" if the client knows other members, but cannot use one at the moment
   */
  #redirectConsent(
    chosen: Endpoint,
    { endpoint }: MemberCallOptions,
    deadline: Deadline,
  ): RedirectConsent | null {
    if (endpoint !== undefined) return "never";
    if (this.endpoints.count === 1) return null;
    return this.endpoints.hasAlternative(chosen, deadline) ? "now" : "later";
  }

  #decideRetry(
    kind: CallKind,
    failure: Failure,
    { endpoint }: MemberCallOptions,
    token: string,
  ): RetryDecision {
    const { hasCredentials } = this;
    const hasOthers = endpoint === undefined && this.endpoints.count > 1;
    // A client with a password has no token if authentication was disabled at its last login. It may have been enabled since.
    const lacksToken = hasCredentials && token === "";
    return decideRetry(kind, failure, { hasCredentials, hasOthers, lacksToken });
  }

  async #authenticate(user: UserPassword): Promise<string> {
    try {
      const { token } = await this.unary(Auth.authenticate, { ...user }, "read", LOGIN_OPTIONS);
      return token;
    } catch (thrown) {
      if (thrown instanceof ClientError && thrown.is("authNotEnabled")) return "";
      throw thrown;
    }
  }
}

/** A write is not repeated if less time than this is left. */
const REPEAT_MIN_MS = 50;
/** Tells the client's own login from a call of the same method by the application. */
const LOGIN_OPTIONS: MemberCallOptions = {};
/** The pause before a new login grows by this much with each rejected token. */
const REJECTION_PAUSE_MS = 20;

/**
 * Checks before a write that the member is alive, and throws if it is not. A write to a dead member would have an unknown
 * outcome. A health check (`probe`) is sent only if nothing was received from the member within an attempt's timeout.
 */
async function assertAlive(
  endpoint: Endpoint,
  attemptTimeoutMs: number,
  deadline: Deadline,
): Promise<void> {
  if (endpoint.silentMs <= attemptTimeoutMs) return;
  if (await deadline.limit(endpoint.probe(), () => unansweredError(endpoint.name))) return;
  throw new AttemptError(
    { code: "unavailable", text: "the member does not answer", sent: false },
    null,
  );
}

/** The header grpc-timeout has at most eight digits of hours. grpc-js throws if a deadline is further away. */
const GRPC_TIMEOUT_MS_MAX = 99_999_999 * 3_600_000;

/**
 * Makes one attempt. If the reply is late, sends a health check, and cancels a read if the member does not answer that either.
 */
async function callOnce<Request, Response>(
  method: MethodSpec<Request, Response>,
  bytes: Buffer,
  { endpoint, kind, attemptTimeoutMs, metadata, deadline }: Attempt,
): Promise<Response> {
  const allowedMs = Math.min(attemptTimeoutMs, deadline.leftMs);
  let removeAbortListener = (): void => {};
  let healthCheck: Timer | undefined;
  // Set when the caller aborts or the client is closed. It replaces the error with which grpc-js reports the canceled call.
  let aborted: ClientError | null = null;
  try {
    return await new Promise<Response>((resolve, reject) => {
      const call = endpoint.client.makeUnaryRequest(
        method.path,
        (encoded: Buffer) => encoded,
        (encoded: Buffer) => endpoint.decode(method, encoded),
        bytes,
        metadata,
        { deadline: allowedMs > GRPC_TIMEOUT_MS_MAX ? Infinity : Date.now() + allowedMs },
        (error, response) => {
          if (error === null && response !== undefined) resolve(response);
          else reject(new AttemptError(failureOf(error), error));
          if (error === null || isFromServer(error)) endpoint.heard();
        },
      );
      removeAbortListener = deadline.onAbort((signal) => {
        const outcomeUnknown = kind === "write";
        aborted = abortedError(signal, { outcomeUnknown, endpoint: endpoint.name });
        cancelCall(call);
      });
      if (Number.isFinite(attemptTimeoutMs)) {
        healthCheck = new Timer(allowedMs * HEALTH_CHECK_AT, () => {
          void endpoint.probe().then((isAlive) => {
            // A write continues to wait, because a later reply would still tell its outcome.
            if (!isAlive && kind !== "write") cancelCall(call);
          });
        }).unref();
      }
    });
  } catch (thrown) {
    throw aborted ?? thrown;
  } finally {
    removeAbortListener();
    healthCheck?.cancel();
  }
}

/**
 * Returns the headers of a request. With `hasleader`, a member without a leader rejects the request immediately, so that another
 * one can be tried.
 */
function metadataOf(token: string, kind: CallKind, consent: RedirectConsent | null): Metadata {
  const metadata = new Metadata();
  metadata.set("client-api-version", API_VERSION);
  if (kind !== "local") metadata.set("hasleader", "true");
  if (consent !== null) metadata.set(REDIRECT_HEADER, consent);
  if (token !== "") metadata.set("token", token);
  return metadata;
}

/** Text of the internal error that grpc-js reports if a member is lost after it has sent a GOAWAY. */
const LOST_AFTER_GOAWAY = "Received RST_STREAM with code 0 (Call ended without gRPC status)";

function statusOf({ code, details }: ServiceError): status {
  return details === LOST_AFTER_GOAWAY ? status.UNAVAILABLE : code;
}

function failureOf(error: ServiceError | null): Failure {
  if (error === null) return { code: "internal", text: "a reply without a message", sent: true };
  const isCertainlyUnsent = statusOf(error) === status.UNAVAILABLE && provesUnsent(error.details);
  const code = codeOfStatus(statusOf(error)) ?? "unknown";
  // grpc-js has its own text for this error. Callers get the same text for every deadline.
  const text = code === "deadlineExceeded" ? API_ERRORS.deadlineExceeded.text : error.details;
  return { code, text, sent: !isCertainlyUnsent };
}

/** Returns whether the error comes from a live member, as far as that can be recognized. */
function isFromServer(error: ServiceError): boolean {
  switch (statusOf(error)) {
    case status.UNAVAILABLE:
      return error.details === REDIRECTED || error.details.startsWith("etcdserver: ");
    case status.DEADLINE_EXCEEDED:
    case status.CANCELLED:
      return false;
    default:
      return true;
  }
}

/** Whether the client has ended the attempt, at its timeout or after a failed health check. */
function isUnanswered(error: ClientError): boolean {
  return error.is("deadlineExceeded") || error.message === "Cancelled on client";
}

function errorOf(kind: CallKind, thrown: AttemptError, endpoint: Endpoint): ClientError {
  const { failure } = thrown;
  const details = {
    cause: thrown.cause,
    outcomeUnknown: isOutcomeUnknown(kind, failure),
    endpoint: endpoint.name,
  };
  // The error does not tell the compact revision, and 0 stands for unknown.
  if (failure.text === API_ERRORS.compacted.text) return new CompactedError(0, details);
  return new ClientError(failure.code, failure.text, details);
}

type AnyStream = ClientReadableStream<unknown> | ClientDuplexStream<unknown, unknown>;

function openStream<Request, Response>(
  method: MethodSpec<Request, Response>,
  first: Request | null,
  handlers: StreamHandlers<Response>,
  endpoint: Endpoint,
  metadata: Metadata,
): Omit<OpenStream<Request>, "maybeDiscardToken"> {
  const encode = (request: Request): Buffer => Buffer.from(method.encodeRequest(request));
  const decode = (encoded: Buffer): Response => endpoint.decode(method, encoded);
  const bidi = method.kind === "bidiStream";
  let duplex: ClientDuplexStream<Request, Response> | null = null;
  let stream: AnyStream;
  if (bidi) {
    duplex = endpoint.client.makeBidiStreamRequest(method.path, encode, decode, metadata);
    stream = duplex;
    if (first !== null) duplex.write(first);
  } else {
    assert(first !== null, "a server stream needs a request");
    stream = endpoint.client.makeServerStreamRequest(method.path, encode, decode, first, metadata);
  }
  const monitored = endpoint.monitor(stream);
  let ended = false;
  const end = (error: ClientError | null): void => {
    if (ended) return;
    ended = true;
    monitored.ended();
    handlers.onEnd(error);
  };
  stream.on("data", (message: Response) => {
    monitored.heard();
    if (!ended) handlers.onMessage(message);
  });
  stream.on("error", (error: ServiceError) => {
    if (isFromServer(error)) {
      monitored.heard();
      // This member cannot serve the stream, so it gets the same long backoff as a member that redirects. Otherwise the stream
      // could alternate between an impaired member and one that cannot serve it at all.
      const isLearner = error.details === API_ERRORS.notSupportedForLearner.text;
      if (isLearner || error.code === status.UNAVAILABLE) endpoint.avoid();
    }
    // With the kind "read", the error does not say that the outcome is unknown.
    end(errorOf("read", new AttemptError(failureOf(error), error), endpoint));
  });
  stream.on("end", () => end(null));
  return {
    endpoint,
    send: (request) => void duplex?.write(request),
    pause: () => void stream.pause(),
    resume: () => void stream.resume(),
    cancel: () => cancelCall(stream),
  };
}
