/**
 * Turns errors of the file system into a sentence with the path, the cause and a remedy. Node reports the cause as a
 * code, LevelDB as the text of the C library, after the path.
 */
import { statfsSync } from "node:fs";
import { dirname } from "node:path";
import { type ErrorCode, QuorateError } from "../../src/base/errors.ts";

export class DiskError extends QuorateError {}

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
const failed: Explanation = [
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
  EIO: failed,
  EUCLEAN: failed,
  ESTALE: unreachable,
  ENOTCONN: unreachable,
  ENODEV: unreachable,
  ENXIO: unreachable,
};

/** Error codes by the text that glibc or musl has for them, in lower case. */
const CODES_BY_TEXT: Readonly<Record<string, string>> = {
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
const FREE_INODES_MIN = 16;
const LEVELDB_ERROR = /^IO error: (?:lock )?(.*): ([^:]+)$/s;
/** Errors with these codes name a remedy already, or report damage, which must stay recognizable as damage. */
const CLEAR_CODES: ReadonlySet<ErrorCode> = new Set([
  "configuration",
  "corruption",
  "logCorruption",
]);

/**
 * Returns a `DiskError` if a file system error caused `thrown`, and otherwise `thrown` itself. `place` is the path to report if
 * the error names none.
 */
export function explainDisk(thrown: unknown, place: string): unknown {
  if (thrown instanceof DiskError) return thrown;
  if (thrown instanceof QuorateError && CLEAR_CODES.has(thrown.code)) return thrown;
  let found: DiskError | null = null;
  // The innermost error names the cause most exactly.
  for (let at = thrown; at instanceof Error; at = at.cause) {
    found = diskErrorOf(at, place, thrown) ?? found;
  }
  return found ?? thrown;
}

const DISK_FULL: ReadonlySet<unknown> = new Set(["ENOSPC", "EDQUOT"]);

/** Whether a call failed because the disk, or this user's share of it, is full. */
export function isDiskFull(error: unknown): boolean {
  return error instanceof Error && "code" in error && DISK_FULL.has(error.code);
}

/** Returns the error for a full disk, for callers that know that the disk is full but have no error code. */
export function fullDisk(place: string, cause: unknown): DiskError {
  return toDiskError("ENOSPC", place, cause);
}

function diskErrorOf(error: Error, place: string, thrown: unknown): DiskError | null {
  const [, levelPath, text = ""] = LEVELDB_ERROR.exec(error.message) ?? [];
  const known = CODES_BY_TEXT[text.toLowerCase()];
  if (known !== undefined) return toDiskError(known, levelPath ?? place, thrown);
  const code = "code" in error && typeof error.code === "string" ? error.code : "";
  if (!Object.hasOwn(EXPLANATIONS, code)) return null;
  const path = "path" in error && typeof error.path === "string" ? error.path : place;
  return toDiskError(code, path, thrown);
}

function toDiskError(name: string, path: string, cause: unknown): DiskError {
  const [code, sentence] = EXPLANATIONS[name] ?? failed;
  return new DiskError(code, `${sentence(path)} (${name})`, cause);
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
      return files === 0 || ffree >= FREE_INODES_MIN || bavail < FREE_INODES_MIN;
    } catch {
      if (at === dirname(at)) return true;
    }
  }
}
