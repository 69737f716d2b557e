/** Declares `quorate ctl load`, which writes keys that `quorate snapshot extract` has printed. */
import { command } from "./context.ts";
import { LOAD_FLAGS } from "./load/flags.ts";

export const LOAD_COMMAND = command({
  words: "load",
  usage: "FILE",
  help: "creates the missing keys from the output of 'snapshot extract' or 'archive extract'; if FILE is -, reads standard input",
  misuse: "load needs one argument, the file with the keys, or - for standard input",
  flags: LOAD_FLAGS,
  run: async (ctl, [path]) => await (await import("./load/run.ts")).load(ctl, path),
});
