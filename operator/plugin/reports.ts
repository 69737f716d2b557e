/**
 * Declares the commands of the kubectl plugin that look inside a cluster, such as `kubectl quorate doctor`. Each runs the
 * `quorate ctl` command of the same name, and passes its flags on.
 */
import { type PluginCommand, command } from "./command.ts";
import { type CtlOptions, pluginCallOf, runCtl } from "./ctl.ts";
import { archiveAccess } from "./local-archive.ts";

/** Declares a command whose arguments are passed on to `quorate ctl`. */
function ctlCommand(
  commandName: string,
  operands: string,
  help: string,
  options: CtlOptions = {},
): PluginCommand {
  return command({
    words: commandName,
    // The type names only the operand that the plugin reads. `quorate ctl` checks the others.
    usage: `CLUSTER ${operands}`.trim() as "CLUSTER",
    help,
    wrapsCtlCommand: true,
    run(session, flags, [cluster, ...ctlArgs]) {
      return runCtl(session, cluster, [commandName, ...ctlArgs], {
        needsNoQuorum: true,
        env: pluginCallOf(session, flags, cluster),
        ...options,
      });
    },
  });
}

export const REPORT_COMMANDS: readonly PluginCommand[] = [
  ctlCommand("usage", "[PREFIX]", "shows what fills the store, and which clients write most"),
  ctlCommand("doctor", "", "says what is wrong, what happened, and what to do about it"),
  ctlCommand("events", "", "lists what the members have recorded: elections, stalls, slow disks"),
  ctlCommand("history", "KEY", "shows the versions of a key, also from the archive", {
    prepare: archiveAccess,
  }),
  ctlCommand("undo", "KEY", "brings back deleted keys, or the values of a past revision or time"),
  ctlCommand(
    "export",
    "PREFIX [TARGET]",
    "writes the keys under a prefix to a document or a folder",
  ),
  ctlCommand("diff", "PREFIX [SOURCE]", "compares a prefix with files, the past, or a snapshot"),
  ctlCommand("apply", "PREFIX SOURCE", "writes the keys of a document or a folder that differ"),
  ctlCommand(
    "load",
    "FILE",
    "creates the missing keys from the extract of a snapshot or an archive",
  ),
  ctlCommand("locks", "[PREFIX]", "shows which client holds each lock, and which are waiting"),
  ctlCommand("lease", "COMMAND", "lists leases, and explains why they ended"),
  ctlCommand("watchers", "", "shows which clients watch which keys, and how far behind they are"),
  ctlCommand("console", "", "serves a read-only console for the browser, on this machine"),
];
