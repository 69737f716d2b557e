/** The errors of the client library. */
import { API_ERRORS, codeOfStatus, STATUS_NAMES, type ApiErrorName } from "../api/api-errors.ts";
import type { ErrorCode } from "../base/errors.ts";

export type { ApiErrorName, ErrorCode };

export interface ClientErrorDetails {
  readonly cause?: unknown;
  /** True if a write may have been applied, or may still be. */
  readonly outcomeUnknown?: boolean;
  /** The member that the call was sent to. */
  readonly endpoint?: string | null;
}

/** Every failed call rejects with this class. `code` is the gRPC status; `message` is the server's text if a server replied. */
export class ClientError extends Error {
  override readonly name: string = "ClientError";
  readonly code: ErrorCode;
  /** True if a write may or may not have been applied. Read before you write again. Never true for a read. */
  readonly outcomeUnknown: boolean;
  /** The endpoint that was tried last; null if none was. */
  readonly endpoint: string | null;

  constructor(code: ErrorCode, message: string, details: ClientErrorDetails = {}) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause });
    this.code = code;
    this.outcomeUnknown = details.outcomeUnknown ?? false;
    this.endpoint = details.endpoint ?? null;
  }

  /** Compares with an error of etcd: `error.is("leaseNotFound")`. */
  is(name: ApiErrorName): boolean {
    if (!Object.hasOwn(API_ERRORS, name))
      throw new ClientError(
        "invalidArgument",
        'name must be the name of an error, such as "noSpace"',
      );
    return this.message === API_ERRORS[name].text;
  }
}

/** The requested revision was compacted. After this error of a watch, read the keys again and start a new watch. */
export class CompactedError extends ClientError {
  override readonly name: string = "CompactedError";
  /** The oldest revision that can still be read; 0 if unknown. */
  readonly compactRevision: number;

  constructor(compactRevision: number, details: ClientErrorDetails = {}) {
    super("outOfRange", API_ERRORS.compacted.text, details);
    this.compactRevision = compactRevision;
  }
}

/** An error for which `is` also accepts a name whose text differs from the message. */
export class AliasedError extends ClientError {
  readonly #alias: ApiErrorName;

  constructor(code: ErrorCode, message: string, alias: ApiErrorName, details?: ClientErrorDetails) {
    super(code, message, details);
    this.#alias = alias;
  }

  override is(name: ApiErrorName): boolean {
    return name === this.#alias || super.is(name);
  }

  copy(details: ClientErrorDetails): AliasedError {
    return new AliasedError(this.code, this.message, this.#alias, details);
  }
}

/**
 * The error for a call whose signal was aborted, or whose client was closed. Its `cause` is the signal's reason. If an earlier
 * attempt of the call has failed, `lastFailure` is that error, and its text is added to the message.
 */
export function abortedError(
  signal: AbortSignal,
  details: ClientErrorDetails = {},
  lastFailure: ClientError | null = null,
): ClientError {
  if (signal.reason instanceof ClientError) {
    // The reason may be the error of another call, whose outcome says nothing about this one.
    const outcomeUnknown = details.outcomeUnknown ?? false;
    if (outcomeUnknown === signal.reason.outcomeUnknown) return signal.reason;
    return withOutcome(signal.reason, outcomeUnknown);
  }
  const why = lastFailure === null ? "" : `: ${lastFailure.message}`;
  return new ClientError("cancelled", `the call was aborted${why}`, {
    ...details,
    cause: signal.reason,
  });
}

/** The cause of a failure if a member has not replied in time. */
export function unansweredError(endpoint: string): ClientError {
  return new ClientError("unavailable", `no answer from ${endpoint}`, { endpoint });
}

/** Returns the same error for a write that may have been applied. */
export function withUnknownOutcome(error: ClientError): ClientError {
  return withOutcome(error, true);
}

function withOutcome(error: ClientError, outcomeUnknown: boolean): ClientError {
  const details = { cause: error.cause, endpoint: error.endpoint, outcomeUnknown };
  if (error instanceof AliasedError) return error.copy(details);
  return new ClientError(error.code, error.message, details);
}

/** Returns a ClientError unchanged, and wraps any other value in one with the code "unknown". */
export function toClientError(thrown: unknown): ClientError {
  if (thrown instanceof ClientError) return thrown;
  const message = thrown instanceof Error ? thrown.message : String(thrown);
  return new ClientError("unknown", message, { cause: thrown });
}

/** For `catch`: returns null if the server lacks the method, as etcd may. Throws any other error. */
export function nullIfUnimplemented(thrown: unknown): null {
  if (thrown instanceof ClientError && thrown.code === "unimplemented") return null;
  throw thrown;
}

/** Parses a status as Go prints it, which etcd sends as the cancel reason of a watch. Returns null for any other text. */
export function statusTextError(text: string, endpoint: string | null): ClientError | null {
  const [, name, description] = /^rpc error: code = (\w+) desc = (.*)$/s.exec(text) ?? [];
  if (name === undefined || description === undefined) return null;
  return new ClientError(codeOfStatus(STATUS_NAMES.indexOf(name)) ?? "unknown", description, {
    endpoint,
  });
}
