/** etcdctl's exit codes, which scripts check, and its error messages. */
import { API_ERRORS, statusText } from "../../../src/api/api-errors.ts";
import { ClientError } from "../../../src/client/error.ts";

export const Exit = {
  success: 0,
  error: 1,
  badConnection: 2,
  /** Invalid standard input. */
  invalidInput: 3,
  /** A flag has a value that the command does not support. */
  badFeature: 4,
  interrupted: 5,
  /** After `undo` or `load`, some keys still differ from the requested revision or from the file. */
  incomplete: 6,
  badArgs: 128,
  /** Ctrl-C at a password prompt, or a signal ended the program that the command ran. */
  signal: 255,
} as const;

/** Ends the command with this exit code and `Error: <message>` on standard error. */
export class CtlError extends Error {
  override readonly name = "CtlError";
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

export function badArgs(message: string): CtlError {
  return new CtlError(Exit.badArgs, message);
}

/** The error texts that etcd's client library knows, and prints as they are. It prints other errors with their gRPC status. */
const ETCD_ERROR_TEXTS: ReadonlySet<string> = new Set(
  Object.values(API_ERRORS)
    .map(({ text }) => text)
    .filter((text) => text.startsWith("etcdserver: ")),
);

/** The message for the user: etcd's errors as they are, other errors of a server with their gRPC status. */
export function messageOf(thrown: unknown): string {
  if (!(thrown instanceof Error)) return String(thrown);
  const isCanceled = thrown instanceof ClientError && thrown.code === "cancelled";
  if (isCanceled && thrown.cause instanceof Error) {
    // The command's own signal has ended the call. These are the texts that Go prints for that.
    const isTimeout = thrown.cause.name === "TimeoutError";
    return isTimeout ? "context deadline exceeded" : "context canceled";
  }
  const isFromServer = thrown instanceof ClientError && thrown.endpoint !== null;
  if (!isFromServer || ETCD_ERROR_TEXTS.has(thrown.message)) return thrown.message;
  if (thrown.code === "deadlineExceeded" || thrown.code === "cancelled") return thrown.message;
  return statusText({ code: thrown.code, text: thrown.message });
}

const ERRNO_TEXTS: Readonly<Record<string, string>> = {
  ENOENT: "no such file or directory",
  EACCES: "permission denied",
  EISDIR: "is a directory",
  ENOTDIR: "not a directory",
  ENOSPC: "no space left on device",
};

/** A file error as Go prints it: `open PATH: no such file or directory`. */
export function fileMessage(thrown: unknown): string {
  if (!(thrown instanceof Error)) return String(thrown);
  const { code, syscall, path } = thrown as NodeJS.ErrnoException;
  const text = ERRNO_TEXTS[code ?? ""];
  return text === undefined ? thrown.message : `${syscall ?? ""} ${path ?? ""}: ${text}`;
}
