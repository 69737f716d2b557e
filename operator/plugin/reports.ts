/** The commands that look inside a cluster. Each is the command of `quorate ctl` with the same name, which declares its flags. */
import { type PluginCommand, command } from "./command.ts";
import { type CtlOptions, runCtl } from "./ctl.ts";
import { archiveAccess } from "./local-archive.ts";

function passed(
  words: string,
  operands: string,
  help: string,
  options: CtlOptions = {},
): PluginCommand {
  return command({
    words,
    usage: `CLUSTER ${operands}`.trim() as "CLUSTER",
    help,
    isPassed: true,
    run: (session, _flags, [name, ...rest]) =>
      runCtl(session, name, [words, ...rest], { needsNoQuorum: true, ...options }),
  });
}

export const REPORT_COMMANDS: readonly PluginCommand[] = [
  passed("usage", "[PREFIX]", "shows what fills the store, by prefix, resource or namespace"),
  passed("doctor", "", "says what is wrong, what happened, and what to do about it"),
  passed("events", "", "lists what the members have recorded: elections, stalls, slow disks"),
  passed("history", "KEY", "shows the versions of a key, also from the archive", {
    prepare: archiveAccess,
  }),
  passed("locks", "[PREFIX]", "shows who holds each lock, and who waits"),
  passed("lease", "COMMAND", "lists leases, and tells why they ended"),
  passed("watchers", "", "shows who watches what, and how far behind"),
  passed("console", "", "serves a read-only console for the browser, on this machine"),
];
