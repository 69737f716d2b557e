/** Declares a command of `kubectl quorate`. */
import type { Command, NoFlags, Operands } from "../../src/process/command.ts";
import { parseDuration } from "../../src/process/duration.ts";
import * as flag from "../../src/process/flag.ts";
import type { Session } from "./session.ts";

export const CONNECTION_FLAGS = {
  namespace: flag.text(null, "namespace to use; defaults to the namespace of the context", {
    short: "n",
    placeholder: "NAMESPACE",
  }),
  kubeconfig: flag.text(null, "kubeconfig file to use instead of $KUBECONFIG or ~/.kube/config", {
    placeholder: "FILE",
  }),
  context: flag.text(null, "kubeconfig context to use; defaults to the current context"),
};

export const GLOBAL_FLAGS = {
  ...CONNECTION_FLAGS,
  "all-namespaces": flag.boolean(
    false,
    "for the status command, list the clusters in all namespaces",
    {
      short: "A",
    },
  ),
  output: flag.text(null, "output format (json); for the report command, the file to write", {
    short: "o",
  }),
  "no-wait": flag.boolean(false, "return at once, without waiting for the operator to finish"),
  timeout: flag.map(
    flag.text("10m", "how long to wait for the operator; a number means seconds", {
      placeholder: "DURATION",
    }),
    (text, { reject }) => {
      const ms = parseDuration(/^\d+$/.test(text) ? `${text}s` : text) ?? 0;
      return ms > 0 ? ms : reject("a number of seconds or a duration such as 5m, above 0");
    },
  ),
};
export type Globals = flag.FlagValues<typeof GLOBAL_FLAGS>;

export const DATA_LOSS_FLAG = {
  "acknowledge-data-loss": flag.boolean(false, "confirm that writes may be lost"),
};

/** `Own` is the table of the flags that the command has besides `GLOBAL_FLAGS`. `Usage` is the text that names its operands. */
interface Declaration<Own extends flag.FlagTable, Usage extends string> extends Command<
  Own,
  Usage
> {
  /**
   * Set if the command wraps the `quorate ctl` command with the same name. The arguments after the cluster's name are then left
   * for that command to check, and `run` gets them as operands.
   */
  readonly wrapsCtlCommand?: true;
  /** Runs the command. If the usage has `--`, the words after `--` are appended to the operands. */
  readonly run: (
    session: Session,
    flags: flag.FlagValues<Own> & Globals,
    operands: Operands<Usage>,
  ) => Promise<void>;
}

export type PluginCommand = Declaration<flag.FlagTable, "">;

export function command<Own extends flag.FlagTable = NoFlags, Usage extends string = "">(
  declaration: Declaration<Own, Usage>,
): PluginCommand {
  // The cast is safe, because `readArguments` reads the flags by this declaration's table, and counts the operands.
  return declaration as unknown as PluginCommand;
}
