/** The faults that shim.c can inject, and the calls that can meet each. */
import { constants } from "node:os";
import type { Survival } from "./disk.ts";
import { CALL_NAMES, type CallName } from "./trace.ts";

export interface Fault {
  /** A `+` at the end means that the fault lasts. */
  readonly name: string;
  readonly calls: readonly CallName[];
  readonly effect: "error" | "short write" | "power cut";
  readonly errno: number;
  /** Whether later calls fail too, as far as they can have this error. */
  readonly lasts: boolean;
  /** What the next start finds. */
  readonly survival: Survival;
}

const { ENOSPC, EIO, EMFILE, EROFS } = constants.errno;
/** The calls that change the disk. At any other call, a power cut leaves the same files as at the next of these. */
export const CHANGES: readonly CallName[] = [
  "create",
  "write",
  "truncate",
  "sync",
  "rename",
  "remove",
  "mkdir",
];

/**
 * A member may survive an error that happens once, so a power cut follows: it reveals what the member wrongly takes for durable.
 * After an error that lasts, the next start finds all that was left unfinished.
 */
function onceAndLasting(
  name: string,
  errno: number,
  calls: readonly CallName[],
  effect: Fault["effect"] = "error",
): Fault[] {
  return [
    { name, calls, effect, errno, lasts: false, survival: "none" },
    { name: `${name}+`, calls, effect, errno, lasts: true, survival: "all" },
  ];
}

export const FAULTS: readonly Fault[] = [
  ...onceAndLasting("ENOSPC", ENOSPC, ["create", "write", "sync", "rename", "mkdir"]),
  ...onceAndLasting("EIO", EIO, CALL_NAMES),
  ...onceAndLasting("EMFILE", EMFILE, ["open", "create", "list"]),
  ...onceAndLasting("EROFS", EROFS, CHANGES),
  // A short write that lasts is a disk that has just become full.
  ...onceAndLasting("short", ENOSPC, ["write"], "short write"),
  { name: "cut", calls: CHANGES, effect: "power cut", errno: 0, lasts: false, survival: "none" },
  { name: "torn", calls: CHANGES, effect: "power cut", errno: 0, lasts: false, survival: "half" },
];

/** A fault at the `nth` call of one kind on one kind of file, counted from 1. */
export interface Injection {
  readonly call: CallName;
  readonly file: string;
  readonly nth: number;
  readonly fault: Fault;
}
