/**
 * Entry point of `kubectl_complete-quorate`, which kubectl runs each time the user presses Tab after `kubectl quorate`. The
 * arguments are the words so far, and the last one is still being typed. A failure prints nothing, because its message would end
 * up in the command line.
 */
import { readFlags, scanFlags } from "../../../src/process/flag-parser.ts";
import { ALL_FLAGS, DIALECT, splitCtlCommand } from "../arguments.ts";
import { CONNECTION_FLAGS } from "../command.ts";
import { type ApiConnection, connectApi } from "../connect.ts";
import { completePlugin } from "./complete.ts";

const words = process.argv.slice(2);

try {
  const own = splitCtlCommand(words)?.globalFlagArgs ?? words;
  const connect = (): ApiConnection =>
    connectApi(readFlags(CONNECTION_FLAGS, scanFlags(ALL_FLAGS, own, DIALECT).given).values);
  process.stdout.write(await completePlugin(words, connect));
} catch {
  process.exitCode = 1;
}
