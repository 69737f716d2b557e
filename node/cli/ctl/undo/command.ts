/** Declares `quorate ctl undo`, which brings a key or a prefix back to a past revision. */
import { command } from "../context.ts";
import { badArgs } from "../exit.ts";
import { pointOf } from "../past.ts";
import { REPORT_FORMATS } from "../report.ts";
import { UNDO_FLAGS } from "./flags.ts";

export const UNDO_COMMAND = command({
  words: "undo",
  usage: "KEY",
  bytesFrom: 0,
  help: "brings back deleted keys, or the values of a past revision or time; shows its plan first",
  misuse:
    "undo needs one argument: a key, a prefix with --prefix, or a Kubernetes object as deployments/NAMESPACE/NAME",
  flags: UNDO_FLAGS,
  formats: REPORT_FORMATS,
  // After a signal, the command reports its progress and saves the unwritten values to a file.
  atSignal: "cleansUp",
  async run(ctl, [name]) {
    // The revision or time to go back to; null without --revision and --at.
    const target = pointOf(ctl.flags);
    if (ctl.flags.deletion !== null && target !== null)
      throw badArgs("--deletion names its own revision: remove --revision or --at");
    const { written, deletion, overwrite } = ctl.flags;
    const hasOtherChoice =
      target !== null || deletion !== null || overwrite || ctl.flags["delete-new"];
    if (written !== null && hasOtherChoice)
      throw badArgs(
        "--written says exactly what to undo: remove --revision, --at, --deletion, --overwrite, and --delete-new",
      );
    // --delete-new deletes keys, and the default target is the revision before the latest deletion. Without a fixed target,
    // running the same command again would therefore bring back the keys that it has just deleted.
    if (ctl.flags["delete-new"] && target === null)
      throw badArgs("--delete-new needs --revision or --at. --dry-run alone finds the revision");
    if (ctl.flags["skip-leased"] && ctl.flags["retake-locks"])
      throw badArgs("use either --skip-leased or --retake-locks");
    const { undo } = await import("./run.ts");
    return await undo(ctl, name, target);
  },
});
