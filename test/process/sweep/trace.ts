/** Reads the file system calls that shim.c has recorded. */

export const CALL_NAMES = [
  "open",
  "create",
  "read",
  "write",
  "truncate",
  "sync",
  "close",
  "rename",
  "remove",
  "mkdir",
  "list",
  "stat",
  "access",
  "lock",
] as const;
export type CallName = (typeof CALL_NAMES)[number];

export interface Call {
  readonly name: CallName;
  /** The path with N for each number, such as `store.N/N.ldb`. */
  readonly file: string;
  /** `error` is the file system's own, `fault` an injected one. At `cut` the power failed before the call returned. */
  readonly outcome: "done" | "error" | "fault" | "cut";
  /** Whether the call belongs to the phase, and not to its preparation. */
  readonly isArmed: boolean;
  readonly fd: number;
  /** Whether the file was opened with O_DSYNC. */
  readonly isSynchronous: boolean;
  /** The place of a write, or the size after a truncation. An open with 1 truncates the file. */
  readonly offset: number;
  readonly data: Buffer;
  /** Relative to the root of the disk. */
  readonly path: string;
  /** The new path of a rename. */
  readonly target: string;
}

/** Each record is a line of fields, followed by the data of a write. An incomplete last one is left out. */
export function parseTrace(bytes: Buffer): Call[] {
  const calls: Call[] = [];
  for (let at = 0, end = bytes.indexOf("\n"); end >= 0; end = bytes.indexOf("\n", at)) {
    const fields = bytes.toString("utf8", at, end).split("\t");
    const [name, file = "", outcome, armed, fd, synchronous, offset, length] = fields;
    const [path = "", target = ""] = fields.slice(8);
    at = end + 1 + Number(length);
    if (at > bytes.length) break;
    calls.push({
      name: name as CallName,
      file,
      outcome: outcome as Call["outcome"],
      isArmed: armed === "1",
      fd: Number(fd),
      isSynchronous: synchronous === "1",
      offset: Number(offset),
      data: bytes.subarray(end + 1, at),
      path,
      target,
    });
  }
  return calls;
}

export function describeCall({ name, path, target, offset, data, outcome }: Call): string {
  const written = name === "write" ? `${data.length} bytes at ${offset}` : "";
  return [name, path, target, written, outcome === "done" ? "" : `(${outcome})`]
    .filter((part) => part !== "")
    .join(" ");
}
