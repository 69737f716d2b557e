/**
 * Declares the commands of the kubectl plugin that look inside a cluster, such as `kubectl quorate doctor`. Each runs the
 * `quorate ctl` command of the same name, and passes its flags on.
 */
import { PLUGIN_CALL_VARIABLE } from "../../src/process/plugin-call.ts";
import { type PluginCommand, command } from "./command.ts";
import { type CtlOptions, runCtl } from "./ctl.ts";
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
    run(session, { kubeconfig, context }, [cluster, ...ctlArgs]) {
      const flags = Object.entries({ kubeconfig, context, namespace: session.namespace }).flatMap(
        ([flag, value]) => (value === null ? [] : [`--${flag}=${value}`]),
      );
      // The console shows the `ctl` command that would undo a change. The variable tells it how to run that through the plugin.
      const pluginCall = ["kubectl", "quorate", "ctl", cluster, ...flags, "--"];
      const env = { [PLUGIN_CALL_VARIABLE]: JSON.stringify(pluginCall) };
      return runCtl(session, cluster, [commandName, ...ctlArgs], {
        needsNoQuorum: true,
        env,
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
  ctlCommand("locks", "[PREFIX]", "shows which client holds each lock, and which are waiting"),
  ctlCommand("lease", "COMMAND", "lists leases, and explains why they ended"),
  ctlCommand("watchers", "", "shows which clients watch which keys, and how far behind they are"),
  ctlCommand("console", "", "serves a read-only console for the browser, on this machine"),
];
