/** Declares `quorate ctl undo`, which brings a key or a prefix back to a past revision. */
import * as flag from "../../../../src/process/flag.ts";
import { SHOW_KEYS_FLAG } from "../changes/report.ts";
import { type Context, command } from "../context.ts";
import { badArgs } from "../exit.ts";
import { keyOf, LITERAL_FLAG, pointOf } from "../past.ts";
import { momentFlag, REPORT_FORMATS } from "../report.ts";

const FLAGS = {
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
  at: momentFlag("at", null, "go back to this time"),
  overwrite: flag.boolean(
    false,
    "also overwrite keys that were changed or recreated after the target revision",
  ),
  "delete-new": flag.boolean(false, "also delete keys that were created after the target revision"),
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
  "dry-run": flag.boolean(false, "print the plan, and write nothing"),
  yes: flag.boolean(false, "write without asking", { short: "y" }),
  ...SHOW_KEYS_FLAG,
  ...LITERAL_FLAG,
};

export type UndoContext = Context<typeof FLAGS>;

export const UNDO_COMMAND = command({
  words: "undo",
  usage: "KEY",
  bytesFrom: 0,
  help: "brings back deleted keys, or the values of a past revision or time; shows its plan first",
  misuse:
    "undo needs one argument: a key, a prefix with --prefix, or a Kubernetes object as deployments/NAMESPACE/NAME",
  flags: FLAGS,
  formats: REPORT_FORMATS,
  // After a signal, the command reports its progress and saves the unwritten values to a file.
  atSignal: "cleansUp",
  async run(ctl, [name]) {
    // The revision or time to go back to; null without --revision and --at.
    const target = pointOf(ctl.flags);
    if (ctl.flags.deletion !== null && target !== null)
      throw badArgs("--deletion names its own revision: remove --revision or --at");
    // --delete-new deletes keys, and the default target is the revision before the latest deletion. Without a fixed target,
    // running the same command again would therefore bring back the keys that it has just deleted.
    if (ctl.flags["delete-new"] && target === null)
      throw badArgs("--delete-new needs --revision or --at. --dry-run alone finds the revision");
    if (ctl.flags["skip-leased"] && ctl.flags["retake-locks"])
      throw badArgs("use either --skip-leased or --retake-locks");
    const { key } = await keyOf(ctl, name, ctl.flags.prefix);
    const { undo } = await import("./run.ts");
    return await undo(ctl, key, target);
  },
});
