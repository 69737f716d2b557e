/**
 * Turns errors of the file system into a sentence with the path, the cause, and a remedy. Node reports the cause as an errno
 * name, such as "ENOSPC". LevelDB has only a message, such as "IO error: PATH: No space left on device".
 */
import { statfsSync } from "node:fs";
import { dirname } from "node:path";
import { type ErrorCode, QuorateError } from "../../../src/base/errors.ts";

export class DiskError extends QuorateError {}

/** The code of the `DiskError`, and a function that returns its message. */
type Explanation = readonly [ErrorCode, (path: string) => string];

const noPermission: Explanation = [
  "configuration",
  (path) =>
    `user ${process.geteuid?.() ?? ""} has no permission to use ${path}: change its owner or mode, or start as the user that owns it`,
];
const noDirectory: Explanation = [
  "configuration",
  (path) =>
    `${path} must be a directory, but it or one of its parents is a file: choose another directory`,
];
const noLocks: Explanation = [
  "configuration",
  (path) =>
    `the file system of ${path} cannot lock files: use a local disk, or mount it with locks`,
];
const ioFailure: Explanation = [
  "storage",
  (path) =>
    `the disk failed to read or write ${path}: check the kernel log, and replace the disk if it fails again`,
];
const unreachable: Explanation = [
  "storage",
  (path) => `the file system of ${path} no longer responds: mount it again, then try again`,
];

const EXPLANATIONS: Readonly<Record<string, Explanation>> = {
  ENOSPC: [
    "resourceExhausted",
    (path) =>
      hasInodes(path)
        ? `no space is left on the disk of ${path}: free some or enlarge the disk, then try again`
        : `no inode is left on the disk of ${path}: remove files from it, then try again`,
  ],
  EDQUOT: [
    "resourceExhausted",
    (path) =>
      `the disk quota for ${path} is used up: free some space or raise the quota, then try again`,
  ],
  EACCES: noPermission,
  EPERM: noPermission,
  EROFS: [
    "configuration",
    (path) =>
      `the file system of ${path} is read-only: mount it for writing (if it was, the disk may be failing: check the kernel log)`,
  ],
  EMFILE: [
    "storage",
    (path) =>
      `this process has too many open files to open ${path}: raise its limit (ulimit -n; LimitNOFILE= of systemd)`,
  ],
  ENFILE: [
    "storage",
    (path) =>
      `this machine has too many open files to open ${path}: raise fs.file-max, or end the process that has them open`,
  ],
  ENOTDIR: noDirectory,
  EEXIST: noDirectory,
  EISDIR: [
    "configuration",
    (path) => `${path} is a directory where a file is needed: move it away`,
  ],
  ENAMETOOLONG: [
    "configuration",
    (path) => `the path ${path} is too long for the file system: choose a shorter one`,
  ],
  ELOOP: [
    "configuration",
    (path) => `the symbolic links at ${path} form a loop: choose another path`,
  ],
  ENOENT: ["storage", (path) => `${path} does not exist: is its disk mounted?`],
  ENOLCK: noLocks,
  ENOSYS: noLocks,
  ENOTSUP: noLocks,
  EIO: ioFailure,
  EUCLEAN: ioFailure,
  ESTALE: unreachable,
  ENOTCONN: unreachable,
  ENODEV: unreachable,
  ENXIO: unreachable,
};

/** Errno names by the text that glibc or musl has for them, in lower case. */
const ERRNO_BY_TEXT: Readonly<Record<string, string>> = {
  "no space left on device": "ENOSPC",
  "disk quota exceeded": "EDQUOT",
  "quota exceeded": "EDQUOT",
  "permission denied": "EACCES",
  "operation not permitted": "EPERM",
  "read-only file system": "EROFS",
  "too many open files": "EMFILE",
  "no file descriptors available": "EMFILE",
  "too many open files in system": "ENFILE",
  "not a directory": "ENOTDIR",
  "file exists": "EEXIST",
  "is a directory": "EISDIR",
  "file name too long": "ENAMETOOLONG",
  "filename too long": "ENAMETOOLONG",
  "too many levels of symbolic links": "ELOOP",
  "symbolic link loop": "ELOOP",
  "no such file or directory": "ENOENT",
  "no locks available": "ENOLCK",
  "function not implemented": "ENOSYS",
  "operation not supported": "ENOTSUP",
  "not supported": "ENOTSUP",
  "input/output error": "EIO",
  "i/o error": "EIO",
  "structure needs cleaning": "EUCLEAN",
  "stale file handle": "ESTALE",
  "transport endpoint is not connected": "ENOTCONN",
  "socket not connected": "ENOTCONN",
  "no such device": "ENODEV",
  "no such device or address": "ENXIO",
};
/** With fewer free inodes or blocks than this, they count as used up. */
const FREE_INODES_MIN = 16;
const FREE_BLOCKS_MIN = 16;
const LEVELDB_ERROR = /^IO error: (?:lock )?(.*): ([^:]+)$/s;
/** Errors with these codes name a remedy already, or report damage, which must stay recognizable as damage. */
const PASSED_THROUGH_CODES: ReadonlySet<ErrorCode> = new Set([
  "configuration",
  "corruption",
  "logCorruption",
]);

/**
 * Returns a `DiskError` if a file system error caused `thrown`, and otherwise `thrown` itself. `fallbackPath` is reported if
 * the error names none.
 */
export function explainDisk(thrown: unknown, fallbackPath: string): unknown {
  if (thrown instanceof DiskError) return thrown;
  if (thrown instanceof QuorateError && PASSED_THROUGH_CODES.has(thrown.code)) return thrown;
  let found: DiskError | null = null;
  // The innermost error names the cause most exactly.
  for (let at = thrown; at instanceof Error; at = at.cause) {
    found = diskErrorOf(at, fallbackPath, thrown) ?? found;
  }
  return found ?? thrown;
}

/**
 * Like `explainDisk`, for work that writes only below `path`, but may read elsewhere. An error of an open file names no path, so
 * only a lack of space is sure to concern `path`.
 */
export function explainFullDisk(thrown: unknown, path: string): unknown {
  const explained = explainDisk(thrown, path);
  const isFull = explained instanceof DiskError && explained.code === "resourceExhausted";
  return isFull ? explained : thrown;
}

const DISK_FULL: ReadonlySet<unknown> = new Set(["ENOSPC", "EDQUOT"]);

/** Whether a call failed because the disk, or this user's share of it, is full. */
export function isDiskFull(error: unknown): boolean {
  return error instanceof Error && "code" in error && DISK_FULL.has(error.code);
}

/** Returns the error for a full disk, for callers that know that the disk is full but have no error code. */
export function fullDisk(path: string, cause: unknown): DiskError {
  return toDiskError("ENOSPC", path, cause);
}

function diskErrorOf(error: Error, fallbackPath: string, thrown: unknown): DiskError | null {
  const [, levelPath, text = ""] = LEVELDB_ERROR.exec(error.message) ?? [];
  const levelErrno = ERRNO_BY_TEXT[text.toLowerCase()];
  if (levelErrno !== undefined) return toDiskError(levelErrno, levelPath ?? fallbackPath, thrown);
  const code = "code" in error && typeof error.code === "string" ? error.code : "";
  if (!Object.hasOwn(EXPLANATIONS, code)) return null;
  const path = "path" in error && typeof error.path === "string" ? error.path : fallbackPath;
  return toDiskError(code, path, thrown);
}

function toDiskError(errno: string, path: string, cause: unknown): DiskError {
  const [code, sentence] = EXPLANATIONS[errno] ?? ioFailure;
  return new DiskError(code, `${sentence(path)} (${errno})`, cause);
}

/**
 * Whether the file system of `path` still has inodes, judging by the nearest directory that exists. A few free inodes count as
 * none, since they may belong to incomplete files that were deleted after the error.
 */
function hasInodes(path: string): boolean {
  for (let at = path; ; at = dirname(at)) {
    try {
      const { files, ffree, bavail } = statfsSync(at);
      // A file system that reports no inodes has no limit. If the blocks have run out too, the lack of space is reported.
      return files === 0 || ffree >= FREE_INODES_MIN || bavail < FREE_BLOCKS_MIN;
    } catch {
      if (at === dirname(at)) return true;
    }
  }
}
