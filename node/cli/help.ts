/** The text of `quorate --help`. */
import { helpLine } from "../../src/base/terminal-text.ts";
import { commandLines } from "../../src/process/command.ts";
import { COMMANDS } from "./commands.ts";
import type { Flag } from "../config/flag.ts";
import { FLAG_SECTIONS } from "../config/flags.ts";

const NAME_COLUMNS = 36;

export function helpText(): string {
  const sections = FLAG_SECTIONS.map(
    ([title, flags]) => `${title}:\n${flags.map(line).join("\n")}`,
  );
  return `Usage: quorate [flags]
       quorate COMMAND [arguments]

Without a command: runs one member of a Quorate cluster. Quorate speaks the etcd v3 protocol and takes etcd's flags; every
flag can also be set as QUORATE_<NAME> or ETCD_<NAME> in the environment, or in the file named by --config-file.

Commands (each has a --help of its own):
${commandLines(COMMANDS)}
${sections.join("\n\n")}
`;
}

function line(flag: Flag): string {
  const fallback = flag.fallback === "" ? "" : ` (default: ${flag.fallback})`;
  return helpLine(`--${flag.name}`, NAME_COLUMNS, `${flag.help ?? ""}${fallback}`);
}
