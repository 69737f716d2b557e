/** The flags of `quorate ctl undo`. */
import * as flag from "../../../../src/process/flag.ts";
import { CONFIRMATION_FLAGS, SHOW_KEYS_FLAG } from "../changes/flags.ts";
import type { Context } from "../context.ts";
import { LITERAL_FLAG } from "../past.ts";
import { momentFlag } from "../report.ts";

export const UNDO_FLAGS = {
  prefix: flag.boolean(false, "select all keys that have KEY as their prefix"),
  revision: flag.integer(
    null,
    "go back to this revision (default: the revision before the latest deletion)",
    { min: 1, max: Number.MAX_SAFE_INTEGER - 1 },
  ),
  deletion: flag.integer(null, "bring back only the keys that were deleted at this revision", {
    min: 2,
    max: Number.MAX_SAFE_INTEGER - 1,
  }),
  written: flag.text(
    null,
    "take back only the writes of these revisions, such as 7 or 7-9,12, and keep the keys that were changed since",
    { placeholder: "REVISIONS" },
  ),
  at: momentFlag("at", null, "go back to this time"),
  overwrite: flag.boolean(
    false,
    "also overwrite keys that were changed or recreated after the target revision",
  ),
  "delete-new": flag.boolean(
    false,
    "also delete keys that were created after the target revision, unless they have a lease",
  ),
  "drop-leases": flag.boolean(
    false,
    "also bring back keys whose lease has ended; these keys get no lease and never expire",
  ),
  "retake-locks": flag.boolean(
    false,
    "also bring back the keys of locks and elections; a client that has released its lock then holds it again",
  ),
  "skip-leased": flag.boolean(
    false,
    "do not bring back deleted keys whose lease is still alive, such as a lock that a running client has released",
  ),
  ...CONFIRMATION_FLAGS,
  ...SHOW_KEYS_FLAG,
  ...LITERAL_FLAG,
};

export type UndoContext = Context<typeof UNDO_FLAGS>;
