/**
 * Keeps the bytes of arguments and variables, as the words of `src/base/words.ts`. Node replaces each byte that is not UTF-8 with
 * U+FFFD, both when it starts and when it starts another program.
 */
import { readFileSync } from "node:fs";
import { bytesOfWord, LOST_BYTES, wordOf } from "../base/words.ts";

type Environment = Readonly<Record<string, string | undefined>>;

const REPLACEMENT = "\ufffd";

/** The arguments after the name of the program. */
export function exactArguments(): string[] {
  const args = process.argv.slice(2);
  if (!args.some((arg) => arg.includes(REPLACEMENT))) return args;
  const originals = originalsIn("cmdline").slice(-args.length);
  return args.map((arg, at) => restore(arg, originals[at]));
}

export function exactEnvironment(): Environment {
  const variables = Object.entries(process.env);
  if (!variables.some(([, value]) => value?.includes(REPLACEMENT))) return process.env;
  const originals = originalsIn("environ");
  return Object.fromEntries(
    variables.map(([name, value = ""]) => {
      const start = `${name}=`;
      const original = originals.find((each) => each.toString().startsWith(start));
      return [name, restore(value, original?.subarray(Buffer.byteLength(start)))];
    }),
  );
}

/** Returns the entries of a file in /proc, or none if it cannot be read. */
function originalsIn(file: "cmdline" | "environ"): Buffer[] {
  try {
    const text = readFileSync(`/proc/self/${file}`, "latin1");
    return text
      .split("\0")
      .slice(0, -1)
      .map((entry) => Buffer.from(entry, "latin1"));
  } catch {
    return [];
  }
}

function restore(decoded: string, original: Buffer | undefined): string {
  const word = original?.toString() === decoded ? wordOf(original) : null;
  // npx runs on Node too, so a U+FFFD that it passes on may stand for other bytes.
  const isCertain = word !== null && process.env["npm_command"] !== "exec";
  return isCertain ? word : (word ?? decoded).replaceAll(REPLACEMENT, LOST_BYTES);
}

/**
 * Returns what to pass to `spawn` so that the program gets exactly these words. If some are not UTF-8, a shell gets them with
 * escapes, decodes them, and replaces itself with the program.
 */
export function exactCommand(
  command: readonly string[],
  environment: Environment,
): { readonly program: string; readonly args: readonly string[]; readonly env: Environment } {
  const [program = "", ...args] = command;
  const binary = Object.entries(environment).filter(
    ([name, value]) => value?.isWellFormed() === false && /^[a-z_]\w*$/i.test(name),
  );
  if (binary.length === 0 && command.every((word) => word.isWellFormed()))
    return { program, args, env: environment };
  // The x keeps the shell from removing line feeds at the end.
  const decode = (name: string): string =>
    `${name}=$(printf %bx "$${name}"); ${name}=\${${name}%x}`;
  const script = [
    ...binary.map(([name]) => decode(name)),
    `for QUORATE_WORD; do ${decode("QUORATE_WORD")}; shift; set -- "$@" "$QUORATE_WORD"; done`,
    'exec "$@"',
  ];
  const escapedVariables = binary.map(([name, value = ""]) => [name, escaped(value)] as const);
  return {
    program: "/bin/sh",
    args: ["-c", script.join("\n"), "sh", ...command.map(escaped)],
    env: { ...environment, ...Object.fromEntries(escapedVariables) },
  };
}

/** Escapes a word for `printf %b`. */
function escaped(word: string): string {
  return bytesOfWord(word)
    .toString("latin1")
    .replaceAll(/[\\\x80-\xff]/g, (char) => `\\0${char.charCodeAt(0).toString(8)}`);
}
