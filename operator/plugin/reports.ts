/** Declares the commands that look inside a cluster. Each runs the `quorate ctl` command of the same name, with its flags. */
import { PLUGIN_CALL_VARIABLE } from "../../src/process/plugin-call.ts";
import { type PluginCommand, command } from "./command.ts";
import { type CtlOptions, runCtl } from "./ctl.ts";
import { archiveAccess } from "./local-archive.ts";

/** Declares a command whose arguments are passed on to `quorate ctl`. */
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
    run(session, { kubeconfig, context }, [name, ...rest]) {
      const flags = Object.entries({ kubeconfig, context, namespace: session.namespace }).flatMap(
        ([flag, value]) => (value === null ? [] : [`--${flag}=${value}`]),
      );
      // The console shows the `ctl` command that would undo a change. The variable tells it how to run that through the plugin.
      const call = ["kubectl", "quorate", "ctl", name, ...flags, "--"];
      const env = { [PLUGIN_CALL_VARIABLE]: JSON.stringify(call) };
      return runCtl(session, name, [words, ...rest], { needsNoQuorum: true, env, ...options });
    },
  });
}

export const REPORT_COMMANDS: readonly PluginCommand[] = [
  passed("usage", "[PREFIX]", "shows what fills the store, and which clients write most"),
  passed("doctor", "", "says what is wrong, what happened, and what to do about it"),
  passed("events", "", "lists what the members have recorded: elections, stalls, slow disks"),
  passed("history", "KEY", "shows the versions of a key, also from the archive", {
    prepare: archiveAccess,
  }),
  passed("undo", "KEY", "brings back deleted keys, or the values of a past revision or time"),
  passed("locks", "[PREFIX]", "shows which client holds each lock, and which are waiting"),
  passed("lease", "COMMAND", "lists leases, and explains why they ended"),
  passed("watchers", "", "shows which clients watch which keys, and how far behind they are"),
  passed("console", "", "serves a read-only console for the browser, on this machine"),
];
