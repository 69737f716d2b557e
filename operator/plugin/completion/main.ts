/**
 * Entry point of `kubectl_complete-quorate`, which kubectl runs at each Tab behind `kubectl quorate`. Its arguments are the words
 * so far; the last one is being typed. A failure completes nothing, since its message would end up in the command line.
 */
import { readFlags, scanFlags } from "../../../src/process/flag-parser.ts";
import { ALL_FLAGS, DIALECT, splitPassed } from "../arguments.ts";
import { CONNECTION_FLAGS } from "../command.ts";
import { type ApiConnection, connectApi } from "../connect.ts";
import { completePlugin } from "./complete.ts";

const words = process.argv.slice(2);

try {
  const own = splitPassed(words)?.own ?? words;
  const connect = (): ApiConnection =>
    connectApi(readFlags(CONNECTION_FLAGS, scanFlags(ALL_FLAGS, own, DIALECT).given).values);
  process.stdout.write(await completePlugin(words, connect));
} catch {
  process.exitCode = 1;
}
