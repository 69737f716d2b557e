/**
 * The error class of Quorate. The code decides what happens, the message is for people. etcd's exact error texts are in
 * `src/api/api-errors.ts`.
 */
export type ErrorCode =
  // The codes up to "unauthenticated" are the status codes of gRPC.
  | "cancelled"
  | "unknown"
  | "invalidArgument"
  | "deadlineExceeded"
  | "notFound"
  | "alreadyExists"
  | "permissionDenied"
  | "resourceExhausted"
  | "failedPrecondition"
  | "aborted"
  | "outOfRange"
  | "unimplemented"
  | "internal"
  | "unavailable"
  | "dataLoss"
  | "unauthenticated"
  /** Stored bytes are damaged. The message names file and offset. */
  | "corruption"
  /**
   * Like "corruption", but in the log: this member may have lost acknowledged entries, so it must not vote until it has them
   * again.
   */
  | "logCorruption"
  /** The disk failed: it is full, read-only or gone. */
  | "storage"
  /** The administrator must change a flag, a file or an argument. */
  | "configuration";

export class QuorateError extends Error {
  override readonly name = "QuorateError";
  readonly code: ErrorCode;

  /** `cause` is logged, but never sent to a client. */
  constructor(code: ErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.code = code;
  }

  /** Converts any thrown value. Other errors become the cause of one with the code "internal". */
  static from(thrown: unknown): QuorateError {
    if (thrown instanceof QuorateError) return thrown;
    return new QuorateError(
      "internal",
      thrown instanceof Error ? thrown.message : String(thrown),
      thrown,
    );
  }
}

/** Creates the error for wrong arguments, with which a command of `quorate` exits with 2. */
export function usageError(text: string): QuorateError {
  return new QuorateError("configuration", text);
}

/** The code of an error of the system or of a library, such as ENOENT. Null if it has none. */
export function codeOf(error: unknown): string | null {
  return error instanceof Error && "code" in error ? String(error.code) : null;
}
