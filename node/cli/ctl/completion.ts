import { SCRIPTS, scriptOf } from "../base/completion-scripts.ts";
import type { CtlCommand } from "./context.ts";
import { badArgs } from "./exit.ts";

export const COMPLETION_COMMAND: CtlCommand = {
  usage: "SHELL",
  help: "prints the script with which bash, zsh or fish completes commands",
  flags: [],
  run: (ctl) => {
    const shells = Object.keys(SCRIPTS).join(", ");
    const script = scriptOf(ctl.onlyArgument(`completion needs the name of a shell: ${shells}`));
    if (script === null) throw badArgs(`no completion for this shell: use ${shells}`);
    ctl.print(script);
    return Promise.resolve();
  },
};
