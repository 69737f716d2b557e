import { SCRIPTS, scriptOf } from "../base/completion-scripts.ts";
import { command } from "./context.ts";
import { badArgs } from "./exit.ts";

const SHELLS = Object.keys(SCRIPTS).join(", ");

export const COMPLETION_COMMAND = command({
  words: "completion",
  usage: "SHELL",
  help: "prints a completion script for bash, zsh, or fish",
  misuse: `completion needs the name of a shell: ${SHELLS}`,
  run(ctl, [shell]) {
    const script = scriptOf(shell);
    if (script === null) throw badArgs(`no completion for this shell: use ${SHELLS}`);
    ctl.print(script);
  },
});
