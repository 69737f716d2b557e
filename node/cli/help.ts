/** The text of `quorate --help`. */
import { commandLines } from "../../src/process/command.ts";
import { flagHelp } from "../../src/process/flag.ts";
import { COMMANDS } from "./commands.ts";
import { FLAG_SECTIONS } from "../base/config/flags.ts";
import { programOf } from "../base/runtime/program.ts";

const NAME_COLUMNS = 36;

export function helpText(): string {
  const sections = Object.entries(FLAG_SECTIONS).map(
    ([title, flags]) => `${title}:\n${flagHelp(flags, NAME_COLUMNS)}`,
  );
  return `Usage: ${programOf()} [flags]
       ${programOf()} COMMAND [arguments]

Without a command: runs one member of a Quorate cluster. Quorate speaks the etcd v3 protocol and takes etcd's flags; every
flag can also be set as QUORATE_<NAME> or ETCD_<NAME> in the environment, or in the file named by --config-file.

Commands (each has a --help of its own):
${commandLines(COMMANDS)}
${sections.join("\n")}`;
}
