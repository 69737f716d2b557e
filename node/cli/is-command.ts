/**
 * Decides whether the arguments start a member or a command. This is a separate file, so that a member can decide without loading
 * the commands.
 */

/** Whether the arguments begin with a command, known or not. */
export function isCommand(args: readonly string[]): boolean {
  return isWord(args[0]);
}

/** Whether the argument could be the name of a command, because it is neither a flag nor empty. */
function isWord(arg: string | undefined): boolean {
  return arg !== undefined && arg !== "" && !arg.startsWith("-");
}

/**
 * Returns the arguments with the command moved to the front, or null if they start a member. Flags may precede a command, as in
 * etcd's tools. A member takes only flags, so a valid command line of a member is never mistaken for a command.
 */
export async function commandFirst(args: readonly string[]): Promise<readonly string[] | null> {
  if (isCommand(args)) return args;
  // A command may still follow flags. Each module is loaded only if the checks before it have not ruled out a command.
  if (!args.some(isWord)) return null;
  const { COMMANDS } = await import("./commands.ts");
  const commandNames = new Set(COMMANDS.map(({ words }) => words.split(" ")[0]));
  if (!args.some((arg) => commandNames.has(arg))) return null;
  const { FLAG_NAMES } = await import("../base/config/flags.ts");
  for (let at = 0; at < args.length && args[at] !== "--"; at++) {
    const arg = args[at] ?? "";
    if (commandNames.has(arg)) {
      // A command's name may have a second word, as in `snapshot save`.
      const end = at + (isWord(args[at + 1]) ? 2 : 1);
      return [...args.slice(at, end), ...args.slice(0, at), ...args.slice(end)];
    }
    const flag = arg.startsWith("-") ? FLAG_NAMES.get(arg.replace(/^--?/, "")) : undefined;
    // Skip the value of a member's flag, so that `--name snapshot` is not taken for a command.
    if (flag !== undefined && flag.kind !== "boolean") at++;
  }
  return null;
}
