/** Writes docs/reference/commands.md, which lists every command with its flags. The flags of a member have their own page. */
import { COMMANDS as PLUGIN_COMMANDS } from "../../../../operator/plugin/arguments.ts";
import { GLOBAL_FLAGS as PLUGIN_FLAGS } from "../../../../operator/plugin/command.ts";
import { SUBCOMMANDS as ARCHIVE_COMMANDS } from "../../../cli/archive/commands.ts";
import { STORE } from "../../../../src/backup/flags.ts";
import { SUBCOMMANDS as TRANSFER_COMMANDS } from "../../../../operator/transfer/transfer.ts";
import { type Command, placeholderOf, synopsis } from "../../../../src/process/command.ts";
import { loadCommands } from "../../../cli/commands.ts";
import { CTL_COMMANDS } from "../../../cli/ctl/commands.ts";
import { GLOBAL_FLAGS } from "../../../cli/ctl/globals.ts";
import { code, GENERATED, page, prose, table } from "./markdown.ts";

const INTRODUCTION = `What \`--help\` prints for each command. [The command line](../command-line.md) shows how to use them, and lists the
exit codes. \`quorate\` without a command runs a member, with [these flags](flags.md).`;

export async function commandsPage(): Promise<string> {
  return page(
    "# Commands",
    GENERATED,
    INTRODUCTION,
    ...(await loadCommands()).flatMap(({ about, ...command }) => {
      // A command that parses its arguments itself, such as `ctl`, has no `about`.
      if (about === undefined) return [];
      const usage = `\`\`\`text\nquorate ${synopsis(command)}\n\`\`\``;
      return [`## quorate ${command.words}`, usage, about, ...flagTable(command)];
    }),
    "## quorate ctl",
    commandTable(CTL_COMMANDS),
    "Every command takes these flags, also as `QUORATECTL_NAME` or `ETCDCTL_NAME` in the environment:",
    ...flagTable({ flags: GLOBAL_FLAGS }),
    ...flagSections("ctl", CTL_COMMANDS),
    "## kubectl quorate",
    commandTable(PLUGIN_COMMANDS),
    "Every command takes these flags:",
    ...flagTable({ flags: PLUGIN_FLAGS }),
    ...flagSections("kubectl quorate", PLUGIN_COMMANDS),
    "## quorate archive",
    "`quorate-operator archive` is the same command. [Archive](../archive.md) shows how to use it.",
    ...backupSections("archive", ARCHIVE_COMMANDS),
    "## quorate-operator transfer",
    "The operator runs these commands in the Jobs of backups and restores.",
    ...backupSections("transfer", TRANSFER_COMMANDS),
    "## Flags of stores",
    "The commands of `archive` and `transfer` take these flags too.",
    ...flagTable({ flags: STORE }),
  );
}

function commandTable(commands: readonly Command[]): string {
  const rows = commands.map((command) => [code(synopsis(command)), prose(command.help)]);
  return table(["command", "what it does"], rows);
}

function flagSections(program: string, commands: readonly Command[]): string[] {
  return commands.flatMap((command) =>
    command.flags === undefined ? [] : [`### ${program} ${command.words}`, ...flagTable(command)],
  );
}

/**
 * Returns a section for each command. It leaves out the flags of backup stores (`STORE`), which the page lists once at its end.
 */
function backupSections(program: string, commands: readonly Command[]): string[] {
  return commands.flatMap(({ words, help, flags = {} }) => {
    const ownFlags = Object.entries(flags).filter(([name]) => !Object.hasOwn(STORE, name));
    const about = `\`${words}\` ${prose(help)}.`;
    return [
      `### ${program} ${words}`,
      about,
      ...flagTable({ flags: Object.fromEntries(ownFlags) }),
    ];
  });
}

/** Returns a list with the table of a command's flags, or an empty list if it has no flags. */
function flagTable({ flags = {} }: Pick<Command, "flags">): string[] {
  const rows = Object.entries(flags).map(([name, flag]) => {
    const short = flag.short === undefined ? "" : `-${flag.short}, `;
    // A switch that is off unless it is given shows no default.
    const shownDefault = flag.default === "false" ? null : flag.default;
    return [
      code(`${short}--${name} ${placeholderOf(flag) ?? ""}`.trimEnd()),
      code(shownDefault ?? ""),
      prose(flag.help),
    ];
  });
  return rows.length === 0 ? [] : [table(["flag", "default", "meaning"], rows)];
}
