/** docs/reference/commands.md: every command beside the member, with its flags. */
import { ctlCommands } from "../../cli/ctl/commands.ts";
import type { Flag } from "../../cli/ctl/flags.ts";
import { GLOBAL_FLAGS } from "../../cli/ctl/globals.ts";
import { USAGES } from "../../cli/completion.ts";
import type { Usage } from "../../cli/offline/arguments.ts";
import { code, GENERATED, page, prose, table } from "./markdown.ts";

const INTRODUCTION = `What \`--help\` prints for each command. [The command line](../command-line.md) shows how to use them, and lists the
exit codes. \`quorate\` without a command runs a member, with [these flags](flags.md).`;

export function commandsPage(): string {
  const ctl = ctlCommands();
  return page(
    "# Commands",
    GENERATED,
    INTRODUCTION,
    ...USAGES.flatMap(offlineSection),
    "## quorate ctl",
    table(
      ["command", "what it does"],
      ctl.map(([name, { usage, help }]) => [code(`${name} ${usage}`.trimEnd()), prose(help)]),
    ),
    "Every command takes these flags, also as `QUORATECTL_NAME` or `ETCDCTL_NAME` in the environment:",
    flagTable(GLOBAL_FLAGS),
    ...ctl
      .filter(([, { flags }]) => flags.length > 0)
      .flatMap(([name, { flags }]) => [`### ctl ${name}`, flagTable(flags)]),
  );
}

function synopsis(text: string): string {
  return `\`\`\`text\n${text.trimEnd()}\n\`\`\``;
}

function offlineSection({ line, about, options }: Usage): string[] {
  const [words = ""] = /^[a-z]+( [a-z]+)*/.exec(line) ?? [];
  const rows = Object.entries(options).map(([name, { short, type, value = "VALUE", help }]) => {
    const both = short === undefined ? `--${name}` : `-${short}, --${name}`;
    return [code(type === "boolean" ? both : `${both} ${value}`), prose(help)];
  });
  const lines = line.split(" | ").map((each) => `quorate ${each}`);
  return [
    `## quorate ${words}`,
    synopsis(lines.join("\n")),
    about,
    table(["flag", "meaning"], rows),
  ];
}

function flagTable(flags: readonly Flag[]): string {
  return table(
    ["flag", "default", "meaning"],
    flags.map(({ name, short, kind, initial = "", help }) => {
      const value = kind === "bool" ? "" : `=${kind.toUpperCase()}`;
      const both = `${short === undefined ? "" : `-${short}, `}--${name}${value}`;
      return [code(both), code(initial), prose(help)];
    }),
  );
}
